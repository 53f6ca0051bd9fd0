//! From the text of a dump to its SDL and its records.

use insta::assert_snapshot;
use vivarium_schema::bulk::Action;
use vivarium_schema::{Catalog, sdl};
use vivarium_sql::dump::{
    Datum, Error, Mapping, Message, NetChanges, Plan, Reader, Row, Selection, SourceSchema, Timestamps, summary,
    translate,
};
use vivarium_sql_engine::TimeZone;

/// Puts statements between pg_dump's first and last comment. They begin in line 4.
pub fn framed(body: &str) -> String {
    format!("--\n-- PostgreSQL database dump\n--\n{body}\n--\n-- PostgreSQL database dump complete\n--\n")
}

pub fn read(body: &str) -> Result<(SourceSchema, Vec<Row>), Error> {
    let dump = framed(body);
    let mut reader = Reader::new(dump.as_bytes(), SourceSchema::default(), TimeZone::UTC);
    let rows = std::iter::from_fn(|| reader.next_row().transpose()).collect::<Result<_, _>>()?;
    Ok((reader.finish(), rows))
}

pub fn translated(source: &SourceSchema) -> String {
    translate(source, &Catalog::default(), Timestamps::Unzoned).unwrap().sdl
}

pub fn mapped(source: &SourceSchema, sdl: &str) -> Result<Mapping, String> {
    Mapping::new(source, &sdl::declare(sdl, None).unwrap(), TimeZone::UTC)
}

#[test]
fn inserts_and_copy_give_the_same_rows() {
    let table =
        "CREATE TABLE public.t (a integer, twice integer GENERATED ALWAYS AS ((a * 2)) STORED, b text, c boolean);\n";
    let cells =
        |rows: &str| Vec::from_iter(read(&format!("{table}{rows}")).unwrap().1.into_iter().map(|row| row.cells));
    let copied = cells("COPY public.t (a, b, c) FROM stdin;\n-1\tit's\\n\\\\, (\tt\n\\N\tNULL\t\\N\n\\.");
    assert_eq!(
        copied,
        [[Some("-1"), Some("it's\n\\, ("), Some("t")], [None, Some("NULL"), None]]
            .map(|row| row.map(|cell| cell.map(String::from)))
    );
    for inserts in [
        "INSERT INTO public.t VALUES (-1, DEFAULT, 'it''s\n\\, (', true);\nINSERT INTO public.t VALUES (NULL, DEFAULT, 'NULL', NULL);",
        "INSERT INTO public.t (c, a, b) OVERRIDING SYSTEM VALUE VALUES\n\t(true, -1, E'it\\'s\\n\\\\, ('),\n\t(NULL, NULL, 'NULL') ON CONFLICT DO NOTHING;",
    ] {
        assert_eq!(cells(inserts), copied, "{inserts}");
    }
}

#[test]
fn what_pg_dump_does_not_write_is_refused_with_its_line() {
    for (rest, words) in [
        ("INSERT INTO t VALUES (1, now());", "Line 5: This statement cannot be imported: INSERT"),
        ("INSERT INTO t (a) VALUES (1);", "Line 5: This statement cannot"),
        ("UPDATE t SET a = 1;", "Line 5: This statement cannot be imported: UPDATE"),
        ("COPY t (a, b) FROM stdin WITH (FORMAT csv);\n\\.", "Line 5: This statement cannot"),
        ("COPY t (a, b) FROM stdin;\n1\tx\n2\n\\.", "Line 7: The row has 1 value, and t takes 2."),
        ("CREATE TABLE t (a integer);", "Line 5: This statement cannot"),
        ("CREATE TABLE u (a integer REFERENCES t (a));", "Line 5: This statement cannot"),
    ] {
        let error = read(&format!("CREATE TABLE t (a integer, b text);\n{rest}")).unwrap_err().to_string();
        assert!(error.starts_with(words), "{error}");
    }
    assert!(matches!(read("COPY t (a) FROM stdin;\n1\n\\."), Err(Error::NoTables)));
}

