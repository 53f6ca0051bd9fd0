//! Statements, their plans, and those that a session has prepared.
//!
//! Invariant: a plan runs only with the schema that it was made for, and a prepared statement keeps its types.

use super::copy::Copy;
use super::memory::Trees;
use crate::port::StatementText;
use crate::scan::{Schema, TableSource};
use crate::write::{WriteStatement, is_write};
use sqlparser::ast;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::{Arc, Weak};
use vivarium_sql_engine::{
    Binder, Column, Error, MEMORY_BYTES_MAX, MemoryAccount, Query, Result, SqlState, TEXT_BYTES_MAX, Type,
};
use vivarium_storage::CollectionId;

/// The maximum number of named statements in a session. Drivers cache up to a few hundred.
const PREPARED_MAX: usize = 1_000;
/// The maximum total size of their texts.
const PREPARED_BYTES_MAX: usize = TEXT_BYTES_MAX / 8;
/// The maximum total memory of their trees and plans, which take up to 600 times as much as the texts.
const PREPARED_MEMORY_BYTES_MAX: usize = MEMORY_BYTES_MAX;
/// Columns of a result, as in PostgreSQL.
const COLUMNS_MAX: usize = 1_664;
/// The maximum number of parameters in a `Bind`.
const PARAMETERS_MAX: usize = u16::MAX as usize;

/// A parsed statement.
pub(super) struct Statement {
    /// `None` for an empty text.
    syntax: Option<Rc<ast::Statement>>,
    pub text: StatementText,
    /// It is the statement inside the `PREPARE` of `syntax`.
    is_inner: bool,
    /// The size of its text, if it is prepared.
    bytes: usize,
    /// The types of its parameters.
    pub parameters: Vec<Type>,
    /// The result columns that were described to the client.
    described: Option<Rc<[Column]>>,
    plan: RefCell<Option<(Weak<Schema>, Rc<Plan>)>>,
    has_locking_clause: Cell<bool>,
    /// The collections whose tables it reads.
    collections: RefCell<Vec<CollectionId>>,
    ignores_plain_locks: bool,
    /// The memory of its tree, which it shares with the other statements of its text.
    trees: Option<Rc<Trees>>,
    /// The memory of its plan, and the account that holds it.
    plan_memory: RefCell<(usize, Option<Rc<dyn MemoryAccount>>)>,
}

/// A statement on tables, bound to them.
pub(super) enum Plan {
    /// With its columns, which its results share.
    Query(Query, Rc<[Column]>),
    Write(WriteStatement),
    Explain {
        plan: Box<Plan>,
        analyze: bool,
    },
    Declare(Query),
    /// The query of a `CREATE TABLE AS`, and those of its columns that have to be encrypted.
    NewTable(Query, BTreeSet<usize>),
    Copy(Copy),
}

/// The prepared statements of a session. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Statements {
    unnamed: Option<Rc<Statement>>,
    named: Rc<BTreeMap<Rc<str>, Rc<Statement>>>,
}

impl Statement {
    /// A statement of a simple query.
    pub fn simple(syntax: ast::Statement, text: StatementText) -> Statement {
        Statement::new(Some(syntax), text, 0, Vec::new())
    }

    /// A statement of a `Parse`. [`Statement::prepare`] finds the types that are `Unknown`.
    pub fn new(syntax: Option<ast::Statement>, text: StatementText, bytes: usize, parameters: Vec<Type>) -> Statement {
        Statement {
            syntax: syntax.map(Rc::new),
            text,
            is_inner: false,
            bytes,
            parameters,
            described: None,
            plan: RefCell::default(),
            has_locking_clause: Cell::new(false),
            collections: RefCell::default(),
            ignores_plain_locks: false,
            trees: None,
            plan_memory: RefCell::default(),
        }
    }

    /// Makes it keep the memory that was reserved to parse its text.
    pub fn in_trees(self, trees: &Rc<Trees>) -> Statement {
        Statement { trees: Some(trees.clone()), ..self }
    }

    /// The account of its plan, for a result that outlives the statement and shares parts of that plan.
    pub fn plan_account(&self) -> Option<Rc<dyn MemoryAccount>> {
        self.plan_memory.borrow().1.clone()
    }

    fn memory_bytes(&self) -> usize {
        self.trees.as_ref().map_or(0, |trees| trees.part(self.bytes)) + self.plan_memory.borrow().0
    }

    /// The statement that this `PREPARE` names.
    pub fn inner(&self, bytes: usize, parameters: Vec<Type>) -> Statement {
        Statement {
            syntax: self.syntax.clone(),
            is_inner: true,
            trees: self.trees.clone(),
            ..Statement::new(None, self.text.clone(), bytes, parameters)
        }
    }

