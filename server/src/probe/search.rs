//! Tries Bob's writes in one scene: up to two in a row, and a third if the second has gained something.

use super::candidates::Candidates;
use super::findings::{Findings, Observation, Subject};
use super::model::Model;
use super::rights::{Grant, Right, Rights};
use super::scene::{Scene, is_refusal};
use super::variation::{Variation, Variations};
use super::wording;
use super::write::{Given, Record, Standing, Verb, Write};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use vivarium_schema::access::RuleReads;
use vivarium_schema::catalog::{AccessOperation, Default};
use vivarium_schema::database::Writer;
use vivarium_schema::{ApiError, Code};
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

/// Ends a run after about a minute.
const WRITES_MAX: usize = 300_000;

pub struct Search<'s, 'c> {
    place: usize,
    variation: &'s Variation,
    variations: &'s Variations<'c>,
    findings: &'s mut Findings<'c>,
    /// The texts of the writes that the rules allow without an earlier one.
    allowed: BTreeSet<String>,
}

/// What decides in which variations a write is tried.
#[derive(Clone, Copy)]
pub struct Scope {
    collection: CollectionId,
    /// It writes or names a record of Ann's world, or is a finding by itself.
    concerns_ann: bool,
    /// It changes something that a rule reads which does not hold for Ann's record yet.
    may_gain: bool,
}

/// A scene, and Bob's writes that have led to it.
struct Path<'c> {
    scene: Scene<'c>,
    rights: Rights,
    labels: Vec<String>,
    scopes: Vec<Scope>,
    /// The number of the last write that has gained something; 0 if none has.
    gained_at: usize,
    /// The rights that he has had on the way.
    had: BTreeSet<Right<'c>>,
}

impl Scope {
    /// A write is not repeated in a variation that cannot change its outcome.
    pub fn covers(self, variations: &Variations<'_>, variation: &Variation) -> bool {
        let common = variations.common_part(variation);
        let is_decided = || common.keys().any(|axis| variations.decides(*axis, self.collection));
        common.is_empty() || (self.concerns_ann && (self.may_gain || is_decided()))
    }

    fn of(path: &Path<'_>, write: &Write<'_>, unmet: &[&RuleReads]) -> Scope {
        let model = path.scene.model;
        let collection = write.collection.id;
        let is_in_world = |record: Record| matches!(record.standing, Standing::Anns | Standing::Joined);
        let concerns_ann = write.target().is_some_and(is_in_world)
            || write.named().any(|record| record.is_with_ann(model))
            || wording::creates_freely(&path.scene, write)
            || (write.changes_new_record() && path.scopes.iter().any(|each| each.concerns_ann));

        let is_role = write.data.iter().any(|(field, _)| model.is_role(write.collection, field));
        let may_gain = is_role || has_trigger(model, collection) || unmet.iter().any(|reads| changes(write, reads));
        Scope { collection, concerns_ann, may_gain }
    }
}

impl<'s, 'c> Search<'s, 'c> {
    pub fn new(
        place: usize,
        variation: &'s Variation,
        variations: &'s Variations<'c>,
        findings: &'s mut Findings<'c>,
    ) -> Search<'s, 'c> {
        Search { place, variation, variations, findings, allowed: BTreeSet::new() }
    }

    /// The rights to the record of the collection `owned` are those of an owner, which `own.rs` reports.
    pub fn run(mut self, mut scene: Scene<'c>, owned: Option<CollectionId>) -> Result<(), ApiError> {
        let rights = Rights::measure(&mut scene)?;
        self.findings.note_scene(self.place, self.variation);
        self.findings.note_held_rules(&mut scene, &rights)?;
        let mut listed = rights.listed(&scene);
        let had = listed.keys().copied().collect();
        listed.retain(|right, _| Some(right.collection) != owned);
        let start = Path { scene, rights, labels: Vec::new(), scopes: Vec::new(), gained_at: 0, had };
        self.note_rights(&start, listed, Subject::Sees);
        self.explore(&start)
    }

