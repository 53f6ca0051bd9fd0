//! Plans a connection over an interface or union: each selection once for each member type.

use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::selection::{json_string, selected};
use super::tree::*;
use crate::ApiError;
use crate::catalog::{AbstractType, Collection};
use crate::query::Outputs;

impl<'d> Builder<'d> {
    /// A connection over all records of an abstract type.
    pub(super) fn abstract_type(
        &mut self,
        field: &CollectedField<'d>,
        abstract_type: &'d AbstractType,
    ) -> Result<AbstractTypePlan, ApiError> {
        let members: Vec<&'d Collection> = self.catalog.members(abstract_type).collect();
        let slots = members.iter().map(|member| self.list_slot(field, member, None)).collect();
        let slot = self.slot(Slot::AbstractType(slots));
        self.within.push(slot);
        let mut plan = AbstractTypePlan {
            slot,
            members: abstract_type.members.clone(),
            outputs: Outputs::default(),
            fields: Vec::new(),
            views: Vec::new(),
        };
        let connection_type = abstract_type.connection_type();
        let collected = self.collect(&connection_type, &field.selections())?;
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => ConnectionField::Typename(json_string(&connection_type)),
                "nodes" => {
                    plan.outputs.records = true;
                    ConnectionField::Nodes { view: self.view(field, &members, &mut plan)? }
                }
                "edges" => {
                    plan.outputs.records = true;
                    ConnectionField::Edges(self.abstract_type_edges(field, abstract_type, &members, &mut plan)?)
                }
                "pageInfo" => ConnectionField::PageInfo(self.page_info(field, &mut plan.outputs)?),
                "totalCount" => {
                    plan.outputs.total = true;
                    ConnectionField::TotalCount
                }
                _ => return Err(unplanned(field.field())),
            };
            plan.fields.push(selected(self.lines, field, at, kind));
        }
        self.within.pop();
        for (member, outputs) in (0..members.len()).map(|member| (member, plan.outputs)) {
            if let Slot::AbstractType(slots) = &mut self.slots[slot] {
                slots[member].outputs = outputs;
            }
        }
        Ok(plan)
    }

    fn abstract_type_edges(
        &mut self,
        field: &CollectedField<'d>,
        abstract_type: &'d AbstractType,
        members: &[&'d Collection],
        plan: &mut AbstractTypePlan,
    ) -> Result<Vec<Selected<EdgeField>>, ApiError> {
        let collected = self.collect(&abstract_type.edge_type(), &field.selections())?;
        let mut fields = Vec::with_capacity(collected.len());
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => EdgeField::Typename(json_string(&abstract_type.edge_type())),
                "cursor" => EdgeField::Cursor,
                "distance" => EdgeField::Distance,
                "score" => EdgeField::Score,
                "node" => EdgeField::Node { view: self.view(field, members, plan)? },
                _ => return Err(unplanned(field.field())),
            };
            fields.push(selected(self.lines, field, at, kind));
        }
        Ok(fields)
    }

    /// What is selected of the records, for each member.
    fn view(
        &mut self,
        field: &CollectedField<'d>,
        members: &[&'d Collection],
        plan: &mut AbstractTypePlan,
    ) -> Result<usize, ApiError> {
        let of = |member: &&'d Collection| self.record(member, &field.selections());
        plan.views.push(members.iter().map(of).collect::<Result<_, _>>()?);
        Ok(plan.views.len() - 1)
    }
}
