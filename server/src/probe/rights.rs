//! What the caller of a scene may do with each record. It comes from the compiled rules that requests are held to.

use super::model::Model;
use super::scene::Scene;
use super::write::{Record, Standing};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::access::RuleReads;
use vivarium_schema::catalog::AccessOperation::{self, Create, Delete, Read, Update};
use vivarium_schema::catalog::{Collection, Field, FieldKind, Owner};
use vivarium_schema::database::RuleMatch;
use vivarium_schema::{ApiError, GlobalId, TransactionError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, FieldId};

/// For each record that exists, what the caller's rules say of it.
#[derive(Clone)]
pub struct Rights(pub BTreeMap<GlobalId, Vec<RuleMatch>>);

/// A right to a record, or to one of its [`guarded`] fields.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Right<'c> {
    /// The record is Bob's own.
    pub is_own: bool,
    pub collection: CollectionId,
    pub field: Option<&'c str>,
    pub detail: Detail<'c>,
    pub operation: AccessOperation,
}

/// What a right says about its field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail<'c> {
    Whole,
    /// He can write the choice with this index.
    Value(usize),
    /// It is computed from this type's field, which he cannot read.
    Copy(&'c str, &'c str),
}

/// The record of a right, and the lines of the rules that give it.
#[derive(Clone)]
pub struct Grant {
    pub id: GlobalId,
    pub lines: BTreeSet<usize>,
}

impl Right<'_> {
    /// The right to a whole record of Ann's.
    pub fn new(collection: &Collection, operation: AccessOperation) -> Self {
        Right { is_own: false, collection: collection.id, field: None, detail: Detail::Whole, operation }
    }
}

impl Rights {
    pub fn measure(scene: &mut Scene<'_>) -> Result<Rights, ApiError> {
        let records = scene.records.clone();
        Rights::of(scene, &records)
    }

    pub fn of(scene: &mut Scene<'_>, records: &[Record]) -> Result<Rights, ApiError> {
        let ids = Vec::from_iter(records.iter().map(|record| record.id));
        let matched = scene.model.runtime.block_on(scene.sandbox.match_rules(&ids));
        matched.map(Rights).map_err(TransactionError::into_failure)
    }

    /// Whether the caller can read a record, and the `where` of a rule for this operation holds.
    pub fn admits(&self, model: &Model<'_>, record: Record, operation: AccessOperation) -> bool {
        let holds = |operation| !self.lines(model, record.id, None, operation, |each| each.filter).is_empty();
        holds(Read) && holds(operation)
    }

    /// The lines of the rules of a type or a field that have this operation, and pass a test.
    pub fn lines(
        &self,
        model: &Model<'_>,
        id: GlobalId,
        field: Option<FieldId>,
        operation: AccessOperation,
        test: fn(&RuleMatch) -> bool,
    ) -> BTreeSet<usize> {
        let matches = self.0.get(&id).into_iter().flatten().filter(|each| each.field == field && test(each));
        let rules = matches.map(|each| model.rule(id.collection, field, each.index));
        rules.filter(|known| known.rule.operations.contains(&operation)).map(|known| known.line).collect()
    }

