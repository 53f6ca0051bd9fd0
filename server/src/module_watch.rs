//! Reads a module again and again, and bundles it only when one of its files has changed.

use crate::module_file::ModuleFile;
use crate::terminal::CliError;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

/// What mends a bundle may be a file that it has never had, such as a new package. So a failure is kept only this long.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// The length of a file, and the time of its last change. `None` if it is missing.
pub type Stamp = Option<(u64, SystemTime)>;

/// The stamp that a file has now.
pub fn stamp(path: &Path) -> Stamp {
    let metadata = path.metadata().ok()?;
    Some((metadata.len(), metadata.modified().ok()?))
}

/// The last result, and the state of the files from before it was made.
pub struct ModuleWatch {
    inputs: Vec<PathBuf>,
    last: Option<Reading>,
}

struct Reading {
    stamps: Vec<Stamp>,
    result: Result<ModuleFile, String>,
    ended: Instant,
}

impl ModuleWatch {
    /// Starts with the files of the applied module.
    pub fn new(applied: Option<&ModuleFile>) -> ModuleWatch {
        ModuleWatch { inputs: applied.map(ModuleFile::inputs).unwrap_or_default().to_vec(), last: None }
    }

    /// The module of the file `path` as it is now, or why there is none. Calls `read` unless nothing has changed.
    pub fn read(
        &mut self,
        path: &Path,
        read: impl FnOnce() -> Result<ModuleFile, CliError>,
    ) -> Result<ModuleFile, String> {
        let stamps = Vec::from_iter(std::iter::once(path).chain(self.inputs.iter().map(PathBuf::as_path)).map(stamp));
        let is_current = |last: &&Reading| match &last.result {
            Ok(module) => last.stamps == stamps && !module.inputs().is_empty(),
            Err(_) => last.stamps == stamps && last.ended.elapsed() < RETRY_INTERVAL,
        };
        if let Some(last) = self.last.as_ref().filter(is_current) {
            return last.result.clone();
        }
        let result = read().map_err(|failure| failure.message);
        if let Ok(module) = &result {
            self.inputs = module.inputs().to_vec();
        }
        self.last = Some(Reading { stamps, result: result.clone(), ended: Instant::now() });
        result
    }
}
