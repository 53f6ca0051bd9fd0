//! Mutations as syntax trees, which the model applies and the printer turns into text.

use crate::query::{Key, Selection};
use crate::value::{Id, Value};
use serde_json::Value as Json;
use vivarium_oracle::filter::Where;

/// One field of a mutation.
#[derive(Clone, Debug)]
pub struct Write {
    pub collection: String,
    pub action: Action,
    /// The `if` precondition of an update or a delete.
    pub condition: Option<Where>,
    /// Selections of the payload's record. If empty, the record is not selected.
    pub selections: Vec<Selection>,
    /// Selections of the payload's `query`.
    pub query: Vec<Selection>,
}

#[derive(Clone, Debug)]
pub enum Action {
    /// Records with the ids that they get, as far as they are known.
    Create(Vec<(Option<Id>, WriteInput)>, Option<OnConflict>),
    CreateOne(Option<Id>, WriteInput),
    Update(Id, WriteInput, UpdateOperators),
    /// With `where` and `maxAffected`.
    UpdateMany(Where, usize, WriteInput, UpdateOperators),
    Upsert {
        key: Key,
        /// The id that the server generated.
        id: Option<Id>,
        create: WriteInput,
        update: Option<WriteInput>,
        edits: UpdateOperators,
    },
    Delete(Id),
    DeleteMany(Where, usize),
}

/// The `onConflict` argument of a bulk create.
#[derive(Clone, Debug)]
pub struct OnConflict {
    /// The fields of a unique key; `None` for the id.
    pub key: Option<Vec<String>>,
    /// The action is UPDATE rather than IGNORE.
    pub update: bool,
    pub fields: Option<Vec<String>>,
    pub filter: Option<Where>,
}

/// A write to a relation, other than setting a reference that the record stores.
#[derive(Clone, Debug)]
pub enum RelationWrite {
    /// The other side of a one-to-one relation.
    One(Option<Id>),
    /// Creates the target.
    Create(Id, Box<WriteInput>),
    /// Updates the target.
    UpdateOne(Box<WriteInput>),
    /// Deletes the target.
    DeleteOne,
    ToMany(Box<ToMany>),
}

/// A write to a to-many relation.
#[derive(Clone, Debug, Default)]
pub struct ToMany {
    pub update: Vec<(Id, WriteInput)>,
    pub delete: Vec<Id>,
    pub delete_many: Option<Where>,
    pub set: Option<Vec<Id>>,
    pub disconnect: Vec<Id>,
    pub connect: Vec<Id>,
    pub create: Vec<(Id, WriteInput)>,
    pub connect_or_create: Vec<ConnectOrCreate>,
}

/// An element of `connectOrCreate`, by id.
#[derive(Clone, Debug)]
pub struct ConnectOrCreate {
    pub id: Id,
    pub create: WriteInput,
    pub update: Option<WriteInput>,
}

/// The `data` of a create or an update.
#[derive(Clone, Debug, Default)]
pub struct WriteInput {
    /// Own fields, references among them.
    pub values: Vec<(String, Value)>,
    /// In the order of the fields.
    pub relations: Vec<(String, RelationWrite)>,
}

/// `increment`, `multiply`, `push` and `pull`.
#[derive(Clone, Debug, Default)]
pub struct UpdateOperators {
    pub increments: Vec<(String, i64)>,
    pub factors: Vec<(String, i64)>,
    pub pushes: Vec<(String, Vec<Value>)>,
    pub pulls: Vec<(String, Vec<Value>)>,
}

impl WriteInput {
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|(name, _)| name.as_str()).chain(self.relations.iter().map(|(name, _)| name.as_str()))
    }
}

impl UpdateOperators {
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        let lists = self.pushes.iter().chain(&self.pulls).map(|(name, _)| name.as_str());
        self.increments.iter().chain(&self.factors).map(|(name, _)| name.as_str()).chain(lists)
    }
}

impl Write {
    pub fn is_create(&self) -> bool {
        matches!(self.action, Action::Create(..) | Action::CreateOne(..) | Action::Upsert { .. })
    }

    /// Takes the server-generated ids from its response.
    pub fn adopt_ids(&mut self, payload: &Json) {
        if self.selections.is_empty() {
            return;
        }
        let id = |record: &Json| record["itsId"].as_str().map(str::to_owned);
        match &mut self.action {
            Action::CreateOne(given, _) => *given = id(&payload["record"]),
            Action::Upsert { id: given, .. } => *given = id(&payload["record"]),
            Action::Create(records, _) => {
                for ((given, _), record) in records.iter_mut().zip(payload["records"].as_array().unwrap()) {
                    *given = id(record);
                }
            }
            Action::Update(..) | Action::UpdateMany(..) | Action::Delete(_) | Action::DeleteMany(..) => {}
        }
    }
}