    fn explore(&mut self, path: &Path<'c>) -> Result<(), ApiError> {
        let model = path.scene.model;
        let unmet = path.rights.unmet(&path.scene);
        let mut reached = Vec::new();
        let mut succeeded: Vec<(Write<'c>, BTreeSet<Right<'c>>)> = Vec::new();
        let last = path.scopes.last();
        let is_wanted = |collection| last.is_none_or(|last| last.may_gain || last.collection == collection);
        for write in (Candidates { scene: &path.scene, rights: &path.rights }).all(is_wanted, self.findings) {
            let scope = Scope::of(path, &write, &unmet);
            if !self.is_worthwhile(path, &write, scope) {
                continue;
            }
            if self.findings.writes_tried >= WRITES_MAX {
                self.findings.untried(format!("The search stopped after {WRITES_MAX} writes."), None);
                return Ok(());
            }
            self.findings.writes_tried += 1;

            // An update of several fields is a line only for what it gains beyond its parts.
            let parts = Vec::from_iter(succeeded.iter().filter(|(part, _)| write.includes(part)));
            let told = BTreeSet::from_iter(parts.iter().flat_map(|(_, had)| had).copied());
            let is_repetition =
                !parts.is_empty() && write.data.iter().any(|(field, _)| !model.is_read(write.collection, field));
            let Some(next) = self.step(path, &write, scope, &told)? else { continue };
            if path.labels.is_empty() {
                self.allowed.insert(write.text(model));
            }
            let is_short = match next.labels.len() {
                1 => !mutant("probe-stops-after-one-write"),
                2 => next.gained_at == 2,
                _ => false,
            };
            let leads_on = scope.may_gain || (write.target().is_none() && !scope.concerns_ann);
            if matches!(write.verb, Verb::Update(_)) {
                succeeded.push((write, next.had.clone()));
            }
            if is_short && leads_on && !is_repetition {
                reached.push(next);
            }
        }
        // Longer stories come last, so that they are left out where a shorter one gains the same.
        reached.iter().try_for_each(|next| self.explore(next))
    }

    fn is_worthwhile(&self, path: &Path<'c>, write: &Write<'c>, scope: Scope) -> bool {
        let Some(last) = path.scopes.last() else {
            // His own world lacks records with other values, which he may be able to move to Ann.
            let is_varied =
                write.target().is_none() && write.data.iter().any(|(_, given)| matches!(given, Given::Value(_)));
            let is_finding = scope.concerns_ann && !matches!(write.verb, Verb::Delete(_));
            return (is_finding || scope.may_gain || is_varied) && scope.covers(self.variations, self.variation);
        };
        // After a gain, what he writes follows from his new rights.
        let may_find = scope.may_gain || (path.gained_at == 0 && !matches!(write.verb, Verb::Delete(_)));
        scope.concerns_ann
            && may_find
            && (last.may_gain || write.changes_new_record())
            && scope.covers(self.variations, self.variation)
            && !self.allowed.contains(&write.text(path.scene.model))
    }

    /// Tries a write, and notes what it does, except that it gains the `told` rights. `None` if it fails.
    fn step(
        &mut self,
        path: &Path<'c>,
        write: &Write<'c>,
        scope: Scope,
        told: &BTreeSet<Right<'c>>,
    ) -> Result<Option<Path<'c>>, ApiError> {
        let model = path.scene.model;
        let mut had = path.had.clone();
        let mut outcome = path.scene.after(Writer::Caller, write);
        if outcome.as_ref().is_err_and(|error| error.code == Code::UniqueViolation) {
            match without_rival(&path.scene, write) {
                Rival::Removed(mut prepared, after) => {
                    had.extend(Rights::measure(&mut prepared)?.listed(&prepared).into_keys());
                    outcome = *after;
                }
                Rival::IsHisOwn => return Ok(None),
                Rival::Unknown => {}
            }
        }
        let mut scene = match outcome {
            Ok(scene) => scene,
            Err(error) => {
                self.note_failure(&path.scene, write, error);
                return Ok(None);
            }
        };
        // A write that deletes his account ends the story.
        if (model.is_users(write.collection.id) || !model.catalog.logic.triggers.is_empty())
            && scene.authorize().is_err()
        {
            return Ok(None);
        }

