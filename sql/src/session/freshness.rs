//! Which snapshot a transaction takes: the newest, unless a round trip to the leader can be saved.
//!
//! A lone write *speculates*: it begins at the node's own snapshot, and its commit validates what it has read.
//! Invariant: the client sees no output and no error of a speculation that has not committed. It is replayed at the
//! newest snapshot instead.

use super::statement::Statement;
use super::transaction::Block;
use super::{Context, Session};
use crate::port::message::Severity;
use crate::scan::TableSource;
use crate::write::is_write;
use sqlparser::ast;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_schema::interactive::Consistency;
use vivarium_sql_engine::{Error, Result, SqlState};

/// The setting that lets statements which only read see an older snapshot.
pub(super) const MAX_STALENESS: &str = "vivarium.max_staleness";
/// A query of constants needs its snapshot only for its caller's key. It also fails on a node that is cut off this long.
const CONSTANTS_STALENESS_MAX: Duration = Duration::from_secs(10);

/// What may follow a statement in its implicit transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sequel {
    /// Nothing. A statement that is only being planned is taken for the last.
    End,
    /// Further statements.
    Statements,
}

impl Session<'_> {
    /// Chooses the snapshot for a statement, and drops an unused one that is too old for it.
    pub(super) fn choose_snapshot(&mut self, syntax: &ast::Statement, sequel: Sequel) -> Result<()> {
        let wanted = self.consistency_for(syntax, sequel);
        if wanted != Consistency::Stale {
            // Without a replay, the statements that were planned are planned again if the schema has changed.
            if self.replay.is_none() {
                self.context.end_speculation();
            }
            self.context.refuse_if_speculative()?;
        }
        if self.transaction.consistency.is_some_and(|taken| taken != wanted) {
            self.transaction.release_unused();
        }
        if !self.transaction.has_snapshot() {
            self.transaction.consistency = Some(wanted).filter(|wanted| *wanted != Consistency::Strong);
        }
        Ok(())
    }

    /// Warns a block once if a plain query reads a table again that others have changed. At PostgreSQL's default level,
    /// the query would see their changes. Only this node's store is asked.
    pub(super) fn warn_of_old_rows(&mut self, statement: &Statement, source: &TableSource) -> Result<()> {
        if self.transaction.block != Block::Open || self.transaction.is_warned_of_old_rows {
            return Ok(());
        }
        let collections = statement.collections();
        let queried = &mut self.transaction.queried;
        let again = Vec::from_iter(collections.into_iter().filter(|collection| !queried.insert(*collection)));
        if again.is_empty() || !self.may_miss_rows() {
            return Ok(());
        }

        // A caller must not learn of changes to rows that its rules hide.
        let changed = source
            .with(|open| Ok(again.into_iter().find(|each| !open.may_hide(*each) && open.has_newer_records(*each))))?;
        let Some(table) = changed.and_then(|collection| source.schema.tables.of_collection(collection)) else {
            return Ok(());
        };
        self.transaction.is_warned_of_old_rows = true;
        let message = format!("table \"{}\" has changed since the transaction's snapshot", table.name);
        let warning = Error::new(SqlState::WARNING, message)
            .with_detail("All queries of a transaction read one snapshot, so this one does not see the changes.")
            .with_hint("Use autocommit, or end the transaction before you query again.");
        self.notify(Severity::Warning, &warning);
        Ok(())
    }

    fn consistency_for(&self, syntax: &ast::Statement, sequel: Sequel) -> Consistency {
        let is_alone = sequel == Sequel::End && self.transaction.is_blank();
        if is_write(syntax) {
            let may_speculate = is_alone && self.replay.as_ref().is_some_and(|replay| !replay.needs_newest);
            return if may_speculate { Consistency::Stale } else { Consistency::Strong };
        }
        let lone_query = match syntax {
            ast::Statement::Query(query) if is_alone && query.locks.is_empty() => Some(query),
            _ => None,
        };
        let settings = self.context.settings();
        match settings.timeout(MAX_STALENESS) {
            Some(age) if lone_query.is_some() || self.transaction.block == Block::Open && settings.is_read_only() => {
                Consistency::Within(age)
            }
            _ if lone_query.is_some_and(|query| selects_constants(query)) => {
                Consistency::Within(CONSTANTS_STALENESS_MAX)
            }
            _ => Consistency::Strong,
        }
    }
}

impl Context {
    pub(super) fn begin_speculation(&self) {
        self.is_speculative.store(true, Relaxed);
    }

    pub(super) fn end_speculation(&self) {
        self.is_speculative.store(false, Relaxed);
    }

    /// Whether the transaction has used a snapshot that nothing has validated yet.
    pub(super) fn is_speculative(&self) -> bool {
        self.is_speculative.load(Relaxed)
    }

    /// Precedes whatever a replay could not undo. The error causes that replay.
    pub fn refuse_if_speculative(&self) -> Result<()> {
        if self.is_speculative() { Err(unconfirmed()) } else { Ok(()) }
    }
}

/// The error of a speculation that cannot be replayed.
pub(super) fn unconfirmed() -> Error {
    Error::new(
        SqlState::SERIALIZATION_FAILURE,
        "could not serialize access: the statement's snapshot may be out of date",
    )
    .with_hint("Run the statement again.")
}

/// Whether a query is one like `SELECT 1`, with which pools test their connections.
fn selects_constants(query: &ast::Query) -> bool {
    let ast::SetExpr::Select(select) = &*query.body else { return false };
    let is_constant = |item: &ast::SelectItem| {
        matches!(
            item,
            ast::SelectItem::UnnamedExpr(ast::Expr::Value(_))
                | ast::SelectItem::ExprWithAlias { expr: ast::Expr::Value(_), .. }
        )
    };
    if !select.from.is_empty() || !select.projection.iter().all(is_constant) {
        return false;
    }
    // Any further clause could have a subquery.
    let items = Vec::from_iter(select.projection.iter().map(ToString::to_string));
    query.to_string() == format!("SELECT {}", items.join(", "))
}
