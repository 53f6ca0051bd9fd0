//! Changes of `@history`, `@ttl` and `@largeCascade`. Those that make data disappear sooner are breaking.

use super::effect::Effect;
use super::rounding::Retyping;
use super::{Differ, Owner, Safety};
use crate::catalog::{self, Catalog, Collection, Field, OnDelete, Scalar, foreign_keys};
use crate::scalar;
use vivarium_storage::{CollectionId, ValueRef};

impl Differ<'_> {
    pub(super) fn history(&mut self, known: &Collection, collection: &Collection) {
        let retain = |each: &Collection| each.history.map(|history| history.retain_micros);
        let (safety, sentence) = match (retain(known), retain(collection)) {
            (before, after) if before == after => return,
            (_, None) => {
                (Safety::Breaking, "Removes @history, and deletes the old versions of its records.".to_owned())
            }
            (Some(before), Some(after)) if after < before => {
                (Safety::Breaking, format!("Shortens @history to {}, and deletes older versions.", duration(after)))
            }
            (_, Some(after)) => (Safety::Safe, format!("Keeps old versions for {} from now on.", duration(after))),
        };
        let effect = if safety == Safety::Breaking { Effect::LosesVersions } else { Effect::None };
        self.add_with(&collection.name, safety, sentence, effect);
    }

    pub(super) fn ttl(&mut self, before: Owner<'_>, known: &Collection, collection: &Collection) {
        let Some(ttl) = collection.ttl else {
            if known.ttl.is_some() {
                self.add(&collection.name, Safety::Safe, "Removes @ttl: records no longer expire.");
            }
            return;
        };
        let field = collection.field(ttl.field).expect("a catalog resolves its own fields");
        let (old, delay) = (self.predecessor(before, field), ttl.after_micros);
        let old_delay = known.ttl.filter(|ttl| old.is_some_and(|old| old.id == ttl.field)).map(|ttl| ttl.after_micros);
        let when = if delay == 0 { "at".to_owned() } else { format!("{} after", duration(delay.unsigned_abs())) };
        let sentence = format!("Records expire {when} their {}.", field.name);
        match old_delay {
            Some(old_delay) if old_delay == delay => {}
            Some(old_delay) if old_delay < delay => self.add(&collection.name, Safety::Safe, sentence),
            _ => {
                let effect = match old {
                    Some(old) => Effect::Expires(known.id, old.id, delay),
                    None => self.expiry_by_new_field(before, known.id, field, delay),
                };
                let sentence = sentence + " Records past that time are deleted immediately.";
                self.add_with(&collection.name, Safety::Breaking, sentence, effect);
            }
        }
        if let Some(old) = old.filter(|old| field.fills_nulls_of(old)) {
            let sentence = format!(
                "Records without {} never expired. They get the default, and expire {when} that time.",
                old.name
            );
            self.add_with(&collection.name, Safety::Breaking, sentence, Effect::ConcernsNulls(known.id, old.id));
        }
    }

    pub(super) fn large_cascade(&mut self, known: &Collection, collection: &Collection) {
        let sentence = match (known.has_large_cascade, collection.has_large_cascade) {
            (false, true) => "Adds @largeCascade: a delete cascades to any number of records.",
            (true, false) => "Removes @largeCascade: a delete that would change too many records is rejected.",
            _ => return,
        };
        self.add(&collection.name, Safety::Safe, sentence);
    }

    /// Existing records have no time in a new field, unless the change gives them one.
    fn expiry_by_new_field(&self, before: Owner<'_>, id: CollectionId, field: &Field, delay: i64) -> Effect {
        if field.required || field.computed.is_some() {
            return Effect::LosesRecords(id);
        }
        if let Some(old) = self.converted(before, field).filter(|old| old.computed.is_none()) {
            let retyping = Retyping { owner: catalog::Owner::Collection(id), from: old.id, to: field.id };
            return Effect::ExpiresConverted(retyping, delay);
        }
        let is_filled = self.next.conversions.iter().any(|conversion| conversion.fills(id, field));
        if is_filled { Effect::LosesRecords(id) } else { Effect::None }
    }

    /// Records that begin to expire because a record that they refer to does.
    pub(super) fn cascaded_expiry(&mut self, known: &Collection, collection: &Collection) {
        let (previous, next) = (self.previous, self.next);
        if !next.may_expire(collection.id) {
            return;
        }
        let (before, after) = (cascade_targets(previous, known.id), cascade_targets(next, collection.id));
        let is_new =
            |source: &&Collection| expires_with(next, &after, source.id) && !expires_with(previous, &before, source.id);
        for source in next.collections.iter().filter(|source| source.ttl.is_some()).filter(is_new) {
            let sentence = format!("Records are deleted when their {} expires (onDelete: CASCADE).", source.name);
            self.add(&collection.name, Safety::Safe, sentence);
        }
    }
}

/// The collections that a collection refers to with `onDelete: CASCADE`.
fn cascade_targets(catalog: &Catalog, id: CollectionId) -> Vec<CollectionId> {
    let keys = foreign_keys(catalog).into_iter();
    keys.filter(|key| key.collection.id == id && key.on_delete == OnDelete::Cascade).map(|key| key.target).collect()
}

/// Whether the `@ttl` of `source` deletes records of one of `targets`, directly or by a cascade.
fn expires_with(catalog: &Catalog, targets: &[CollectionId], source: CollectionId) -> bool {
    targets.iter().any(|target| catalog.cascades_from(*target, |each| each.id == source && each.ttl.is_some()))
}

/// A duration in SDL syntax, quoted.
fn duration(micros: u64) -> String {
    let mut text = Vec::new();
    scalar::write_json(Scalar::Duration, ValueRef::Duration(i64::try_from(micros).unwrap_or(i64::MAX)), &mut text);
    String::from_utf8_lossy(&text).into_owned()
}
