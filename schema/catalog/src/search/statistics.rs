//! What the scores of a list take from all its candidates. A cursor carries it: docs/internals/format.md, "Cursors".
//!
//! Invariant: under equal statistics a record's score depends on that record alone, so writes move no other record
//! across a cursor. They follow from records that the caller may read, and any value that decodes costs bounded work.

use super::Search;
use super::fusion::Ranks;
use super::typo::Variants;
use super::vocabulary::CORRECTIONS_MAX;
use vivarium_storage::DocumentId;

/// No rarity, length or score comes near these. Between them no score overflows.
const NUMBERS: std::ops::RangeInclusive<f64> = 0.0..=1e30;

/// The statistics and corrections of one list.
#[derive(Clone, Debug, PartialEq)]
pub struct Statistics {
    /// By term: how far its corrections reach.
    pub(super) edits: Vec<u8>,
    /// By term.
    pub(super) rarities: Vec<f64>,
    /// By name of a field.
    pub(super) mean_lengths: Vec<f64>,
    /// The worst hit whose order of words counts, with its score before that.
    pub(super) last_reordered: Option<(DocumentId, f64)>,
}

impl Search {
    /// What its cursors carry after their sort key.
    pub fn carried(&self, statistics: &Statistics) -> Vec<u8> {
        let mut bytes = statistics.edits.clone();
        bytes.extend(statistics.rarities.iter().chain(&statistics.mean_lengths).flat_map(|it| it.to_be_bytes()));
        if let Some((id, score)) = statistics.last_reordered {
            bytes.extend(score.to_be_bytes().into_iter().chain(id.0));
        }
        bytes
    }

    /// The same search for a later page, given what a cursor carries; `None` if that does not fit it.
    pub fn continued(mut self, mut carried: &[u8]) -> Option<Search> {
        if self.near.is_some() {
            self.first_ranks = Some(Ranks::read(&mut carried, self.fusion.depth)?);
        }
        let (edits, mut rest) = carried.split_at_checked(self.terms())?;
        let corrected = || self.query.terms.iter().zip(edits).filter(|(_, edits)| **edits > 0);
        let corrected_max = if self.corrects_typos { CORRECTIONS_MAX } else { 0 };
        let exist = corrected().all(|(term, edits)| Variants::exist(term, *edits));
        let (rarities, mean_lengths) = (numbers(&mut rest, self.terms())?, numbers(&mut rest, self.names)?);
        let mut last_reordered = None;
        if !rest.is_empty() {
            let score = numbers(&mut rest, 1)?[0];
            last_reordered = Some((DocumentId(rest.try_into().ok()?), score));
        }
        let fits = exist && corrected().count() <= corrected_max && mean_lengths.iter().all(|mean| *mean >= 0.5);
        let first_page = Some(Statistics { edits: edits.to_vec(), rarities, mean_lengths, last_reordered });
        fits.then_some(Search { first_page, ..self })
    }
}

fn numbers(bytes: &mut &[u8], count: usize) -> Option<Vec<f64>> {
    let (own, rest) = bytes.split_at_checked(count * size_of::<f64>())?;
    *bytes = rest;
    let numbers = own.as_chunks::<8>().0.iter().map(|number| f64::from_be_bytes(*number));
    numbers.map(|number| NUMBERS.contains(&number).then_some(number)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Input, sdl};

    #[test]
    fn only_what_a_search_could_have_carried_continues_it() {
        let catalog = sdl::declare("type T @collection { id: ID! a: String @search }", None).unwrap();
        let text = Input::String("alphabets beta gamma delta omega pi".to_owned());
        let search = Search::compile(&catalog.collections[0], &Input::Object(vec![("text".to_owned(), text)])).unwrap();
        let (edits, last_reordered) = (vec![2, 1, 1, 1, 0, 0], Some((DocumentId([7; 16]), 2.0)));
        let right = Statistics { edits, rarities: vec![1.0; 6], mean_lengths: vec![2.0], last_reordered };
        let bytes = search.carried(&right);
        assert_eq!((bytes.len(), &bytes[..8]), (6 + 8 * 8 + 16, &[2, 1, 1, 1, 0, 0, 0x3F, 0xF0][..]));
        assert_eq!(search.clone().continued(&bytes).unwrap().first_page, Some(right.clone()));
        assert!(search.clone().continued(&bytes[..bytes.len() - 1]).is_none());
        let with_edits = |edits: [u8; 6]| Statistics { edits: edits.to_vec(), ..right.clone() };
        for wrong in [
            with_edits([1, 1, 1, 1, 1, 0]),
            with_edits([3, 0, 0, 0, 0, 0]),
            with_edits([0, 2, 0, 0, 0, 0]),
            with_edits([0, 0, 0, 0, 0, 1]),
            Statistics { rarities: vec![f64::NAN; 6], ..right.clone() },
            Statistics { mean_lengths: vec![0.0], ..right.clone() },
        ] {
            assert!(search.clone().continued(&search.carried(&wrong)).is_none(), "{wrong:?}");
        }
    }
}
