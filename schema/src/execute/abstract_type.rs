//! A connection over an interface or union: the merged pages of its members.

use super::level::{Child, Resolver};
use crate::TransactionError;
use crate::plan::bound::BoundAbstractType;
use crate::plan::tree::AbstractTypePlan;
use crate::query::Page;
use crate::query::read::sort::SortKeys;
use crate::view::Record;

/// What was read for a connection over an abstract type.
#[derive(Debug, Default)]
pub(crate) struct AbstractTypeLevel {
    /// The records of the page, by member.
    pub(crate) records: Vec<Vec<Record>>,
    /// The page: the member of each record, and its index among the member's records.
    pub(crate) order: Vec<(usize, usize)>,
    /// Their sort keys.
    pub(crate) keys: SortKeys,
    pub(crate) page: Page,
    /// The nested results, for each view and each member.
    pub(crate) views: Vec<Vec<Vec<Child>>>,
}

impl Resolver<'_> {
    /// Reads the merged page and the selections below it.
    pub(super) async fn abstract_type(
        &mut self,
        plan: &AbstractTypePlan,
        bound: &BoundAbstractType,
    ) -> Result<AbstractTypeLevel, TransactionError> {
        let began = self.reader.start_step();
        let merged = self.reader.read_merged(&bound.lists, &bound.window).await?;
        let page = merged.page;
        let mut level =
            AbstractTypeLevel { records: vec![Vec::new(); bound.lists.len()], page, ..AbstractTypeLevel::default() };
        for (key, member, record) in merged.rows {
            level.order.push((member, level.records[member].len()));
            level.keys.push(key);
            level.records[member].push(record);
        }
        for records in &level.records {
            self.reader.memory.keep(records, &[])?;
        }
        for view in &plan.views {
            let mut below = Vec::with_capacity(view.len());
            for (record, records) in view.iter().zip(&level.records) {
                below.push(self.children(record, records).await?);
            }
            level.views.push(below);
        }
        self.reader.record_step(plan, level.page.count, began);
        Ok(level)
    }
}