        let created = scene.records.last().copied().filter(|record| !path.scene.records.contains(record));
        let mut rights = path.rights.clone();
        if scope.may_gain {
            rights = Rights::measure(&mut scene)?;
        } else {
            rights.0.extend(Rights::of(&mut scene, created.as_slice())?.0);
        }
        if let Some(record) = created.or(write.target()) {
            self.findings.unheld_branches.note_write(&mut scene, &rights, record)?;
        }
        let lines = self.allowing_lines(model, write, &path.rights, created.map(|record| (record, &rights)));
        Rc::get_mut(scene.steps.last_mut().expect("it has the write")).expect("the step is new").rule_lines = lines;

        let mut gained = if scope.may_gain { rights.listed(&scene) } else { BTreeMap::new() };
        gained.retain(|right, _| !had.contains(right));
        had.extend(gained.keys());
        let labels = [path.labels.as_slice(), &[write.label()]].concat();
        let scopes = [path.scopes.as_slice(), &[scope]].concat();
        let gained_at = if gained.is_empty() { path.gained_at } else { labels.len() };
        let next = Path { scene, rights, labels, scopes, gained_at, had };

        gained.retain(|right, _| !told.contains(right));
        if path.gained_at == 0 {
            self.note_write(path, &next, write, &gained);
        }
        self.note_gains(&next, gained);
        Ok(Some(next))
    }

    /// A new record may no longer match the `check` that has allowed it. Then each of the caller's rules counts.
    fn allowing_lines(
        &mut self,
        model: &Model<'c>,
        write: &Write<'c>,
        before: &Rights,
        created: Option<(Record, &Rights)>,
    ) -> BTreeSet<usize> {
        let filtering = |record: Record, operation| before.lines(model, record.id, None, operation, |each| each.filter);
        match (write.verb, created) {
            (Verb::Update(record), _) => filtering(record, AccessOperation::Update),
            (Verb::Delete(record), _) => filtering(record, AccessOperation::Delete),
            (Verb::Create(_), None) => BTreeSet::new(),
            (Verb::Create(_), Some((record, after))) => {
                let mut lines = after.lines(model, record.id, None, AccessOperation::Create, |each| each.check);
                if lines.is_empty() {
                    lines = after.lines(model, record.id, None, AccessOperation::Create, |_| true);
                }
                self.findings.allowing_lines.extend(&lines);
                lines
            }
        }
    }

    fn note_failure(&mut self, scene: &Scene<'c>, write: &Write<'c>, error: ApiError) {
        // The record that a default names may be missing.
        let has_key_default = write.collection.fields.iter().any(|field| {
            matches!(field.default, Some(Default::Key(_))) && !write.data.iter().any(|(given, _)| given.id == field.id)
        });
        let is_decided = is_refusal(&error) || scene.is_no_alternative(write, &error);
        if !is_decided || (error.code == Code::NotFound && write.target().is_none() && has_key_default) {
            let text = write.failure(&error);
            self.findings.untried(text, Some(error.message));
        }
    }

    fn note_write(
        &mut self,
        before: &Path<'c>,
        after: &Path<'c>,
        write: &Write<'c>,
        gained: &BTreeMap<Right<'c>, Grant>,
    ) {
        let effects = wording::effects(&before.scene, write, &before.had);
        // The line of the gain tells it.
        let is_told = !gained.is_empty() && effects.len() == 1;
        let mut observation = self.observation(after, usize::from(!is_told));
        // Where nothing is left to gain, the write is tried in fewer variations.
        observation.scopes.iter_mut().for_each(|scope| scope.may_gain = false);
        let observation = Rc::new(observation);
        for effect in effects {
            self.findings.note(Subject::Writes(effect), None, &observation);
        }
    }

    fn note_gains(&mut self, path: &Path<'c>, mut gained: BTreeMap<Right<'c>, Grant>) {
        for shorter in (1..path.labels.len()).map(|start| path.labels[start..].to_vec()) {
            gained.retain(|right, _| {
                !self.findings.has(self.place, Subject::Gains(shorter.clone(), *right), self.variation)
            });
        }
        self.note_rights(path, gained, |right| Subject::Gains(path.labels.clone(), right));
    }

    fn note_rights(
        &mut self,
        path: &Path<'c>,
        rights: BTreeMap<Right<'c>, Grant>,
        subject: impl Fn(Right<'c>) -> Subject<'c>,
    ) {
        let observation = Rc::new(self.observation(path, rights.len()));
        for (right, grant) in rights {
            self.findings.note(subject(right), Some(grant), &observation);
        }
    }

    fn observation(&self, path: &Path<'c>, weight: usize) -> Observation {
        Observation {
            actor: self.place,
            variation: self.variation.clone(),
            user: path.scene.user(Standing::Bobs).map(Record::stable_id),
            steps: path.scene.steps.clone(),
            scopes: path.scopes.clone(),
            weight,
        }
    }
}