    pub fn syntax(&self) -> Option<&ast::Statement> {
        match self.syntax.as_deref()? {
            ast::Statement::Prepare { statement, .. } if self.is_inner => Some(statement),
            syntax => Some(syntax),
        }
    }

    /// Whether it has a [`Plan`].
    pub fn is_planned(&self) -> bool {
        use ast::Statement::{Copy, CreateTable, Declare, Delete, Explain, Insert, Query, Update};
        matches!(
            self.syntax(),
            Some(Query(_) | Insert(_) | Update(_) | Delete(_) | Explain { .. } | Declare { .. } | Copy { .. })
        ) || matches!(self.syntax(), Some(CreateTable(create)) if create.query.is_some())
    }

    /// Plans it, and determines the types of its parameters and its result.
    pub fn prepare(&mut self, source: &TableSource) -> Result<()> {
        let (plan, parameters) = self.bind(source)?;
        (self.parameters, self.described) = (parameters, plan.columns());
        *self.plan.get_mut() = Some((Arc::downgrade(&source.schema), Rc::new(plan)));
        Ok(())
    }

    /// Whether it has `FOR UPDATE` or `FOR SHARE`. Known once it is planned.
    pub fn has_locking_clause(&self) -> bool {
        self.has_locking_clause.get()
    }

    /// The collections whose tables it reads, each once. Known once it is planned.
    pub fn collections(&self) -> Vec<CollectionId> {
        self.collections.borrow().clone()
    }

    /// The same statement without those locking clauses that have neither `NOWAIT` nor `SKIP LOCKED`.
    pub fn without_plain_locks(&self) -> Statement {
        Statement {
            is_inner: self.is_inner,
            described: self.described.clone(),
            ignores_plain_locks: true,
            ..self.inner(self.bytes, self.parameters.clone())
        }
    }

    /// The columns of a prepared statement that has a plan.
    pub fn columns(&self) -> Option<&Rc<[Column]>> {
        self.described.as_ref()
    }

    /// Its plan for the schema of this snapshot.
    pub fn plan(&self, source: &TableSource) -> Result<Rc<Plan>> {
        let mut cached = self.plan.borrow_mut();
        if let Some((_, plan)) = cached.as_ref().filter(|(schema, _)| schema.as_ptr() == Arc::as_ptr(&source.schema)) {
            return Ok(plan.clone());
        }
        let (plan, parameters) = self.bind(source)?;
        if parameters.len() > self.parameters.len() {
            return Err(Error::new(
                SqlState::UNDEFINED_PARAMETER,
                format!("there is no parameter ${}", parameters.len()),
            ));
        }
        let shape = |columns: &[Column]| Vec::from_iter(columns.iter().map(|each| (each.name.clone(), each.ty)));
        if self.columns().is_some_and(|described| plan.columns().as_deref().map(shape) != Some(shape(described))) {
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, "cached plan must not change result type")
                .with_hint("Prepare the statement again."));
        }
        Ok(cached.insert((Arc::downgrade(&source.schema), Rc::new(plan))).1.clone())
    }

    fn bind(&self, source: &TableSource) -> Result<(Plan, Vec<Type>)> {
        let mut binder = Binder::new(source, &self.parameters);
        if self.ignores_plain_locks {
            binder.ignore_plain_locks();
        }
        let plan = Plan::of(self.syntax().expect("an empty statement has no plan"), source, &mut binder)?;
        self.has_locking_clause.set(binder.has_locks());
        let tables = source.schema.tables_of(&binder).filter(|table| table.links.is_none());
        self.collections.replace(tables.map(|table| table.collection).collect());
        let parameters = binder.parameters();
        let (bytes, account) = binder.into_memory()?;
        self.plan_memory.replace((bytes, account.map(Rc::from)));
        let widest = match &plan {
            Plan::Query(query, _) | Plan::Declare(query) | Plan::NewTable(query, _) => query.columns.len(),
            Plan::Copy(copy) => copy.width(),
            plan => plan.columns().map_or(0, |columns| columns.len()),
        };
        if widest > COLUMNS_MAX || parameters.len() > PARAMETERS_MAX {
            let message = format!("a statement has at most {COLUMNS_MAX} columns and {PARAMETERS_MAX} parameters");
            return Err(Error::new(SqlState::TOO_MANY_COLUMNS, message));
        }
        Ok((plan, parameters))
    }
}

