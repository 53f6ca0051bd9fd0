//! The workloads of one run. They share a database and its order of versions, and each has clients of its own.
//!
//! Workloads of different families have disjoint collections, each in one section of the schema, so no model knows of
//! another. The reasons are in docs/decisions/simulation.md#combined-workloads.

use super::kind::{CLIENTS_MAX, Family};
use super::notes::{self, Revision, Write};
use super::rows::Part;
use super::rows::table::Table;
use super::{Action, Step, Workload};
use crate::rng::Rng;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// Keeps the numbers that steps derive from their clients below those of probes.
const WORKLOADS_MAX: usize = 8;
/// The line between two sections of a schema.
const SECTION_BREAK: &str = "\n# The next workload.\n";
/// Workloads that change what another reads: the schema, or the records of subscribers.
const DISTURBING: [Workload; 8] = [
    Workload::Schema,
    Workload::Access,
    Workload::Live,
    Workload::Stream,
    Workload::Past,
    Workload::Expiry,
    Workload::Interactive,
    Workload::Ledger,
];
/// A workload, those that cannot share a database with it, and why.
type Exclusion = (Workload, fn(Workload) -> bool, &'static str);
const EXCLUSIONS: [Exclusion; 2] = [
    (Workload::Access, Workload::has_notes, "each has its own @account collection"),
    (Workload::Interactive, |other| other == Workload::Append, "one runs the transactions of the other as blocks"),
];

/// One workload or several, written as `schema,live`.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Workloads {
    /// A bit for each member; never 0.
    members: u32,
}

impl Workloads {
    /// One to four workloads that can share a database.
    pub fn draw(first: Workload, rng: &mut Rng) -> Workloads {
        let mut workloads = Workloads::from(first);
        for _ in 0..*rng.pick(&[0, 0, 1, 1, 2, 3]) {
            let pool = if rng.chance(1, 2) { &DISTURBING[..] } else { Workload::value_variants() };
            let fitting: Vec<Workloads> =
                pool.iter().filter_map(|next| workloads.with(*next).ok()).filter(|more| *more != workloads).collect();
            workloads = fitting.get(rng.below(fitting.len() as u64) as usize).copied().unwrap_or(workloads);
        }
        workloads
    }

    /// Whether it is one of them.
    pub fn has(self, workload: Workload) -> bool {
        self.members & Workloads::from(workload).members != 0
    }

    /// The workloads, in the order of their declaration.
    pub fn iter(self) -> impl Iterator<Item = Workload> {
        Workload::value_variants().iter().copied().filter(move |workload| self.has(*workload))
    }

    /// Whether any is one of the workloads in [`notes`].
    pub fn has_notes(self) -> bool {
        self.iter().any(Workload::has_notes)
    }

    /// Whether each has a black-box checker.
    pub fn has_black_box_checker(self) -> bool {
        self.iter().all(Workload::has_black_box_checker)
    }

    /// Their name on the command line.
    pub fn word(self) -> String {
        self.iter().map(Workload::word).collect::<Vec<_>>().join(",")
    }

    /// For each family, the workload whose schema serves all of it: the others have a part of that schema.
    pub fn sections(self) -> Vec<Workload> {
        let mut all: Vec<Workload> = self.iter().collect();
        all.sort_by_key(|workload| (workload.family(), std::cmp::Reverse(workload.schema().len())));
        all.dedup_by_key(|workload| workload.family());
        all
    }

    /// The schema that they begin with.
    pub fn schema(self) -> String {
        self.sections().into_iter().map(Workload::schema).collect::<Vec<_>>().join(SECTION_BREAK)
    }

    /// The steps of a client, counted from 1. The clients take the workloads in turn.
    pub fn steps(self, client: u64, count: u64, rng: &mut Rng) -> Vec<Step> {
        let all: Vec<Workload> = self.iter().collect();
        let (turn, place) = ((client - 1) / all.len() as u64, (client - 1) as usize % all.len());
        let mut steps = all[place].draw(place as u64 * CLIENTS_MAX + turn + 1, count, rng);
        let has_gate =
            all[..place].iter().any(|other| other.family() == Family::Rows && *other != Workload::Pagination);
        for step in &mut steps {
            match &mut step.action {
                Action::Notes(task) => self.adapt(task),
                // A second gate of the same name would fail the whole set-up.
                Action::Rows(operation) if has_gate => {
                    if let Some(Part::Create { of: Table::Gate, rows }) = operation.parts.first_mut() {
                        rows[0].name = all[place].word();
                    }
                }
                _ => {}
            }
        }
        steps
    }

    /// One task of a workload in [`notes`].
    pub fn note_task(self, stamp: u64, rng: &mut Rng) -> notes::Task {
        let all: Vec<Workload> = self.iter().filter(|workload| workload.has_notes()).collect();
        let mut task = all[stamp as usize % all.len()].note_task(stamp, rng);
        self.adapt(&mut task);
        task
    }

    /// A liveness probe: a mutation that is distinct from all steps.
    pub fn probe(self, number: u64) -> Action {
        self.first().probe(number)
    }