#[test]
fn what_is_not_carried_over_is_said() {
    let (source, _) = read(
        r#"CREATE TYPE public.mood AS ENUM ('so so', 'fine');
        CREATE TABLE public.stores (id integer NOT NULL, boss_id integer NOT NULL, area point, big numeric(40,2), span interval,
            moods public.mood[], doc jsonb NOT NULL, wide numeric, CONSTRAINT c CHECK ((public.f(id) > 0)));
        CREATE TABLE public.staff (id bigint NOT NULL, store_id integer NOT NULL, code character(2) DEFAULT 'ab'::bpchar);
        CREATE TABLE old.staff (since date) INHERITS (public.staff);
        CREATE SEQUENCE public.s START WITH 1 INCREMENT BY 1;
        CREATE SEQUENCE public.spare;
        ALTER DOMAIN public.other OWNER TO shop;
        ALTER TABLE ONLY public.stores ALTER COLUMN id SET DEFAULT nextval('public.s'::regclass);
        CREATE MATERIALIZED VIEW public."two
lines" AS SELECT 1;
        INSERT INTO public.stores VALUES (1, 1, '(1,2)', 1.00, '1 mon', '{"so so"}', 'null', 'NaN');
        INSERT INTO public.spatial VALUES (1);
        SELECT pg_catalog.setval('public.s', 41, true);
        ALTER TABLE ONLY public.stores ADD CONSTRAINT p PRIMARY KEY (id);
        ALTER TABLE ONLY public.staff ADD CONSTRAINT q PRIMARY KEY (id);
        CREATE UNIQUE INDEX some ON public.staff USING btree (code) WHERE (id > 1);
        ALTER TABLE ONLY public.stores ADD CONSTRAINT f FOREIGN KEY (boss_id) REFERENCES public.staff(id);
        ALTER TABLE ONLY public.staff ADD CONSTRAINT g FOREIGN KEY (store_id) REFERENCES public.stores(id) ON DELETE CASCADE;
        ALTER TABLE ONLY old.staff ADD CONSTRAINT h FOREIGN KEY (store_id) REFERENCES public.stores(id) NOT ENFORCED;
        GRANT SELECT ON TABLE public.staff TO reports;"#,
    )
    .unwrap();
    let sdl = translated(&source);
    mapped(&source, &sdl).unwrap();
    assert_snapshot!(sdl, @r##"
    enum Mood {
      so_so @sql(name: "so so")
      fine
    }

    type OldStaff @collection @table(name: "old_staff", key: []) {
      id: ID!
      oldStaffId: BigInt! @column(name: "id")
      storeId: Int!
      code: String @column(type: "char(2)") @default(value: "ab", sql: "'ab'::bpchar")
      since: Date
    }

    type Store @collection @table(key: "storeId") {
      id: ID!
      storeId: Int! @autoIncrement(start: 42) @sequence(name: "s", kind: SERIAL) @column(name: "id") @unique(name: "p")
      boss: Staff @relation(inverse: "stores") @foreignKey(name: "f", types: "integer")
      area: String
      big: Decimal @column(type: "numeric(40,2)")
      span: Duration
      moods: [Mood] @column(type: "enum")
      doc: JSON! @column(type: "jsonb")
      wide: String
      staffs: [Staff!]! @relation(inverse: "store")
    }

    type Staff @collection @table(name: "staff", key: "staffId") @unique(fields: ["code", "some"], sql: "some", constraint: NONE, expressions: ["code"], predicate: "id > 1") {
      id: ID!
      staffId: BigInt! @column(name: "id") @unique(name: "q")
      store: Store! @relation(inverse: "staffs", onDelete: CASCADE) @foreignKey(name: "g")
      code: String @column(type: "char(2)") @default(value: "ab", sql: "'ab'::bpchar")
      stores: [Store!]! @relation(inverse: "boss")
      some: Boolean @hidden @computed(expr: "if((staffId > 1), true, null)", stored: true)
    }

    # Not carried over from PostgreSQL as it was:
    # check c of stores: left out: this check is not supported
    # column type stores.area: point becomes String
    # column type stores.wide: numeric becomes String, because of the value NaN
    # constraint NOT NULL of stores.boss_id: left out: the references form a cycle
    # constraint h of old.staff: left out: it is not validated, so rows may break it
    # grant on TABLE public.staff TO reports: left out: rights are @access rules
    # inheritance old.staff: a collection of its own, whose records are not in staff
    # materialized view two lines: left out
    # sequence spare: left out: no column uses it
    # table spatial: its rows are left out: the dump does not declare it
    # table name old.staff: becomes old_staff
    "##);
}

#[test]
fn every_kind_of_foreign_key_is_kept_and_the_summary_begins_with_those_that_change() {
    let times = String::from_iter((1..=7).map(|number| format!(", t{number} timestamp without time zone")));
    let (source, _) = read(&format!(
        "CREATE TABLE users (id integer DEFAULT nextval(('seq'::text)::regclass) NOT NULL, org integer NOT NULL{times});
         CREATE SEQUENCE seq;
         CREATE TABLE profiles (id integer NOT NULL, PRIMARY KEY (id));
         CREATE TABLE docs (org integer NOT NULL, owner integer);
         CREATE TABLE visits (user_id integer);
         CREATE TABLE old_visits (user_id integer);
         ALTER TABLE visits ATTACH PARTITION old_visits DEFAULT;
         ALTER TABLE users ADD CONSTRAINT p PRIMARY KEY (id);
         ALTER TABLE users ADD CONSTRAINT u UNIQUE (org, id);
         ALTER TABLE profiles ADD CONSTRAINT f FOREIGN KEY (id) REFERENCES users(id) ON DELETE CASCADE NOT VALID;
         ALTER TABLE docs ADD CONSTRAINT g FOREIGN KEY (org, owner) REFERENCES users(org, id) ON DELETE SET NULL (owner);
         ALTER TABLE old_visits ADD CONSTRAINT h FOREIGN KEY (user_id) REFERENCES users(id);
         CREATE POLICY own ON docs USING (true);"
    ))
    .unwrap();
    let translation = translate(&source, &Catalog::default(), Timestamps::Unzoned).unwrap();
    let sdl = &translation.sdl;
    mapped(&source, sdl).unwrap();

    for words in
        ["userId: Int! @autoIncrement", "profile: Profile @", "visits: [Visit!]!", r#"fields: ["org", "owner"]"#]
    {
        assert!(sdl.contains(words), "{words}: {sdl}");
    }
    assert!(translation.remarks.iter().all(|remark| !remark.loses_relation), "{sdl}");
    assert_snapshot!(summary(&translation.remarks), @r"
    Not carried over unchanged: foreign key (2), policy (1), column type (7), partition (1).
      foreign key h: applies to all partitions of visits
      foreign key g: keeps only ON DELETE RESTRICT: this statement with SET NULL ( is not supported
      policy own on docs: left out: write an @access rule
      column type users.t1, users.t2, users.t3, users.t4, users.t5 and 2 more: timestamps without a zone are taken as UTC; --time-zone specifies another
      partition old_visits: its rows are in visits
      The schema that --dry-run writes lists all of them in comments.
    ");
}

#[test]
fn typed_tables_citext_and_quoted_names_are_read() {
    let (source, rows) = read(
        r#"CREATE TYPE public.pair AS (a integer, b text);
        CREATE TABLE public.pairs OF public.pair (a NOT NULL);
        CREATE TABLE public.users (name public.citext NOT NULL, token "uuid" DEFAULT "extensions"."uuid_generate_v4"());
        CREATE TABLE public.posts (author public.citext, editor public.citext);
        INSERT INTO public.pairs VALUES (1, 'x');
        INSERT INTO public.users VALUES ('Ann', NULL);
        INSERT INTO public.posts VALUES ('ann', 'Ann');
        ALTER TABLE ONLY public.users ADD CONSTRAINT users_pkey PRIMARY KEY (name);
        CREATE UNIQUE INDEX "one" ON "public"."pairs" USING "btree" ("b");
        ALTER TABLE ONLY public.posts ADD CONSTRAINT by_author FOREIGN KEY (author) REFERENCES public.users(name);
        ALTER TABLE ONLY public.posts ADD CONSTRAINT by_editor FOREIGN KEY (editor) REFERENCES public.users(name);"#,
    )
    .unwrap();
    let sdl = translated(&source);
    mapped(&source, &sdl).unwrap();
    assert_eq!(rows.len(), 3);
    for words in [
        "a: Int!",
        "b: String @unique",
        "@default(uuid: true)",
        "editor: User",
        "author: String",
        "by_author: its columns are plain values: it is citext",
        "users.name: public.citext becomes String, so comparisons and unique keys become case-sensitive",
    ] {
        assert!(sdl.contains(words), "{words}: {sdl}");
    }
}

#[test]
fn a_selection_leaves_out_rows_remarks_and_references() {
    let dump = framed(
        "CREATE TABLE auth.users (id integer NOT NULL, at point);
         CREATE VIEW auth.active AS SELECT 1;
         CREATE TABLE posts (user_id integer);
         CREATE TABLE auth.old_posts (user_id integer);
         ALTER TABLE posts ATTACH PARTITION auth.old_posts DEFAULT;
         INSERT INTO auth.users VALUES (1, NULL);
         INSERT INTO auth.old_posts VALUES (1);
         ALTER TABLE auth.users ADD CONSTRAINT p PRIMARY KEY (id);
         ALTER TABLE posts ADD CONSTRAINT f FOREIGN KEY (user_id) REFERENCES auth.users(id);",
    );
    let select = |schemas: &[String], excluded: &[String]| {
        let source = SourceSchema::new(Selection::new(schemas, &[], excluded).unwrap());
        let mut reader = Reader::new(dump.as_bytes(), source, TimeZone::UTC);
        let rows = std::iter::from_fn(|| reader.next_row().unwrap()).count();
        (reader.finish(), rows)
    };
    let (source, rows) = select(&["public".to_owned()], &[]);
    assert_eq!((source.check_selection(), rows), (Ok(()), 1));
    let remarks = translate(&source, &Catalog::default(), Timestamps::Unzoned).unwrap().remarks;
    assert_eq!(Vec::from_iter(remarks.iter().map(|remark| remark.object.as_str())), ["f", "auth.old_posts"]);
    assert!(select(&["publik".to_owned()], &[]).0.check_selection().unwrap_err().contains("matches no schema"));
    assert!(select(&[], &["old_*".to_owned()]).0.check_selection().unwrap_err().contains("only partitions"));
}

#[test]
fn an_edited_schema_takes_the_rows_or_says_what_it_lacks() {
    let (source, rows) = read(
        "CREATE TABLE users (id numeric NOT NULL, mail text, password_hash text, age integer);
         CREATE TABLE posts (user_id numeric);
         INSERT INTO users VALUES (1.50, 'a@b.c', 'x', 7);
         INSERT INTO posts VALUES (1.5);
         ALTER TABLE users ADD CONSTRAINT p PRIMARY KEY (id);
         ALTER TABLE posts ADD CONSTRAINT f FOREIGN KEY (user_id) REFERENCES users(id);",
    )
    .unwrap();
    let sdl = r#"type Member @collection @table(name: "users", key: "number") { id: ID! number: Decimal! @unique @column(name: "id")
        email: Email @column(name: "mail") passwordHash: String @hidden age: String extra: Int }
        type Post @collection { id: ID! author: Member @column(name: "user_id") }"#;
    let mapping = mapped(&source, sdl).unwrap();
    let cells = |at: usize| Vec::from_iter(rows[at].cells.iter().cloned().map(Datum::from));
    let fields = |at: usize| serde_json::Value::Object(mapping.fields(at, &cells(at)).unwrap());
    assert_eq!(fields(0).to_string(), r#"{"number":"1.50","email":"a@b.c","passwordHash":"x","age":"7"}"#);
    assert_eq!(fields(1)["author"], mapping.tables[0].global_id(mapping.id(0, &cells(0))).to_string());
    let lacking = mapped(&source, &sdl.replace("age: String", "")).err().unwrap();
    assert_eq!(lacking, "Its table users has no field for the column age.");
}

#[test]
fn overlapping_foreign_keys_are_kept_and_order_the_changes() {
    let (source, _) = read(
        "CREATE TABLE docs (id integer NOT NULL, org integer NOT NULL, owner integer, CONSTRAINT c CHECK ((owner > 0)));
         CREATE TABLE members (org integer NOT NULL, no integer NOT NULL, boss integer, CONSTRAINT d CHECK ((org > 0)));
         CREATE TABLE orgs (id integer NOT NULL);
         ALTER TABLE docs ADD CONSTRAINT p PRIMARY KEY (id);
         ALTER TABLE members ADD CONSTRAINT q PRIMARY KEY (org, no);
         ALTER TABLE orgs ADD CONSTRAINT r PRIMARY KEY (id);
         ALTER TABLE docs ADD CONSTRAINT e FOREIGN KEY (org, owner) REFERENCES members(org, no) ON DELETE CASCADE;
         ALTER TABLE docs ADD CONSTRAINT f FOREIGN KEY (org) REFERENCES orgs(id);
         ALTER TABLE members ADD CONSTRAINT g FOREIGN KEY (org, boss) REFERENCES members(org, no);
         ALTER TABLE members ADD CONSTRAINT h FOREIGN KEY (org) REFERENCES orgs(id);",
    )
    .unwrap();
    let translation = translate(&source, &Catalog::default(), Timestamps::Unzoned).unwrap();
    assert!(translation.remarks.is_empty(), "{}", translation.sdl);
    let mapping = mapped(&source, &translation.sdl).unwrap();
    let mut changes = NetChanges::new(&mapping);
    for message in [
        "table public.members: INSERT: org[integer]:1 no[integer]:2 boss[integer]:3",
        "table public.members: INSERT: org[integer]:1 no[integer]:3 boss[integer]:null",
        "table public.docs: UPDATE: id[integer]:1 org[integer]:1 owner[integer]:2",
        "table public.members: DELETE: org[integer]:1 no[integer]:1",
    ] {
        changes.add(Message::parse(message).unwrap()).unwrap();
    }
    let plan = Plan::of(changes);
    let shown = |number: usize| {
        let step = plan.step(number).unwrap();
        match step.action {
            Action::Put { fields, .. } => {
                format!("put {} {}", step.collection, fields.get("boss").or(fields.get("owner")).unwrap())
            }
            Action::Update { fields, .. } => format!("update {}", serde_json::Value::Object(fields)),
            Action::Delete { .. } => format!("delete {}", step.collection),
            other => panic!("{other:?}"),
        }
    };
    // The cascade of an earlier delete would take the document along.
    assert_snapshot!(Vec::from_iter((0..plan.count()).map(shown)).join("\n"), @r#"
    put Member null
    put Member null
    put Doc 2
    update {"boss":3}
    update {"boss":null}
    delete Member
    "#);
}
