//! The applications that the simulator carries, to test Vivarium itself. Each is correct, so any finding is a fault of
//! Vivarium or of a checker.

use super::{Application, Loaded, Source};
use crate::plan::Plan;
use crate::rng::Rng;
use std::sync::OnceLock;

/// A file, by its path in the repository.
macro_rules! embedded {
    ($path:literal) => {
        ($path, include_str!(concat!("../../../", $path)))
    };
}

/// A path and its text.
type File = (&'static str, &'static str);

/// One application.
struct Entry {
    name: &'static str,
    /// With only a schema, the operations are generated.
    files: &'static [File],
    functions: Option<File>,
    migration: Option<File>,
    /// How often the swarm draws it, relative to the others.
    weight: usize,
}

const ROOMS: &[File] =
    &[embedded!("simtests/workloads/rooms/schema.graphql"), embedded!("simtests/workloads/rooms/workload.graphql")];

const BOOKING: &[File] =
    &[embedded!("examples/sim/booking/fixed/schema.graphql"), embedded!("examples/sim/booking/fixed/workload.graphql")];

const ALL: [Entry; 13] = [
    Entry { weight: 3, ..entry("rooms", ROOMS) },
    Entry {
        weight: 3,
        migration: Some(embedded!("simtests/workloads/rooms/next.graphql")),
        ..entry("rooms-migrated", ROOMS)
    },
    // Only planted bugs run it.
    Entry { weight: 0, ..entry("guards", &[embedded!("simtests/workloads/guards.graphql")]) },
    entry("safe", &[embedded!("simtests/workloads/safe.graphql")]),
    entry("wallets", &[embedded!("simtests/workloads/wallets.graphql")]),
    Entry {
        functions: Some(embedded!("simtests/workloads/tickets/app.js")),
        ..entry("tickets", &[embedded!("simtests/workloads/tickets/workload.graphql")])
    },
    Entry { functions: Some(embedded!("examples/sim/booking/fixed/app.js")), ..entry("booking", BOOKING) },
    entry("blog", &[embedded!("simtests/workloads/schemas/blog.graphql")]),
    entry("checkout", &[embedded!("simtests/workloads/schemas/checkout.graphql")]),
    entry("tracker", &[embedded!("simtests/workloads/schemas/tracker.graphql")]),
    entry("shop", &[embedded!("examples/shop/schema.graphql")]),
    entry("teams", &[embedded!("examples/teams/schema.graphql")]),
    entry("todos", &[embedded!("examples/todos/schema.graphql")]),
];

/// Each is parsed at its first use.
static LOADED: [OnceLock<Loaded>; ALL.len()] = [const { OnceLock::new() }; ALL.len()];

/// The application of that name.
pub fn load(name: &str) -> Option<&'static Loaded> {
    let at = ALL.iter().position(|entry| entry.name == name)?;
    Some(LOADED[at].get_or_init(|| {
        let source = |(name, text): &File| Source { name: (*name).to_owned(), text: (*text).to_owned() };
        let (files, migration) = (ALL[at].files.iter().map(source).collect(), ALL[at].migration.as_ref().map(source));
        let functions = ALL[at].functions.as_ref().map(source);
        Application { files, functions, migration, ..Application::default() }
            .load()
            .expect("a built-in application is valid")
            .into_built_in()
    }))
}

/// Whether these are the files of one of them.
pub fn has(files: &[Source]) -> bool {
    let is_among = |(name, _): &File| files.iter().any(|file| file.name == *name);
    ALL.iter().any(|entry| entry.files.iter().all(is_among))
}

/// Replaces the clients of a cluster's plan by the flows of one of them.
pub fn adopt(plan: Plan, rng: &mut Rng) -> Plan {
    let names = Vec::from_iter(ALL.iter().flat_map(|entry| std::iter::repeat_n(entry.name, entry.weight)));
    let loaded = load(names[rng.below(names.len() as u64) as usize]).expect("the name is one of theirs");
    loaded.adopt_briefly(plan)
}

const fn entry(name: &'static str, files: &'static [File]) -> Entry {
    Entry { name, files, functions: None, migration: None, weight: 1 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_is_valid_and_has_flows() {
        assert!(ALL.iter().all(|entry| !load(entry.name).unwrap().workload().flows.is_empty()));
    }
}
