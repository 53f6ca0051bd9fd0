//! Binds `FOR UPDATE` and `FOR SHARE`: finds the tables that they apply to, and adds the ids of their rows as outputs.
//!
//! As in PostgreSQL, a clause is an error where a row of the result is not a row of a table.

use std::{collections::BTreeSet, sync::Arc};

use sqlparser::ast;

use super::{Binder, Typed};
use crate::{
    Error, LockStrength, LockWait, Result, RowLock, SqlState, deeper, identifier, object_name,
    plan::{Expr, From, JoinKind, Leaf, LockTarget, Node},
};

/// The locking clauses of a `SELECT`, each with the name after its `OF`.
#[derive(Clone, Default)]
pub(super) struct LockClauses {
    all: Vec<(Option<String>, RowLock)>,
    /// It has none of its own, only that of the query around it.
    pub are_inherited: bool,
}

/// A relation of `FROM`.
struct Relation<'f> {
    leaf: &'f mut Leaf,
    fields: std::ops::Range<usize>,
    /// An outer join may put nulls in its place.
    is_nullable: bool,
}

impl LockClauses {
    pub fn of(clauses: &[ast::LockClause]) -> Result<LockClauses> {
        let clause = |clause: &ast::LockClause| {
            let name = match clause.of.as_ref().map(object_name).transpose()?.as_deref() {
                None | Some([]) => None,
                Some([name]) => Some(name.clone()),
                Some(_) => return Err(Error::syntax("FOR UPDATE must specify unqualified relation names")),
            };
            let strength = match clause.lock_type {
                ast::LockType::Share => LockStrength::Share,
                ast::LockType::Update => LockStrength::Update,
            };
            let wait = match clause.nonblock {
                None => LockWait::Wait,
                Some(ast::NonBlock::SkipLocked) => LockWait::Skip,
                Some(ast::NonBlock::Nowait) => LockWait::Fail,
            };
            Ok((name, RowLock { strength, wait }))
        };
        let are_inherited = clauses.iter().all(|clause| clause.of.as_ref().is_some_and(|name| name.0.is_empty()));
        Ok(LockClauses { all: clauses.iter().map(clause).collect::<Result<_>>()?, are_inherited })
    }

    /// Refuses the first of `features` that is present, if there is a clause.
    pub fn refuse<const N: usize>(&self, features: [(bool, &str); N]) -> Result<()> {
        match features.iter().find(|feature| feature.0 && !self.all.is_empty()) {
            Some((_, feature)) => Err(Error::unsupported(format_args!("FOR UPDATE or FOR SHARE with {feature}"))),
            None => Ok(()),
        }
    }

    /// Fails if there is a clause, and the query has one of these constructs, which merge or multiply rows.
    pub fn reject_with<const N: usize>(&self, constructs: [(bool, &str); N]) -> Result<()> {
        let Some((_, lock)) = self.all.first() else { return Ok(()) };
        let Some((_, construct)) = constructs.iter().find(|each| each.0) else { return Ok(()) };
        Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, format!("{} is not allowed with {construct}", keyword(*lock)))
            .with_hint("Lock the rows in a subquery, as in SELECT sum(n) FROM (SELECT n FROM t FOR UPDATE) AS locked."))
    }

    /// Whether a clause has `SKIP LOCKED`.
    pub fn skips(&self) -> bool {
        self.all.iter().any(|(_, lock)| lock.wait == LockWait::Skip)
    }

    /// As in PostgreSQL, the strongest of several clauses applies.
    fn lock_of(&self, name: Option<&str>) -> Option<RowLock> {
        let locks = self.all.iter().filter(|(of, _)| of.is_none() || of.as_deref() == name).map(|(_, lock)| *lock);
        locks
            .reduce(|one, other| RowLock { strength: one.strength.max(other.strength), wait: one.wait.max(other.wait) })
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.all.iter().filter_map(|(name, _)| name.as_deref())
    }
}