    /// A liveness probe: a read that is distinct from all steps.
    pub fn read_probe(self) -> Action {
        self.first().read_probe()
    }

    fn first(self) -> Workload {
        self.iter().next().expect("there is at least one")
    }

    fn with(self, added: Workload) -> Result<Workloads, String> {
        let all = Workloads { members: self.members | Workloads::from(added).members };
        for (one, excludes, reason) in EXCLUSIONS {
            if let Some(other) = all.iter().find(|other| all.has(one) && excludes(*other)) {
                return Err(format!("{} and {} cannot share a database: {reason}", one.word(), other.word()));
            }
        }
        if all.iter().count() > WORKLOADS_MAX {
            return Err(format!("a run has at most {WORKLOADS_MAX} workloads"));
        }
        Ok(all)
    }

    /// `past` needs `@history` in every revision, and the folder of a note that it restores.
    fn adapt(self, task: &mut notes::Task) {
        match task {
            _ if !self.has(Workload::Past) => {}
            notes::Task::Revise(revision) => *revision = Revision { keeps_notes: true, ..*revision },
            notes::Task::Write(writes) => {
                if let [Write::DeleteFolder(number)] = writes[..] {
                    writes[0] = Write::Folder { number, open: false };
                }
            }
            _ => {}
        }
    }
}

/// A schema in which the section that declares a type is replaced.
pub fn with_section(sdl: &str, type_name: &str, section: &str) -> String {
    let head = format!("type {type_name}");
    let declares = |old: &str| old.lines().any(|line| line == head || line.starts_with(&format!("{head} ")));
    let sections = sdl.split(SECTION_BREAK).map(|old| if declares(old) { section } else { old });
    sections.collect::<Vec<_>>().join(SECTION_BREAK)
}

impl From<Workload> for Workloads {
    fn from(workload: Workload) -> Workloads {
        Workloads { members: 1 << workload as u32 }
    }
}

impl Default for Workloads {
    fn default() -> Workloads {
        Workload::default().into()
    }
}

impl std::str::FromStr for Workloads {
    type Err = String;

    fn from_str(text: &str) -> Result<Workloads, String> {
        text.split(',').try_fold(Workloads { members: 0 }, |all, word| {
            let known = || Workload::value_variants().iter().map(|each| each.word()).collect::<Vec<_>>().join(", ");
            let workload = Workload::from_str(word.trim(), false);
            all.with(workload.map_err(|_| format!("there is no workload \"{word}\"; choose from {}", known()))?)
        })
    }
}

impl TryFrom<String> for Workloads {
    type Error = String;

    fn try_from(text: String) -> Result<Workloads, String> {
        text.parse()
    }
}

impl From<Workloads> for String {
    fn from(workloads: Workloads) -> String {
        workloads.word()
    }
}

impl std::fmt::Debug for Workloads {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.word())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn named(text: &str) -> Workloads {
        text.parse().unwrap()
    }

    #[test]
    fn a_combination_is_read_in_any_order_or_refused_with_its_reason() {
        assert_eq!(named("live,schema,live").word(), "schema,live");
        let refusal = |text: &str| text.parse::<Workloads>().unwrap_err();
        assert!(refusal("kv,access").starts_with("access and kv cannot share a database"));
        assert!(refusal("append,interactive").contains("as blocks"));
        assert!(refusal("bank,").starts_with("there is no workload \"\"; choose from mixed, append"));
        assert_eq!(refusal("mixed,append,bank,register,set,index,unique,relation,kv"), "a run has at most 8 workloads");
    }

    #[test]
    fn one_workload_keeps_its_schema_and_its_steps() {
        for workload in Workload::value_variants() {
            let (alone, rng) = (Workloads::from(*workload), Rng::stream(3, "steps"));
            assert_eq!(alone.schema(), workload.schema());
            assert_eq!(alone.steps(2, 40, &mut rng.clone()), workload.draw(2, 40, &mut rng.clone()));
        }
    }

    #[test]
    fn the_sections_of_all_families_are_one_valid_schema() {
        for last in ["access", "live,past"] {
            let sdl = named(&format!("mixed,bank,interactive,index,schema,ledger,{last}")).schema();
            vivarium_schema::sdl::declare(&sdl, None).unwrap();
            assert!(sdl.contains("type Receipt") && sdl.contains("@history") == (last != "access"));
        }
    }

    #[test]
    fn a_section_is_replaced_alone() {
        let sdl = named("bank,schema,kv").schema();
        let changed = with_section(&with_section(&sdl, "Thing", "things"), "Note", "notes");
        assert_eq!(changed, [Workload::Bank.schema(), "things", "notes"].join(SECTION_BREAK));
    }

    #[test]
    fn clients_of_different_workloads_share_no_key() {
        let (workloads, mut clients) = (named("mixed,bank,index,counter"), BTreeMap::new());
        for client in 1..=8 {
            for key in workloads.steps(client, 20, &mut Rng::stream(1, "steps")).into_iter().filter_map(|step| step.key)
            {
                assert_eq!(*clients.entry(key).or_insert(client), client);
            }
        }
    }
}
