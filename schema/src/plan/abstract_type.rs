//! Plans a connection over an interface or union: each selection once for each member type.

use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::selection::{json_string, selected, shown};
use super::template::Template;
use super::tree::*;
use crate::catalog::{AbstractType, Collection};
use crate::query::Outputs;
use crate::{ApiError, Input};

impl<'d> Builder<'d> {
    /// A connection over all records of an abstract type.
    pub(super) fn abstract_type(
        &mut self,
        field: &CollectedField<'d>,
        abstract_type: &'d AbstractType,
    ) -> Result<AbstractTypePlan, ApiError> {
        let members: Vec<&'d Collection> = self.catalog.members(abstract_type).collect();
        let slots = members.iter().map(|member| self.list_slot(field, member, None)).collect();
        self.merged_connection(field, abstract_type, &members, slots)
    }

    /// The first record of some lists, as a page that has one selection of its nodes.
    pub(super) fn merged_record(
        &mut self,
        field: &CollectedField<'d>,
        members: &[&'d Collection],
        mut slots: Vec<ListSlot>,
    ) -> Result<AbstractTypePlan, ApiError> {
        let outputs = Outputs { records: true, ..Outputs::default() };
        for slot in &mut slots {
            slot.outputs = outputs;
            slot.first = Some(Template::Constant(Input::Int(1)));
        }
        let mut plan = AbstractTypePlan { outputs, ..self.enter_merged(members, slots) };
        self.view(field, members, &mut plan)?;
        self.within.pop();
        Ok(plan)
    }

    /// Adds the slot of merged lists, within which the following slots are.
    fn enter_merged(&mut self, members: &[&'d Collection], slots: Vec<ListSlot>) -> AbstractTypePlan {
        let slot = self.slot(Slot::AbstractType(slots));
        self.within.push(slot);
        let members = members.iter().map(|member| member.id).collect();
        AbstractTypePlan { slot, members, outputs: Outputs::default(), fields: Vec::new(), views: Vec::new() }
    }

    /// A connection that merges one list of each of `members`.
    pub(super) fn merged_connection(
        &mut self,
        field: &CollectedField<'d>,
        abstract_type: &'d AbstractType,
        members: &[&'d Collection],
        slots: Vec<ListSlot>,
    ) -> Result<AbstractTypePlan, ApiError> {
        let mut plan = self.enter_merged(members, slots);
        let slot = plan.slot;
        let connection_type = abstract_type.connection_type();
        let collected = self.collect(&connection_type, &field.selections())?;
        for (at, field) in collected.iter().enumerate() {
            let kind = match field.name() {
                "__typename" => ConnectionField::Typename(json_string(&connection_type)),
                "nodes" => {
                    plan.outputs.records = true;
                    ConnectionField::Nodes { view: self.view(field, members, &mut plan)? }
                }
                "edges" => {
                    plan.outputs.records = true;
                    ConnectionField::Edges(self.abstract_type_edges(field, abstract_type, members, &mut plan)?)
                }
                "pageInfo" => ConnectionField::PageInfo(self.page_info(field, &mut plan.outputs)?),
                "corrections" => self.corrections(field)?,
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
                slots[member].shown = shown(&plan.fields);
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
                "highlights" => self.highlights(field)?,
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
