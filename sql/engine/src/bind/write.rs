//! The binder's public API: complete queries, and the parts of `INSERT`, `UPDATE` and `DELETE`.

use sqlparser::ast;

use super::{Binder, Typed, scope::Clause};
use crate::{Column, Error, Expression, Query, Relation, Result, identifier, plan::Node};

impl Binder<'_> {
    /// Binds a query.
    pub fn query(&mut self, query: &ast::Query) -> Result<Query> {
        self.settled_query(query).map(|bound| Query { columns: bound.columns, plan: bound.plan })
    }

    /// Binds a query without its `WITH`, whose parts went to [`Binder::with_query`] and [`Binder::with_rows`].
    pub fn query_after_with(&mut self, query: &ast::Query) -> Result<Query> {
        let bound = self.after_with(query, None).and_then(|bound| self.settle_columns(bound))?;
        Ok(Query { columns: bound.columns, plan: bound.plan })
    }

    /// Binds the `SELECT` or `VALUES` of an `INSERT`. Its columns are assigned to the first of `targets`; more than
    /// those are 42601. For `VALUES` that hold `DEFAULT` (see [`is_default`]), bind each other cell with
    /// [`Binder::assignment`].
    pub fn query_into(&mut self, query: &ast::Query, targets: &[Column]) -> Result<Query> {
        let bound = self.bind_query(query, Some(targets))?;
        if bound.columns.len() > targets.len() {
            return Err(Error::syntax("INSERT has more expressions than target columns"));
        }
        let bound = self.convert_columns(bound, |binder, at, typed| binder.assign(typed, &targets[at]))?;
        Ok(Query { columns: bound.columns, plan: bound.plan })
    }

    /// Binds the rows that an `UPDATE` or `DELETE` matches: `target` joined with its `FROM` or `USING`, filtered by
    /// `WHERE`. The rows contain all columns of the returned relations, including hidden ones, with the target first. A
    /// join may repeat a target row.
    pub fn matching(
        &mut self,
        target: &ast::TableWithJoins,
        others: &[ast::TableWithJoins],
        condition: Option<&ast::Expr>,
    ) -> Result<(Query, Vec<Relation>)> {
        let (mut relations, mut outputs) = (Vec::new(), Vec::new());
        let ((from, conditions), scope) = self.scoped(Clause::plain("FROM"), |binder| {
            let from = binder.from([target].into_iter().chain(others))?;
            let level = binder.scopes.len() - 1;
            for relation in binder.scope().visible.clone().into_iter().flat_map(|namespace| namespace.relations) {
                let columns =
                    relation.fields.iter().map(|field| binder.scopes[level].fields[*field].column.clone()).collect();
                relations.push(Relation { schema: relation.schema, name: relation.name, columns });
                for field in relation.fields {
                    outputs.push(binder.field(level, field)?.expr);
                }
            }
            Ok((from, binder.where_clause(condition)?))
        })?;
        let plan =
            Node::Project(self.planner(&scope).plan(from, conditions), scope.width, outputs.into()).plan().or_point();
        Ok((
            Query { columns: relations.iter().flat_map(|relation| relation.columns.clone()).collect(), plan },
            relations,
        ))
    }

    /// Binds an expression of any type.
    pub fn expression(&mut self, expr: &ast::Expr, scope: &[Relation]) -> Result<Expression> {
        self.over(scope, |binder| binder.settled(expr)).map(|typed| named("?column?", typed))
    }

    /// Binds an expression whose value is assigned to a column. A condition is assigned to a column of type `Bool`.
    pub fn assignment(&mut self, expr: &ast::Expr, scope: &[Relation], target: &Column) -> Result<Expression> {
        let typed = self.over(scope, |binder| binder.expr(expr))?;
        self.assign(typed, target).map(|typed| named(&target.name, typed))
    }

    /// Binds the subquery of `SET (a, b) = (SELECT ...)`. Its value is a record for `targets`, or null without a row.
    pub fn row_assignment(&mut self, query: &ast::Query, scope: &[Relation], targets: &[Column]) -> Result<Expression> {
        self.over(scope, |binder| binder.row_subquery(query, targets)).map(|typed| named("row", typed))
    }

    /// Binds a `RETURNING` list.
    pub fn returning(&mut self, items: &[ast::SelectItem], scope: &[Relation]) -> Result<Vec<Expression>> {
        let outputs = self.over(scope, |binder| binder.select_list(items))?;
        outputs.into_iter().map(|(name, typed)| Ok(named(&name, self.settle(typed)?))).collect()
    }

    /// Runs `bind` over rows that contain all columns of `relations`.
    fn over<T>(&mut self, relations: &[Relation], bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let bound = self.scoped(Clause::plain("a write"), |binder| {
            let scope = binder.scope();
            scope.visible = relations
                .iter()
                .map(|relation| scope.add(relation.name.clone(), relation.columns.clone(), &[]))
                .collect();
            for (names, relation) in scope.visible.iter_mut().zip(relations) {
                names.relations[0].schema.clone_from(&relation.schema);
            }
            scope.fields.iter_mut().enumerate().for_each(|(at, field)| field.slot = Some(at));
            scope.width = scope.fields.len();
            bind(binder)
        });
        bound.map(|bound| bound.0)
    }
}

/// Whether an expression is the keyword `DEFAULT`.
pub fn is_default(expr: &ast::Expr) -> bool {
    matches!(expr, ast::Expr::Identifier(ident) if ident.quote_style.is_none() && identifier(ident) == "default")
}

fn named(name: &str, typed: Typed) -> Expression {
    Expression { column: typed.column(name), expr: typed.expr }
}