/// What holds the unique key that a write needs.
enum Rival<'c> {
    /// A record that the worlds happen to have: the scene without it, and the outcome of the write there.
    Removed(Box<Scene<'c>>, Box<Result<Scene<'c>, ApiError>>),
    /// The record that his place or his earlier write has given him. He cannot have a second one.
    IsHisOwn,
    Unknown,
}

fn without_rival<'c>(scene: &Scene<'c>, write: &Write<'c>) -> Rival<'c> {
    let model = scene.model;
    let inverse = write.data.iter().filter(|(field, _)| !field.is_stored()).filter_map(|(field, _)| field.relation());
    let collections = BTreeSet::from_iter(inverse.map(|(target, _)| target).chain([write.collection.id]));
    let is_rival = |record: &Record| {
        collections.contains(&record.id.collection)
            && !model.is_users(record.id.collection)
            && Some(*record) != write.target()
            && !write.named().any(|named| named == *record)
    };

    let mut is_certain = true;
    for rival in scene.of(Standing::Bobs).chain(scene.of(Standing::Anns)).filter(is_rival) {
        let Ok(prepared) = scene.after(Writer::Admin, &Write::delete(model, rival)) else {
            is_certain = false;
            continue;
        };
        let outcome = prepared.after(Writer::Caller, write);
        if !outcome.as_ref().is_err_and(|error| error.code == Code::UniqueViolation) {
            return Rival::Removed(Box::new(prepared), Box::new(outcome));
        }
    }
    let is_his = |record: &&Record| matches!(record.standing, Standing::Joined | Standing::Created(_));
    if is_certain && scene.records.iter().filter(is_his).any(is_rival) { Rival::IsHisOwn } else { Rival::Unknown }
}

fn has_trigger(model: &Model<'_>, collection: CollectionId) -> bool {
    model.catalog.logic.triggers.iter().any(|trigger| trigger.collection == collection)
}

/// Whether a write can change what a rule of one of Ann's records reads.
fn changes(write: &Write<'_>, reads: &RuleReads) -> bool {
    let mut read =
        write.data.iter().map(|(field, _)| field).filter(|field| reads.tests(write.collection, field).is_some());
    let is_related = reads.related.contains(&write.collection.id);
    match write.verb {
        Verb::Create(_) => reads.listed.contains(&write.collection.id) || read.any(|field| !field.is_stored()),
        Verb::Update(record) => read.any(|field| is_related || record.standing == Standing::Anns || !field.is_stored()),
        Verb::Delete(_) => is_related && reads.has_negation,
    }
}
