//! A small file system mounted on a folder, so that a test can fill it. Unmounted on drop.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The write sizes that fill a disk to its last page.
const PIECES_BYTES: [usize; 2] = [1 << 20, 4096];

/// A tmpfs.
pub struct SmallDisk {
    folder: PathBuf,
}

impl SmallDisk {
    /// Creates the folder and mounts on it. Needs root.
    pub fn mount(folder: &Path, size: &str) -> SmallDisk {
        std::fs::create_dir_all(folder).unwrap();
        let size = format!("size={size}");
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(folder).output();
        assert!(mounted.as_ref().is_ok_and(|output| output.status.success()), "mounting needs root: {mounted:?}");
        SmallDisk { folder: folder.to_owned() }
    }

    /// Resizes it.
    pub fn grow(&self, size: &str) {
        let size = format!("remount,size={size}");
        assert!(Command::new("mount").args(["-o", &size]).arg(&self.folder).status().unwrap().success());
    }

    /// Fills it with a ballast file, to the last byte.
    pub fn fill(&self) {
        let mut ballast = std::fs::File::create(self.ballast()).unwrap();
        for piece in PIECES_BYTES {
            while ballast.write_all(&vec![1; piece]).is_ok() {}
        }
    }

    /// Fills it with a ballast file, until about `left_bytes` are free.
    pub fn fill_up_to(&self, left_bytes: u64) {
        let disk = rustix::fs::statvfs(&self.folder).unwrap();
        let bytes = (disk.f_bavail * disk.f_frsize).saturating_sub(left_bytes);
        std::fs::write(self.ballast(), vec![1; bytes as usize]).unwrap();
    }

    /// Removes the ballast file.
    pub fn empty(&self) {
        std::fs::remove_file(self.ballast()).unwrap();
    }

    fn ballast(&self) -> PathBuf {
        self.folder.join("ballast")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.folder).status();
    }
}
