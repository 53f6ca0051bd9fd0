//! `xChanges` and `xHistory`: their nodes in the plan, and the binding of their arguments.

use super::bind::Binder;
use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::paging;
use super::selection::{json_string, location};
use super::template::Template;
use super::tree::{ChildPlan, CommitField, RecordPlan, Selected, Slot};
use super::unsized_list::whole_size;
use crate::catalog::{ChangeKind, Collection, Field, FieldKind};
use crate::error::bad_argument;
use crate::filter::Filter;
use crate::query::RelationPath;
use crate::record_key::RecordKey;
use crate::{ApiError, Code, Input, ResumeToken};
use vivarium_storage::{CollectionId, FieldId, Version};

/// A selection over changes of one collection's records.
#[derive(Debug)]
pub(crate) struct ChangePlan {
    pub(crate) slot: usize,
    pub(crate) collection: CollectionId,
    pub(crate) fields: Vec<Selected<ChangeField>>,
    /// The many-to-many relations whose changes the selection can show, with their names as JSON.
    pub(crate) links: Vec<(FieldId, Box<[u8]>)>,
}

/// A field of a change.
#[derive(Debug)]
pub(crate) enum ChangeField {
    Typename(Box<[u8]>),
    Kind,
    Id,
    /// The record after the commit.
    Record(RecordPlan),
    Previous(RecordPlan),
    /// The stored fields that the caller's API shows, with their names as JSON.
    ChangedFields(Vec<(FieldId, Box<[u8]>)>),
    ChangedLinks,
    Commit(Vec<Selected<CommitField>>),
}

/// The arguments of a change stream.
#[derive(Debug)]
pub(crate) struct ChangesSlot {
    pub(super) location: (u32, u32),
    collection: CollectionId,
    pub(super) filter: Option<Template>,
    kinds: Option<Template>,
    after: Option<Template>,
}

/// The arguments of a record's history.
#[derive(Debug)]
pub(crate) struct HistorySlot {
    pub(super) location: (u32, u32),
    collection: CollectionId,
    pub(super) name: Box<str>,
    by: Template,
    pub(super) first: Option<Template>,
    before: Option<Template>,
}

/// The changes that a stream delivers.
#[derive(Debug)]
pub(crate) struct BoundChanges {
    pub(crate) collection: CollectionId,
    pub(crate) filter: Option<Filter>,
    pub(crate) kinds: Vec<ChangeKind>,
    pub(crate) after: Option<ResumeToken>,
}

/// A page of a record's history.
#[derive(Debug)]
pub(crate) struct BoundHistory {
    pub(crate) key: RecordKey,
    pub(crate) first: usize,
    /// Exclusive.
    pub(crate) before: Option<Version>,
}

impl<'d> Builder<'d> {
    pub(super) fn changes(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
    ) -> Result<ChangePlan, ApiError> {
        let [filter, kinds, after] = ["where", "kinds", "after"].map(|name| self.argument(field.field(), name));
        let slot =
            ChangesSlot { location: location(self.lines, field), collection: collection.id, filter, kinds, after };
        self.change_plan(field, collection, Slot::Changes(Box::new(slot)))
    }

    pub(super) fn history(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
    ) -> Result<ChangePlan, ApiError> {
        let [by, first, before] = ["by", "first", "before"].map(|name| self.argument(field.field(), name));
        let by = by.expect("by is required");
        let location = location(self.lines, field);
        let slot = HistorySlot { location, collection: collection.id, name: field.key.into(), by, first, before };
        self.reads_past = true;
        let plan = self.change_plan(field, collection, Slot::History(Box::new(slot)))?;
        self.past_slots.push(plan.slot + 1..self.slots.len());
        Ok(plan)
    }

