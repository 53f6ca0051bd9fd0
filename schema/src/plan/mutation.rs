//! Root fields of a mutation, as nodes of the plan.

use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::selection::{json_string, location};
use super::tree::*;
use crate::ApiError;
use crate::catalog::{AccessOperation, Catalog, Collection};

/// The action and the collection of a `Mutation` root field.
pub(super) fn action_named<'a>(catalog: &'a Catalog, name: &str) -> Option<(&'a Collection, Action)> {
    catalog.collections.iter().find_map(|collection| {
        let action = if name == collection.create_field() {
            Action::Create
        } else if name == collection.create_many_field() {
            Action::CreateMany
        } else if name == collection.update_field() {
            Action::Update
        } else if name == collection.update_many_field() {
            Action::UpdateMany
        } else if name == collection.upsert_field() {
            Action::Upsert
        } else if name == collection.delete_field() {
            Action::Delete
        } else if name == collection.delete_many_field() {
            Action::DeleteMany
        } else if name == collection.restore_field() {
            Action::Restore
        } else if name == collection.erase_field() {
            Action::Erase
        } else {
            return None;
        };
        Some((collection, action))
    })
}

impl<'d> Builder<'d> {
    /// A root field that writes.
    pub(super) fn write(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        action: Action,
    ) -> Result<WritePlan, ApiError> {
        let argument = |name| self.argument(field.field(), name);
        let data = argument(if action == Action::Upsert { "create" } else { "data" });
        let (by, condition) = (argument("by"), argument("if"));
        let (version, since) = (argument("ifVersion"), argument("ifUnchangedSince"));
        let edits = EditTemplates {
            update: argument("update"),
            increment: argument("increment"),
            multiply: argument("multiply"),
            push: argument("push"),
            pull: argument("pull"),
            merge: argument("merge"),
        };
        let conflict = argument("onConflict");
        let restore = argument("ids").zip(argument("version"));
        let erased = argument("ids").filter(|_| action == Action::Erase);
        let bulk_targets = argument("where").map(|filter| BulkWriteSlot {
            operation: if action == Action::DeleteMany { AccessOperation::Delete } else { AccessOperation::Update },
            collection: collection.id,
            name: field.name().into(),
            location: location(self.lines, field),
            filter,
            at_most: argument("maxAffected"),
        });
        let bulk_targets = bulk_targets.map(|bulk_targets| self.slot(Slot::BulkWrite(Box::new(bulk_targets))));
        self.reads_past |= action == Action::Restore;
        let payload =
            self.object(field, |builder, member| builder.payload_field(member, collection, field.type_name()))?;
        Ok(WritePlan {
            collection: collection.id,
            action,
            data,
            edits,
            conflict,
            by,
            condition,
            version,
            since,
            restore,
            erased,
            bulk_targets,
            payload,
        })
    }

    fn payload_field(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        type_name: &str,
    ) -> Result<PayloadField, ApiError> {
        Ok(match field.name() {
            "__typename" => PayloadField::Typename(json_string(type_name)),
            "affectedCount" => PayloadField::AffectedCount,
            "created" => PayloadField::Created,
            "deletedId" => PayloadField::DeletedId,
            "deletedIds" => PayloadField::DeletedIds,
            "commit" => PayloadField::Commit(self.commit(field)?),
            "query" => PayloadField::Query(self.query_roots(&field.selections())?),
            name if name == collection.singular => PayloadField::Record(self.record(collection, &field.selections())?),
            name if name == collection.plural => PayloadField::Records(self.record(collection, &field.selections())?),
            name if name == collection.edge_field() => {
                let mut views = Vec::new();
                let fields = self.edges(field, collection, &mut views)?;
                let (order, location) = (self.argument(field.field(), "orderBy"), location(self.lines, field));
                let order = self.slot(Slot::Order { collection: collection.id, order, location });
                PayloadField::Edge { fields, views, order }
            }
            _ => return Err(unplanned(field.field())),
        })
    }
}
