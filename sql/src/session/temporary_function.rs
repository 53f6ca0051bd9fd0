//! Functions in `pg_temp`, with which a client catches the error of a write without ending its transaction.
//! They have only `OUT` parameters, and a query that calls one only lists what it has returned.

use super::Session;
use super::block::Variable;
use super::portal::StatementResult;
use super::statement::Statement;
use crate::port::wire::SessionError;
use sqlparser::ast::{self, AccessExpr, DataType, Expr, ObjectName, SelectItem, Statement as Syntax};
use std::collections::BTreeMap;
use std::rc::Rc;
use vivarium_schema::interactive::Mode;
use vivarium_sql_engine::{Block, Column, Error, Result, SqlState, Type, Value, identifier, object_name};

/// The functions of one session.
const FUNCTIONS_MAX: usize = 100;

/// The statements that have created the functions, by name. Cheap to clone.
pub(super) type TemporaryFunctions = Rc<BTreeMap<String, Rc<Statement>>>;

/// Whether a statement creates, drops or calls a temporary function.
pub(super) fn is_concerned(syntax: &Syntax) -> bool {
    match syntax {
        Syntax::CreateFunction(create) => temporary(&create.name).is_some(),
        Syntax::DropFunction(drop) => drop.func_desc.iter().all(|function| temporary(&function.name).is_some()),
        Syntax::Query(query) => call(query).is_some(),
        _ => false,
    }
}

impl Session<'_> {
    /// Runs a statement for which [`is_concerned`] holds.
    pub(super) fn use_function(
        &mut self,
        statement: &Rc<Statement>,
        syntax: &Syntax,
    ) -> Result<StatementResult, SessionError> {
        match syntax {
            Syntax::CreateFunction(create) => self.create_function(statement, create)?,
            Syntax::DropFunction(drop) => self.drop_functions(drop)?,
            Syntax::Query(query) => return self.call_function(statement, query),
            _ => unreachable!("the caller has matched it"),
        }
        Ok(StatementResult::done(if matches!(syntax, Syntax::DropFunction(_)) {
            "DROP FUNCTION"
        } else {
            "CREATE FUNCTION"
        }))
    }

    fn create_function(&mut self, statement: &Rc<Statement>, create: &ast::CreateFunction) -> Result<()> {
        self.refuse_if_read_only()?;
        let (name, (language, body)) = (temporary(&create.name).unwrap_or_default(), code(create)?);
        let _trees = self.context.reserve_trees(body)?;
        Block::parse(&language, body)?;
        self.variables(create)?;
        match self.functions.get(&name).and_then(|earlier| earlier.syntax()) {
            Some(_) if !create.or_replace => {
                let message = format!("function \"{name}\" already exists with same argument types");
                return Err(Error::new(SqlState::DUPLICATE_FUNCTION, message));
            }
            Some(Syntax::CreateFunction(earlier)) if earlier.args != create.args => {
                return Err(Error::unsupported("changing the parameters of a function").with_hint("Drop it first."));
            }
            None if self.functions.len() == FUNCTIONS_MAX => {
                let message = format!("a session has at most {FUNCTIONS_MAX} functions");
                return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
            }
            _ => {}
        }
        Rc::make_mut(&mut self.functions).insert(name, statement.clone());
        Ok(())
    }

    fn drop_functions(&mut self, drop: &ast::DropFunction) -> Result<()> {
        self.refuse_if_read_only()?;
        for function in &drop.func_desc {
            let name = temporary(&function.name).unwrap_or_default();
            let is_dropped = function.args.iter().flatten().all(is_output)
                && Rc::make_mut(&mut self.functions).remove(&name).is_some();
            if !is_dropped && !drop.if_exists {
                return Err(undefined(&name));
            }
        }
        Ok(())
    }

    fn call_function(&mut self, statement: &Statement, query: &ast::Query) -> Result<StatementResult, SessionError> {
        let (name, select) = call(query).expect("the caller has matched it");
        let function = self.functions.get(&name).cloned().ok_or_else(|| undefined(&name))?;
        let Some(Syntax::CreateFunction(create)) = function.syntax() else { unreachable!("only these are kept") };
        let items = Vec::from_iter(select.projection.iter().map(SelectItem::to_string)).join(", ");
        if query.to_string() != format!("SELECT {items} FROM {}", select.from[0].relation) {
            return Err(Error::unsupported("an additional clause in a query that calls a temporary function").into());
        }
        let mut variables = self.variables(create)?;
        let outputs = select.projection.iter().map(|item| output(item, &name, &variables));
        let outputs = outputs.collect::<Result<Vec<_>>>()?;
        let (language, body) = code(create)?;
        self.run_block((&language, body), &statement.text, &mut variables)?;
        let (columns, row): (Vec<_>, Vec<_>) =
            outputs.into_iter().map(|(column, variable, at)| (column, variables[variable].values[at].clone())).unzip();
        let mut result = StatementResult::done("SELECT 1").with_rows(columns, vec![row]);
        result.source = Some(self.snapshot(Mode::ReadWrite)?);
        Ok(result)
    }

    /// The parameters of a function, set to null.
    fn variables(&mut self, create: &ast::CreateFunction) -> Result<Vec<Variable>> {
        let (source, mut variables) = (self.snapshot(Mode::ReadWrite)?, Vec::<Variable>::new());
        for parameter in create.args.iter().flatten() {
            let name = parameter.name.as_ref().map(identifier).filter(|_| is_output(parameter));
            let name = name.filter(|name| variables.iter().all(|earlier| earlier.name != *name));
            let name =
                name.ok_or_else(|| Error::unsupported("a parameter that is not OUT, or has no name of its own,"))?;
            let table = match &parameter.data_type {
                DataType::Custom(table, _) => source.schema.table(&object_name(table)?).ok(),
                _ => None,
            };
            let columns: Vec<Column> = match table {
                Some(table) => {
                    table.columns.iter().map(|column| column.sql.clone()).filter(|column| !column.hidden).collect()
                }
                None => vec![Column::new(name.as_str(), Type::from_ast(&parameter.data_type)?.0)],
            };
            variables.push(Variable {
                name,
                values: vec![Value::Null; columns.len()],
                columns,
                is_row: table.is_some(),
            });
        }
        Ok(variables)
    }
}

