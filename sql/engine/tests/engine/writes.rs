//! The parts of `INSERT`, `UPDATE` and `DELETE`, as a host binds and evaluates them, and other statements' syntax.

use sqlparser::ast::{Expr, Statement};
use vivarium_sql_engine::{
    Binder, Column, DataSource, Execution, Filter, Query, Relation, Result, Row, Type, Value, is_default, parse,
};

use crate::memory::{Memory, Pushdown, TABLES, query};

fn numeric(text: &str) -> Value {
    Value::Numeric(text.parse().unwrap())
}

/// Returns the types of the parameters and the rows that an `INSERT INTO orders` would get.
fn insert(source: &str, parameters: Row) -> Result<(Vec<Type>, Vec<Row>)> {
    let memory = Memory::new(TABLES, Pushdown::Ignored);
    let mut binder = Binder::new(&*memory, &[]);
    let query = binder.query_into(&query(source)?, &memory.table(None, "orders")?.unwrap().columns[..4])?;
    Ok((binder.parameters(), Execution::new(memory.clone(), parameters).rows(&query)?.collect::<Result<_>>()?))
}

#[test]
fn literals_and_parameters_take_the_types_of_their_columns() {
    for source in ["VALUES ($1, '2', 3, 4.005)", "SELECT $1, '2', 3, '4.005'"] {
        let row = vec![1.into(), 2.into(), "3".into(), numeric("4.01")];
        assert_eq!(insert(source, vec![1.into()]), Ok((vec![Type::Int8], vec![row])), "{source}");
    }
}

#[test]
fn what_does_not_fit_its_column_is_refused() {
    let cases = [
        ("VALUES (true)", "42804"),
        ("SELECT '1'::text", "42804"),
        ("VALUES (1, 2, 3, 4, 5)", "42601"),
        ("VALUES (1, 3000000000)", "22003"),
        ("VALUES (1, 2, 3, 1e9)", "22003"),
    ];
    for (source, code) in cases {
        assert_eq!(insert(source, Vec::new()).unwrap_err().code.as_str(), code, "{source}");
    }
    let short = Column { modifier: 2 + 4, ..Column::new("code", Type::Varchar) };
    let assign = |text: &str| Value::from(text).assign(Type::Text, &short, &vivarium_sql_engine::Utc);
    assert_eq!((assign("ab  "), assign("abc").unwrap_err().code.as_str()), (Ok("ab".into()), "22001"));
}

#[test]
fn an_update_finds_its_rows_and_computes_over_them() {
    let memory = Memory::new(TABLES, Pushdown::Honoured);
    let sql = "UPDATE orders o SET total = o.total / 3 + c.id * $2, status = DEFAULT
        WHERE o.id = $1 AND c.id = o.customer_id RETURNING o.id, name";
    let (Statement::Update(update), others) =
        (parse(sql).unwrap().remove(0), query("SELECT FROM customers c").unwrap())
    else {
        panic!()
    };
    let mut binder = Binder::new(&*memory, &[]);
    let (matching, scope) =
        binder.matching(&update.table, &others.body.as_select().unwrap().from, update.selection.as_ref()).unwrap();
    let total = binder.assignment(&update.assignments[0].value, &scope, &scope[0].columns[3]).unwrap();
    let returning = binder.returning(update.returning.as_ref().unwrap(), &scope).unwrap();
    assert!(is_default(&update.assignments[1].value));
    assert_eq!(binder.parameters(), [Type::Int8, Type::Int4]);
    assert!(!matching.reads_one_table());

    let execution = Execution::new(memory.clone(), vec![11.into(), 100.into()]);
    let rows: Vec<Row> = execution.rows(&matching).unwrap().map(Result::unwrap).collect();
    let computed = returning.iter().chain([&total]).map(|expression| execution.evaluate(expression, &rows[0]).unwrap());
    assert_eq!((rows.len(), computed.collect()), (1, vec![11.into(), "Ada".into(), numeric("183.33")]));
    assert!(matches!(memory.scans.lock().unwrap()[0].1.filter, Some(Filter::Compare(0, ..))));
}

