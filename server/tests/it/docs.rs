//! `vivarium docs`, the manual's files below `/playground/`, and the errors that name a page.

use crate::harness::{TestDir, fail, succeed};
use serde_json::Value;
use std::path::Path;

#[test]
fn pages_sections_and_error_codes_are_printed_without_a_server() {
    let index = succeed(&["docs"]);
    assert!(index.contains("\n  guide/access ") && index.contains("\n  clients/typescript "), "{index}");
    for line in index.lines().filter_map(|line| line.strip_prefix("  vivarium docs ")) {
        let word = line.split(' ').next().unwrap();
        assert!(word == "search" || succeed(&["docs", word]).contains("# "), "{line}");
    }

    let page = succeed(&["docs", "reference/directives"]);
    let section = succeed(&["docs", "reference/directives.md#unique"]);
    assert!(section.starts_with("## `@unique`") && page.contains(&section) && !section.contains("## `@index`"));
    let error = succeed(&["docs", "UNIQUE_VIOLATION"]);
    assert!(error.contains("another record has this value") && error.ends_with(&section), "{error}");

    assert!(fail(2, &["docs", "guide/acess"]).contains("Did you mean guide/access?"));
    assert!(fail(2, &["docs", "reference/directives#nothing"]).contains("\n  reference/directives#unique\n"));
}

#[test]
fn other_words_are_searched_for() {
    let hits = succeed(&["docs", "search", "passkey"]);
    assert!(hits.starts_with("guide/passkeys"), "{hits}");
    assert_eq!(succeed(&["docs", "passkey"]), hits);
    assert_eq!(succeed(&["docs", "search", "xyzzy"]), "");
}

#[test]
fn a_search_takes_the_name_of_an_option_as_a_word() {
    let hits = succeed(&["docs", "search", "--accept-access"]);
    assert!(hits.contains("operating/undrop#access"), "{hits}");
    assert_eq!(succeed(&["docs", "search", "undrop", "--cancel"]), succeed(&["docs", "search", "undrop", "cancel"]));

    assert!(succeed(&["docs", "search", "--help"]).contains("Usage: vivarium docs search"));
    assert!(fail(2, &["docs", "search"]).contains("<WORDS>"));
}

#[test]
fn the_pages_that_an_apps_agents_md_names_exist() {
    let text = include_str!("../../template/app/AGENTS.md");
    let words = text.split(['`', ' ', '\n']);
    let is_address =
        |word: &&str| ["guide/", "operating/", "reference/", "clients/"].iter().any(|it| word.starts_with(it));
    let addresses = Vec::from_iter(words.filter(is_address));
    assert!(addresses.contains(&"guide/access"));
    for address in addresses {
        assert!(succeed(&["docs", address]).starts_with('#'), "{address}");
    }
}

#[test]
fn a_server_has_the_files_that_the_command_writes_and_its_errors_name_their_page() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let get = |path: &str| server.request("GET", &format!("/playground/{path}"), &[], b"");

    let folder = test_dir.text("manual");
    succeed(&["docs", "--out", &folder]);
    for path in ["llms.txt", "guide/access.md", "clients/typescript.md"] {
        let reply = get(path);
        assert_eq!((reply.status, reply.header("content-type")), (200, Some("text/plain; charset=utf-8")), "{path}");
        assert_eq!(reply.body, std::fs::read(Path::new(&folder).join(path)).unwrap(), "{path}");
    }
    for path in ["internals/format.md", "guide/nothing.md", "guide/../check.py"] {
        assert_eq!(get(path).status, 404, "{path}");
    }

    let json = |path: &str| serde_json::from_slice::<Value>(&get(path).body).unwrap();
    assert!(json("search.json?q=a+passkey")[0]["address"].as_str().unwrap().starts_with("guide/passkeys"));
    assert_eq!(json("search.json?q=%FF"), Value::Array(Vec::new()));

    let contents = json("manual.json");
    let address = contents["errors"]["GRAPHQL_PARSE_FAILED"].as_str().unwrap();
    let refusal = fail(4, &["query", "--url", &server.url, "{ {"]);
    assert!(
        refusal.ends_with(&format!("For help with GRAPHQL_PARSE_FAILED, run `vivarium docs {address}`.\n")),
        "{refusal}"
    );
}
