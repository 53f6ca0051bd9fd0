//! `connectOrCreate`: finds the record with a key and perhaps updates it, or else creates it. The caller links it.
//!
//! Invariant: it deletes nothing, so the records that its parent is about to refer to are still there afterwards.

use super::change::Link;
use super::coerce::{Coercer, Target, fields_of, refuse_unknown};
use super::create::create_nested;
use super::edit::Changes;
use super::relation::{Nested, Related};
use super::update::update_one;
use super::working_set::WorkingSet;
use crate::input_path::InputPath;
use crate::record_key::RecordKey;
use crate::{ApiError, Code, Input, TransactionError};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

/// Its name in the input of a relation.
pub(super) const MEMBER: &str = "connectOrCreate";
const PARTS: [&str; 3] = ["by", "create", "update"];

/// One `{ by, create, update }`.
#[derive(Clone, Debug)]
pub(super) struct Upsert {
    pub(super) target: Target,
    pub(super) create: Nested,
    pub(super) update: Option<Changes>,
}

impl Upsert {
    pub(super) fn read(
        coercer: Coercer<'_>,
        related: Related<'_>,
        input: &Input,
        path: &InputPath<'_>,
    ) -> Result<Upsert, ApiError> {
        let given = fields_of(MEMBER, input, path)?;
        refuse_unknown(MEMBER, given, |name| PARTS.contains(&name), || PARTS.into_iter(), path)?;
        let (Some(by), Some(create)) = (input.field("by"), input.field("create")) else {
            return Err(
                path.fail(Code::BadUserInput, format!("{MEMBER} takes by, which identifies the record, and create."))
            );
        };
        let target = coercer.target(related.target.id, by, &path.name("by"))?;
        let mut create = related.nested(coercer, create, &path.name("create"))?;
        if let RecordKey::Id(id) = target.record {
            create.draft.id.get_or_insert_with(|| (id, target.path.clone()));
        }
        let update = input.field("update").filter(|update| **update != Input::Null).map(|update| {
            let coercer = Coercer { may_delete: false, ..coercer.below(path)? };
            Changes::of(coercer, related.target, update, &path.name("update"))
        });
        Ok(Upsert { target, create, update: update.transpose()? })
    }

    /// The record that is found or created, for a reference to it.
    pub(super) async fn record(&self, working_set: &mut WorkingSet<'_>) -> Result<DocumentId, TransactionError> {
        match self.find(working_set).await? {
            Some(id) => Ok(id),
            None => self.create(working_set, None).await,
        }
    }

    /// The visible record with the key, after its update.
    pub(super) async fn find(&self, working_set: &mut WorkingSet<'_>) -> Result<Option<DocumentId>, TransactionError> {
        working_set.load_targets(std::iter::once(&self.target)).await?;
        let found = if mutant("connect-or-create-links-hidden-record") {
            working_set.resolve(&self.target)
        } else {
            working_set.find(&self.target)
        };
        if let (Some(id), Some(changes)) = (found, &self.update) {
            working_set.spend(1, &InputPath::Root(changes.base()))?;
            let collection = working_set.collection(self.target.collection);
            update_one(working_set, collection, id, changes).await?;
        }
        Ok(found)
    }

    /// Creates the record, which must have the key.
    pub(super) async fn create(
        &self,
        working_set: &mut WorkingSet<'_>,
        link: Option<Link>,
    ) -> Result<DocumentId, TransactionError> {
        let id = create_nested(working_set, self.target.collection, self.create.clone(), link).await?;
        working_set.load_targets(std::iter::once(&self.target)).await?;
        // A hidden record may have the key too. The deferred check reports that.
        let shares_key = self.target.record.entries().iter().any(|key| working_set.deferred.is_shared_by(key, id));
        if shares_key || working_set.resolve(&self.target) == Some(id) || working_set.deferred.is_broken() {
            return Ok(id);
        }
        let name = &working_set.collection(self.target.collection).name;
        let message = format!("The created {name} does not match \"by\": give both the same key.");
        Err(InputPath::Root(&self.create.path).fail(Code::BadUserInput, message).into())
    }
}
