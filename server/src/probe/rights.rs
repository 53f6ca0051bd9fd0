//! What the caller of a scene may do with each record. It comes from the compiled rules that requests are held to.

use super::model::Model;
use super::scene::Scene;
use super::write::{Record, Standing};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::access::RuleReads;
use vivarium_schema::catalog::AccessOperation::{self, Delete, Read, Update};
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::database::RuleMatch;
use vivarium_schema::{ApiError, GlobalId, TransactionError};
use vivarium_storage::FieldId;
use vivarium_storage::runtime::mutant;

/// For each record that exists, what the caller's rules say of it.
#[derive(Clone)]
pub struct Rights(pub BTreeMap<GlobalId, Vec<RuleMatch>>);

/// A right to a record of Ann's world, or to one of its [`guarded`] fields.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Right<'c> {
    /// The record is Bob's own.
    pub is_his: bool,
    pub collection: &'c str,
    pub field: Option<&'c str>,
    pub operation: AccessOperation,
}

/// The record of a right, and the lines of the rules that give it.
#[derive(Clone)]
pub struct Grant {
    pub id: GlobalId,
    pub lines: BTreeSet<usize>,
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

    /// The rights to the records of Ann's world. `UPDATE` means that a write which changes nothing is allowed.
    pub fn listed<'c>(&self, scene: &Scene<'c>) -> BTreeMap<Right<'c>, Grant> {
        let model = scene.model;
        let mut listed = BTreeMap::new();
        for record in scene.of(Standing::Anns).chain(scene.of(Standing::Joined)) {
            let collection = model.collection(record.id.collection);
            let Some(offered) = scene.sandbox.api().collection(collection.id) else { continue };
            let is_updated = offered.operations.update && offered.fields.iter().any(Field::is_updated);
            for (operation, is_offered) in [(Read, true), (Update, is_updated), (Delete, offered.operations.delete)] {
                let test: fn(&RuleMatch) -> bool =
                    if operation == Update { |each| each.filter && each.check } else { |each| each.filter };
                let lines = self.lines(model, record.id, None, operation, test);
                if !is_offered || lines.is_empty() || !self.admits(model, record, operation) {
                    continue;
                }
                let is_his = record.standing == Standing::Joined;
                let right = Right { is_his, collection: &collection.name, field: None, operation };
                for field in guarded(collection, operation) {
                    let own_lines = self.lines(model, record.id, Some(field.id), operation, test);
                    let is_open = match operation {
                        Read => !field.hidden,
                        _ => offered.field(field.id).is_some_and(Field::is_updated),
                    };
                    if is_open && (field.rules.is_empty() || !own_lines.is_empty()) {
                        listed.insert(
                            Right { field: Some(&field.name), ..right },
                            Grant { id: record.id, lines: own_lines },
                        );
                    }
                }
                listed.insert(right, Grant { id: record.id, lines });
            }
        }
        listed
    }
}

/// The fields that a right to their record does not always include.
pub fn guarded(collection: &Collection, operation: AccessOperation) -> impl Iterator<Item = &Field> {
    collection.all_fields().filter(move |field| {
        let has_rules = !field.rules.is_empty() && !mutant("probe-ignores-rules-of-fields");
        let is_own =
            field.computed.is_none() && (field.is_stored() || matches!(field.kind, FieldKind::ManyToMany { .. }));
        match operation {
            Read => has_rules || (field.hidden && is_own),
            Update => {
                is_own && (has_rules || (field.read_only && (field.relation().is_some() || field.defaults_to_caller())))
            }
            _ => false,
        }
    })
}