/// The language and the body of a function that returns a record of its parameters.
fn code(create: &ast::CreateFunction) -> Result<(String, &str)> {
    let returns_record = create.args.iter().flatten().count() > 1
        && create.return_type.as_ref().is_none_or(|ty| ty.to_string().eq_ignore_ascii_case("record"));
    let is_plain = create.behavior.is_none() && create.security.is_none() && create.set_params.is_empty();
    if let Some(ast::CreateFunctionBody::AsBeforeOptions { body: Expr::Value(body), .. }) = &create.function_body
        && let Some(language) = create.language.as_ref().filter(|_| returns_record && is_plain)
    {
        match &body.value {
            ast::Value::DollarQuotedString(body) => return Ok((identifier(language), body.value.as_str())),
            ast::Value::SingleQuotedString(body) => return Ok((identifier(language), body.as_str())),
            _ => {}
        }
    }
    Err(Error::unsupported("this function").with_hint("A temporary function returns a record of its OUT parameters."))
}

/// The function that a query has as its only relation, and the query's body.
fn call(query: &ast::Query) -> Option<(String, &ast::Select)> {
    let select = query.body.as_select()?;
    match &select.from.first()?.relation {
        ast::TableFactor::Table { name, args: Some(given), alias: None, with_ordinality: false, .. }
            if given.args.is_empty() =>
        {
            Some((temporary(name)?, select))
        }
        _ => None,
    }
}

/// The column that an item of the select list shows, and the positions of its variable and of its value in that.
fn output(item: &SelectItem, function: &str, variables: &[Variable]) -> Result<(Column, usize, usize)> {
    let unsupported = || Error::unsupported("this item in a query that calls a temporary function");
    let SelectItem::UnnamedExpr(expr) = item else { return Err(unsupported()) };
    let (parameter, field) = match expr {
        Expr::CompoundFieldAccess { root, access_chain } => match (&**root, &access_chain[..]) {
            (Expr::Nested(root), [AccessExpr::Dot(Expr::Identifier(field))]) => (&**root, Some(identifier(field))),
            _ => return Err(unsupported()),
        },
        other => (other, None),
    };
    let name = match parameter {
        Expr::Identifier(name) => identifier(name),
        Expr::CompoundIdentifier(path) if path.len() == 2 && identifier(&path[0]) == function => identifier(&path[1]),
        _ => return Err(unsupported()),
    };
    let missing = |name: &str| Error::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"));
    let variable = variables.iter().position(|variable| variable.name == name).ok_or_else(|| missing(&name))?;
    let Variable { columns, is_row, .. } = &variables[variable];
    let at = match field {
        Some(field) if *is_row => {
            columns.iter().position(|column| column.name == field).ok_or_else(|| missing(&field))?
        }
        None if !is_row => 0,
        _ => return Err(unsupported()),
    };
    Ok((columns[at].clone(), variable, at))
}

fn temporary(name: &ObjectName) -> Option<String> {
    let [schema, name] = <[String; 2]>::try_from(object_name(name).ok()?).ok()?;
    (schema == "pg_temp").then_some(name)
}

fn is_output(parameter: &ast::OperateFunctionArg) -> bool {
    parameter.mode == Some(ast::ArgMode::Out)
}

fn undefined(name: &str) -> Error {
    Error::new(SqlState::UNDEFINED_FUNCTION, format!("function pg_temp.{name}() does not exist"))
}
