//! An in-memory source that honours either all of a scan's hints or none.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use sqlparser::ast::{Query, Statement};
use vivarium_sql_engine::*;

pub const TABLES: &str = include_str!("../corpus/tables.sql");
pub const ZONE: &str = "Europe/Berlin";

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Pushdown {
    Honoured,
    Ignored,
}

pub struct Memory {
    tables: Vec<(Table, Vec<Row>)>,
    pushdown: Pushdown,
    /// Each scan so far, with the name of its table and the number of its rows.
    pub scans: Mutex<Vec<(String, Scan, usize)>>,
    /// How many more checks pass before the statement counts as cancelled.
    pub checks: AtomicU64,
    random: AtomicU64,
}

impl Memory {
    /// Runs `CREATE TABLE` and `INSERT`. A column named `id` is the key; it and those that end in `_id` are indexed.
    pub fn new(script: &str, pushdown: Pushdown) -> Arc<Self> {
        let empty =
            |tables| Self { tables, pushdown, scans: Mutex::default(), checks: u64::MAX.into(), random: 1.into() };
        let (mut tables, nothing) = (Vec::new(), Arc::new(empty(Vec::new())));
        for statement in parse(script).unwrap() {
            match statement {
                Statement::CreateTable(create) => {
                    let column = |definition: &sqlparser::ast::ColumnDef| {
                        let (ty, modifier) = Type::from_ast(&definition.data_type).unwrap();
                        Column { modifier, ..Column::new(identifier(&definition.name), ty) }
                    };
                    let columns: Vec<Column> = create.columns.iter().map(column).collect();
                    let named =
                        |test: fn(&str) -> bool| (0..columns.len()).filter(|at| test(&columns[*at].name)).collect();
                    let (key, indexed) =
                        (named(|name| name == "id"), named(|name| name == "id" || name.ends_with("_id")));
                    tables.push((
                        Table {
                            schema: "public".into(),
                            name: create.name.to_string(),
                            columns,
                            key,
                            indexed,
                            ..Table::default()
                        },
                        Vec::new(),
                    ));
                }
                Statement::Insert(insert) => {
                    let (table, rows) = tables.last_mut().unwrap();
                    let query =
                        Binder::new(&*nothing, &[]).query_into(&insert.source.unwrap(), &table.columns).unwrap();
                    rows.extend(Execution::new(nothing.clone(), Vec::new()).rows(&query).unwrap().map(Result::unwrap));
                    table.rows = Some(rows.len() as u64);
                }
                other => panic!("{other}"),
            }
        }
        Arc::new(empty(tables))
    }

    pub fn run(self: &Arc<Self>, sql: &str) -> Result<Vec<Row>> {
        prepare(&query(sql)?, &[], &**self)?.execute(self.clone(), Vec::new())?.collect()
    }

    /// Returns the answer to a query. One with parameters is only described.
    pub fn answer(self: &Arc<Self>, sql: &str) -> Answer {
        let run = || {
            let prepared = prepare(&query(sql)?, &[], &**self)?;
            let columns: Vec<_> =
                prepared.query.columns.iter().map(|column| (column.name.clone(), column.ty)).collect();
            let rows = if prepared.parameters.is_empty() {
                prepared.execute(self.clone(), Vec::new())?.collect()
            } else {
                Ok(Vec::new())
            };
            let text = |(value, column): (&Value, &(String, Type))| {
                (!value.is_null()).then(|| value.to_text(column.1, &**self)).transpose()
            };
            let rows =
                rows?.iter().map(|row: &Row| row.iter().zip(&columns).map(text).collect()).collect::<Result<_>>()?;
            Ok(Answer::Rows { parameters: prepared.parameters, columns, rows })
        };
        run().unwrap_or_else(|error: Error| Answer::Error(error.code.as_str().to_owned(), error.message))
    }
}

pub fn query(sql: &str) -> Result<Query> {
    match parse(sql)?.pop() {
        Some(Statement::Query(query)) => Ok(*query),
        _ => Err(Error::syntax("not a query")),
    }
}

