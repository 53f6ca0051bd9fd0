//! Differences in what is encrypted.

use super::effect::Effect;
use super::exposure::members;
use super::{Differ, Safety};
use crate::catalog::{Collection, Field};
use crate::migrate::Migration;

impl Differ<'_> {
    /// Compares a field with the one whose values or name it takes over.
    pub(super) fn encrypted(&mut self, coordinate: &str, old: &Field, field: &Field) {
        if field.encrypted && !old.encrypted {
            let what = "Encrypts the field; its indexes serve only equality. Earlier values stay in plaintext in \
                        history, in files until they are compacted, and in the backups that are made until that \
                        history expires. `vivarium encryption status` shows when.";
            self.add(coordinate, Safety::NeedsBackfill, what);
        } else if old.encrypted && !field.encrypted {
            self.add(
                coordinate,
                Safety::Breaking,
                "No longer encrypts the field: its values may be stored in plaintext.",
            );
        } else if self.decrypts_member(old, field) {
            self.add(
                coordinate,
                Safety::Breaking,
                "No longer encrypts all members that it did: they may be stored in plaintext.",
            );
        }
    }

    /// Only through a conversion: an embedded type that stays reports its own fields.
    fn decrypts_member(&self, old: &Field, field: &Field) -> bool {
        let is_decrypted = |member: &Field| {
            self.successor_of(member, field)
                .is_some_and(|new| member.encrypted && !new.encrypted || self.decrypts_member(member, new))
        };
        !field.encrypted && old.kind != field.kind && members(self.previous, old).iter().any(is_decrypted)
    }

    pub(super) fn sealing(&mut self, collection: &Collection) {
        if (Migration { previous: self.previous, target: self.next, lossy: false }).reseals(collection) {
            let what = if collection.sealed.is_some() { "Encrypts its records." } else { "Decrypts its records." };
            self.add_with(&collection.name, Safety::NeedsBackfill, what, Effect::ReadsRecords(collection.id));
        }
    }
}
