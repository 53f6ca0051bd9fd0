//! Binds the statements that write: finds their table and columns, and has the engine bind their expressions.

use super::insert::{Insert, OnConflict, Rows, Upsert};
use super::{Action, Assignments, Write, arbiter};
use crate::scan::{Schema, is_sequence_function};
use crate::tables::{Filled, IndexKind, SequenceKind, Table};
use sqlparser::ast::{self, Ident, SetExpr, Statement};
use std::slice;
use vivarium_sql_engine::{
    Binder, Column, Error, Expression, IndexInference, Relation, Result, SqlState, Type, identifier, is_default,
    object_name, parse,
};
use vivarium_storage::IndexId;

impl Write {
    /// Binds an `INSERT`, `UPDATE` or `DELETE`.
    pub(super) fn bind(statement: &Statement, schema: &Schema, binder: &mut Binder<'_>) -> Result<Write> {
        let mut has_volatile_condition = false;
        let (table, action, scope, returning) = match statement {
            Statement::Insert(insert) => {
                let ast::TableObject::TableName(name) = &insert.table else { return Err(other_dialect()) };
                let table = schema.table(&binder.local_name(name)?)?;
                let alias = insert.table_alias.as_ref().map(|alias| identifier(&alias.alias));
                let scope = relation(alias, table);
                (
                    table,
                    Action::Insert(bind_insert(insert, (schema, table), &scope, binder)?),
                    vec![scope],
                    &insert.returning,
                )
            }
            Statement::Update(ast::Update { on_cluster, settings, .. })
            | Statement::Delete(ast::Delete { on_cluster, settings, .. })
                if on_cluster.is_some() || settings.is_some() =>
            {
                return Err(other_dialect());
            }
            Statement::Update(update) => {
                let (table, from) = target(schema, &update.table, binder)?;
                let others = match &update.from {
                    _ if update.or.is_some() || update.limit.is_some() || update.output.is_some() => {
                        return Err(other_dialect());
                    }
                    Some(ast::UpdateTableFromKind::AfterSet(from) | ast::UpdateTableFromKind::BeforeSet(from)) => {
                        &from[..]
                    }
                    None => &[],
                };
                let (query, scope) = binder.matching(&from, others, update.selection.as_ref())?;
                has_volatile_condition = binder.volatile_functions().next().is_some();
                let assignments = Assignments::bind(&update.assignments, table, &scope, binder)?;
                (table, Action::Update(query, assignments), scope, &update.returning)
            }
            Statement::Delete(delete) => {
                let (ast::FromTable::WithFromKeyword(from) | ast::FromTable::WithoutKeyword(from)) = &delete.from;
                let ([from], [], None, None) = (&from[..], &delete.tables[..], &delete.limit, &delete.output) else {
                    return Err(other_dialect());
                };
                let (table, from) = target(schema, from, binder)?;
                let others = delete.using.as_deref().unwrap_or_default();
                let (query, scope) = binder.matching(&from, others, delete.selection.as_ref())?;
                has_volatile_condition = binder.volatile_functions().next().is_some();
                (table, Action::Delete(query), scope, &delete.returning)
            }
            _ => return Err(other_dialect()),
        };
        let returning = returning.as_ref().map(|items| binder.returning(items, &scope)).transpose()?;
        let uses_sequences = binder.volatile_functions().any(is_sequence_function);
        Ok(Write { table: table.path(), action, returning, uses_sequences, has_volatile_condition })
    }
}

impl Insert {
    /// An insert of externally supplied rows, such as those of `COPY`.
    pub fn of_table(table: &Table, binder: &mut Binder<'_>) -> Result<Insert> {
        let mut defaults = Vec::new();
        for (at, column) in table.columns.iter().enumerate() {
            if let Some(text) = &column.insert_default {
                defaults.push((at, bind_text(text, &column.sql, binder)?));
            }
        }
        Ok(Insert {
            columns: Vec::new(),
            rows: Rows::Values(vec![Vec::new()]),
            defaults,
            conflict: None,
            may_meet: false,
        })
    }
}

/// The positions of the columns of these names, or of all that `*` shows if there is no name.
pub(crate) fn positions<'i>(table: &Table, names: impl IntoIterator<Item = &'i Ident>) -> Result<Vec<usize>> {
    let mut positions = Vec::new();
    for name in names.into_iter().map(identifier) {
        let missing = || format!("column \"{name}\" of relation \"{}\" does not exist", table.name);
        let at = table.position(&name).ok_or_else(|| Error::new(SqlState::UNDEFINED_COLUMN, missing()))?;
        if positions.contains(&at) {
            return Err(Error::new(SqlState::DUPLICATE_COLUMN, format!("column \"{name}\" specified more than once")));
        }
        positions.push(at);
    }
    if positions.is_empty() {
        positions.extend((0..table.columns.len()).filter(|at| !table.columns[*at].sql.hidden));
    }
    Ok(positions)
}

