//! `vivarium backup --keep`: a folder of dated backups, of which the newest are kept.
//!
//! Invariant: a backup is deleted only after a new one is complete, and only if this series could have named it.

use crate::backup::{Identities, Recipients};
use crate::terminal::{CliError, Exit};
use jiff::Timestamp;
use jiff::civil::DateTime;
use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::Duration;
use vivarium_backup::{Contents, Encryption, Location, store};
use vivarium_schema::counted;
use vivarium_storage::runtime::Runtime;

/// UTC, in a form that sorts by time.
const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";
const PLAIN: &str = ".backup";
const ENCRYPTED: &str = ".backup.age";
const UNFINISHED: &str = ".unfinished";
/// A name that is taken is free in the next second, unless the clock went back.
const NAME_TRIES_MAX: u32 = 50;
const NAME_PAUSE: Duration = Duration::from_millis(100);

/// The backups of one database, or of all, in a folder.
pub(super) struct Series {
    dir: Location,
    keep: usize,
    is_of_all_databases: bool,
    /// What precedes the time in a name.
    prefix: String,
    next: Location,
}

/// Parses the value of `--keep`.
pub(super) fn count(text: &str) -> Result<usize, String> {
    text.parse().ok().filter(|count| *count > 0).ok_or_else(|| "expected a number of backups, at least 1".to_owned())
}

impl Series {
    /// Creates the folder if necessary, and deletes what killed commands have left in it.
    ///
    /// # Errors
    /// The folder cannot be used.
    pub fn open(
        dir: &Location,
        keep: usize,
        database: Option<&str>,
        recipients: &Recipients,
    ) -> Result<Series, CliError> {
        if !dir.is_in_store() {
            create_folder(dir.path())?;
        }
        let prefix = database.map_or_else(|| "vivarium-".to_owned(), |name| format!("vivarium-{name}-"));
        let suffix = if recipients.digest().is_none() { PLAIN } else { ENCRYPTED };
        let name = || {
            let now = i64::try_from(Runtime::system().now_micros()).unwrap_or(i64::MAX);
            let time = Timestamp::from_microsecond(now).unwrap_or(Timestamp::MAX).strftime(TIME_FORMAT).to_string();
            dir.join(&format!("{prefix}{time}{suffix}"))
        };
        let mut next = name();
        for _ in 0..NAME_TRIES_MAX {
            if !next.exists()? {
                break;
            }
            #[expect(clippy::disallowed_methods, reason = "this command has no other work")]
            std::thread::sleep(NAME_PAUSE);
            next = name();
        }
        let series = Series { dir: dir.clone(), keep, is_of_all_databases: database.is_none(), prefix, next };
        for unfinished in series.list(UNFINISHED)?.iter().filter(|file| !file.is_in_store()) {
            // A running command holds the lock.
            if File::open(unfinished.path()).is_ok_and(|file| file.try_lock().is_ok()) {
                unfinished.delete()?;
            }
        }
        Ok(series)
    }

    /// The file to write.
    pub fn next(&self) -> &Location {
        &self.next
    }

    /// Checks the name once the unfinished file is locked, so that no other command can take it any more.
    ///
    /// # Errors
    /// A backup has that name.
    pub fn check_next_is_free(&self) -> Result<(), CliError> {
        if !self.next.exists()? {
            return Ok(());
        }
        Err(CliError::new(Exit::File, format!("{} exists. Nothing was saved: try again.", self.next.display())))
    }

    /// Checks a backup before it gets its name. The server sends what the key may read, which can be less than all.
    ///
    /// # Errors
    /// `Refused` for a backup of one database in a series of all, and for one of another cluster in an object store.
    pub fn admit(&self, contents: &Contents) -> Result<(), CliError> {
        let Some(name) = contents.database.as_ref().filter(|_| self.is_of_all_databases) else {
            return Ok(store::claim(&self.dir, &contents.cluster)?);
        };
        let message = format!(
            "This key backs up only the database {name}. Nothing was saved or deleted. Use a cluster key, or add \
             --database {name} to keep a series of that database."
        );
        Err(CliError::new(Exit::Refused, message))
    }

    /// Verifies the new file, and deletes the oldest. Returns sentences for the summary.
    ///
    /// # Errors
    /// The new file is damaged, and was deleted in their place; an old one cannot be deleted.
    pub fn finish(self) -> Result<String, CliError> {
        // An encrypted backup was verified as it arrived; there is no key here to read it back.
        if self.next.path().to_string_lossy().ends_with(PLAIN)
            && let Err(failure) = Contents::of_file(&self.next, &Identities::load(&[])?)
        {
            if !failure.is_of_store() {
                self.next.delete()?;
            }
            return Err(failure.into());
        }
        // The new one stays even if the clock went back.
        let mut older = self.list("")?;
        older.retain(|path| *path != self.next);
        let surplus = &older[..older.len().saturating_sub(self.keep - 1)];
        surplus.iter().try_for_each(Location::delete)?;
        let kept = counted(older.len() + 1 - surplus.len(), "backup");
        Ok(format!(" Kept {kept}, and deleted {}.", surplus.len()))
    }

    /// The files of the series whose names end in `ending`, oldest first.
    fn list(&self, ending: &str) -> Result<Vec<Location>, CliError> {
        let mut names = self.dir.list()?;
        names.retain(|name| name.strip_suffix(ending).is_some_and(|name| self.has(name)));
        Ok(names.iter().map(|name| self.dir.join(name)).collect())
    }

    fn has(&self, name: &str) -> bool {
        let stem = name.strip_suffix(PLAIN).or_else(|| name.strip_suffix(ENCRYPTED));
        let time = stem.and_then(|stem| stem.strip_prefix(&self.prefix));
        // A database's name may end in `-`, which would pass for the sign of a year.
        time.is_some_and(|time| !time.starts_with('-') && DateTime::strptime(TIME_FORMAT, time).is_ok())
    }
}

fn create_folder(dir: &Path) -> Result<(), CliError> {
    if dir == Path::new("-") || dir.is_file() {
        return Err(CliError::new(Exit::Usage, "With --keep, --out must specify a directory."));
    }
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(|error| CliError::file("create", dir, &error))
}
