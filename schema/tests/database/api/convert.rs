//! Schemas of other products. `tests/golden/convert/` holds one of each, and what it becomes.
//!
//! After a wanted change: `UPDATE_GOLDEN=1 make test EXE=database T=api::convert`, then read the difference.

use super::generated::declare;
use std::path::{Path, PathBuf};
use vivarium_schema::convert::{Product, Refusal, convert};

fn path(product: Product, ending: &str) -> PathBuf {
    let name = product.name().to_lowercase();
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/convert/{name}.{ending}"))
}

fn source(product: Product) -> String {
    std::fs::read_to_string(path(product, "graphql")).unwrap()
}

#[test]
fn each_product_is_recognized_and_converted() {
    for product in Product::ALL {
        let converted = convert(&source(product), None).unwrap();
        assert_eq!((converted.product, &converted.errors), (product, &Vec::new()), "{}", converted.sdl);
        let golden = path(product, "converted.graphql");
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(&golden, &converted.sdl).unwrap();
        }
        assert_eq!(converted.sdl, std::fs::read_to_string(&golden).unwrap());
        assert!(!converted.sdl.contains("not-to-be-copied"));
        assert_eq!(convert(&converted.sdl, None).unwrap_err(), Refusal::AlreadyConverted);
        assert_eq!(convert(&source(product).replace('\n', "\r"), None).unwrap().sdl, converted.sdl);
    }
}

#[test]
fn the_rules_that_comments_propose_compile() {
    let sdl = convert(&source(Product::Amplify), None).unwrap().sdl;
    let proposed = Vec::from_iter(sdl.lines().filter_map(|line| line.strip_prefix("#   @access")));
    let catalog = declare(&format!("{sdl} extend type Team @access{}", proposed.join(" @access")));
    let roles = catalog.collection_named("Team").unwrap().rules.iter().map(|rule| rule.roles.join(" "));
    assert_eq!(Vec::from_iter(roles), ["user", "Coaches"]);
}

#[test]
fn a_result_that_does_not_compile_says_why() {
    let fields: String = (0..501).map(|number| format!("f{number}: Long\n")).collect();
    let converted = convert(&format!("type Wide {{ {fields} }}"), None).unwrap();
    let [error] = &converted.errors[..] else { panic!("{:?}", converted.errors) };
    assert!(converted.sdl.lines().nth(error.line as usize - 1).unwrap().starts_with("type Wide"));
    assert!(converted.sdl.contains(&format!("# To do: line {} does not compile. Wide has 503", error.line)));
}

#[test]
fn the_product_is_not_guessed_without_a_sign() {
    let plain = "type Todo { title: String }";
    assert_eq!(convert(plain, None).unwrap_err(), Refusal::UnknownProduct);
    assert_eq!(convert(plain, Some(Product::Amplify)).unwrap_err(), Refusal::NoCollection(Product::Amplify));
    assert_eq!(declare(&convert(plain, Some(Product::Dgraph)).unwrap().sdl).collections[0].name, "Todo");
}

#[test]
fn damaged_schemas_never_panic() {
    for product in Product::ALL {
        let lines = Vec::from_iter(source(product).lines().map(str::to_owned));
        for at in 0..lines.len() {
            let damaged = [&lines[..at], &lines[at + 1..]].concat().join("\n");
            if let Ok(converted) = convert(&damaged, Some(product)) {
                assert_eq!(converted.errors, [], "{damaged}");
            }
        }
    }
}

/// The schemas that are not GraphQL.
const OTHER_LANGUAGES: [(&str, Product); 2] = [("fsl", Product::Fauna), ("prisma", Product::Prisma)];

#[test]
fn fsl_and_prisma_are_recognized_and_converted() {
    for (ending, product) in OTHER_LANGUAGES {
        let source = std::fs::read_to_string(path(product, ending)).unwrap();
        let converted = convert(&source, None).unwrap();
        assert_eq!((converted.product, &converted.errors), (product, &Vec::new()), "{}", converted.sdl);
        let golden = path(product, &format!("{ending}.converted.graphql"));
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(&golden, &converted.sdl).unwrap();
        }
        assert_eq!(converted.sdl, std::fs::read_to_string(&golden).unwrap());
        assert!(!converted.sdl.contains("not-to-be-copied"));
        assert_eq!(convert(&source.replace('\n', "\r\n"), Some(product)).unwrap().sdl, converted.sdl);
    }
}

#[test]
fn a_unique_foreign_key_of_prisma_stays_unique_beside_a_list() {
    for (on_field, on_model, is_unique) in [
        ("@unique", "", true),
        ("@id", "", true),
        ("", "@@unique([userId])", true),
        ("", "@@id([userId])", true),
        ("", "@@index([userId])", false),
    ] {
        let source = format!(
            "model User {{\n id Int @id\n plans Plan[]\n}}\n\
             model Plan {{\n userId Int {on_field}\n user User @relation(fields: [userId], references: [id])\n {on_model}\n}}"
        );
        let sdl = convert(&source, Some(Product::Prisma)).unwrap().sdl;
        let catalog = declare(&sdl);
        let indexes = &catalog.collection_named("Plan").unwrap().indexes;
        assert_eq!(indexes.iter().any(|index| index.unique), is_unique, "{sdl}");
    }
}

#[test]
fn a_bracket_or_a_string_that_is_not_closed_is_located() {
    let deep = format!("model A {{\n  a Int @default({}", "[".repeat(100));
    for (source, line, words) in [
        ("model A {\n  id Int @id\n", 1, "add }"),
        ("collection A {\n  a: String = \"x\n}", 2, "string is not closed"),
        ("collection A {\n  a: { b: Int ]\n}", 2, "closes no bracket"),
        (&deep, 2, "nested more than"),
    ] {
        let Err(Refusal::Syntax(errors)) = convert(source, None) else { panic!("{source}") };
        assert!(errors[0].line == line && errors[0].message.contains(words), "{source}: {errors:?}");
    }
}

#[test]
#[ignore = "make long"]
fn long_fsl_and_prisma_without_any_one_word_never_panic() {
    for (ending, product) in OTHER_LANGUAGES {
        let source = std::fs::read_to_string(path(product, ending)).unwrap();
        let words = Vec::from_iter(source.split_inclusive([' ', '\n']));
        for at in (0..words.len()).filter(|at| !words[*at].trim().is_empty()) {
            let damaged = [&words[..at], &words[at + 1..]].concat().concat();
            if let Ok(converted) = convert(&damaged, Some(product)) {
                assert_eq!(converted.tasks, converted.sdl.matches("# To do: ").count(), "{damaged}");
            }
        }
    }
}