    fn change_plan(
        &mut self,
        field: &CollectedField<'d>,
        collection: &'d Collection,
        slot: Slot,
    ) -> Result<ChangePlan, ApiError> {
        let slot = self.slot(slot);
        self.within.push(slot);
        let fields = self.object(field, |builder, member| {
            Ok(match member.name() {
                "__typename" => ChangeField::Typename(json_string(field.type_name())),
                "kind" => ChangeField::Kind,
                "id" => ChangeField::Id,
                "previous" => ChangeField::Previous(builder.record(collection, &member.selections())?),
                "changedFields" => {
                    let shown = collection.fields.iter().filter(|each| each.is_stored() && !each.hidden);
                    ChangeField::ChangedFields(shown.map(|each| (each.id, json_string(&each.name))).collect())
                }
                "commit" => ChangeField::Commit(builder.commit(member)?),
                name if name == collection.changed_record_field() => {
                    ChangeField::Record(builder.record(collection, &member.selections())?)
                }
                "changedLinks" => ChangeField::ChangedLinks,
                _ => return Err(unplanned(member.field())),
            })
        })?;
        self.within.pop();
        let followed = collection.fields.iter().filter(|each| fields.iter().any(|it| self.shows_links(&it.kind, each)));
        let links = followed.map(|each| (each.id, json_string(&each.name))).collect();
        Ok(ChangePlan { slot, collection: collection.id, fields, links })
    }

    /// Whether a field of a change can show that the links of `relation` have changed.
    fn shows_links(&self, field: &ChangeField, relation: &Field) -> bool {
        let FieldKind::ManyToMany { links, .. } = relation.kind else { return false };
        let lists_links = |child: &ChildPlan| {
            let ChildPlan::Connection(connection) = child else { return false };
            let Slot::List(list) = &self.slots[connection.slot] else { return false };
            list.declared.is_none() && matches!(list.via, Some(RelationPath::Links { index }) if index == links)
        };
        match field {
            ChangeField::ChangedFields(_) | ChangeField::ChangedLinks => !relation.hidden,
            ChangeField::Record(record) | ChangeField::Previous(record) => record.children.iter().any(lists_links),
            ChangeField::Typename(_) | ChangeField::Kind | ChangeField::Id | ChangeField::Commit(_) => false,
        }
    }
}

impl Binder<'_> {
    pub(super) fn changes(&self, slot: &ChangesSlot) -> Result<BoundChanges, ApiError> {
        let filter = self.condition(self.collection(slot.collection), slot.filter.as_ref())?;
        let mut kinds = ChangeKind::ALL.to_vec();
        if let Some(Input::List(given)) = self.value(slot.kinds.as_ref()).as_deref() {
            kinds.retain(|kind| {
                given.iter().any(|each| matches!(each, Input::Enum(name) | Input::String(name) if name == kind.name()))
            });
        }
        if kinds.is_empty() {
            return Err(bad_argument("kinds", "No change has one of these kinds: name one, or leave kinds out."));
        }
        let after =
            self.token(slot.after.as_ref()).map_err(|failure| ApiError { code: Code::InvalidCursor, ..failure })?;
        Ok(BoundChanges { collection: slot.collection, filter, kinds, after })
    }

    fn token(&self, after: Option<&Template>) -> Result<Option<ResumeToken>, ApiError> {
        let token = match self.value(after).as_deref().map(Input::source) {
            Some(Input::String(text)) if text.contains('-') => ResumeToken::parse(text),
            _ => None,
        };
        match token {
            Some(token) => Ok(Some(token)),
            None => Ok(self.version(after, "after")?.map(ResumeToken::from)),
        }
    }

    pub(super) fn history(&self, slot: &HistorySlot) -> Result<BoundHistory, ApiError> {
        let first = paging::number("first", slot.first.as_ref(), self.variables)?;
        Ok(BoundHistory {
            key: self.key(self.collection(slot.collection), &slot.by, None)?,
            first: first.map_or(Ok(whole_size(self.limits)), |first| paging::page_size("first", first, self.limits))?,
            before: self.version(slot.before.as_ref(), "before")?,
        })
    }
}