#[test]
fn a_conflict_sees_the_stored_and_the_excluded_row() {
    let memory = Memory::new(TABLES, Pushdown::Ignored);
    let scope = ["stock", "excluded"].map(|name| Relation {
        schema: None,
        name: name.into(),
        columns: vec![Column::new("count", Type::Int4)],
    });
    let evaluate = |sql: &str| {
        let expr: Expr = query(&format!("SELECT 1 WHERE {sql}"))?.body.as_select().unwrap().selection.clone().unwrap();
        let expression = Binder::new(&*memory, &[]).expression(&expr, &scope)?;
        Execution::new(memory.clone(), Vec::new()).evaluate(&expression, &[5.into(), 2.into()])
    };
    assert_eq!(evaluate("stock.count - (SELECT id FROM customers WHERE id = excluded.count)"), Ok(3.into()));
    assert_eq!(evaluate("count").unwrap_err().code.as_str(), "42702");
    assert_eq!(evaluate("sum(stock.count)").unwrap_err().code.as_str(), "42803");
}

#[test]
fn tables_may_be_defined_in_mysqls_dialect_and_queries_may_not() {
    for sql in [
        "CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT)",
        "CREATE TABLE `t` (`id` INT(11) AUTO_INCREMENT) ENGINE=InnoDB",
    ] {
        assert!(parse(sql).unwrap()[0].to_string().contains("AUTO_INCREMENT"), "{sql}");
    }
    assert_eq!(parse("SELECT 1 FROM `t`").unwrap_err().code.as_str(), "42601");
}

#[test]
fn options_that_the_parser_lacks_are_read() {
    let same = [
        ("BEGIN READ ONLY, NOT DEFERRABLE; START TRANSACTION DEFERRABLE", "BEGIN READ ONLY; START TRANSACTION"),
        ("SET TRANSACTION READ ONLY, DEFERRABLE", "SET TRANSACTION READ ONLY"),
        ("COPY t TO STDOUT (HEADER off, FREEZE 1)", "COPY t TO STDOUT (HEADER false, FREEZE true)"),
        ("VACUUM ANALYZE t", "VACUUM t"),
        ("PREPARE x (int) AS TABLE t", "PREPARE x (int) AS SELECT * FROM t"),
        ("INSERT INTO t TABLE u UNION TABLE v", "INSERT INTO t SELECT * FROM u UNION SELECT * FROM v"),
        ("CREATE SEQUENCE s START 2 INCREMENT 1 AS int", "CREATE SEQUENCE s START WITH 2 INCREMENT BY 1 AS int"),
    ];
    for (written, meant) in same {
        assert_eq!(parse(written).unwrap(), parse(meant).unwrap());
    }
    assert!(parse("BEGIN; CREATE TABLE t (a int UNIQUE DEFERRABLE)").unwrap()[1].to_string().contains("DEFERRABLE"));
}

#[test]
fn a_narrowed_write_scans_only_the_columns_of_its_condition_and_those_that_it_needs() {
    let memory = Memory::new(TABLES, Pushdown::Ignored);
    let Statement::Update(update) = parse("UPDATE orders SET total = 0 WHERE customer_id < 3").unwrap().remove(0)
    else {
        panic!()
    };
    let (mut matching, _) = Binder::new(&*memory, &[]).matching(&update.table, &[], update.selection.as_ref()).unwrap();
    let rows = |matching: &Query| -> Vec<Row> {
        let rows = Execution::new(memory.clone(), Vec::new()).rows(matching).unwrap();
        rows.map(|row| row.unwrap()[3..4].to_vec()).collect()
    };
    let totals = rows(&matching);

    matching.narrow(|at| at == 3);
    assert!(!totals.is_empty() && matching.reads_one_table());
    assert_eq!(rows(&matching), totals);
    assert_eq!(memory.scans.lock().unwrap().pop().unwrap().1.columns, [1, 3]);
}
