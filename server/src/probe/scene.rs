//! A state of the database, with the writes that have led to it. A write gives a new scene, and leaves the old one as it is.

use super::alternatives::Alternatives;
use super::model::{Model, referred};
use super::report::Step;
use super::write::{Data, Given, Record, Standing, Verb, Write};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use vivarium_schema::access::{Principal, USER};
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::database::{Sandbox, Writer};
use vivarium_schema::{ApiError, Code, GlobalId, Request, TransactionError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, FieldId};

/// The ways to fill the fields that a write does not choose. The next is tried if a write fails for its values.
const FILLINGS: [Filling; 4] = [
    Filling { has_optional: false, is_ascending: true },
    Filling { has_optional: true, is_ascending: true },
    Filling { has_optional: false, is_ascending: false },
    Filling { has_optional: true, is_ascending: false },
];

pub struct Scene<'c> {
    pub model: &'c Model<'c>,
    pub sandbox: Sandbox,
    pub records: Vec<Record>,
    pub steps: Vec<Rc<Step>>,
    /// `None` while the caller is a visitor.
    pub caller: Option<Principal>,
    /// For each collection whose checks tie fields.
    pub alternatives: Rc<BTreeMap<CollectionId, Alternatives<'c>>>,
    /// What the probe has written to each field: one value, or each linked record.
    values: BTreeMap<(GlobalId, FieldId), Vec<Json>>,
}

#[derive(Clone, Copy)]
struct Filling {
    has_optional: bool,
    /// Later fields get greater values, for checks such as `start < end`.
    is_ascending: bool,
}