    /// What each of the caller's rules reads that does not hold for Ann's record. Only a change of that gains a right.
    pub fn unmet<'c>(&self, scene: &Scene<'c>) -> Vec<&'c RuleReads> {
        let model = scene.model;
        let mut unmet = Vec::new();
        for record in scene.of(Standing::Anns) {
            let failed = self.0.get(&record.id).into_iter().flatten().filter(|each| !(each.filter && each.check));
            unmet.extend(failed.map(|each| &model.rule(record.id.collection, each.field, each.index).reads));
        }
        unmet
    }

    /// The rights to Ann's records.
    pub fn listed<'c>(&self, scene: &Scene<'c>) -> BTreeMap<Right<'c>, Grant> {
        scene.of(Standing::Anns).flat_map(|record| self.listed_of(scene, record)).collect()
    }

    /// The rights to one record. `UPDATE` means that a write which changes nothing is allowed.
    pub fn listed_of<'c>(&self, scene: &Scene<'c>, record: Record) -> BTreeMap<Right<'c>, Grant> {
        let model = scene.model;
        let collection = model.collection(record.id.collection);
        let mut listed = BTreeMap::new();
        let Some(offered) = scene.sandbox.api().collection(collection.id) else { return listed };
        let grant = |lines| Grant { id: record.id, lines };

        let is_updated = offered.operations.update && offered.fields.iter().any(Field::is_updated);
        for (operation, is_offered) in [(Read, true), (Update, is_updated), (Delete, offered.operations.delete)] {
            let test: fn(&RuleMatch) -> bool =
                if operation == Update { |each| each.filter && each.check } else { |each| each.filter };
            let lines = self.lines(model, record.id, None, operation, test);
            if !is_offered || lines.is_empty() || !self.admits(model, record, operation) {
                continue;
            }
            let right = Right::new(collection, operation);
            for field in guarded(collection, operation) {
                let own_lines = self.lines(model, record.id, Some(field.id), operation, test);
                let has_rule = field.rules.is_empty() || !own_lines.is_empty();
                let is_open = match operation {
                    // The rules of a derived field have no conditions, so the API alone decides.
                    Read if field.is_derived() => offered.any_field(field.id).is_some_and(|it| !it.hidden),
                    Read => has_rule && !field.hidden,
                    _ => has_rule && offered.field(field.id).is_some_and(Field::is_updated),
                };
                if is_open {
                    listed.insert(Right { field: Some(&field.name), ..right }, grant(own_lines));
                }
            }
            listed.insert(right, grant(lines));
        }

        let read = Right::new(collection, Read);
        let Some(whole) = listed.get(&read).cloned() else { return listed };
        let is_closed = |field: &'c Field| {
            is_guarded(field, Read) && !listed.contains_key(&Right { field: Some(&field.name), ..read })
        };
        let is_shown =
            |field: &&'c Field| !is_closed(field) && offered.any_field(field.id).is_some_and(|it| !it.hidden);
        let mut copies = Vec::new();
        for field in collection.all_fields().filter(|field| field.computed.is_some()).filter(is_shown) {
            let details = closed_sources(model, collection, field, is_closed).into_iter();
            copies.extend(details.map(|detail| (Right { field: Some(&field.name), detail, ..read }, whole.clone())));
        }
        listed.extend(copies);
        listed
    }
}

/// The fields that a right to their record does not always include.
pub fn guarded(collection: &Collection, operation: AccessOperation) -> impl Iterator<Item = &Field> {
    collection.all_fields().filter(move |field| is_guarded(field, operation))
}

fn is_guarded(field: &Field, operation: AccessOperation) -> bool {
    let has_rules = !field.rules.is_empty() && !mutant("probe-ignores-rules-of-fields");
    let is_own = field.is_stored() || matches!(field.kind, FieldKind::ManyToMany { .. });
    let is_writable = is_own && field.computed.is_none() && !field.updated_at;
    match operation {
        Read => has_rules || (field.hidden && (is_own || field.computed.is_some())),
        Create => is_writable && (has_rules || field.read_only) && !(field.read_only && field.defaults_to_caller()),
        Update => is_writable && (has_rules || field.read_only),
        _ => false,
    }
}

/// The sources of a computed field that the caller cannot read. `is_closed` tells that of the record's own fields. The
/// rules of other records apply to a derived field, but their `@hidden` does not.
fn closed_sources<'c>(
    model: &Model<'c>,
    collection: &'c Collection,
    field: &'c Field,
    is_closed: impl Fn(&'c Field) -> bool,
) -> Vec<Detail<'c>> {
    let catalog = model.catalog;
    let own =
        collection.fields.iter().filter(|source| source.id != field.id && collection.depends_on(field, source.id));
    let own = own.filter(|source| !field.is_derived() && source.computed.is_none() && is_closed(source));
    let mut sources = Vec::from_iter(own.map(|source| Detail::Copy(&collection.name, &source.name)));

    let read = catalog.fields_read_by(collection.id, field).into_iter();
    for (owner, source) in
        read.filter(|(_, source)| source.hidden && source.computed.is_none() && source.relation().is_none())
    {
        let name = match owner {
            Owner::Collection(id) => Some(&model.collection(id).name),
            Owner::Embedded(id) => catalog.embedded(id).map(|embedded| &embedded.name),
        };
        sources.extend(name.map(|name| Detail::Copy(name, &source.name)));
    }
    sources
}
