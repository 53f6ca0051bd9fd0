//! A copy of a data folder that can be opened and written without changing the original.
//!
//! Tables and full log segments are immutable, so they are linked; everything else is copied.

use super::{COLUMNS_FOLDER, DataFolder, LOCK_FILE};
use crate::Result;
use crate::disk::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// Folders whose files are written once and then only read or deleted.
const WRITTEN_ONCE: [&str; 2] = ["tables", "blobs"];

impl DataFolder {
    /// Creates the shadow copy in the empty folder `to`. Quarantined logs and stores are skipped, as are cached columns.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn shadow(&self, to: &Path) -> Result<()> {
        let dir = std::path::absolute(&self.dir).map_err(io("find", &self.dir))?;
        super::make_private(to);
        for path in list(&dir)? {
            let name = name(&path);
            if name == LOCK_FILE || name == "removed" || name == COLUMNS_FOLDER || name.contains(".damaged") {
                continue;
            }
            let target = to.join(&name);
            if name == "log" {
                shadow_log(&path, &target)?;
            } else {
                shadow(&path, &target)?;
            }
        }
        Ok(())
    }
}

fn shadow(from: &Path, to: &Path) -> Result<()> {
    if !from.is_dir() {
        return copy(from, to);
    }
    std::fs::create_dir(to).map_err(io("create", to))?;
    let is_written_once = WRITTEN_ONCE.contains(&name(from).as_str());
    for path in list(from)? {
        let target = to.join(name(&path));
        if is_written_once && path.is_file() {
            symlink(&path, &target).map_err(io("link", &target))?;
        } else {
            shadow(&path, &target)?;
        }
    }
    Ok(())
}

fn shadow_log(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir(to).map_err(io("create", to))?;
    let mut segments = list(from)?;
    let newest = segments.pop();
    for path in segments {
        let target = to.join(name(&path));
        symlink(&path, &target).map_err(io("link", &target))?;
    }
    newest.map_or(Ok(()), |path| copy(&path, &to.join(name(&path))))
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::copy(from, to).map(drop).map_err(io("copy", from))
}

/// The entries of a folder, sorted by name, without those of file managers.
fn list(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(dir).map_err(io("list", dir))?;
    let mut paths =
        entries.map(|entry| Ok(entry.map_err(io("list", dir))?.path())).collect::<Result<Vec<PathBuf>>>()?;
    paths.retain(|path| !crate::stray::is_stray(&name(path)));
    paths.sort_unstable();
    Ok(paths)
}

fn name(path: &Path) -> String {
    path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::scratch;
    use crate::engine::{Apply, Position};
    use crate::{Mutation, Space, Store, StoreOptions, Version};

    fn apply(store: &Store, indexes: std::ops::Range<u64>) {
        for index in indexes {
            let mutations = [Mutation {
                space: Space::KeyValue,
                key: index.to_be_bytes()[..].into(),
                value: Some([7; 900][..].into()),
            }];
            let position = Position { index, term: 1, version: Version(index) };
            store.apply(&[Apply { position, mutations: &mutations }]).unwrap();
            store.maintain().unwrap();
        }
        store.persist().unwrap();
    }

    fn all(dir: &Path, found: &mut Vec<(PathBuf, Vec<u8>)>) {
        for path in list(dir).unwrap() {
            if path.is_dir() { all(&path, found) } else { found.push((path.clone(), std::fs::read(&path).unwrap())) }
        }
    }

    #[test]
    fn what_is_done_to_the_copy_leaves_the_folder_as_it_is() {
        let dir = scratch();
        let folder = DataFolder::open(dir.path()).unwrap();
        let options = StoreOptions { workers: 0, memtable_bytes: 8 << 10, ..StoreOptions::default() };
        apply(&Store::open(&folder.store(), options.clone()).unwrap(), 1..60);
        std::fs::create_dir(dir.path().join("store.damaged-1")).unwrap();
        let mut before = Vec::new();
        all(dir.path(), &mut before);
        assert!(before.iter().any(|(path, _)| path.parent().is_some_and(|parent| parent.ends_with("tables"))));

        let copy = scratch();
        folder.shadow(copy.path()).unwrap();
        assert!(!copy.path().join("store.damaged-1").exists());
        let copied = DataFolder::open(copy.path()).unwrap();
        let store = Store::open(&copied.store(), options).unwrap();
        assert_eq!(store.position().index, 59);
        assert!(store.snapshot().verify().is_intact());
        apply(&store, 60..200);
        drop(store);
        let mut after = Vec::new();
        all(dir.path(), &mut after);
        assert!(before == after, "a file has changed");
    }
}
