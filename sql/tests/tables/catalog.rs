//! The system catalogs, read through the engine. `sql/tests/clients/` compares them with PostgreSQL's.

use super::{declare, read};
use sqlparser::ast::Statement;
use std::sync::Arc;
use vivarium_schema::Catalog;
use vivarium_sql::catalog::{Cursor, LockEntry, SessionEntry, SessionState, SessionUser, SystemCatalog};
use vivarium_sql::tables::{SearchPath, Tables};
use vivarium_sql_engine::{
    DataSource, Explained, Result, Scan, Scanned, Session, Signature, Table, TimeZone, Type, Value, parse, prepare,
};

struct Catalogs(SystemCatalog);

impl Session for Catalogs {
    fn time_zone(&self) -> TimeZone {
        TimeZone::UTC
    }
    fn now(&self) -> i64 {
        0
    }
    fn object_id(&self, ty: Type, name: &str) -> Result<u32> {
        self.0.object_id(ty, name)
    }
    fn object_name(&self, ty: Type, oid: u32) -> Option<String> {
        self.0.object_name(ty, oid)
    }
}

impl SessionState for Catalogs {
    fn settings(&self) -> Vec<(String, String)> {
        Vec::new()
    }
    fn cursors(&self) -> Vec<Arc<Cursor>> {
        Vec::new()
    }
    fn sessions(&self) -> Vec<SessionEntry> {
        Vec::new()
    }
    fn locks(&self) -> Result<Vec<LockEntry>> {
        Ok(Vec::new())
    }
    fn last_value(&self, _: u32) -> Result<Option<i64>> {
        Ok(None)
    }
}

impl DataSource for Catalogs {
    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Table>> {
        Ok(SearchPath::default().find(schema, |schema| self.0.table(schema, name)))
    }
    fn scan(&self, table: &Table, scan: &Scan) -> Result<Scanned> {
        self.0.scan(table, scan, self)
    }
    fn explain(&self, _: &Table, _: &Scan) -> Result<Explained> {
        Ok(Explained { ordered: false, description: String::new() })
    }
    fn functions(&self, name: &str) -> Vec<Signature> {
        SystemCatalog::functions(name)
    }
    fn call(&self, name: &str, arguments: &[Value]) -> Result<Value> {
        self.0.call(name, arguments)
    }
    fn random(&self) -> u64 {
        0
    }
    fn check(&self) -> Result<()> {
        Ok(())
    }
}

fn catalogs(whole: &Catalog, visible: &Catalog) -> Arc<Catalogs> {
    let session_user = SessionUser { database: "main".into(), name: "ann".into(), is_admin: !visible.is_restricted };
    Arc::new(Catalogs(SystemCatalog::new(Arc::new(Tables::new(whole, visible)), session_user, SearchPath::default())))
}

/// Each row as its values between bars; or the SQLSTATE.
fn query(source: &Arc<Catalogs>, text: &str) -> Result<Vec<String>, &'static str> {
    let run = || {
        let [Statement::Query(query)] = &parse(text)?[..] else { panic!("{text} is one query") };
        let prepared = prepare(query, &[], &**source)?;
        let line = |row: Result<Vec<Value>>| {
            let values =
                row?.into_iter().zip(&prepared.query.columns).map(|(it, column)| it.to_text(column.ty, &**source));
            Ok(values.collect::<Result<Vec<_>>>()?.join("|"))
        };
        prepared.execute(source.clone(), Vec::new())?.map(line).collect::<Result<_>>()
    };
    run().map_err(|error| error.code.as_str())
}

/// The rows of every table of the catalogs.
fn everything(source: &Arc<Catalogs>) -> String {
    let tables =
        "SELECT table_schema || '.' || table_name FROM information_schema.tables WHERE table_schema <> 'public'";
    let rows = |table: String| query(source, &format!("SELECT * FROM {table}")).expect("a listed table can be read");
    Vec::from_iter(query(source, tables).expect("the tables are listed").into_iter().flat_map(rows)).join("\n")
}

#[test]
fn objects_are_described() {
    let shop = declare(&read("examples/shop/schema.graphql"));
    let source = catalogs(&shop, &shop);
    let cases = [
        (
            "SELECT pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'products'::regclass ORDER BY conname",
            &[
                "CHECK (stock >= 0 OR discontinued = true)",
                "CHECK (parcel_grams > 0)",
                "PRIMARY KEY (id)",
                "CHECK (price >= 0::numeric)",
                "UNIQUE (sku)",
            ][..],
        ),
        (
            "SELECT confrelid::regclass, confdeltype FROM pg_constraint WHERE conname LIKE 'categories_products%fkey'",
            &["categories|c", "products|c"],
        ),
        (
            "SELECT column_name, data_type, column_default FROM information_schema.columns
             WHERE table_name = 'orders' AND column_default IS NOT NULL ORDER BY ordinal_position",
            &[
                "id|text|(gen_random_uuid())::text",
                "status|text|'NEW'::text",
                "placed_at|timestamp with time zone|now()",
            ],
        ),
        (
            "SELECT seqstart FROM pg_sequence WHERE seqrelid = pg_get_serial_sequence('orders', 'number')::regclass",
            &["20101"],
        ),
        (
            "SELECT pg_get_indexdef('orders_placed_at_idx'::regclass, 1, true), 'order_status'::regtype",
            &["placed_at|order_status"],
        ),
        (
            "SELECT to_regclass('a.b.c.d'), to_regclass('('), to_regtype('nothing'), pg_get_indexdef(1), format_type(1, 1)",
            &["||||???"],
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(query(&source, text).unwrap(), expected, "{text}");
    }
    assert_eq!(query(&source, "SELECT 'nothing'::regclass"), Err("42P01"));
    assert_eq!(query(&source, "SELECT pg_get_serial_sequence('orders', 'nothing')"), Err("42703"));
}

#[test]
fn what_a_role_may_not_read_is_nowhere() {
    let whole = declare(
        r#"type Note @collection @index(fields: ["text", "secretNo"]) {
             id: ID! text: String
             "A secret." secretNo: Int @autoIncrement @unique @check(expr: { gt: 0 })
             secretMood: SecretMood secret: Secret secrets: [Secret!]!
           }
           "A secret." type Secret @collection { id: ID! note: Note @relation(inverse: null) }
           enum SecretMood { SECRET }"#,
    );
    let mut visible = Catalog { is_restricted: true, ..whole.clone() };
    visible.collections.pop();
    visible.collections[0].fields[1..].iter_mut().for_each(|field| field.hidden = true);
    visible.collections[0].operations.delete = false;
    assert!(everything(&catalogs(&whole, &whole)).contains("secrets_note_id_fkey"));

    let source = catalogs(&whole, &visible);
    let listed = everything(&source).to_lowercase();
    assert!(listed.contains("notes_pkey") && !listed.contains("secret"));
    assert_eq!(query(&source, "SELECT 'secrets'::regclass"), Err("42P01"));
    let privileges = "SELECT has_table_privilege('notes', 'insert'), has_table_privilege('ann', 'notes', 'DELETE')";
    assert_eq!(query(&source, privileges).unwrap(), ["t|f"]);
}
