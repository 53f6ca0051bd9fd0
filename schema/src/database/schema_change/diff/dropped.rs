//! Derives the values and links that a change deletes from what the next catalog no longer stores.
//!
//! Invariant: each field and each set of links that is neither kept nor converted has a breaking difference whose effect
//! deletes it, whatever the comparison of its declarations has said.

use super::effect::Effect;
use super::{Differ, Safety};
use crate::catalog::{Field, FieldKind, Owner};
use vivarium_storage::runtime::mutant;

impl Differ<'_> {
    /// The records of a removed collection take their values and links with them, so only the remaining types count.
    pub(super) fn dropped_data(&mut self) {
        let previous = self.previous;
        let next = self.next;
        for known in &previous.collections {
            if let Some(collection) = next.collection(known.id) {
                self.dropped_fields(Owner::Collection(known.id), &collection.name, &known.fields, &collection.fields);
            }
        }
        for known in &previous.embedded {
            if let Some(embedded) = next.embedded(known.id) {
                self.dropped_fields(Owner::Embedded(known.id), &embedded.name, &known.fields, &embedded.fields);
            }
        }
    }

    fn dropped_fields(&mut self, owner: Owner, type_name: &str, before: &[Field], after: &[Field]) {
        for old in before {
            let kept = after.iter().find(|field| field.id == old.id);
            let coordinate = || format!("{type_name}.{}", kept.unwrap_or(old).name);
            if let Some(loss) = self.loss(owner, old, kept) {
                self.name_loss(coordinate(), loss);
            } else if self.loses_related_records(old, kept) {
                self.share_loss(&coordinate());
            }
        }
    }

    /// What is deleted of the data of `old`. `kept` is the next field with its ID.
    fn loss(&self, owner: Owner, old: &Field, kept: Option<&Field>) -> Option<Effect> {
        if let FieldKind::ManyToMany { target, inverse, links, inverse_links, .. } = old.kind {
            if kept.is_some_and(|kept| kept.kind == old.kind) || mutant("plan-overlooks-dropped-links") {
                return None;
            }
            // Both sides have the same links, and only one reports them.
            let reports = inverse.is_none() || links < inverse_links || self.next.collection(target).is_none();
            return (reports && !self.related().stays(old)).then_some(Effect::DeletesLinks(links));
        }

        // The values of a computed field follow from others.
        if kept.is_some() || !old.is_stored() || old.computed.is_some() {
            return None;
        }
        let is_converted = self.next.conversions.iter().any(|conversion| conversion.reads(owner, old.id));
        (!is_converted && !self.related().stays(old)).then_some(Effect::LosesValues(owner, old.id))
    }

    /// Whether a side that stores no reference loses its pairs. The other side reports that loss.
    fn loses_related_records(&self, old: &Field, kept: Option<&Field>) -> bool {
        let is_unchanged = kept.is_some_and(|kept| kept.kind == old.kind);
        old.relation().is_some() && !old.is_stored() && !is_unchanged && !self.related().stays(old)
    }

    fn share_loss(&mut self, coordinate: &str) {
        for difference in self.differences.iter_mut().filter(|each| each.coordinate == coordinate) {
            if difference.safety == Safety::Breaking && difference.effect == Effect::None {
                difference.effect = Effect::SharesLoss;
            }
        }
    }

    /// Gives the loss to the breaking difference at its coordinate, or adds one.
    fn name_loss(&mut self, coordinate: String, loss: Effect) {
        let mut breaking = Vec::from_iter(self.differences.iter_mut().filter(|each| each.safety == Safety::Breaking));
        if breaking.iter().any(|each| each.effect.includes(loss)) {
            return;
        }
        breaking.retain(|each| each.coordinate == coordinate && each.effect == Effect::None);
        match breaking.first_mut() {
            Some(difference) => difference.effect = loss,
            None => self.add_with(coordinate, Safety::Breaking, "Deletes what the field holds.", loss),
        }
    }
}
