//! Coverage marks: which `runtime::sometimes` sites the runs of a profile must reach. marks.toml lists every site.

use super::command::Reached;
use super::print_info;
use crate::plan::Profile;
use crate::verdict::Report;
use crate::workload::Workloads;
use std::collections::BTreeMap;

/// From this many swarm runs on, the rarest marks are required too.
const LONG: u64 = 1000;

/// The marks that `runs` runs of a profile must reach.
pub(super) fn required(profile: Profile, runs: u64) -> Vec<String> {
    let names: &[&str] = match profile {
        Profile::Recover => &["recovery"],
        Profile::ClusterDisk => &["node"],
        Profile::Found => &["founding"],
        Profile::Shards if runs >= LONG => &["shards", "long_shard_runs"],
        Profile::Shards => &["shards"],
        Profile::Procedures => &["procedures"],
        Profile::Databases => &["databases"],
        Profile::Backups if runs >= LONG => &["backups", "long_backup_runs"],
        Profile::Backups => &["backups"],
        Profile::Drills => &["drills"],
        Profile::Upgrades => &["upgrades"],
        Profile::Encryption => &["encryption"],
        Profile::Erasure => &["erasure"],
        Profile::Functions => &["functions"],
        Profile::Search => &["search"],
        Profile::Migrations => &["migrations"],
        Profile::Generated => &["generated"],
        Profile::Regions => &["regions"],
        Profile::Learners => &["feeds"],
        Profile::Clocks => &["clocks"],
        Profile::Rot => &["rot"],
        Profile::Machine => &["machine"],
        Profile::Swarm if runs >= LONG => &["node", "workloads", "clusters", "members", "machine", "long_runs"],
        Profile::Swarm => &["node", "workloads", "clusters", "members"],
        Profile::Membership => &["node", "clusters", "members"],
        profile if profile.has_clusters() => &["node", "clusters"],
        _ => &["node"],
    };
    let groups = groups();
    names.iter().flat_map(|name| groups[*name].clone()).collect()
}

/// The marks of workloads that have groups of their own. They replace those of the profile.
pub(super) fn of_workload(workloads: Workloads) -> Option<Vec<String>> {
    let mut groups = groups();
    workloads.iter().filter_map(|workload| groups.remove(&workload.word())).reduce(|all, more| [all, more].concat())
}

/// Prints in how many saved reports each mark was reached. False if a required one is in none.
pub(super) fn reached(arguments: &Reached) -> Result<bool, String> {
    let named = |error: &dyn std::fmt::Display| format!("{}: {error}", arguments.reports.display());
    let mut runs: BTreeMap<String, u64> = BTreeMap::new();
    for line in std::fs::read_to_string(&arguments.reports).map_err(|error| named(&error))?.lines() {
        let report: Report = serde_json::from_str(line).map_err(|error| named(&error))?;
        report.marks.into_keys().for_each(|mark| *runs.entry(mark).or_default() += 1);
    }
    let mut groups = groups();
    if let Some(unknown) = arguments.groups.iter().find(|name| !groups.contains_key(*name)) {
        return Err(format!("marks.toml has no group {unknown}"));
    }
    groups.retain(|name, _| arguments.groups.is_empty() || arguments.groups.contains(name));
    for (group, mark) in groups.iter().flat_map(|(group, marks)| marks.iter().map(move |mark| (group, mark))) {
        let count = runs.get(mark).map_or("never".to_owned(), u64::to_string);
        print_info(&format!("{count:>10}  {group}: {mark}"));
    }
    Ok(groups.values().flatten().all(|mark| runs.contains_key(mark)))
}

fn groups() -> BTreeMap<String, Vec<String>> {
    toml::from_str(include_str!("../../marks.toml")).expect("the embedded file is valid")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;

    /// Every mark that the sources below a folder name.
    fn made(folder: &Path, marks: &mut BTreeSet<String>) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                made(&path, marks);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let source = std::fs::read_to_string(&path).unwrap();
                // Split in two, so that the search does not match this line.
                let calls = source.split(concat!("some", "times(")).skip(1);
                let name = |call: &str| Some(call.trim_start().strip_prefix('"')?.split_once('"')?.0.to_owned());
                marks.extend(calls.filter_map(name));
            }
        }
    }

    #[test]
    fn each_mark_is_listed_once() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let mut marks = BTreeSet::new();
        for part in [
            "consensus",
            "schema",
            "schema/catalog",
            "server",
            "server/admin",
            "server/backup",
            "server/http",
            "server/import",
            "simtests",
            "storage",
        ] {
            made(&root.join(part).join("src"), &mut marks);
        }
        let groups = groups();
        let mut listed: Vec<&str> = groups.values().flatten().map(String::as_str).collect();
        listed.sort_unstable();
        let twice: Vec<_> = listed.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect();
        assert!(twice.is_empty(), "listed twice: {twice:?}");
        let unlisted: Vec<_> = marks.iter().filter(|mark| !listed.contains(&mark.as_str())).collect();
        assert!(unlisted.is_empty(), "in no list: {unlisted:?}");
        let unmade: Vec<_> = listed.iter().filter(|mark| !marks.contains(**mark)).collect();
        assert!(unmade.is_empty(), "listed without a site: {unmade:?}");
    }

    #[test]
    fn every_profile_requires_marks() {
        for profile in <Profile as clap::ValueEnum>::value_variants() {
            assert!(!required(*profile, 1).is_empty() && !required(*profile, LONG).is_empty(), "{profile:?}");
        }
    }

    #[test]
    fn lists_are_in_order() {
        for names in groups().values() {
            assert!(names.is_sorted(), "{names:?}");
        }
    }
}
