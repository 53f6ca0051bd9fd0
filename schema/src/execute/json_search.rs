//! Writes the corrections of a search, and the score and the highlights of an edge.

use super::json::{JsonWriter, Written};
use super::level::ConnectionLevel;
use crate::catalog::Scalar;
use crate::plan::tree::{ConnectionPlan, CorrectionField, HighlightField, PartField, Selected};
use crate::query::SelectPlan;
use crate::query::read::ranked::Rank;
use crate::scalar;
use crate::search::{Correction, Part};
use crate::view::Record;
use vivarium_storage::ValueRef;
use vivarium_storage::engine::Quoted;

impl JsonWriter<'_> {
    pub(super) fn corrections(
        &mut self,
        corrections: Option<&Vec<Correction>>,
        fields: &[Selected<CorrectionField>],
    ) -> Written {
        let corrections = corrections.map_or(&[][..], Vec::as_slice);
        self.list(corrections.iter(), |out, correction| {
            // The word is that of a record, which need not be on the page.
            out.quoted = Quoted::Any;
            out.object(fields, |out, _, field| match &field.kind {
                CorrectionField::Typename(name) => out.raw(name),
                CorrectionField::Word => out.text(&correction.word),
                CorrectionField::To => out.text(&correction.to),
            })
        })
    }

    pub(super) fn score(&mut self, record: &Record, rank: Option<&Rank>) -> Written {
        let Some(rank) = rank else { return self.null() };
        // A boosted score tells a value of its record.
        self.quoted.add(record.id);
        scalar::write_json(Scalar::Float, ValueRef::Float(rank.score), &mut self.answer.data);
        Ok(())
    }

    /// Writes the first distance in the order of a list, or else that from the `near` of its search.
    pub(super) fn edge_distance(&mut self, plan: &ConnectionPlan, level: &ConnectionLevel, at: usize) -> Written {
        let list = self.bound.list(plan.slot);
        let near = list.search.as_ref().and_then(|plan| plan.search.near.as_ref());
        let Some((field, origin)) = near.filter(|_| !list.order.has_distance()) else {
            return self.distance(&list.order, &level.keys[at]);
        };
        let distance = origin.distance(level.records[at].document().field(*field));
        scalar::write_json(Scalar::Float, distance.map_or(ValueRef::Null, ValueRef::Float), &mut self.answer.data);
        Ok(())
    }

    /// Writes the highlights of a record of a list. `slot` has their most words.
    pub(super) fn highlights(
        &mut self,
        (list, record, rank): (&SelectPlan, &Record, Option<&Rank>),
        slot: usize,
        fields: &[Selected<HighlightField>],
    ) -> Written {
        let Some((plan, rank)) = list.search.as_ref().zip(rank) else {
            return self.raw(b"[]");
        };
        self.quoted.add(record.id);
        let highlights = plan.search.highlights(&rank.vocabulary, record.document(), self.bound.words(slot));
        self.list(highlights.iter(), |out, highlight| {
            out.object(fields, |out, _, field| match &field.kind {
                HighlightField::Typename(name) => out.raw(name),
                HighlightField::Field => out.text(highlight.field),
                HighlightField::Parts(fields) => out.list(highlight.parts.iter(), |out, part| out.part(fields, part)),
            })
        })
    }

    fn part(&mut self, fields: &[Selected<PartField>], part: &Part<'_>) -> Written {
        self.object(fields, |out, _, field| match &field.kind {
            PartField::Typename(name) => out.raw(name),
            PartField::Text => out.text(part.text),
            PartField::Match => out.boolean(part.is_match),
        })
    }
}