#[derive(Debug)]
pub enum Answer {
    Rows { parameters: Vec<Type>, columns: Vec<(String, Type)>, rows: Vec<Vec<Option<String>>> },
    Error(String, String),
}

impl Answer {
    /// Returns the lines by which answers are compared. The rows are sorted unless the query sorts them.
    pub fn lines(&self, sql: &str) -> Vec<String> {
        let (parameters, columns, rows) = match self {
            Answer::Error(code, _) => return vec![format!("error {code}")],
            Answer::Rows { parameters, columns, rows } => (parameters, columns, rows),
        };
        let line = |cells: Vec<String>| format!("|{}|", cells.join("|").replace('\n', "\\n"));
        let mut lines: Vec<_> = rows
            .iter()
            .map(|row| line(row.iter().map(|cell| cell.clone().unwrap_or("NULL".into())).collect()))
            .collect();
        if !query(sql).is_ok_and(|query| query.order_by.is_some()) {
            lines.sort();
        }
        let parameters = parameters.iter().zip(1..).map(|(ty, number)| format!("${number}:{}", ty.name()));
        let head: Vec<_> = parameters.chain(columns.iter().map(|(name, ty)| format!("{name}:{}", ty.name()))).collect();
        lines.insert(0, format!("({})", head.join(" ")));
        lines
    }
}

impl Session for Memory {
    fn time_zone(&self) -> TimeZone {
        time_zone(ZONE).unwrap()
    }

    fn now(&self) -> i64 {
        1_700_000_000_000_000
    }
}

impl DataSource for Memory {
    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Table>> {
        let mut tables = self.tables.iter().map(|table| &table.0);
        Ok(tables.find(|table| table.name == name && schema.is_none_or(|schema| schema == table.schema)).cloned())
    }

    fn scan(&self, table: &Table, scan: &Scan) -> Result<Scanned> {
        let mut rows: Vec<&Row> =
            self.tables.iter().find(|other| other.0.name == table.name).unwrap().1.iter().collect();
        let ordered = self.pushdown == Pushdown::Honoured;
        if ordered {
            rows.retain(|row| scan.filter.as_ref().is_none_or(|filter| filter.matches(&|column| &row[column])));
            scan.order
                .iter()
                .rev()
                .for_each(|key| rows.sort_by(|left, right| key.compare(&left[key.column], &right[key.column])));
            rows.truncate(scan.limit.map_or(usize::MAX, |limit| limit as usize));
        }
        self.scans.lock().unwrap().push((table.name.clone(), scan.clone(), rows.len()));
        let narrow = |row: &&Row| scan.columns.iter().map(|column| row[*column].clone()).collect();
        let batches: Vec<_> =
            rows.chunks(3.max(rows.len() / 3)).map(|rows| Ok(rows.iter().map(narrow).collect())).collect();
        Ok(Scanned { ordered, batches: Box::new(batches.into_iter()) })
    }

    fn rows_read(&self) -> u64 {
        self.scans.lock().unwrap().iter().map(|scan| scan.2 as u64).sum()
    }

    fn explain(&self, _: &Table, _: &Scan) -> Result<Explained> {
        Ok(Explained { ordered: self.pushdown == Pushdown::Honoured, description: "memory".into() })
    }

    fn functions(&self, name: &str) -> Vec<Signature> {
        let user = Signature { arguments: Vec::new(), returns: Returns::Value(Type::Name), volatile: false };
        (name == "current_user").then_some(user).into_iter().collect()
    }

    fn call(&self, _: &str, _: &[Value]) -> Result<Value> {
        Ok("oracle".into())
    }

    fn random(&self) -> u64 {
        self.random.fetch_add(1, Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    fn check(&self) -> Result<()> {
        let left = self.checks.try_update(Relaxed, Relaxed, |checks| checks.checked_sub(1));
        left.map(drop).map_err(|_| Error::new(SqlState::QUERY_CANCELED, "cancelled"))
    }
}
