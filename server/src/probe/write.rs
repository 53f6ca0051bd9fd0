//! One write, as a mutation and as the text of a story.

use super::model::Model;
use serde_json::{Value as Json, json};
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::{ApiError, GlobalId, Input, api};

/// A record that the probe knows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Record {
    pub id: GlobalId,
    pub standing: Standing,
}

/// Whose a record is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Anns,
    /// In Bob's world.
    Bobs,
    /// Bob's, in Ann's world: his membership in her team.
    Joined,
    /// Made by Bob's write with this number.
    Created(usize),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    /// An admin chooses the id.
    Create(Option<Record>),
    Update(Record),
    Delete(Record),
}

/// What a write gives a field.
#[derive(Clone, PartialEq)]
pub enum Given<'c> {
    /// Null disconnects a relation.
    Value(Json),
    /// A value of this user's record, such as the address.
    OfUser(Record, Json),
    Connect(Record),
    /// A nested create.
    New(Data<'c>),
}

pub type Data<'c> = Vec<(&'c Field, Given<'c>)>;

#[derive(Clone)]
pub struct Write<'c> {
    pub verb: Verb,
    pub collection: &'c Collection,
    pub data: Data<'c>,
}

impl Record {
    /// Its id, or a placeholder if the server has chosen that.
    pub fn stable_id(self) -> String {
        match self.standing {
            Standing::Created(number) => format!("<new {number}>"),
            _ => self.id.to_string(),
        }
    }

    /// Whether it is a record of Ann's world that belongs to somebody.
    pub fn is_with_ann(self, model: &Model<'_>) -> bool {
        matches!(self.standing, Standing::Anns | Standing::Joined) && model.is_owned(self.id.collection)
    }

    pub fn name(self, model: &Model<'_>) -> String {
        let collection = &model.collection(self.id.collection).name;
        match self.standing {
            Standing::Anns if model.is_users(self.id.collection) => "Ann".to_owned(),
            Standing::Bobs if model.is_users(self.id.collection) => "Bob".to_owned(),
            Standing::Anns => format!("Ann's {collection}"),
            Standing::Bobs => format!("Bob's {collection}"),
            Standing::Joined => format!("Bob's {collection} with Ann"),
            Standing::Created(_) => format!("the new {collection}"),
        }
    }
}

