//! The level of a catalog is that of its members, and that of docs/reference/releases.md.

use super::members;
use crate::{Catalog, sdl};
use vivarium_storage::engine::FeatureLevel;

/// The words of the manual for what has no name of its own there.
const SQL: &str = "declarations of SQL";
const DERIVED: &str = "`@computed` across relations";
const OPERANDS: &str = "a computed field that reads another one";
const NONE: &str = "none of the following";

/// The words of the manual for a feature, and a declaration that has no other feature: see [`catalog`].
const BY_MEMBER: &[(&str, &str)] = &[
    (NONE, r#"{ a: Int @index @check(expr: { gt: 0 }) b: Int @computed(expr: "a + 1") up: T }"#),
    (NONE, r#"@table(name: "ts") { a: Float @column(name: "b", type: "real") up: T @foreignKey(name: "up") }"#),
    (NONE, r#"{ a: Int! @autoIncrement @sequence(kind: SERIAL) @unique(sql: "one", constraint: UNIQUE) }"#),
    ("`@account`", r#"@account(subject: "a") { a: String! @unique }"#),
    ("`methods` of accounts", r#"@account(login: "a", methods: [PASSWORD, PASSKEY]) { a: String! @unique }"#),
    (
        "pending sign-up",
        r#"@account(login: "a", verified: "b", pendingSignUps: true) { a: String! @unique b: DateTime }"#,
    ),
    ("`@access`", r#"@access(to: READ, role: "a") { }"#),
    ("`@access`", r#"{ a: Int @access(to: READ, role: "a") }"#),
    ("`@access`", r#"@access(to: READ, role: "a") { a: String @default(value: "$jwt.sub") }"#),
    ("`@history`", "@history { }"),
    ("`@largeCascade`", "@largeCascade { }"),
    ("`@ttl`", r#"@ttl(field: "a") { a: DateTime }"#),
    ("a bucket rule", r#"{ } extend schema @bucket(name: "a", to: READ, role: "a")"#),
    ("`@strict`", "{ } extend schema @strict"),
    ("`@deprecated`", "{ a: Int @deprecated }"),
    ("`@deprecated`", "{ a: E } enum E { A B @deprecated }"),
    (
        "`@deprecated`",
        "{ } interface I { id: ID! a: Int @deprecated } type U implements I @collection { id: ID! a: Int }",
    ),
    (SQL, r#"{ } extend schema @sqlSchema(name: "a")"#),
    (SQL, r#"{ } extend schema @sequence(name: "a")"#),
    (SQL, r#"{ a: Int @check(expr: { gt: 0 }, condition: "0 < a") }"#),
    (SQL, r#"{ a: String @index(sql: "i", expressions: ["lower(a)"]) }"#),
    (SQL, r#"{ a: Int @index(sql: "i", predicate: "a > 0") }"#),
    (SQL, "{ a: Int! @autoIncrement @sequence(bytes: 2) }"),
    (SQL, "{ a: Int! @autoIncrement @sequence(min: 1) }"),
    (SQL, "{ a: Int! @autoIncrement @sequence(max: 9) }"),
    (SQL, r#"@table(key: "a") { a: Int! @unique up: T @foreignKey(types: "smallint") }"#),
    (SQL, r#"@table(key: "a") { a: Int! @unique up: T @foreignKey(onUpdate: SET_NULL) }"#),
    (SQL, "{ a: Int! @unique up: T @default(key: { a: 1 }) }"),
    (SQL, "{ a: UUID @default(uuid: true) }"),
    (SQL, r#"{ a: DateTime @default(now: true, plus: "P1D") }"#),
    (SQL, r#"{ a: Float @default(sql: "random()") }"#),
    (SQL, r#"{ a: DateTime @column(type: "timestamp(3)") }"#),
    (SQL, r#"{ a: DateTime @column(type: "timestamptz(3)") }"#),
    (SQL, r#"{ a: String @column(type: "varchar") }"#),
    (SQL, r#"{ a: String @column(type: "char(2)") }"#),
    (SQL, r#"{ a: Decimal @column(type: "numeric(40,2)") }"#),
    (SQL, r#"{ a: JSON @column(type: "jsonb") }"#),
    (SQL, r#"{ a: E @column(type: "enum") } enum E { A }"#),
    (SQL, r#"{ a: Int! @unique b: Int } => { a: Int! @unique up: T @column(references: "a") @convert(from: "b") }"#),
    ("`@encrypted`", "{ a: String @encrypted @unique }"),
    ("[functions]", r#"@trigger(run: "a", on: UPDATED) { }"#),
    ("[functions]", r#"{ } type Query { a(b: Int): Int @function(role: "a") }"#),
    ("`methods` of a hook", r#"{ } extend schema @hook(name: "a", run: "a", secret: "a", methods: [GET])"#),
    ("`@action`", r#"{ } type Query { a(b: Int): Int @action(role: "a") }"#),
    ("the second analyzer", "{ a: String @search }"),
    ("the second analyzer", "{ e: E } type E { a: String @search }"),
    ("the argument `analyzer`", "{ a: String @search(analyzer: 1) }"),
    ("`@synonyms`", r#"@synonyms(words: ["sofa", "couch"]) { a: String @search }"#),
    ("`@search`", "{ a: String @search(analyzer: 1) } => { a: String @search }"),
    ("`File`", "{ a: File }"),
    ("an index of trigrams", "{ a: String @index(kind: TRIGRAM) }"),
    ("`GeoPoint`", "{ a: GeoPoint }"),
    ("`GeoPoint`", "{ a: GeoPoint @index(kind: GEO) }"),
    ("`GeoPoint`", r#"{ } type Query { a(b: GeoPoint): Int @function(role: "a") }"#),
    ("`Vector`", "{ a: Vector @vector(dimensions: 2) }"),
    ("an `approximate` vector", "{ a: Vector @vector(dimensions: 2, approximate: true) }"),
    ("a cron line", r#"{ } extend schema @schedule(run: "a", cron: "@daily")"#),
    ("a query with a `clock`", r#"{ } type Query { a: Int @function(role: "a", clock: "PT1M") }"#),
    ("the SQL type `inet`", r#"{ a: String @column(type: "inet") }"#),
    ("`halfvec`", r#"{ a: Vector @column(type: "halfvec") }"#),
    (
        "`parameters` of an index",
        r#"@index(sql: "b", using: "hnsw", expressions: "a", parameters: "m=8") { a: Vector }"#,
    ),
    ("a comment on a constraint", r#"@sqlComment(constraint: "ts_pkey", text: "a") { }"#),
    ("disabled foreign keys", "@table(foreignKeysDisabled: true) { }"),
    (
        "a foreign key by value",
        r#"@table(key: "a") { a: Int! @unique b: Int up: T @hidden @readOnly @foreignKey(fields: "b", parts: [1]) }"#,
    ),
    ("a sequence that cycles", "{ a: Int! @autoIncrement @sequence(cycle: true) }"),
    ("a conversion of floats", r#"{ a: Int b: String @computed(expr: "text(float(a))") }"#),
    ("a conversion of floats", r#"{ a: Float b: Decimal @computed(expr: "decimal(rint(real(a)), 6)") }"#),
    ("the `length` of `Bytes`", r#"{ a: Bytes b: Int @computed(expr: "length(a) + 1") }"#),
    (DERIVED, r#"{ a: Int up: T b: Int @computed(expr: "up.a") c: [T!]! @computed(expr: "reach(up)") }"#),
    ("the first of a path without `orderBy`", r#"{ up: T a: T @computed(expr: "reach(up)") }"#),
    (OPERANDS, r#"{ a: Int b: Int @computed(expr: "a") c: Int @computed(expr: "b") }"#),
    (OPERANDS, r#"{ a: DateTime b: Duration @computed(expr: "a - a") }"#),
    (OPERANDS, r#"{ a: JSON b: String @computed(expr: "text(a.b)") c: Float @computed(expr: "number(a.c)") }"#),
];

/// The same where no single member tells: the level follows from a text, or from two members.
const BY_VALUE: &[(&str, &str)] = &[
    (OPERANDS, r#"{ a: E b: Boolean @computed(expr: "a == 'A'") } enum E { A }"#),
    (OPERANDS, r#"{ a: Email b: Email @computed(expr: "a") }"#),
    (
        "`where` or `having` on a list in a rule",
        r#"{ all: [T!]! a: Int @access(to: READ, role: "a", where: { all: { having: { count: { gt: 1 } } } }) }"#,
    ),
    ("a height or a wider shape", r#"{ a: GeoPoint @default(value: { type: "Point", coordinates: [1, 2, 3] }) }"#),
    ("a height or a wider shape", "{ a: GeoPoint @check(expr: { within: { west: 1, south: 1, east: 2, north: 2 } }) }"),
    (
        "a height or a wider shape",
        r#"{ a: GeoPoint @check(expr: { within: { type: "Polygon", coordinates: [[[0, 0], [190, 0], [0, 1], [0, 0]]] } }) }"#,
    ),
    (
        "`GeoPoint`",
        r#"{ a: GeoPoint @check(expr: { within: { type: "Polygon", coordinates: [[[0, 0], [180, 0], [0, 1], [0, 0]]] } }) }"#,
    ),
    ("`near` or base64", "{ a: Vector @vector(dimensions: 1) @check(expr: { near: { vector: [1], distance: 1 } }) }"),
    ("`near` or base64", r#"{ a: Vector @default(value: "AACAPw==") }"#),
    ("the words of another type than `String`", "{ a: JSON @search(analyzer: 1) }"),
    (
        "`LINK` in the rule of a field",
        r#"{ a: [T!]! @relation(inverse: "b") b: [T!]! @relation(inverse: "a") @access(to: [READ, LINK]) }"#,
    ),
    (
        "`some: {}` or `none: {}` in `@computed`",
        r#"{ a: [T!]! b: [T!]! @computed(expr: "a", where: { a: { some: {} } }) }"#,
    ),
    ("a type extension", "{ } extend type T { a: Int }"),
    ("`length` in a check", "{ a: String @check(expr: { length: { gt: 1 } }) }"),
    ("the `length` of `Bytes`", "{ a: Bytes @check(expr: { length: { gt: 1 } }) }"),
    (
        "the `length` of `Bytes`",
        r#"{ a: Bytes up: T b: Int @access(to: READ, role: "a", where: { up: { a: { length: { gt: 1 } } } }) }"#,
    ),
    (
        "a partial unique index on an enum",
        r#"{ a: E b: Boolean @hidden @computed(expr: "a == 'A'", stored: true) } enum E { A }"#,
    ),
    (NONE, "{ a: [Bytes!] @check(expr: { length: { gt: 1 } }) }"),
    ("`text` or `some` on a value", r#"{ a: JSON @check(expr: { text: { contains: "a" } }) }"#),
    (
        "`text` or `some` on a value",
        r#"{ a: [Int!] } extend type T @access(to: READ, role: "a", where: { a: { some: { gt: 1 } } })"#,
    ),
    ("a check of a reference", "{ up: T } extend type T @check(expr: { up: { isNull: true } })"),
    (
        "a check of a reference",
        r#"@table(key: "a") { a: Int! @unique up: T } extend type T @check(expr: { up: { a: { gt: 0 } } })"#,
    ),
    ("a check of a reference", "{ a: P } type P @check(expr: { not: { up: { isNull: true } } }) { up: T }"),
    (SQL, r#"{ a: Int b: Int @computed(expr: "a", stored: true, sql: "a") }"#),
    (SQL, r#"{ a: Int! @unique up: T @foreignKey @column(references: "a") }"#),
    (SQL, "{ a: P } type P { a: Int @check(expr: { gt: 0 }, sql: \"positive\") }"),
];

/// The catalog of a collection `T` that continues with this text. `=>` separates the steps of a schema change.
fn catalog(declaration: &str) -> Catalog {
    let mut catalog = None;
    for step in declaration.split("=>") {
        let text = format!("type T @collection {}", step.replacen('{', "{ id: ID!", 1));
        catalog = Some(sdl::declare(&text, catalog.as_ref()).unwrap_or_else(|errors| panic!("{text}: {errors:?}")));
    }
    catalog.unwrap()
}

fn level(catalog: &Catalog) -> u8 {
    catalog.required_level().map_or(0, |required| required.level.0)
}

#[test]
fn a_catalog_requires_the_highest_level_of_its_members() {
    let mut untested = members::exceptions();
    for (_, declaration) in BY_MEMBER {
        let catalog = catalog(declaration);
        let used = members::used_by(&catalog);
        let highest = *used.values().max().unwrap();
        assert_eq!(level(&catalog), highest, "{declaration}");
        untested.retain(|name, _| used.get(name) != Some(&highest));
    }
    assert!(untested.is_empty(), "these need a declaration in BY_MEMBER: {untested:?}");
}

#[test]
fn the_manual_has_the_store_format_of_each_feature() {
    let page = include_str!("../../../../../docs/reference/releases.md");
    let mut rows: Vec<(&str, u8)> = Vec::new();
    for section in page.split("\n### Format ").skip(1) {
        let (format, features) = section.split_once(',').unwrap();
        rows.push((features, format.parse().unwrap()));
    }
    let formats = Vec::from_iter(rows.iter().map(|(_, format)| *format));
    assert_eq!(formats, Vec::from_iter(1..=FeatureLevel::CURRENT.0), "each level has a section");
    for (words, declaration) in BY_MEMBER.iter().chain(BY_VALUE) {
        let documented = rows.iter().filter(|(features, _)| features.contains(words)).map(|(_, format)| *format);
        // Format 1 is that of level 0 too.
        assert_eq!(Vec::from_iter(documented), [level(&catalog(declaration)).max(1)], "{words}: {declaration}");
    }
}

#[test]
fn the_required_level_has_the_reason_of_the_newest_feature() {
    let catalog = catalog("@history { a: String @encrypted b: Int @deprecated }");
    let levels = Vec::from_iter(catalog.required_levels().iter().map(|required| required.level));
    assert_eq!(levels, [FeatureLevel::LIVE_DATA, FeatureLevel::PRIVACY, FeatureLevel::EXTENDED_SDL]);
    assert_eq!(catalog.required_level().unwrap().reason, "Older releases ignore @encrypted.");
}
