//! Whether the `@destination`s of all seeds together have recorded what the application sent. Invariants see nothing else.

use crate::application::record::{Record, RouteRecord};
use std::collections::BTreeMap;
use vivarium_schema::did_you_mean;

/// The sums over the seeds.
pub struct RouteCoverage {
    routes: Vec<RouteRecord>,
    /// As [`Record::unmatched`].
    unmatched: BTreeMap<String, String>,
}

impl RouteCoverage {
    /// Begins with the routes of a run without flows.
    pub fn new(calm: &Record) -> RouteCoverage {
        RouteCoverage { routes: calm.routes.clone(), unmatched: BTreeMap::new() }
    }

    /// Adds one seed.
    pub fn add(&mut self, record: &Record) {
        for (sum, route) in self.routes.iter_mut().zip(&record.routes) {
            sum.is_matched |= route.is_matched;
            sum.unfilled.retain(|field| route.unfilled.contains(field));
        }
        self.unmatched.extend(record.unmatched.clone());
    }

    /// The collections that record requests.
    pub fn collections(&self) -> Vec<&str> {
        self.recording().map(|(_, collection)| collection).collect()
    }

    /// Each way in which a collection has missed requests or their values, with that collection.
    pub fn gaps(&self) -> Vec<(String, &str)> {
        let empty = self.recording().filter_map(|(route, name)| Some((self.emptiness(route, name)?, name)));
        let missed = self.unmatched.iter().filter_map(|(destination, target)| self.missed(destination, target));
        empty.chain(missed).collect()
    }

    /// Its rows of the last table, about routes that only answer.
    pub fn rows(&self) -> Vec<String> {
        let unused = self.routes.iter().filter(|route| !route.is_matched && route.collection.is_none());
        unused.map(|route| format!("  no request matched the @destination at {}", route.location)).collect()
    }

    fn recording(&self) -> impl Iterator<Item = (&RouteRecord, &str)> {
        self.routes.iter().filter_map(|route| Some((route, route.collection.as_deref()?)))
    }

    fn emptiness(&self, route: &RouteRecord, collection: &str) -> Option<String> {
        if !route.is_matched {
            return Some(format!("no request matched the @destination of {collection} ({})", route.location));
        }
        let siblings = || self.routes.iter().filter(|other| other.collection == route.collection);
        let field = route.unfilled.iter().find(|field| siblings().all(|other| other.unfilled.contains(*field)))?;
        Some(format!("no request had a value for {collection}.{field} ({})", route.location))
    }

    /// A request is missed if its destination records others, or is undeclared and resembles one that does.
    fn missed(&self, destination: &str, target: &str) -> Option<(String, &str)> {
        let is_declared = self.routes.iter().any(|route| route.destination == destination);
        let is_meant =
            |name: &str| name == destination || !is_declared && !did_you_mean(destination, [name]).is_empty();
        let (route, collection) = self.recording().find(|(route, _)| is_meant(&route.destination))?;
        let words = format!(
            "{target} to {destination} matched no @destination, so {collection} ({}) has not recorded it",
            route.location
        );
        Some((words, collection))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(is_matched: bool, unfilled: &[&str], unmatched: &[&str]) -> Record {
        let route = RouteRecord {
            location: "w:2".into(),
            destination: "stripe".into(),
            collection: Some("Charge".into()),
            is_matched,
            unfilled: unfilled.iter().map(ToString::to_string).collect(),
        };
        let unmatched = unmatched.iter().map(|name| (name.to_string(), "POST /a".to_owned())).collect();
        Record { routes: vec![route], unmatched, ..Record::default() }
    }

    fn gaps(seeds: &[Record]) -> Vec<String> {
        let mut coverage = RouteCoverage::new(&record(false, &["cents", "ref"], &[]));
        seeds.iter().for_each(|seed| coverage.add(seed));
        coverage.gaps().into_iter().map(|(words, _)| words).collect()
    }

    #[test]
    fn some_seed_must_fill_each_field() {
        assert_eq!(gaps(&[]), ["no request matched the @destination of Charge (w:2)"]);
        assert_eq!(gaps(&[record(true, &["cents"], &[])]), ["no request had a value for Charge.cents (w:2)"]);
        assert!(gaps(&[record(true, &["cents"], &[]), record(true, &["ref"], &[])]).is_empty());
    }

    #[test]
    fn only_a_request_to_an_unrelated_destination_may_go_unrecorded() {
        assert!(gaps(&[record(true, &[], &["mail"])]).is_empty());
        for name in ["stripe", "strpe"] {
            let gap = format!("POST /a to {name} matched no @destination, so Charge (w:2) has not recorded it");
            assert_eq!(gaps(&[record(true, &[], &[name])]), [gap]);
        }
    }
}
