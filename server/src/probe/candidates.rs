//! The writes that Bob tries in a scene: those of his API, without the ones that need a record which he cannot read, or
//! which no rule lets him update or delete.

use super::alternatives::Alternatives;
use super::findings::Findings;
use super::model::{Choice, Model, referred};
use super::rights::Rights;
use super::scene::{Scene, is_refusal};
use super::write::{Data, Given, Record, Standing, Verb, Write};
use serde_json::Value as Json;
use vivarium_schema::catalog::AccessOperation::{Delete, Read, Update};
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::database::Writer;
use vivarium_storage::CollectionId;

/// The most combinations of values for a create of one collection.
const CREATES_MAX: usize = 512;
/// The most combinations of values that are tried against the checks of one record's updates.
const TRANSITIONS_MAX: usize = 128;
/// The number of the value that an update writes in place of one that a rule names. No world has it.
const OTHER_NUMBER: u64 = 77;

pub struct Candidates<'s, 'c> {
    pub scene: &'s Scene<'c>,
    pub rights: &'s Rights,
}

impl<'c> Candidates<'_, 'c> {
    /// The writes of the collections that pass a test.
    pub fn all(&self, is_wanted: impl Fn(CollectionId) -> bool, findings: &mut Findings<'_>) -> Vec<Write<'c>> {
        let model = self.model();
        let mut writes = Vec::new();
        for &collection in model.collections.iter().filter(|each| is_wanted(each.id)) {
            let Some(offered) = self.scene.sandbox.api().collection(collection.id) else { continue };
            // Users are created by sign-up.
            if offered.operations.create && !model.is_users(collection.id) {
                let creates = self.creates(collection, offered, findings).into_iter();
                writes.extend(creates.map(|data| Write { verb: Verb::Create(None), collection, data }));
            }
            for record in self.scene.records.iter().copied().filter(|record| record.id.collection == collection.id) {
                if offered.operations.update && self.rights.admits(model, record, Update) {
                    writes.extend(self.updates(record, offered));
                    writes.extend(self.joint_updates(record, offered, findings));
                }
                if offered.operations.delete && self.rights.admits(model, record, Delete) {
                    writes.push(Write::delete(model, record));
                }
            }
        }
        writes
    }

    /// The values that an update can give a field, also one that no rule reads.
    pub fn changes(&self, record: Record, field: &'c Field) -> Vec<Given<'c>> {
        let collection = self.model().collection(record.id.collection);
        let mut values = self.values(collection, field);
        if values.is_empty() && field.relation().is_none() {
            let known = Vec::from_iter(self.scene.records.iter().map(|record| record.id));
            values.extend(self.model().sample(collection, field, OTHER_NUMBER, &known).map(Given::Value));
            return values;
        }

        values.retain(|given| !self.scene.has(record, field, given));
        if values.is_empty() && field.relation().is_some() && is_removable(field) {
            values.push(Given::Value(Json::Null));
        }
        values
    }

    fn model(&self) -> &'c Model<'c> {
        self.scene.model
    }

    /// Every combination of the required references and of what rules read, alone and with each other link to Ann.
    fn creates(&self, collection: &'c Collection, offered: &Collection, findings: &mut Findings<'_>) -> Vec<Data<'c>> {
        let is_created = |field: &Field| offered.field(field.id).is_some_and(Field::is_created);
        let tied = self.scene.alternatives.get(&collection.id);
        let mut combinations = vec![Data::new()];
        if let Some(tied) = tied {
            combinations = self.alternatives(tied, is_created);
            for data in &mut combinations {
                data.retain(|(field, given)| field.relation().is_none() || *given != Given::Value(Json::Null));
            }
        }

        let mut extras = Vec::new();
        for field in collection.fields.iter().filter(|it| is_created(it) && !tied.is_some_and(|tied| tied.ties(it))) {
            let mut values = self.values(collection, field);
            values.retain(|given| field.relation().is_none() || *given != Given::Value(Json::Null));
            let is_required = referred(field).is_some() && field.must_be_given();
            let is_own = field.is_stored() || matches!(field.kind, FieldKind::ManyToMany { .. });
            let is_read = is_own && self.model().is_read(collection, field);
            if !is_required && !is_read {
                let is_anns = |given: &Given<'_>| matches!(given, Given::Connect(it) | Given::OfUser(it, _) if it.is_with_ann(self.model()));
                extras.extend(values.into_iter().filter(is_anns).map(|given| (field, given)));
                continue;
            }
            let has_own =
                values.iter().any(|given| matches!(given, Given::Connect(it) if it.standing == Standing::Bobs));
            // A rule may hold only for a parent that has no children yet.
            if is_required && (!has_own || self.is_tested_for_none(field)) {
                values.extend(self.nested_create(field));
            }

            let may_be_omitted = !is_required && (field.relation().is_some() || values.is_empty());
            let mut extended = if may_be_omitted { combinations.clone() } else { Vec::new() };
            for data in &combinations {
                extended.extend(values.iter().map(|given| [data.as_slice(), &[(field, given.clone())]].concat()));
            }
            if extended.len() > CREATES_MAX {
                extended.truncate(CREATES_MAX);
                findings.too_many_combinations(&collection.create_field());
            }
            combinations = extended;
        }
        for data in combinations.clone() {
            combinations.extend(extras.iter().map(|extra| [data.as_slice(), std::slice::from_ref(extra)].concat()));
        }
        combinations
    }

    /// Each valid alternative, with every record that its references can lead to. It gives only the fields that pass a test.
    fn alternatives(&self, tied: &Alternatives<'c>, is_offered: impl Fn(&Field) -> bool) -> Vec<Data<'c>> {
        let mut all = Vec::new();
        for assignment in &tied.valid {
            let mut combinations = vec![Data::new()];
            for (&field, choice) in tied.fields.iter().zip(assignment).filter(|(field, _)| is_offered(field)) {
                let mut values = self.values(tied.collection, field);
                values.retain(|given| *given != Given::Value(Json::Null));
                if let Choice::Is(value) = choice {
                    values = vec![Given::Value(value.clone())];
                } else if values.is_empty() && field.relation().is_none() {
                    values.extend(self.model().sample(tied.collection, field, OTHER_NUMBER, &[]).map(Given::Value));
                }
                let extended = combinations.iter().flat_map(|data| {
                    values.iter().map(move |given| [data.as_slice(), &[(field, given.clone())]].concat())
                });
                combinations = extended.collect();
            }
            all.extend(combinations);
        }
        all
    }

    /// The updates that give a record another alternative, such as a team in place of its owner.
    fn switches(&self, record: Record, offered: &Collection) -> Vec<Data<'c>> {
        let Some(tied) = self.scene.alternatives.get(&record.id.collection) else { return Vec::new() };
        let is_unchanged = |field: &Field, given: &Given<'c>| {
            let is_unset = *given == Given::Value(Json::Null) && self.scene.value(record, field).is_none();
            is_unset || self.scene.has(record, field, given)
        };

        let mut all = self.alternatives(tied, |field| offered.field(field.id).is_some_and(Field::is_updated));
        all.iter_mut().for_each(|data| data.retain(|(field, given)| !is_unchanged(field, given)));
        all
    }

    fn is_tested_for_none(&self, reference: &Field) -> bool {
        let Some((target, Some(inverse))) = reference.relation() else { return false };
        self.model().reads.fields.get(&(target, inverse)).is_some_and(|tests| tests.tests_absence)
    }

    /// A record that he creates with the reference to it, and so need not be able to read.
    fn nested_create(&self, field: &Field) -> Option<Given<'c>> {
        let (target, inverse) = field.relation().filter(|(target, _)| !self.model().is_users(*target))?;
        self.scene.sandbox.api().collection(target).filter(|offered| offered.operations.create)?;
        let fields = self.model().collection(target).fields.iter();
        let required = fields.filter(|each| each.must_be_given() && Some(each.id) != inverse);
        let mut data = Data::new();
        for (field, target) in required.filter_map(|each| Some((each, referred(each)?))) {
            data.push((field, Given::Connect(self.scene.find(Standing::Bobs, target)?)));
        }
        Some(Given::New(data))
    }

    /// Each changes one field.
    fn updates(&self, record: Record, offered: &Collection) -> Vec<Write<'c>> {
        let collection = self.model().collection(record.id.collection);
        let mut writes = Vec::new();
        for field in collection.fields.iter().filter(|field| offered.field(field.id).is_some_and(Field::is_updated)) {
            let changes =
                self.values(collection, field).into_iter().filter(|given| !self.scene.has(record, field, given));
            writes.extend(changes.map(|given| Write::update(self.model(), record, vec![(field, given)])));
        }
        writes
    }

    /// Each changes several fields. Those with fewer fields come first.
    fn joint_updates(&self, record: Record, offered: &Collection, findings: &mut Findings<'_>) -> Vec<Write<'c>> {
        let collection = self.model().collection(record.id.collection);
        let is_updated = |field: &&Field| offered.field(field.id).is_some_and(Field::is_updated);
        let fields = Vec::from_iter(collection.fields.iter().filter(is_updated));

        let mut all = self.takeovers(record, offered);
        all.extend(self.switches(record, offered));
        for transition in self.transitions(record, &fields, findings) {
            for field in fields.iter().copied().filter(|field| transition.iter().all(|(it, _)| it.id != field.id)) {
                let changes = self.changes(record, field).into_iter();
                all.extend(changes.map(|given| [transition.as_slice(), &[(field, given)]].concat()));
            }
            all.push(transition);
        }

        all.retain(|data| data.len() > 1);
        all.sort_by_key(Vec::len);
        let mut writes: Vec<Write<'c>> = Vec::new();
        for mut data in all {
            data.sort_by_key(|(field, _)| field.name.clone());
            if writes.iter().all(|write| write.data != data) {
                writes.push(Write::update(self.model(), record, data));
            }
        }
        writes
    }

    /// If a rule's `where` holds for a record and its `check` does not, an update must change what the rule reads, such as
    /// a status. Returns those changes that the rules do not refuse.
    fn transitions(&self, record: Record, fields: &[&'c Field], findings: &mut Findings<'_>) -> Vec<Data<'c>> {
        let model = self.model();
        let collection = model.collection(record.id.collection);
        let matches = self.rights.0.get(&record.id).into_iter().flatten().filter(|each| each.filter && !each.check);
        let rules = matches.map(|each| model.rule(collection.id, each.field, each.index));
        let rules = Vec::from_iter(rules.filter(|known| known.rule.operations.contains(&Update)));
        let is_read = |field: &&Field| rules.iter().any(|known| known.reads.tests(collection, field).is_some());

        let mut combinations = vec![Data::new()];
        for field in fields.iter().copied().filter(is_read) {
            let changes = self.changes(record, field);
            for data in combinations.clone() {
                combinations.extend(changes.iter().map(|given| [data.as_slice(), &[(field, given.clone())]].concat()));
            }
            if combinations.len() > TRANSITIONS_MAX {
                combinations.sort_by_key(Vec::len);
                combinations.truncate(TRANSITIONS_MAX);
                findings.too_many_combinations(&collection.update_field());
            }
        }

        combinations.retain(|data| !data.is_empty());
        findings.writes_tried += combinations.len();
        combinations.retain(|data| {
            let outcome = self.scene.after(Writer::Caller, &Write::update(model, record, data.clone()));
            !outcome.is_err_and(|error| is_refusal(&error))
        });
        combinations
    }

    /// For a `check` that reads several references of Ann's record: the update that turns them all to Bob's world.
    fn takeovers(&self, record: Record, offered: &Collection) -> Vec<Data<'c>> {
        let model = self.model();
        let collection = model.collection(record.id.collection);
        let is_bobs = |given: &Given<'_>| matches!(given, Given::Connect(it) | Given::OfUser(it, _) if it.standing == Standing::Bobs);
        let mut takeovers = Vec::new();
        for (index, rule) in collection.rules.iter().enumerate() {
            if record.standing != Standing::Anns || rule.check.is_none() || !rule.operations.contains(&Update) {
                continue;
            }
            let reads = &model.rule(collection.id, None, index).reads;
            let mut data = Data::new();
            for field in collection.fields.iter().filter(|field| reads.tests(collection, field).is_some()) {
                if field.is_stored() && offered.field(field.id).is_some_and(Field::is_updated) {
                    data.extend(self.values(collection, field).into_iter().find(is_bobs).map(|given| (field, given)));
                }
            }
            data.retain(|(field, given)| !self.scene.has(record, field, given));
            takeovers.push(data);
        }
        takeovers
    }

    /// The records that a field can refer to, the values of both users, and those that rules tell apart.
    fn values(&self, collection: &Collection, field: &'c Field) -> Vec<Given<'c>> {
        let model = self.model();
        if let Some((target, _)) = field.relation() {
            let records = self.scene.records.iter().filter(|record| record.id.collection == target);
            let readable = records.filter(|record| self.rights.admits(model, **record, Read));
            let mut values = Vec::from_iter(readable.map(|record| Given::Connect(*record)));
            if is_removable(field) && model.reads.has_negation && model.is_read(collection, field) {
                values.push(Given::Value(Json::Null));
            }
            return values;
        }

        if model.is_role(collection, field) {
            let values = model.roles().into_iter().filter_map(|role| model.role_value(&role));
            return values.map(|(_, value)| Given::Value(value)).collect();
        }
        let users = [Standing::Bobs, Standing::Anns].into_iter().filter_map(|standing| self.scene.user(standing));
        let mut values = Vec::from_iter(users.filter_map(|user| self.scene.of_user(user, collection, field)));
        let choices = model.choices(collection, field);
        if choices.len() > 1 {
            let value = |choice| match choice {
                Choice::Is(value) => Some(value),
                Choice::Other => model.sample(collection, field, OTHER_NUMBER, &[]),
            };
            values.extend(choices.into_iter().filter_map(value).map(Given::Value));
        }
        values
    }
}

fn is_removable(relation: &Field) -> bool {
    matches!(relation.kind, FieldKind::ManyToMany { .. }) || (relation.is_stored() && !relation.required)
}
