//! Which generations have all their objects, and the newest period that those cover without a gap.
//!
//! In a store it lists the objects, and reads only the first and the last frame of each log.

use super::object_log::{BUNDLES, FRAMES};
use super::{Fork, Generation, Span, intact};
use crate::recovery_point::open_log;
use crate::{BackupStatus, Error, ErrorKind, Result};
use std::collections::BTreeMap;
use vivarium_storage::Version;

/// The names of frames that are in memory at once. A store sends no more in one answer.
const PAGE_NAMES: usize = 1000;

/// What was found of each generation.
pub(crate) struct Inventory(BTreeMap<Generation, Examined>);

struct Examined {
    /// `None` if its log is unreadable.
    span: Option<Span>,
    /// Why it cannot be restored whole.
    damage: Option<String>,
}

impl Inventory {
    /// Examines the generations.
    ///
    /// # Errors
    /// A failure of the store.
    pub fn take(generations: &[Generation]) -> Result<Inventory> {
        let mut inventory = Inventory(BTreeMap::new());
        generations.iter().try_for_each(|generation| inventory.add(generation, 0))?;
        Ok(inventory)
    }

    /// Examines a generation whose writer has stored at least so many frames.
    ///
    /// # Errors
    /// A failure of the store.
    pub fn add(&mut self, generation: &Generation, frames_min: u64) -> Result<()> {
        let examined = match examine(generation, frames_min) {
            Err(error) if error.is_of_store() => return Err(error),
            Err(error) => Examined { span: intact(read_span(generation))?, damage: Some(error.message) },
            Ok(span) => Examined { span: Some(span), damage: None },
        };
        self.0.insert(generation.clone(), examined);
        Ok(())
    }

    /// Keeps only these generations. Examines those that are new to it, or have lost a name in their folder.
    ///
    /// # Errors
    /// A failure of the store.
    pub fn refresh(&mut self, generations: &[Generation], names: &[String]) -> Result<()> {
        self.0.retain(|generation, examined| {
            generations.contains(generation) && (examined.damage.is_some() || generation.is_among(names))
        });
        for generation in generations {
            if !self.0.contains_key(generation) {
                self.add(generation, 0)?;
            }
        }
        Ok(())
    }

    /// As [`Inventory::add`], but only lists the objects, because the writer knows the span.
    ///
    /// # Errors
    /// A failure of the store.
    pub fn add_written(&mut self, span: &Span, frames_min: u64, names: &[String]) -> Result<()> {
        let generation = &span.generation;
        if !generation.is_among(names) || first_missing_frame(generation, frames_min)?.is_some() {
            return self.add(generation, frames_min);
        }
        self.0.insert(generation.clone(), Examined { span: Some(span.clone()), damage: None });
        Ok(())
    }

    /// Leaves out generations, such as those that were deleted since.
    pub fn remove(&mut self, generations: &[Generation]) {
        self.0.retain(|generation, _| !generations.contains(generation));
    }

    /// Why a generation cannot be restored whole.
    pub fn damage(&self, generation: &Generation) -> Option<&str> {
        self.0.get(generation)?.damage.as_deref()
    }

    /// The damage of the newest generation that has one.
    pub fn newest_damage(&self) -> Option<&str> {
        self.0.keys().rev().find_map(|generation| self.damage(generation))
    }

    /// What can be restored. It has no failures.
    pub fn status(&self) -> BackupStatus {
        let mut found = self.0.values().rev().skip_while(|examined| examined.damage.is_some());
        let Some(Examined { span: Some(newest), .. }) = found.next() else { return BackupStatus::default() };
        // The generations with the newest and the oldest moment of the period.
        let mut last = newest;
        let mut first = newest;
        let mut after_fork = None;
        for Examined { span, damage } in found {
            let Some(span) = span else { continue };
            // A restore refuses the moments of a fork, also if the other branch has lost an object.
            if Fork::shows_at_ends(span, first) {
                after_fork = Some(Version(span.through().0.max(first.manifest.created) + 1));
                break;
            }
            if damage.is_some() {
                continue;
            }
            if span.reaches_beyond(last) {
                last = span;
            }
            if (span.start.version..=span.last.end.version).contains(&first.start.version) {
                first = span;
            }
        }
        let until = Some(last.through()).filter(|until| *until > Version(0));
        BackupStatus {
            restorable_from: Some(after_fork.unwrap_or(first.begins())).filter(|from| Some(*from) <= until),
            restorable_until: until,
            newest_snapshot: Some(Version(newest.manifest.created)),
            has_gap: self.0.keys().next() != Some(&first.generation),
            failures: BTreeMap::new(),
        }
    }
}

fn examine(generation: &Generation, frames_min: u64) -> Result<Span> {
    generation.check_snapshot()?;
    if let Some(number) = first_missing_frame(generation, frames_min)? {
        let frame = generation.part(FRAMES).join(&frame_name(number));
        return Err(Error::new(ErrorKind::Incomplete, format!("{} is missing.", frame.display())));
    }
    read_span(generation)
}

fn read_span(generation: &Generation) -> Result<Span> {
    let mut log = open_log(generation)?;
    log.skip_to_end().map_err(|fault| Error::unusable(&generation.log(), &fault))?;
    Ok(Span::of(generation, &log))
}

/// The number of the first frame that neither has an object nor is in a bundle. The frames of bundles are not listed.
fn first_missing_frame(generation: &Generation, frames_min: u64) -> Result<Option<u64>> {
    let frames = generation.part(FRAMES);
    let Some(folder) = frames.object() else { return Ok(None) };
    let range = |name: &String| {
        let (first, last) = name.split_once('-')?;
        Some((first.parse::<u64>().ok()?, last.parse::<u64>().ok()?)).filter(|(first, last)| first < last)
    };
    let bundles = BTreeMap::from_iter(generation.part(BUNDLES).list()?.iter().filter_map(range));
    let unbundled_from = |mut number: u64| {
        while let Some(last) = bundles.get(&number) {
            number = last + 1;
        }
        number
    };
    let mut next = unbundled_from(1);
    loop {
        let names = folder.store.list(&folder.key, &frame_name(next - 1), PAGE_NAMES)?;
        let before = next;
        for number in names.iter().filter_map(|name| name.parse::<u64>().ok()) {
            if number > next {
                return Ok(Some(next));
            }
            if number == next {
                next = unbundled_from(next + 1);
            }
        }
        if names.len() < PAGE_NAMES || next == before {
            let last = bundles.values().copied().fold(frames_min, u64::max);
            return Ok((next <= last).then_some(next));
        }
    }
}

fn frame_name(number: u64) -> String {
    format!("{number:012}")
}
