//! A converted schema compiles, opens nothing that was protected, and accounts for every field.

use crate::fixtures::rng::Rng;
use std::fmt::Write;
use vivarium_schema::catalog::{Field, FieldKind};
use vivarium_schema::convert::{Product, convert};
use vivarium_schema::{Catalog, sdl};
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

/// Among them names that are reserved, generated for another, or plural.
const TYPES: [&str; 10] = ["Post", "Posts", "User", "PostOrder", "Email", "Commit", "News", "_Item", "Tag", "Node"];
const NAMES: [&str; 10] = ["id", "name", "and", "_version", "isNull", "owner", "createdAt", "postID", "post", "userId"];
/// The names of protected fields begin so.
const SECRET: &str = "secret";

fn scalars(product: Product) -> [&'static str; 3] {
    match product {
        Product::Fauna => ["Time", "Long", "Date"],
        Product::Dgraph => ["DateTime", "Int64", "Point"],
        Product::Amplify => ["AWSDateTime", "AWSJSON", "AWSEmail"],
        Product::Prisma => unreachable!("its schemas are not GraphQL"),
    }
}

/// The directives of a type and of a field. `FIELD` stands for a drawn name.
fn directives(product: Product) -> (&'static [&'static str], &'static [&'static str]) {
    match product {
        Product::Fauna => (
            &["@embedded", "@collection(name: \"things\")"],
            &["@relation", "@relation(name: \"FIELD\")", "@unique", "@unique(index: \"by\")", "@deprecated"],
        ),
        Product::Dgraph => (
            &["@remote", "@secret(field: \"pwd\")", "@auth(query: { rule: \"\"\"\r{ a }\n type X {\"\"\" })"],
            &["@hasInverse(field: FIELD)", "@id", "@search", "@lambda", "@default(add: { value: \"$now\" })"],
        ),
        Product::Amplify => (
            &["@auth(rules: [{ allow: owner }, { allow: public }])", "@key(name: \"by\", fields: [\"FIELD\"])"],
            &[
                "@hasMany",
                "@hasMany(indexName: \"by\", fields: [\"id\"])",
                "@hasOne",
                "@belongsTo",
                "@belongsTo(fields: [\"FIELD\"])",
                "@manyToMany(relationName: \"Links\")",
                "@connection(name: \"FIELD\")",
                "@primaryKey",
                "@index(name: \"by\", sortKeyFields: [\"FIELD\"])",
                "@default(value: \"7\")",
            ],
        ),
        Product::Prisma => unreachable!("its schemas are not GraphQL"),
    }
}

/// A schema, and the names of the plain fields of its first type, which stores records.
fn draw(product: Product, rng: &mut Rng) -> (String, Vec<String>) {
    let mut types = TYPES.to_vec();
    rng.shuffle(&mut types);
    types.truncate(rng.between(1, 4));
    let (of_type, of_field) = directives(product);
    let mut text = "enum Kind { A _B }\ninterface Named { name: String }\n".to_owned();
    let mut plain = Vec::new();
    for (at, name) in types.iter().enumerate() {
        let implements = if rng.percent(20) { "implements Named" } else { "" };
        let model = if product == Product::Amplify && (at == 0 || rng.percent(60)) { "@model" } else { "" };
        let own = if at > 0 && rng.percent(60) { *rng.pick(of_type) } else { "" };
        writeln!(text, "type {name} {implements} {model} {} {{", own.replace("FIELD", rng.pick::<&str>(&NAMES)))
            .unwrap();
        let mut names = NAMES.map(str::to_owned).to_vec();
        rng.shuffle(&mut names);
        names.truncate(rng.between(1, 4));
        names.extend((0..rng.below(3)).map(|number| format!("plain{at}x{number}")));
        names.extend(rng.percent(40).then(|| format!("{SECRET}{at}")));
        for field in names {
            let of = match rng.below(10) {
                0..5 => *rng.pick(&types),
                5 | 6 => *rng.pick(&scalars(product)),
                _ => *rng.pick(&["String", "ID", "Int", "Float", "Kind", "Named"]),
            };
            let of = rng.pick(&["T", "T", "T!", "T!", "[T]", "[T!]!", "[[T]]"]).replace('T', of);
            let directive = if rng.percent(60) { *rng.pick(of_field) } else { "" };
            let rule = if field.starts_with(SECRET) { "@auth(rules: [{ allow: private }])" } else { "" };
            writeln!(text, "  {field}: {of} {} {rule}", directive.replace("FIELD", rng.pick::<&str>(&NAMES))).unwrap();
            plain.extend((at == 0 && field.starts_with("plain")).then_some(field));
        }
        text.push_str("}\n");
    }
    (text, plain)
}

fn holds_secret(catalog: &Catalog, field: &Field) -> bool {
    let FieldKind::Embedded(id) = field.kind else { return field.name.starts_with(SECRET) };
    field.name.starts_with(SECRET) || catalog.embedded(id).unwrap().fields.iter().any(|it| holds_secret(catalog, it))
}

#[test]
fn a_converted_schema_compiles_and_opens_nothing() {
    for seed in law_seeds(300, 1) {
        let mut rng = Rng::new(seed);
        let product = *rng.pick(&Product::ALL);
        let (source, plain) = draw(product, &mut rng);
        let converted = convert(&source, Some(product)).unwrap_or_else(|why| panic!("seed {seed}: {why:?}\n{source}"));
        let context = format!("seed {seed}\n{source}\n{}", converted.sdl);
        let catalog = sdl::declare(&converted.sdl, None).unwrap_or_else(|errors| panic!("{errors:#?}\n{context}"));
        assert_eq!(converted.errors, [], "{context}");
        assert_eq!(converted.tasks, converted.sdl.matches("# To do: ").count(), "{context}");
        assert!(catalog.rules().all(|rule| rule.roles == ["admin"]), "{context}");
        for field in catalog.collections.iter().flat_map(|each| &each.fields) {
            assert!(!holds_secret(&catalog, field) || !field.rules.is_empty(), "{} is open: {context}", field.name);
        }
        assert!(converted.sdl.matches("#   @auth(").count() >= source.matches("@auth(").count(), "{context}");
        for name in plain {
            assert!(converted.sdl.contains(&name), "{name} has vanished: {context}");
        }
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_that_opens_an_embedded_value_is_killed() {
    assert_killed(
        "converted-embedded-value-is-open",
        "properties::convert::a_converted_schema_compiles_and_opens_nothing",
    );
}