impl<'c> Scene<'c> {
    pub fn new(model: &'c Model<'c>, sandbox: Sandbox) -> Scene<'c> {
        Scene {
            model,
            sandbox,
            records: Vec::new(),
            steps: Vec::new(),
            caller: None,
            alternatives: Rc::default(),
            values: BTreeMap::new(),
        }
    }

    pub fn fork(&self) -> Scene<'c> {
        self.with(self.sandbox.fork())
    }

    pub fn of(&self, standing: Standing) -> impl Iterator<Item = Record> {
        self.records.iter().copied().filter(move |record| record.standing == standing)
    }

    pub fn find(&self, standing: Standing, collection: CollectionId) -> Option<Record> {
        self.of(standing).find(|record| record.id.collection == collection)
    }

    /// Ann's record, also if it has been given to Bob.
    pub fn in_anns_world(&self, collection: CollectionId) -> Option<Record> {
        self.find(Standing::Anns, collection).or_else(|| self.find(Standing::Joined, collection))
    }

    /// Whether a write has failed because no record can have its combination of references.
    pub fn is_no_alternative(&self, write: &Write<'c>, error: &ApiError) -> bool {
        let far = write.data.iter().filter(|(field, _)| !field.is_stored()).filter_map(|(field, _)| field.relation());
        let written = far.map(|(target, _)| target).chain([write.collection.id]);
        written.filter_map(|id| self.alternatives.get(&id)).any(|each| each.explains(self.model, error))
    }

    /// Ann or Bob.
    pub fn user(&self, standing: Standing) -> Option<Record> {
        self.find(standing, self.model.catalog.account?.collection)
    }

    /// Whether a field is known to have this value, or this relative.
    pub fn has(&self, record: Record, field: &Field, given: &Given<'_>) -> bool {
        let holds = |id: GlobalId, field: FieldId, value: &Json| {
            self.values.get(&(id, field)).is_some_and(|values| values.contains(value))
        };
        if let (Given::Connect(other), Some((_, Some(inverse)))) = (given, field.relation())
            && holds(other.id, inverse, &record.id.to_string().into())
        {
            return true;
        }
        stored(given).is_some_and(|value| holds(record.id, field.id, &value))
    }

    /// The value of a user's record that a field holds, such as the address.
    pub fn of_user(&self, user: Record, collection: &Collection, field: &'c Field) -> Option<Given<'c>> {
        let value = match self.model.user_value(collection, field)? {
            "id" => user.id.to_string().into(),
            name => self.value(user, self.model.catalog.users()?.field_named(name)?)?,
        };
        let one = value.get(0).unwrap_or(&value).clone();
        Some(Given::OfUser(user, if field.list.is_some() { json!([one]) } else { one }))
    }

    pub fn value(&self, record: Record, field: &Field) -> Option<Json> {
        self.values.get(&(record.id, field.id))?.first().cloned()
    }

    /// Without a record, the caller is one whose JWT names no user.
    pub fn sign_in(&mut self, user: Option<Record>) -> Result<(), ApiError> {
        let user = user.map(|record| record.id.document);
        self.caller = Some(Principal { roles: [USER.to_owned()].into(), user, ..Principal::default() });
        self.authorize()
    }

    /// Gives the caller the roles and values that its record has now.
    pub fn authorize(&mut self) -> Result<(), ApiError> {
        let signing_in = self.sandbox.sign_in(self.caller.clone().unwrap_or_default());
        self.model.runtime.block_on(signing_in).map_err(TransactionError::into_failure)
    }

    /// The scene after a write. It tries other values for the fields that the write leaves open, until the rules decide.
    pub fn after(&self, writer: Writer, write: &Write<'c>) -> Result<Scene<'c>, ApiError> {
        let directive = if writer == Writer::Admin { " @withoutTriggers" } else { "" };
        let mut failure = None;
        let mut tried = BTreeSet::new();
        let fillings = if write.target().is_none() { &FILLINGS[..] } else { &FILLINGS[..1] };
        for filling in fillings {
            let mut whole = write.clone();
            if write.target().is_none() {
                self.fill(writer, write.collection, &mut whole.data, *filling);
            }
            let variables = whole.variables(|record| record.id.to_string()).to_string();
            if !tried.insert(variables.clone()) {
                continue;
            }
            let request = Request { query: whole.query(directive), variables: Some(variables), ..Request::default() };
            let mut sandbox = self.sandbox.fork();
            match self.model.runtime.block_on(sandbox.write(writer, &request)).map_err(TransactionError::into_failure) {
                Ok(()) => {
                    let mut next = self.with(sandbox);
                    let created = next.note(self, &whole);
                    next.steps.push(Rc::new(Step {
                        is_admin: writer == Writer::Admin,
                        text: write.text(self.model),
                        query: request.query,
                        variables: whole.variables(Record::stable_id),
                        creates: created.map(Record::stable_id),
                        rule_lines: BTreeSet::new(),
                    }));
                    return Ok(next);
                }
                Err(error) if is_refusal(&error) => return Err(error),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.expect("there is a filling"))
    }

    fn with(&self, sandbox: Sandbox) -> Scene<'c> {
        Scene {
            model: self.model,
            sandbox,
            records: self.records.clone(),
            steps: self.steps.clone(),
            caller: self.caller.clone(),
            alternatives: self.alternatives.clone(),
            values: self.values.clone(),
        }
    }

    /// Adds values for the fields that a create needs, and that are no relations.
    fn fill(&self, writer: Writer, collection: &'c Collection, data: &mut Data<'c>, filling: Filling) {
        for (field, given) in data.iter_mut() {
            if let (Given::New(nested), Some(target)) = (given, referred(field)) {
                self.fill(writer, self.model.collection(target), nested, filling);
            }
        }
        let offered =
            if writer == Writer::Admin { Some(collection) } else { self.sandbox.api().collection(collection.id) };
        let known = Vec::from_iter(self.records.iter().rev().map(|record| record.id));
        let siblings = self.sandbox.written(collection.id).len();
        let count = collection.fields.len();
        for (position, field) in collection.fields.iter().enumerate() {
            let is_open = field.relation().is_none()
                && offered.and_then(|each| each.field(field.id)).is_some_and(Field::is_created)
                && !data.iter().any(|(given, _)| given.id == field.id);
            let is_needed =
                field.must_be_given() || (writer == Writer::Admin && self.is_needed_by_rules(collection, field));
            let is_optional = field.default.is_none() && field.auto_increment.is_none();
            if is_open && (is_needed || (filling.has_optional && is_optional)) {
                let offset = if filling.is_ascending { position } else { 5 * count - position };
                let number = (100 + 10 * count * siblings + siblings + offset) as u64;
                data.extend(
                    self.model.sample(collection, field, number, &known).map(|value| (field, Given::Value(value))),
                );
            }
        }
    }

    fn is_needed_by_rules(&self, collection: &Collection, field: &Field) -> bool {
        let account = self.model.catalog.account.filter(|account| account.collection == collection.id);
        let is_of_account = account.is_some_and(|account| [account.login, account.verified].contains(&Some(field.id)));
        let is_read = self.model.is_read(collection, field) && field.auto_increment.is_none();
        is_of_account || field.defaults_to_caller() || (is_read && !self.model.is_role(collection, field))
    }

    /// Notes what a write has done to the scene `before`. Returns the new record if the server has chosen its id.
    fn note(&mut self, before: &Scene<'c>, write: &Write<'c>) -> Option<Record> {
        let collection = write.collection.id;
        let record = match write.verb {
            Verb::Create(Some(record)) | Verb::Update(record) => record,
            Verb::Delete(record) => {
                self.records.retain(|each| each.id != record.id);
                return None;
            }
            Verb::Create(None) => {
                let document =
                    *self.sandbox.written(collection).difference(&before.sandbox.written(collection)).next()?;
                let number = 1 + self.steps.iter().filter(|step| !step.is_admin).count();
                Record { id: GlobalId { collection, document }, standing: Standing::Created(number) }
            }
        };
        if write.target().is_none() {
            self.records.push(record);
        }
        for (field, given) in &write.data {
            let values = self.values.entry((record.id, field.id)).or_default();
            if !matches!((field.kind, given), (FieldKind::ManyToMany { .. }, Given::Connect(_))) {
                values.clear();
            }
            values.extend(stored(given));
        }
        (write.verb == Verb::Create(None)).then_some(record)
    }
}

/// Whether the rules have refused a write. Any other error says nothing about them.
pub fn is_refusal(error: &ApiError) -> bool {
    matches!(error.code, Code::Forbidden | Code::NotFound) || mutant("probe-takes-any-failure-for-a-refusal")
}

fn stored(given: &Given<'_>) -> Option<Json> {
    match given {
        Given::Value(value) | Given::OfUser(_, value) => Some(value.clone()),
        Given::Connect(record) => Some(record.id.to_string().into()),
        Given::New(_) => None,
    }
}
