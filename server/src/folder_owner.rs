//! Gives the files that root has made in a data folder to that folder's owner, so that a command under `sudo` does not
//! lock the service out.
//!
//! Invariant: the owner can put links into the folder, and gains no file outside it by that. Each step is relative to
//! an open folder, a symbolic link is followed only to a folder that the owner has already, and a file with a second
//! hard link stays root's.

use crate::terminal::output;
use rustix::fs::{AtFlags, CWD, Dir, FileType, Gid, Mode, OFlags, Stat, Uid, fchown, fstat, openat, statat};
use rustix::io::{Errno, Result};
use std::ffi::CStr;
use std::os::fd::OwnedFd;
use std::path::Path;
use vivarium_storage::DataFolder;

/// Deeper than any folder of ours. It ends a cycle of links.
const DEPTH_MAX: usize = 16;

#[derive(Clone, Copy)]
struct Owner {
    user: Uid,
    group: Gid,
}

/// Hands over each data folder that this process has opened. Call it last before the process ends.
pub fn hand_over_opened() {
    if !rustix::process::geteuid().is_root() {
        return;
    }
    for folder in DataFolder::opened_by_process() {
        match hand_over(&folder) {
            Ok(()) | Err(Errno::NOENT) => {}
            Err(error) => output::print_info(&format!(
                "Warning: root may still own files in {}: {error}. Give them to the directory's owner with `chown -R`.",
                folder.display()
            )),
        }
    }
}

/// Ends the process, after [`hand_over_opened`].
pub fn exit(code: i32) -> ! {
    hand_over_opened();
    std::process::exit(code)
}

fn hand_over(path: &Path) -> Result<()> {
    let folder = openat(CWD, path, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?;
    let status = fstat(&folder)?;
    if is_roots(&status) {
        return Ok(());
    }
    Owner { user: Uid::from_raw(status.st_uid), group: Gid::from_raw(status.st_gid) }.take_entries(&folder, 0)
}

impl Owner {
    fn take_entries(self, folder: &OwnedFd, depth: usize) -> Result<()> {
        for entry in Dir::read_from(folder)? {
            let entry = entry?;
            if [c".", c".."].contains(&entry.file_name()) {
                continue;
            }
            match self.take(folder, entry.file_name(), depth) {
                // A thread of the store may have removed it.
                Ok(()) | Err(Errno::NOENT) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn take(self, folder: &OwnedFd, name: &CStr, depth: usize) -> Result<()> {
        let status = statat(folder, name, AtFlags::SYMLINK_NOFOLLOW)?;
        let as_folder = OFlags::DIRECTORY | OFlags::CLOEXEC;
        match FileType::from_raw_mode(status.st_mode) {
            FileType::RegularFile if is_roots(&status) => {
                // The name may lead to another file by now, so the open file decides.
                let as_file = OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
                let file = openat(folder, name, as_file, Mode::empty())?;
                let opened = fstat(&file)?;
                if is_roots(&opened) && opened.st_nlink == 1 {
                    fchown(&file, Some(self.user), Some(self.group))?;
                }
                Ok(())
            }
            // A file system has made this one, if the data folder is its root.
            FileType::Directory if name == c"lost+found" => Ok(()),
            FileType::Directory if depth < DEPTH_MAX => {
                let below = openat(folder, name, as_folder | OFlags::NOFOLLOW, Mode::empty())?;
                if is_roots(&fstat(&below)?) {
                    fchown(&below, Some(self.user), Some(self.group))?;
                }
                self.take_entries(&below, depth + 1)
            }
            // The log or the store may be on another disk.
            FileType::Symlink if depth == 0 && [c"log", c"store"].contains(&name) => {
                let target = openat(folder, name, as_folder, Mode::empty())?;
                let is_owned = fstat(&target)?.st_uid == self.user.as_raw();
                if is_owned { self.take_entries(&target, depth + 1) } else { Ok(()) }
            }
            _ => Ok(()),
        }
    }
}

fn is_roots(status: &Stat) -> bool {
    status.st_uid == 0
}