impl Binder<'_> {
    /// Whether a locking clause of the statement applies to a table, so far.
    pub fn has_locks(&self) -> bool {
        self.has_locks
    }

    /// Makes it ignore the locking clauses of each `SELECT` that has neither `NOWAIT` nor `SKIP LOCKED`.
    pub fn ignore_plain_locks(&mut self) {
        self.ignores_plain_locks = true;
    }

    /// A subquery in `FROM` with the clause that applies to it, if one does. An empty name marks that as inherited.
    pub(super) fn with_inherited_lock(
        &mut self,
        subquery: &ast::Query,
        alias: Option<&ast::TableAlias>,
    ) -> Option<ast::Query> {
        let name = alias.map(|alias| identifier(&alias.name));
        let lock = self
            .scope()
            .locks
            .lock_of(name.as_deref())
            .filter(|_| !matches!(*subquery.body, ast::SetExpr::Values(_)))?;
        let lock_type = if lock.strength == LockStrength::Share { ast::LockType::Share } else { ast::LockType::Update };
        let nonblock = match lock.wait {
            LockWait::Wait => None,
            LockWait::Skip => Some(ast::NonBlock::SkipLocked),
            LockWait::Fail => Some(ast::NonBlock::Nowait),
        };
        let mut locking = deeper(|| subquery.clone());
        locking.locks.push(ast::LockClause { lock_type, of: Some(ast::ObjectName(Vec::new())), nonblock });
        Some(locking)
    }

    /// The tables that the current `SELECT` locks. Their ids are appended to `outputs`.
    pub(super) fn lock_targets(
        &mut self,
        from: &mut From,
        conditions: &[Expr],
        outputs: &mut Vec<(String, Typed)>,
    ) -> Result<Vec<LockTarget>> {
        let clauses = std::mem::take(&mut self.scope().locks);
        if clauses.all.iter().all(|(_, lock)| self.ignores_plain_locks && lock.wait == LockWait::Wait) {
            return Ok(Vec::new());
        }
        let visible = self.scope().visible.iter().flat_map(|namespace| &namespace.relations);
        let names = Vec::from_iter(visible.map(|named| (named.present, named.name.clone())));
        for wanted in clauses.names() {
            let Some((present, _)) = names.iter().find(|(_, name)| name == wanted) else {
                let message = format!("relation \"{wanted}\" in FOR UPDATE clause not found in FROM clause");
                return Err(Error::new(SqlState::UNDEFINED_TABLE, message));
            };
            clauses.refuse([(present.is_none(), "the name of a join after OF")])?;
        }
        let mut targets = Vec::new();
        let slots = Vec::from_iter(self.scope().fields.iter().map(|field| field.slot));
        for Relation { leaf, fields, is_nullable } in relations(from, conditions, &slots) {
            let name =
                names.iter().find(|(present, _)| *present == Some(fields.end - 1)).map(|(_, name)| name.as_str());
            let Some(lock) = clauses.lock_of(name) else { continue };
            if matches!(leaf, Leaf::Computed(plan, _) if !is_subquery(plan)) {
                clauses
                    .refuse([(clauses.names().any(|of| Some(of) == name), "a function or a WITH query after OF")])?;
                continue;
            }
            let found = match leaf {
                Leaf::Table(table) => {
                    self.has_locks = true;
                    let ids = self.source.row_id_columns(table)?;
                    Arc::make_mut(table).skips_locked = lock.wait == LockWait::Skip;
                    vec![(table.clone(), ids, lock)]
                }
                _ => {
                    let own = self.scope().unlocked.extract_if(.., |(first, _)| *first == fields.start);
                    own.map(|(_, target)| (target.table, target.columns.collect(), target.lock)).collect()
                }
            };
            if is_nullable && !found.is_empty() {
                let message = format!("{} cannot be applied to the nullable side of an outer join", keyword(lock));
                return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                    .with_hint("Name the tables of the other side after OF, or lock the rows in a subquery."));
            }
            for (table, ids, lock) in found.into_iter().filter(|(_, ids, _)| !ids.is_empty()) {
                targets.push(LockTarget { table, columns: outputs.len()..outputs.len() + ids.len(), lock });
                for id in ids {
                    outputs.push((String::new(), self.field(self.scopes.len() - 1, fields.start + id)?));
                }
            }
        }
        Ok(targets)
    }
}

fn keyword(lock: RowLock) -> &'static str {
    if lock.strength == LockStrength::Share { "FOR SHARE" } else { "FOR UPDATE" }
}

/// A query in parentheses with the locking clause and the rest of the tail after them, as PostgreSQL reads it.
pub(super) fn without_parentheses(query: &ast::Query) -> Option<ast::Query> {
    let ast::SetExpr::Query(inner) = &*query.body else { return None };
    let is_repeated = (query.order_by.is_some() && inner.order_by.is_some())
        || (query.limit_clause.is_some() && inner.limit_clause.is_some())
        || (query.fetch.is_some() && inner.fetch.is_some());
    if query.locks.is_empty() || is_repeated {
        return None;
    }
    let mut merged = deeper(|| ast::Query::clone(inner));
    merged.locks.extend(query.locks.iter().cloned());
    merged.order_by = merged.order_by.take().or_else(|| query.order_by.clone());
    merged.limit_clause = merged.limit_clause.take().or_else(|| query.limit_clause.clone());
    merged.fetch = merged.fetch.take().or_else(|| query.fetch.clone());
    Some(merged)
}

/// In the order in which they are joined. `slots` has the slot of each field.
///
/// PostgreSQL makes an inner join of one whose nulls a condition drops. Here any condition on that side counts, and
/// locking passes over the nulls that stay.
fn relations<'f>(from: &'f mut From, conditions: &[Expr], slots: &[Option<usize>]) -> Vec<Relation<'f>> {
    let mut tested = BTreeSet::from_iter(conditions.iter().flat_map(Expr::slots));
    let mut pending = vec![(from, false)];
    let mut relations = Vec::new();
    while let Some((from, is_nullable)) = pending.pop() {
        match from {
            From::Leaf(leaf, fields) => relations.push(Relation { leaf, fields: fields.clone(), is_nullable }),
            From::Inner(items, on) => {
                tested.extend(on.iter().flat_map(Expr::slots));
                pending.extend(items.iter_mut().rev().map(|item| (item, is_nullable)));
            }
            From::Outer(kind, sides, on) => {
                let [left, right] = &mut **sides;
                let pads_left = *kind == JoinKind::Full && !is_tested(left, &tested, slots);
                let pads_right = !is_tested(right, &tested, slots);
                if !pads_left && !pads_right {
                    tested.extend(on.iter().flat_map(Expr::slots));
                }
                pending.extend([(right, is_nullable || pads_right), (left, is_nullable || pads_left)]);
            }
        }
    }
    relations
}

/// Whether a field of `side` has one of the `tested` slots.
fn is_tested(side: &From, tested: &BTreeSet<usize>, slots: &[Option<usize>]) -> bool {
    deeper(|| match side {
        From::Leaf(_, fields) => slots[fields.clone()].iter().flatten().any(|slot| tested.contains(slot)),
        From::Inner(items, _) => items.iter().any(|item| is_tested(item, tested, slots)),
        From::Outer(_, sides, _) => sides.iter().any(|item| is_tested(item, tested, slots)),
    })
}

/// Whether a computed relation is a subquery, which has got the clause itself, and not a function or a `WITH` query.
fn is_subquery(relation: &Node) -> bool {
    matches!(relation, Node::Nested(inner, _) if !matches!(**inner, Node::Common(_)))
}
