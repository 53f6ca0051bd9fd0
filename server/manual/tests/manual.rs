//! The real pages keep the crate's promises, and small made-up ones show how texts are linked, cut and found.

use std::fs;
use std::path::Path;
use vivarium_manual::Manual;

/// A manual of these pages. Those that every manual has are empty unless they are given.
fn manual_of(pages: &[(&str, &str)]) -> Manual {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    for part in ["guide", "operating", "reference", "clients"] {
        fs::create_dir(folder.path().join(part)).expect("the folder is new");
    }
    let required = ["README", "tutorial", "clients/typescript", "clients/python"].map(|name| (name, ""));
    for (file, text) in required.iter().chain(pages) {
        fs::write(folder.path().join(file), text).expect("its folder exists");
    }
    Manual::read_or_embedded(folder.path())
}

fn read(manual: &Manual, address: &str) -> Option<String> {
    let (name, anchor) = address.split_once('#').unwrap_or((address, ""));
    manual.text(manual.page(name)?, anchor)
}

fn found(manual: &Manual, query: &str) -> Vec<String> {
    manual.search(query).iter().map(vivarium_manual::Hit::address).collect()
}

/// What follows each `](` outside code.
fn link_targets(text: &str) -> Vec<&str> {
    let prose = text.split("```").step_by(2).flat_map(|part| part.split('`').step_by(2));
    let targets = prose.flat_map(|part| part.split("](").skip(1)).filter_map(|rest| Some(rest.split_once(')')?.0));
    targets.filter(|target| !target.contains("://")).collect()
}

/// `FooBar` as `FOO_BAR`.
fn screaming(name: &str) -> String {
    let marked = name.chars().map(|it| if it.is_uppercase() { format!("_{it}") } else { it.to_string() });
    String::from_iter(marked)[1..].to_uppercase()
}

#[test]
fn every_error_code_has_its_page() {
    let source = include_str!("../../../schema/catalog/src/error.rs");
    let variants = source.split("pub enum Code {").nth(1).unwrap().split('}').next().unwrap();
    let mut codes = Vec::from_iter(variants.split_whitespace().map(|it| screaming(it.trim_end_matches(','))));
    codes.sort();

    let manual = Manual::get();
    let mut explained = Vec::from_iter(manual.error_codes().iter().map(|error| error.code));
    explained.sort_unstable();
    assert_eq!(explained, codes, "each code needs a row in docs/reference/errors.md, with a link in its last cell");
    for error in manual.error_codes() {
        assert!(read(manual, &error.address).is_some(), "{} names {}", error.code, error.address);
    }
}

#[test]
fn every_link_of_a_printed_page_can_be_printed() {
    let manual = Manual::get();
    let mut followed = 0;
    for page in manual.pages() {
        for target in link_targets(&read(manual, &page.name).unwrap()) {
            let (name, anchor) = target.split_once('#').unwrap_or((target, ""));
            let linked = manual.pages().iter().find(|known| known.name == name);
            let exists = linked.is_some_and(|linked| linked.sections.iter().any(|it| it.anchor == anchor));
            assert!(exists, "{} links to {target}", page.name);
            followed += 1;
        }
    }
    assert!(followed > 500, "{followed}");
}

#[test]
fn every_page_for_users_is_embedded_and_listed_in_llms_txt() {
    let manual = Manual::get();
    let (_, llms) = manual.files().find(|(path, _)| *path == "llms.txt").unwrap();
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    for part in fs::read_dir(docs).unwrap().map(Result::unwrap).filter(|entry| entry.path().is_dir()) {
        let folder = part.file_name().into_string().unwrap();
        let files = fs::read_dir(part.path()).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
        for file in files.filter(|file| file.ends_with(".md") && !file.starts_with('.')) {
            let is_for_users = !["decisions", "internals"].contains(&folder.as_str());
            assert_eq!(llms.contains(&format!("]({folder}/{file})")), is_for_users, "{folder}/{file}");
        }
    }
    assert!(llms.contains("](clients/typescript.md): "));
}

