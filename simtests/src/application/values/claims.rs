//! The claims of a run's callers: two or three tenants share them out.

use super::Values;
use super::choice::usual_of;
use super::place::{Place, Usage};
use crate::application::file::{Claim, Variables};
use crate::rng::Rng;
use serde_json::Value as Json;

/// The fewest and the most tenants of a run.
const TENANTS: (u64, u64) = (2, 3);
/// Values that are made up for a claim, after those of its fields.
const MADE_UP: u64 = 100;

/// The place of a caller among those with claims.
#[derive(Clone, Copy)]
pub struct Holder {
    /// Among those of its role, which decides its tenant.
    pub of_role: usize,
    /// Among all.
    pub of_run: usize,
}

impl Values {
    /// The claims of one caller by their paths, once the setup is done. `record` is its user, or null.
    pub fn claims(&mut self, claims: &[Claim], holder: Holder, record: &Json) -> Variables {
        let tenants = Rng::stream(self.seed, "tenants").between(TENANTS.0, TENANTS.1) as usize;
        let mut values = Variables::new();
        for claim in claims {
            let nth = if claim.is_personal() { holder.of_run } else { holder.of_role % tenants };
            let value = match claim.value_in(&self.catalog, record) {
                Some(own) => own.clone(),
                None => self.nth_value(claim, nth),
            };
            values.insert(claim.path.clone(), value);
        }
        values
    }

    /// The values that its fields have come first, so that tenants meet the records of the setup. Then come those that
    /// variables draw for them.
    fn nth_value(&mut self, claim: &Claim, nth: usize) -> Json {
        let place = |(owner, field): &(String, String)| Place {
            owner: owner.clone(),
            field: field.clone(),
            usage: Usage::Data,
        };
        let places: Vec<Place> = claim.fields.iter().map(place).collect();
        let mut candidates = Vec::new();
        for place in &places {
            candidates.extend((0..=nth).filter_map(|turn| self.written.nth(place, turn)));
        }
        // An id that is made up refers to nothing.
        if candidates.is_empty() || places[0].field != "id" {
            let unplaced = Place { field: claim.path.replace('/', "-"), ..Place::default() };
            let place = places.first().unwrap_or(&unplaced);
            let domain = place.domain(&self.catalog, &claim.of);
            candidates.extend(usual_of(&domain, place, self.seed));
            candidates.extend((1..=MADE_UP).map(|number| domain.plain(number)).filter(|value| domain.accepts(value)));
        }
        let mut distinct: Vec<Json> = Vec::new();
        for candidate in candidates {
            if !distinct.contains(&candidate) {
                distinct.push(candidate);
            }
        }
        distinct.swap_remove(nth % distinct.len())
    }
}
