//! Moves files that are not fjall's out of its way: it would report them as damage, or panic.
//!
//! Invariant: they are kept, in `stray/`. Only a file manager's own file replaces an earlier one of its name.

use crate::Result;
use crate::disk::io;
use crate::stray::is_stray;
use std::path::{Path, PathBuf};

const STRAY_FOLDER: &str = "stray";

/// Moves what fjall would take for a journal, a keyspace or a table of the store in `dir`, but has no such name. This
/// need not be durable: the next start would do it again.
///
/// # Errors
/// I/O errors.
pub(super) fn move_aside(dir: &Path) -> Result<()> {
    let is_number = |name: &str| name.parse::<u64>().is_ok();
    let mut foreign = list(dir)?;
    foreign.retain(|(name, _)| {
        name.to_ascii_lowercase().ends_with(".jnl") && !name.strip_suffix(".jnl").is_some_and(is_number)
    });
    for (name, path) in list(&dir.join("keyspaces"))? {
        if is_number(&name) {
            foreign.extend(list(&path.join("tables"))?.into_iter().filter(|(name, _)| !is_number(name)));
        } else {
            foreign.push((name, path));
        }
    }
    let stray = dir.join(STRAY_FOLDER);
    for (name, path) in foreign {
        std::fs::create_dir_all(&stray).map_err(io("create", &stray))?;
        let is_free =
            |to: &PathBuf| to.symlink_metadata().is_err() || is_stray(&name) && to.is_file() && path.is_file();
        let names = std::iter::once(name.clone()).chain((2_u64..).map(|nth| format!("{name}.{nth}")));
        let to = names.map(|name| stray.join(name)).find(is_free).expect("a folder has a finite number of files");
        std::fs::rename(&path, &to).map_err(io("move", &path))?;
        tracing::warn!(path = %path.display(), to = %to.display(), "moved a file that does not belong to the store");
    }
    Ok(())
}

/// The names and paths in a folder, sorted; none if there is no such folder.
fn list(dir: &Path) -> Result<Vec<(String, PathBuf)>> {
    let mut found = Vec::new();
    if dir.is_dir() {
        for entry in std::fs::read_dir(dir).map_err(io("list", dir))? {
            let entry = entry.map_err(io("list", dir))?;
            found.push((entry.file_name().to_string_lossy().into_owned(), entry.path()));
        }
    }
    found.sort_unstable();
    Ok(found)
}