#[test]
fn a_binary_without_its_checkout_has_the_embedded_pages() {
    let manual = Manual::read_or_embedded(&tempfile::tempdir().unwrap().path().join("absent"));
    assert!(read(&manual, "guide/access").unwrap().contains("@access"));
    assert!(read(&manual, "clients/typescript").unwrap().contains("db.live"));
}

#[test]
fn links_lead_to_pages_or_become_text_and_code_stays() {
    let text = "# A\n\n[one\nmore](b.md#x) [`[T!]`](#own) [client](../../clients/python/README.md) ![picture](p.png)\n\
                [shop](../../examples/shop) [web](https://example.com/a) `[a](b.md)` é\\[not](b.md)\n\n```js\n[f](b.md)\n```\n";
    let manual = manual_of(&[("guide/a.md", text), ("guide/b.md", "# B\n")]);

    let expected = "# A\n\n[one\nmore](guide/b#x) [`[T!]`](guide/a#own) [client](clients/python) \n\
                    shop (`examples/shop` in Vivarium's source) [web](https://example.com/a) `[a](b.md)` é\\[not](b.md)\n\n\
                    ```js\n[f](b.md)\n```\n";
    assert_eq!(read(&manual, "docs/guide/a").unwrap(), expected);

    let (_, file) = manual.files().find(|(path, _)| *path == "guide/a.md").unwrap();
    assert_eq!(link_targets(file)[..3], ["../guide/b.md#x", "../guide/a.md#own", "../clients/python.md"]);
}

#[test]
fn a_section_ends_at_the_next_heading_of_its_level() {
    let text = "# A\n## `@one`, two\n```sh\n# comment\n```\n### Details\nfirst\n## Next\n### Details\nsecond\n";
    let manual = manual_of(&[("guide/a.md", text)]);
    assert_eq!(
        read(&manual, "guide/a#one-two").unwrap(),
        "## `@one`, two\n```sh\n# comment\n```\n### Details\nfirst\n"
    );
    assert_eq!(read(&manual, "guide/a#details-1").unwrap(), "### Details\nsecond\n");
    assert_eq!(read(&manual, "guide/a#comment"), None);
}

#[test]
fn a_search_knows_forms_names_synonyms_typing_errors_and_tasks() {
    let manual = manual_of(&[
        ("README", "# Manual\n\n| Water the plants | [B](guide/b.md#pumps) |\n"),
        (
            "guide/a.md",
            "# A\n\nFirst. A collection has `maxAffected` and\nrotating keys. Last.\n\n## Users\n\nThey sign in.\n",
        ),
        ("guide/b.md", "# B\n\nWe sign a key.\n\n## Pumps\n\n## Keys\n\nNothing.\n"),
    ]);
    for (query, first) in [
        ("how do I rotate", "guide/a"),
        ("maxaffected", "guide/a"),
        ("affected", "guide/a"),
        ("tables", "guide/a"),
        ("colleciton", "guide/a"),
        ("log in", "guide/a#users"),
        ("watering", "guide/b#pumps"),
        ("key", "guide/b#keys"),
    ] {
        assert_eq!(found(&manual, query).first().map(String::as_str), Some(first), "{query}");
    }
    assert_eq!(manual.search("rotate")[0].excerpt, "A collection has `maxAffected` and rotating keys.");

    for query in ["", "the", "zebra", "__ é_É \0 日本語", &"x".repeat(100_000)] {
        assert!(found(&manual, query).is_empty(), "{query}");
    }
}

#[test]
fn the_title_of_each_page_finds_it() {
    let manual = Manual::get();
    for page in manual.pages().iter().filter(|page| page.name.contains('/')) {
        let hits = manual.search(page.title());
        assert!(hits.iter().any(|hit| hit.page.name == page.name), "{}", page.name);
    }
}
