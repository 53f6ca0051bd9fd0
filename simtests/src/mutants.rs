//! The planted bugs: a harness that does not catch them proves nothing.

use crate::application::built_in;
use crate::plan::{Plan, Profile, RunOptions};
use crate::workload::Workloads;
use serde::Deserialize;

/// Each bug must be killed by one of so many first seeds.
pub const SEEDS_MAX: u64 = 100;

/// One planted bug.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mutant {
    /// The name of its site in the product.
    pub id: String,
    /// What goes wrong.
    pub what: String,
    /// The profile in which it must be caught.
    pub profile: Profile,
    /// The workloads in which it must be caught.
    #[serde(default)]
    pub workload: Workloads,
    /// The application in `simtests/workloads/` that runs in place of a workload.
    #[serde(default)]
    pub file: Option<String>,
    /// Crash images after each run, where it takes many to catch it.
    #[serde(default)]
    pub images: Option<u64>,
    /// Its runs discard the versions in responses.
    #[serde(default)]
    pub black_box: bool,
    /// Its runs enable the `buggify` sites, as most runs of the swarm do.
    #[serde(default)]
    pub buggify: bool,
    /// The `buggify` sites that are active in all its runs, and not only in a quarter. Implies `buggify`.
    #[serde(default)]
    pub sites: Vec<String>,
    /// It is caught when two processes run one seed differently.
    #[serde(default)]
    pub twice: bool,
    /// The only checker that may detect it.
    #[serde(default)]
    pub only: Option<String>,
    /// The seed that last killed it.
    #[serde(default)]
    pub seed: Option<u64>,
    /// The percentage of seeds that killed it when that was last measured.
    #[serde(default)]
    pub rate: Option<u64>,
}

impl Mutant {
    /// The plan of a seed with this bug.
    pub fn plan(&self, seed: u64, time_s: u64, images: u64) -> Plan {
        let (profile, mutants) = (self.profile, vec![self.id.clone()]);
        let workload = (profile != Profile::Generated).then_some(self.workload);
        let (images, black_box) = (self.images.unwrap_or(images), self.black_box);
        let options = RunOptions { profile, workload, time_s, mutants, images, black_box };
        let mut plan = match &self.file {
            Some(name) => built_in::load(name).expect("the embedded file names built-in ones").draw(seed, &options),
            None => Plan::draw(seed, &options),
        };
        plan.knobs.buggify |= self.buggify || !self.sites.is_empty();
        plan.sites.extend(self.sites.iter().cloned());
        plan
    }

    /// Its name with its profile and workload, since one bug may be listed several times.
    pub fn label(&self) -> String {
        let workload =
            if self.workload == Workloads::default() { String::new() } else { format!(" {}", self.workload.word()) };
        let workload = self.file.as_ref().map_or(workload, |name| format!(" {name}.graphql"));
        let black_box = if self.black_box { " (black box)" } else { "" };
        format!("{} {}{workload}{black_box}", self.id, self.profile.word())
    }
}

#[derive(Deserialize)]
struct File {
    mutant: Vec<Mutant>,
}

/// The line that opens each entry of the file.
const HEADER: &str = "[[mutant]]\n";
const FILE: &str = include_str!("../mutants.toml");

/// All planted bugs. A bug has one entry for each profile and workload in which it must be caught.
pub fn all() -> Vec<Mutant> {
    parse(FILE).expect("the embedded file is valid")
}

/// The planted bugs in the text of such a file.
///
/// # Errors
/// What is wrong with the text, with its line.
pub fn parse(text: &str) -> Result<Vec<Mutant>, String> {
    toml::from_str::<File>(text).map(|file| file.mutant).map_err(|error| error.to_string())
}

/// Returns the text of the file with new values of one key of these bugs. Comments and other entries are kept.
pub fn with_values(text: &str, key: &str, values: &[(&Mutant, u64)]) -> String {
    let prefix = format!("{key} = ");
    let update = |entry: &str| {
        let label = toml::from_str::<Mutant>(entry).ok()?.label();
        let (_, value) = values.iter().find(|(mutant, _)| mutant.label() == label)?;
        let mut lines: Vec<&str> = entry.split_inclusive('\n').filter(|line| !line.starts_with(&prefix)).collect();
        let last_key = lines.iter().rposition(|line| !line.trim().is_empty() && !line.starts_with('#'))?;
        let line = format!("{prefix}{value}\n");
        lines.insert(last_key + 1, &line);
        Some(lines.concat())
    };
    text.split(HEADER).map(|entry| update(entry).unwrap_or_else(|| entry.to_owned())).collect::<Vec<_>>().join(HEADER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::CHECKERS;

    #[test]
    fn each_planted_bug_has_a_label_of_its_own() {
        let mut labels: Vec<_> = all().iter().map(Mutant::label).collect();
        let count = labels.len();
        labels.sort();
        labels.dedup();
        assert_eq!(labels.len(), count);
    }

    #[test]
    fn each_checker_is_to_be_the_only_one_that_sees_some_bug() {
        let all = all();
        let mut proved: Vec<&str> = all.iter().filter_map(|mutant| mutant.only.as_deref()).collect();
        proved.sort_unstable();
        proved.dedup();
        assert_eq!(proved, CHECKERS);
    }

    #[test]
    fn recording_a_seed_changes_only_that_bug() {
        let mut expected = all();
        let once = with_values(FILE, "seed", &[(&expected[2], 1234)]);
        let twice = with_values(&once, "seed", &[(&expected[2], 77)]);
        expected[2].seed = Some(77);
        assert_eq!(toml::from_str::<File>(&twice).unwrap().mutant, expected);
        assert_eq!(twice, once.replace("seed = 1234", "seed = 77"));
        assert_eq!(with_values(FILE, "seed", &[]), FILE);
    }

    #[test]
    fn a_recorded_seed_is_among_the_first() {
        for mutant in all() {
            assert!(mutant.seed.is_none_or(|seed| seed <= SEEDS_MAX), "{}", mutant.label());
        }
    }

    #[test]
    fn a_black_box_has_a_checker_that_needs_no_versions() {
        assert!(all().iter().all(|mutant| !mutant.black_box || mutant.workload.has_black_box_checker()));
    }
}