impl Plan {
    fn of(syntax: &ast::Statement, source: &TableSource, binder: &mut Binder<'_>) -> Result<Plan> {
        Ok(match syntax {
            _ if is_write(syntax) => Plan::Write(WriteStatement::bind(syntax, &source.schema, binder)?),
            ast::Statement::Query(query) => {
                let query = source.schema.bind_query(query, binder)?;
                let columns = query.columns[..].into();
                Plan::Query(query, columns)
            }
            ast::Statement::Copy { .. } => Plan::Copy(Copy::bind(syntax, &source.schema, binder)?),
            ast::Statement::CreateTable(create) if let Some(query) = &create.query => {
                let query = binder.query(query)?;
                let encrypted = source.schema.encrypted_outputs(&query, binder)?;
                Plan::NewTable(query, encrypted)
            }
            ast::Statement::Declare { stmts, .. } => match &stmts[..] {
                [ast::Declare { for_query: Some(query), binary: None | Some(false), .. }] => {
                    Plan::Declare(source.schema.bind_query(query, binder)?)
                }
                _ => return Err(Error::unsupported("a binary cursor, or a variable,")),
            },
            ast::Statement::Explain { statement, analyze, format, options, .. } => {
                let mut analyze = *analyze;
                for ast::UtilityOption { name, arg } in options.iter().flatten() {
                    let value = arg.as_ref().map(|arg| arg.to_string().to_ascii_lowercase());
                    match (name.value.to_ascii_lowercase().as_str(), value.as_deref()) {
                        ("analyze", value) => analyze = !matches!(value, Some("false" | "off" | "0")),
                        ("format", Some("text")) | ("costs" | "verbose" | "buffers" | "timing" | "summary", _) => {}
                        _ => {
                            return Err(Error::unsupported(format_args!("this value of the option {name} of EXPLAIN")));
                        }
                    }
                }
                let plan = Plan::of(statement, source, binder)?;
                if format.is_some() || !matches!((&plan, analyze), (Plan::Query(..), _) | (Plan::Write(_), false)) {
                    return Err(Error::unsupported("this EXPLAIN")
                        .with_hint("It explains queries and writes, and analyzes queries."));
                }
                Plan::Explain { plan: Box::new(plan), analyze }
            }
            _ => return Err(Error::unsupported("EXPLAIN of this statement")),
        })
    }

    /// The columns of its result, if it has rows.
    pub fn columns(&self) -> Option<Rc<[Column]>> {
        match self {
            Plan::Query(_, columns) => Some(Rc::clone(columns)),
            Plan::Write(write) => write.columns().map(Rc::from),
            Plan::Explain { .. } => Some(Rc::from([Column::new("QUERY PLAN", Type::Text)])),
            Plan::Declare(_) | Plan::NewTable(..) | Plan::Copy(_) => None,
        }
    }
}

impl Statements {
    pub fn get(&self, name: &str) -> Result<Rc<Statement>> {
        let found = if name.is_empty() { self.unnamed.as_ref() } else { self.named.get(name) };
        found.cloned().ok_or_else(|| {
            Error::new(SqlState::INVALID_SQL_STATEMENT_NAME, format!("prepared statement \"{name}\" does not exist"))
        })
    }

    pub fn insert(&mut self, name: &str, statement: Statement) -> Result<()> {
        super::transaction::check_name(name)?;
        if name.is_empty() {
            self.unnamed = Some(Rc::new(statement));
            return Ok(());
        }
        if self.named.contains_key(name) {
            return Err(Error::new(
                SqlState::DUPLICATE_PREPARED_STATEMENT,
                format!("prepared statement \"{name}\" already exists"),
            ));
        }
        let bytes = statement.bytes + self.named.values().map(|each| each.bytes).sum::<usize>();
        if self.named.len() == PREPARED_MAX || bytes > PREPARED_BYTES_MAX {
            let message = format!(
                "a session has at most {PREPARED_MAX} prepared statements of {PREPARED_BYTES_MAX} bytes together"
            );
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
                .with_hint("Deallocate some, or make the driver's cache smaller."));
        }
        let memory_bytes =
            statement.memory_bytes() + self.named.values().map(|each| each.memory_bytes()).sum::<usize>();
        if memory_bytes > PREPARED_MEMORY_BYTES_MAX {
            let limit = PREPARED_MEMORY_BYTES_MAX >> 20;
            let message = format!("out of memory: the prepared statements of a session take at most {limit} MiB");
            return Err(Error::new(SqlState::OUT_OF_MEMORY, message)
                .with_hint("Deallocate some, or make the driver's cache smaller."));
        }
        Rc::make_mut(&mut self.named).insert(name.into(), Rc::new(statement));
        Ok(())
    }

    pub fn close(&mut self, name: &str) {
        if name.is_empty() {
            self.unnamed = None;
        } else {
            Rc::make_mut(&mut self.named).remove(name);
        }
    }

    pub fn close_named(&mut self) {
        self.named = Rc::default();
    }
}