impl<'c> Write<'c> {
    pub fn update(model: &Model<'c>, record: Record, data: Data<'c>) -> Write<'c> {
        Write { verb: Verb::Update(record), collection: model.collection(record.id.collection), data }
    }

    pub fn delete(model: &Model<'c>, record: Record) -> Write<'c> {
        Write { verb: Verb::Delete(record), collection: model.collection(record.id.collection), data: Vec::new() }
    }

    /// The record that it updates or deletes.
    pub fn target(&self) -> Option<Record> {
        match self.verb {
            Verb::Create(_) => None,
            Verb::Update(record) | Verb::Delete(record) => Some(record),
        }
    }

    /// Whether it updates or deletes a record that Bob has just created.
    pub fn changes_new_record(&self) -> bool {
        self.target().is_some_and(|record| matches!(record.standing, Standing::Created(_)))
    }

    /// Whether both update one record, and this one gives all that the other gives.
    pub fn includes(&self, other: &Write<'c>) -> bool {
        matches!(self.verb, Verb::Update(_))
            && self.verb == other.verb
            && other.data.iter().all(|given| self.data.contains(given))
    }

    /// The records that its values are or name.
    pub fn named(&self) -> impl Iterator<Item = Record> {
        self.data.iter().filter_map(|(_, given)| match given {
            Given::OfUser(record, _) | Given::Connect(record) => Some(*record),
            Given::Value(_) | Given::New(_) => None,
        })
    }

    pub fn root_field(&self) -> String {
        match self.verb {
            Verb::Create(_) => self.collection.create_field(),
            Verb::Update(_) => self.collection.update_field(),
            Verb::Delete(_) => self.collection.delete_field(),
        }
    }

    /// How a line names it: `createTeam`, or `updateTeam(owner)`.
    pub fn label(&self) -> String {
        let fields = Vec::from_iter(self.data.iter().map(|(field, _)| field.name.as_str()));
        match self.verb {
            Verb::Update(_) => format!("{}({})", self.root_field(), fields.join(", ")),
            _ => self.root_field(),
        }
    }

    /// The `untried` line for an error that says nothing about the rules.
    pub fn failure(&self, error: &ApiError) -> String {
        format!("{} failed with {}.", self.label(), json!(error.code).as_str().unwrap_or_default())
    }

    pub fn text(&self, model: &Model<'_>) -> String {
        let mut arguments = Vec::from_iter(self.target().map(|record| format!("by: <{}>", record.name(model))));
        if !matches!(self.verb, Verb::Delete(_)) {
            arguments.push(format!("data: {}", data_text(model, &self.data)));
        }
        format!("{}({})", self.root_field(), arguments.join(", "))
    }

    /// It selects nothing that needs `READ`.
    pub fn query(&self, directive: &str) -> String {
        let (variables, arguments) = match self.verb {
            Verb::Create(_) => (format!("$data: {}!", self.collection.create_type()), "data: $data"),
            Verb::Update(_) => {
                (format!("$id: ID!, $data: {}!", self.collection.update_type()), "by: { id: $id }, data: $data")
            }
            Verb::Delete(_) => ("$id: ID!".to_owned(), "by: { id: $id }"),
        };
        format!("mutation ({variables}){directive} {{ {}({arguments}) {{ __typename }} }}", self.root_field())
    }

    pub fn variables(&self, id_of: fn(Record) -> String) -> Json {
        let mut data = data_json(&self.data, id_of);
        match self.verb {
            Verb::Create(None) => json!({ "data": data }),
            Verb::Create(Some(record)) => {
                data["id"] = id_of(record).into();
                json!({ "data": data })
            }
            Verb::Update(record) => json!({ "id": id_of(record), "data": data }),
            Verb::Delete(record) => json!({ "id": id_of(record) }),
        }
    }
}

fn data_json(data: &Data<'_>, id_of: fn(Record) -> String) -> Json {
    let member = |(field, given): &(&Field, Given<'_>)| {
        let value = match given {
            Given::Value(Json::Null) if field.is_to_many() => json!({ "set": [] }),
            Given::Value(Json::Null) if field.relation().is_some() => json!({ "disconnect": true }),
            Given::Value(value) | Given::OfUser(_, value) => value.clone(),
            Given::Connect(record) if field.is_to_many() => json!({ "connect": [{ "id": id_of(*record) }] }),
            Given::Connect(record) => json!({ "connect": { "id": id_of(*record) } }),
            Given::New(nested) => json!({ "create": data_json(nested, id_of) }),
        };
        (field.name.clone(), value)
    };
    Json::Object(data.iter().map(member).collect())
}

fn data_text(model: &Model<'_>, data: &Data<'_>) -> String {
    let member = |(field, given): &(&Field, Given<'_>)| {
        let value = match given {
            Given::Value(value) => value_text(field, value),
            Given::OfUser(user, _) => format!("<the value of {}>", user.name(model)),
            Given::Connect(record) => format!("<{}>", record.name(model)),
            Given::New(_) => "<a new record>".to_owned(),
        };
        format!("{}: {value}", field.name)
    };
    match Vec::from_iter(data.iter().map(member)).join(", ") {
        members if members.is_empty() => "{ … }".to_owned(),
        members => format!("{{ {members} }}"),
    }
}

/// A value as a GraphQL literal.
pub fn value_text(field: &Field, value: &Json) -> String {
    let text = api::literal(&Input::from_json(&mut value.clone()));
    if matches!(field.kind, FieldKind::Enum(_)) { text.replace('"', "") } else { text }
}
