//! Plans the selection of a derived field.

use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::selection::push;
use super::tree::{ChildPlan, Declared, ListSlot, RecordField};
use crate::ApiError;
use crate::catalog::{Collection, Field};
use crate::filter::{Derivation, Hop, Leg, ListOrder, Route, Way};
use crate::query::RelationPath;
use crate::query::read::merge::Combination;

impl<'d> Builder<'d> {
    pub(super) fn derived_field(
        &mut self,
        holder: &'d Collection,
        field: &CollectedField<'d>,
        children: &mut Vec<ChildPlan>,
    ) -> Result<RecordField, ApiError> {
        let catalog = self.catalog;
        let known = holder.any_field_named(field.name()).ok_or_else(|| unplanned(field.field()))?;
        let required = known.is_non_null();
        let Some(relation) = known.computed_relation() else {
            let child = push(children, ChildPlan::Derived(Box::new(Derivation::of(catalog, holder, known)?)));
            return Ok(RecordField::Derived { child, leaf: self.leaf(known), required });
        };
        let abstract_type =
            catalog.abstract_types.iter().find(|each| Some(each.name.as_str()) == known.abstract_type());
        let mut members = Vec::new();
        let mut slots = Vec::new();
        for (at, branch) in relation.branches.iter().enumerate() {
            // The API of a set of roles may lack a member.
            if abstract_type.is_none_or(|each| each.members.contains(&branch.target)) {
                let target = catalog.collection(branch.target).expect("a catalog resolves its own relations");
                members.push(target);
                slots.push(self.branch_slot(field, (holder, known), at, target)?);
            }
        }
        if !known.is_to_many() {
            let combination = if relation.order.is_some() { Combination::Union } else { Combination::Coalesce };
            let plan = self.merged_record(field, &members, slots)?;
            return Ok(RecordField::First { child: push(children, ChildPlan::Merged(plan, combination)), required });
        }
        let child = match abstract_type {
            Some(each) => ChildPlan::Merged(self.merged_connection(field, each, &members, slots)?, Combination::Union),
            None => ChildPlan::Connection(self.connection_of(field, members[0], slots.remove(0))?),
        };
        Ok(RecordField::Connection { child: push(children, child) })
    }

    /// The list of one branch. That of one stored relation is read like the relation itself, and so from its indexes.
    fn branch_slot(
        &self,
        field: &CollectedField<'d>,
        (holder, known): (&Collection, &Field),
        branch: usize,
        target: &Collection,
    ) -> Result<ListSlot, ApiError> {
        let relation = known.computed_relation().expect("only a relation has branches");
        let route = Route::of_branch(self.catalog, holder, relation, &relation.branches[branch])?;
        let (via, filter) = match route.split_filter() {
            ([Leg::Hop(Hop { way: Way::Links { index, .. }, .. })], filter) => {
                (RelationPath::Links { index: *index }, filter)
            }
            ([Leg::Hop(Hop { way: Way::Backward { path, index }, .. })], filter)
                if target.index(*index).is_some_and(|index| !index.unique) =>
            {
                (RelationPath::Reference { index: *index, field: path[0] }, filter)
            }
            _ => (RelationPath::Computed { collection: holder.id, field: known.id, branch }, None),
        };
        let declared = Declared { filter: filter.cloned(), order: ListOrder::of(self.catalog, holder, relation)? };
        Ok(ListSlot { declared: Some(Box::new(declared)), ..self.list_slot(field, target, Some(via)) })
    }
}