fn bind_insert(
    insert: &ast::Insert,
    (schema, table): (&Schema, &Table),
    scope: &Relation,
    binder: &mut Binder<'_>,
) -> Result<Insert> {
    let is_foreign = insert.or.is_some() || insert.ignore || insert.replace_into || insert.by_name;
    if is_foreign || !insert.assignments.is_empty() || insert.partitioned.is_some() || insert.output.is_some() {
        return Err(other_dialect());
    }
    if insert.overriding == Some(ast::InsertOverriding::User) {
        return Err(Error::unsupported("OVERRIDING USER VALUE"));
    }
    let columns = positions(table, insert.columns.iter().map(column_name).collect::<Result<Vec<_>>>()?)?;
    let targets: Vec<Column> = columns.iter().map(|at| table.columns[*at].sql.clone()).collect();
    let check_width = |width: usize| match width {
        _ if width > targets.len() => Err(Error::syntax("INSERT has more expressions than target columns")),
        _ if width < insert.columns.len() => Err(Error::syntax("INSERT has more target columns than expressions")),
        _ => Ok(()),
    };
    let rows = match insert.source.as_deref().map(|query| (query, bare_values(query))) {
        None => Rows::Values(vec![Vec::new()]),
        Some((query, None)) => {
            let query = binder.query_into(query, &targets)?;
            check_width(query.columns.len())?;
            Rows::Query(query)
        }
        Some((_, Some(values))) => {
            let mut rows = Vec::with_capacity(values.rows.len());
            for row in &values.rows {
                check_width(row.len())?;
                if row.len() != values.rows[0].len() {
                    return Err(Error::syntax("VALUES lists must all be the same length"));
                }
                let cell =
                    |(value, target)| (!is_default(value)).then(|| binder.assignment(value, &[], target)).transpose();
                rows.push(row.iter().zip(&targets).map(cell).collect::<Result<_>>()?);
            }
            Rows::Values(rows)
        }
    };
    let is_given = |place: usize| match &rows {
        Rows::Values(rows) => rows.iter().any(|row| row.get(place).is_some_and(Option::is_some)),
        Rows::Query(query) => place < query.columns.len(),
    };
    let overrides = insert.overriding == Some(ast::InsertOverriding::System);
    let mut given = columns.iter().enumerate().filter(|(place, _)| !overrides && is_given(*place));
    if let Some((_, at)) = given.find(|(_, at)| is_always_generated(table, **at)) {
        let message = format!("cannot insert a non-DEFAULT value into column \"{}\"", table.columns[*at].sql.name);
        return Err(always_generated(message).with_hint("Use OVERRIDING SYSTEM VALUE to override."));
    }
    let conflict = match &insert.on {
        None => None,
        Some(ast::OnInsert::OnConflict(conflict)) => Some(on_conflict(conflict, (schema, table), scope, binder)?),
        Some(_) => return Err(Error::unsupported("ON DUPLICATE KEY").with_hint("Use ON CONFLICT (...) DO UPDATE.")),
    };
    let is_drawn =
        |at: &usize| matches!(table.columns[*at].filled, Filled::Id | Filled::Numbered(_)) && !columns.contains(at);
    let may_meet = table.indexes.iter().any(|index| index.is_unique() && !index.columns.iter().any(is_drawn));
    Ok(Insert { columns, rows, conflict, may_meet, ..Insert::of_table(table, binder)? })
}

fn bare_values(query: &ast::Query) -> Option<&ast::Values> {
    let is_bare =
        query.with.is_none() && query.order_by.is_none() && query.limit_clause.is_none() && query.fetch.is_none();
    if let (SetExpr::Values(values), true) = (&*query.body, is_bare) { Some(values) } else { None }
}

/// The key of an `ON CONFLICT`, as [`OnConflict`] names it.
fn conflict_key(
    conflict: &ast::OnConflict,
    (schema, table): (&Schema, &Table),
    scope: &Relation,
    binder: &mut Binder<'_>,
) -> Result<Option<IndexId>> {
    let mut keys = table.indexes.iter().filter(|index| index.kind <= IndexKind::Unique);
    let key = match (&conflict.conflict_target, IndexInference::of(conflict)) {
        (_, Some(target)) => {
            let scope = slice::from_ref(scope);
            target.elements.iter().try_for_each(|element| binder.expression(element, scope).map(drop))?;
            binder.assignment(target.predicate, scope, &Column::new("WHERE", Type::Bool))?;
            arbiter::infer(&target, &schema.catalog, table)?
        }
        (None, None) => {
            return Err(Error::syntax("ON CONFLICT DO UPDATE requires inference specification or constraint name"));
        }
        (Some(ast::ConflictTarget::Columns { columns: names, predicate: None }), None) => {
            let columns = positions(table, names)?;
            keys.find(|key| key.columns.len() == columns.len() && columns.iter().all(|at| key.columns.contains(at)))
        }
        (Some(ast::ConflictTarget::Columns { predicate: Some(_), .. }), None) => {
            return Err(Error::unsupported("this WHERE in the target of ON CONFLICT"));
        }
        (Some(ast::ConflictTarget::OnConstraint(name)), None) => {
            let name = object_name(name)?;
            keys.find(|key| name == [key.name.as_str()])
        }
    };
    let message = "there is no unique or exclusion constraint matching the ON CONFLICT specification";
    key.map(|key| key.id).ok_or_else(|| Error::new(SqlState::INVALID_COLUMN_REFERENCE, message))
}

