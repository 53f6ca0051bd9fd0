//! Binds `FROM`: tables, subqueries, functions and joins, and the names that each makes visible.

use std::sync::Arc;

use sqlparser::ast::{self, JoinConstraint, JoinOperator, TableFactor};

use super::{
    Binder, Typed,
    name::without_database,
    refuse,
    scope::{Clause, Field, Namespace},
};
use crate::{
    Column, Comparison, Error, Result, SqlState, Type,
    error::excerpt,
    function::Body,
    identifier, object_name,
    plan::{Expr, From, JoinKind, Leaf, Node, Op},
};

/// The maximum number of relations in one `FROM`. Planning time is cubic in it.
const RELATIONS_MAX: usize = 100;
/// Catalogs of PostgreSQL that tools ask for, and that no source has.
const LACKING_CATALOGS: [(&str, &str); 4] = [
    ("pg_catalog", "pg_stat_database"),
    ("pg_catalog", "pg_timezone_names"),
    ("information_schema", "column_privileges"),
    ("information_schema", "role_table_grants"),
];

type Item = (From, Namespace);

impl Binder<'_> {
    /// Binds the items of `FROM`, and leaves their names visible.
    pub(super) fn from<'e>(&mut self, items: impl IntoIterator<Item = &'e ast::TableWithJoins>) -> Result<From> {
        let mut bound = Vec::new();
        for item in items {
            let (from, namespace) = self.joins(item)?;
            check_names(&self.scope().visible, &namespace)?;
            self.scope().visible.push(namespace);
            bound.push(from);
        }
        Ok(From::Inner(bound, Vec::new()))
    }

    fn joins(&mut self, item: &ast::TableWithJoins) -> Result<Item> {
        let first = self.nest(|binder| binder.factor(&item.relation))?;
        item.joins.iter().try_fold(first, |left, join| self.join(left, join))
    }

    fn join(&mut self, (left, left_names): Item, join: &ast::Join) -> Result<Item> {
        use JoinOperator as J;
        let (kind, constraint) = match &join.join_operator {
            J::Join(on) | J::Inner(on) | J::CrossJoin(on) => (JoinKind::Inner, on),
            J::Left(on) | J::LeftOuter(on) | J::Right(on) | J::RightOuter(on) => (JoinKind::Left, on),
            J::FullOuter(on) => (JoinKind::Full, on),
            _ => return Err(Error::unsupported(excerpt(join).trim())),
        };
        let swapped = matches!(join.join_operator, J::Right(_) | J::RightOuter(_));
        // Only a side that drives the join may be referred to laterally.
        let drives = !swapped && kind != JoinKind::Full;
        self.scope().visible.push(if drives { left_names.clone() } else { Namespace::default() });
        let (right, right_names) = self.nest(|binder| binder.factor(&join.relation))?;
        self.scope().visible.pop();
        let sides = [left_names, right_names];
        check_names(&sides[..1], &sides[1])?;
        let mut names = Namespace {
            relations: sides.iter().flat_map(|side| side.relations.clone()).collect(),
            fields: sides.iter().flat_map(|side| side.fields.clone()).collect(),
        };
        let (mut on, mut shared) = (Vec::new(), Vec::new());
        match constraint {
            JoinConstraint::On(condition) => {
                let condition = self.seeing(sides.to_vec(), |binder| {
                    binder.in_clause(Clause::plain("JOIN conditions"), |binder| binder.condition(condition, "JOIN/ON"))
                });
                on = condition?.conjuncts();
            }
            JoinConstraint::Using(columns) => {
                shared = columns.iter().map(|name| Ok(object_name(name)?.join("."))).collect::<Result<_>>()?
            }
            JoinConstraint::UsingAlias(..) => return Err(Error::unsupported("an alias after USING")),
            JoinConstraint::Natural => {
                let scope = self.scope();
                let columns =
                    sides[0].fields.iter().map(|field| &scope.fields[*field].column).filter(|column| !column.hidden);
                shared = columns
                    .map(|column| column.name.clone())
                    .filter(|name| scope.find(&sides[1].fields, name) != Ok(None))
                    .collect();
            }
            JoinConstraint::None if matches!(join.join_operator, J::CrossJoin(_)) => {}
            JoinConstraint::None => return Err(Error::syntax("a JOIN needs ON or USING")),
        }
        for (at, name) in shared.iter().enumerate() {
            let (condition, merged, replaced) = self.merge(
                name,
                &sides,
                if kind == JoinKind::Full { 0..2 } else { usize::from(swapped)..usize::from(swapped) + 1 },
            )?;
            names.fields.retain(|field| !replaced.contains(field));
            names.fields.insert(at, merged);
            on.push(condition);
        }
        let sides = if swapped { [right, left] } else { [left, right] };
        Ok((
            if kind == JoinKind::Inner { From::Inner(sides.into(), on) } else { From::Outer(kind, sides.into(), on) },
            names,
        ))
    }

    /// Merges a column of `USING` into a field that takes its value from the sides in `from`.
    /// Returns the condition, the new field, and the two that it replaces.
    fn merge(
        &mut self,
        name: &str,
        sides: &[Namespace; 2],
        from: std::ops::Range<usize>,
    ) -> Result<(Expr, usize, [usize; 2])> {
        let level = self.scopes.len() - 1;
        let missing =
            || Error::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" of USING is not in both tables"));
        let find = |side: &Namespace| self.scopes[level].find(&side.fields, name)?.ok_or_else(missing);
        let fields = [find(&sides[0])?, find(&sides[1])?];
        let (left, right) = (self.field(level, fields[0])?, self.field(level, fields[1])?);
        let (mut values, ty) = self.unify(vec![left.clone(), right.clone()], "JOIN/USING")?;
        let merged = if from.len() == 2 { Expr::new(Op::Coalesce, values) } else { values.swap_remove(from.start) };
        let condition = self.compare(vec![left], Comparison::Equal, vec![right])?.expr;
        let all = &mut self.scope().fields;
        let column = Column::new(name, ty);
        all.push(Field { column, slot: None, merged: Some(merged), key: Vec::new(), language: None });
        Ok((condition, all.len() - 1, fields))
    }

    /// Runs `bind` with only the `visible` names of the current scope.
    fn seeing<T>(&mut self, visible: Vec<Namespace>, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let all = std::mem::replace(&mut self.scope().visible, visible);
        let bound = bind(self);
        self.scope().visible = all;
        bound
    }

    fn factor(&mut self, factor: &TableFactor) -> Result<Item> {
        match factor {
            TableFactor::Table {
                name,
                alias,
                args,
                with_hints,
                version,
                with_ordinality,
                partitions,
                json_path,
                sample,
                index_directives,
                inheritance: None,
            } => {
                let hinted = !(with_hints.is_empty() && partitions.is_empty() && index_directives.is_empty());
                refuse([
                    (sample.is_some(), "TABLESAMPLE"),
                    (hinted || version.is_some() || json_path.is_some(), "a hint after a table"),
                ])?;
                let Some(args) = args else { return self.table(&object_name(name)?, alias.as_ref()) };
                let args = args.args.iter().map(|arg| self.argument(arg)).collect::<Result<_>>()?;
                self.functions(&self.function_name(name)?, args, *with_ordinality, alias.as_ref())
            }
            TableFactor::Function { name, args, with_ordinality, alias, .. } => {
                let args = args.iter().map(|arg| self.argument(arg)).collect::<Result<_>>()?;
                self.functions(&self.function_name(name)?, args, *with_ordinality, alias.as_ref())
            }
            TableFactor::UNNEST { alias, array_exprs, with_offset: false, with_ordinality, .. } => {
                let args = self.exprs(array_exprs)?;
                self.functions("unnest", args, *with_ordinality, alias.as_ref())
            }
            TableFactor::Derived { lateral, subquery, alias, sample: None } => {
                let locking = self.with_inherited_lock(subquery, alias.as_ref());
                let bind = |binder: &mut Self| binder.settled_query(locking.as_ref().unwrap_or(subquery));
                let (bound, captures) =
                    if *lateral { self.looped(bind)? } else { self.seeing(Vec::new(), |binder| binder.framed(bind))? };
                let captured = self.reach_all(captures);
                let needs = captured.iter().flat_map(Expr::slots).collect();
                let leaf = Leaf::Computed(Node::Nested(bound.plan, captured).plan(), needs);
                let first = self.scope().fields.len();
                let visible = bound.columns.iter().filter(|column| !column.hidden).count();
                let (from, mut names) = self.leaf(leaf, "", bound.columns, alias.as_ref())?;
                if !bound.unlocked.is_empty() {
                    names.fields.truncate(visible);
                    names.relations[0].fields.truncate(visible);
                    self.scope().unlocked.extend(bound.unlocked.into_iter().map(|target| (first, target)));
                }
                Ok((from, names))
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                let (from, mut names) = self.joins(table_with_joins)?;
                if let Some(alias) = alias {
                    refuse([(!alias.columns.is_empty(), "a list of columns after a join")])?;
                    names.relations = vec![super::scope::Named {
                        schema: None,
                        name: identifier(&alias.name),
                        fields: names.fields.clone(),
                        scalar: false,
                        present: None,
                    }];
                }
                Ok((from, names))
            }
            other => Err(Error::unsupported(format_args!("{} in FROM", excerpt(other)))),
        }
    }

    fn table(&mut self, path: &[String], alias: Option<&ast::TableAlias>) -> Result<Item> {
        let (name, schemas) = without_database(path, self.source)?.split_last().expect("a name has a part");
        let schema = schemas.first().map(String::as_str);
        if schema.is_none()
            && let Some((leaf, columns)) = self.common_table(name)?
        {
            return self.leaf(leaf, name, columns, alias);
        }
        let table = self.source.table(schema, name)?;
        let table = table.ok_or_else(|| {
            if LACKING_CATALOGS.contains(&(schema.unwrap_or("pg_catalog"), name.as_str())) {
                return Error::unsupported(format_args!("the catalog {name}"));
            }
            Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{}\" does not exist", path.join(".")))
        })?;
        self.tables.insert([table.schema.clone(), table.name.clone()]);
        let (schema, columns) = (table.schema.clone(), table.columns.clone());
        let (from, mut names) = self.leaf(Leaf::Table(Arc::new(table)), name, columns, alias)?;
        names.relations[0].schema = alias.is_none().then_some(schema);
        Ok((from, names))
    }

    fn functions(
        &mut self,
        name: &str,
        args: Vec<Typed>,
        numbered: bool,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Item> {
        // `unnest` of several arrays is one call for each.
        let lists = if name == "unnest" && !args.is_empty() {
            args.into_iter().map(|arg| vec![arg]).collect()
        } else {
            vec![args]
        };
        let call = |args| if name == "search" { self.search(args) } else { self.invocation(name, args) };
        let calls = lists.into_iter().map(call).collect::<Result<Vec<_>>>()?;
        if matches!(calls[0].callee.body, Body::Aggregate(_) | Body::Window(_)) {
            return Err(Error::new(SqlState::GROUPING_ERROR, "aggregate and window functions are not allowed in FROM"));
        }
        let mut columns: Vec<Column> = calls.iter().flat_map(|call| call.callee.columns.to_vec()).collect();
        let scalar = columns.len() == 1;
        for column in columns.iter_mut().filter(|column| column.name.is_empty()) {
            column.name = alias.filter(|_| scalar).map_or(name.to_owned(), |alias| identifier(&alias.name));
        }
        columns.extend(numbered.then(|| Column::new("ordinality", Type::Int8)));
        let needs = calls.iter().flat_map(|call| &call.args).flat_map(Expr::slots).collect();
        let (from, mut names) =
            self.leaf(Leaf::Computed(Node::Functions(calls).plan(), needs), name, columns, alias)?;
        names.relations[0].scalar = scalar && !numbered;
        Ok((from, names))
    }

    fn leaf(
        &mut self,
        leaf: Leaf,
        name: &str,
        mut columns: Vec<Column>,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Item> {
        self.count(columns.len())?;
        alias.map_or(Ok(()), |alias| rename(&mut columns, alias))?;
        let scope = self.scope();
        scope.relations += 1;
        if scope.relations > RELATIONS_MAX {
            return Err(Error::too_complex(format!("a query joins more than {RELATIONS_MAX} relations")));
        }
        let (first, key) = (scope.fields.len(), if let Leaf::Table(table) = &leaf { &table.key[..] } else { &[] });
        columns.push(Column::new("*", Type::Bool));
        let mut names = scope.add(alias.map_or(name.to_owned(), |alias| identifier(&alias.name)), columns, key);
        names.relations[0].fields.pop();
        names.relations[0].present = names.fields.pop();
        if let Leaf::Table(table) = &leaf {
            for (column, language) in &table.searched {
                scope.fields[first + column].language = Some(language.clone());
            }
        }
        Ok((From::Leaf(leaf, first..scope.fields.len()), names))
    }
}

/// Renames the first columns as the alias specifies.
pub(super) fn rename(columns: &mut [Column], alias: &ast::TableAlias) -> Result<()> {
    refuse([(
        alias.at.is_some() || alias.columns.iter().any(|column| column.data_type.is_some()),
        "a list of column definitions",
    )])?;
    let mut visible = columns.iter_mut().filter(|column| !column.hidden);
    for name in &alias.columns {
        let too_many = || {
            Error::new(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!("{} has fewer columns than are named", excerpt(&alias.name)),
            )
        };
        visible.next().ok_or_else(too_many)?.name = identifier(&name.name);
    }
    Ok(())
}

fn check_names(earlier: &[Namespace], new: &Namespace) -> Result<()> {
    let mut known = earlier.iter().flat_map(|namespace| &namespace.relations).filter(|known| !known.name.is_empty());
    match known.find(|known| new.relations.iter().any(|new| new.name == known.name)) {
        Some(known) => Err(Error::new(
            SqlState::DUPLICATE_ALIAS,
            format!("table name \"{}\" specified more than once", known.name),
        )),
        None => Ok(()),
    }
}