fn on_conflict(
    conflict: &ast::OnConflict,
    (schema, table): (&Schema, &Table),
    scope: &Relation,
    binder: &mut Binder<'_>,
) -> Result<OnConflict> {
    if conflict.conflict_target.is_none() && matches!(conflict.action, ast::OnConflictAction::DoNothing) {
        return Ok(OnConflict::SkipAny);
    }
    let key = conflict_key(conflict, (schema, table), scope, binder)?;
    let ast::OnConflictAction::DoUpdate(update) = &conflict.action else { return Ok(OnConflict::Skip(key)) };
    let given = IndexInference::of(conflict).map_or(&update.assignments[..], |target| target.assignments);
    if given.is_empty() {
        return Ok(OnConflict::Skip(key));
    }
    let scope = [scope.clone(), relation(Some("excluded".to_owned()), table)];
    let assignments = Assignments::bind(given, table, &scope, binder)?;
    let condition =
        update.selection.as_ref().map(|each| binder.assignment(each, &scope, &Column::new("WHERE", Type::Bool)));
    let condition = condition.transpose()?;
    let default = |column: &crate::tables::Column| match &column.filled {
        Filled::Default(text) => bind_text(text, &column.sql, binder).map(Some),
        _ => Ok(None),
    };
    let defaults = table.columns.iter().map(default).collect::<Result<_>>()?;
    Ok(OnConflict::Update(key, Upsert { assignments, condition, defaults }))
}

pub(super) fn is_always_generated(table: &Table, column: usize) -> bool {
    table.columns[column].sequence.as_ref().is_some_and(|sequence| sequence.kind == SequenceKind::Always)
}

pub(super) fn always_generated(message: String) -> Error {
    Error::new(SqlState::GENERATED_ALWAYS, message).with_detail("It is an identity column defined as GENERATED ALWAYS.")
}

/// Binds a default of the schema.
pub(super) fn bind_text(text: &str, column: &Column, binder: &mut Binder<'_>) -> Result<Expression> {
    let statements = parse(&format!("VALUES ({text})"))?;
    let values = if let [Statement::Query(query)] = &statements[..] { bare_values(query) } else { None };
    match values.map(|values| &values.rows[..]) {
        Some([row]) if row.len() == 1 => binder.assignment(&row[0], &[], column),
        _ => Err(Error::syntax(format!("the default of column \"{}\" is not one expression", column.name))),
    }
}

/// The table to change, and its name with its schema, which no `WITH` query can hide.
fn target<'s>(
    schema: &'s Schema,
    from: &ast::TableWithJoins,
    binder: &Binder<'_>,
) -> Result<(&'s Table, ast::TableWithJoins)> {
    let ast::TableFactor::Table { name, args: None, alias, sample: None, with_hints, .. } = &from.relation else {
        return Err(other_dialect());
    };
    if !from.joins.is_empty() || !with_hints.is_empty() || alias.as_ref().is_some_and(|alias| !alias.columns.is_empty())
    {
        return Err(other_dialect());
    }
    let (table, mut from) = (schema.table(&binder.local_name(name)?)?, from.clone());
    if let ast::TableFactor::Table { name, .. } = &mut from.relation {
        *name = ast::ObjectName::from(Vec::from(table.path().map(|part| Ident::with_quote('"', part))));
    }
    Ok((table, from))
}

fn relation(alias: Option<String>, table: &Table) -> Relation {
    let [schema, name] = table.path();
    let columns = table.columns.iter().map(|column| column.sql.clone()).collect();
    Relation { schema: alias.is_none().then_some(schema), name: alias.unwrap_or(name), columns }
}

pub(super) fn column_name(name: &ast::ObjectName) -> Result<&Ident> {
    let single = if let [part] = &name.0[..] { part.as_ident() } else { None };
    single.ok_or_else(|| {
        Error::new(SqlState::UNDEFINED_COLUMN, format!("{name} is not a column name: omit the table name"))
    })
}

fn other_dialect() -> Error {
    Error::syntax("syntax error: the statement has a clause that PostgreSQL's dialect does not have")
}
