//! Calls that open, close and duplicate files.

use super::kernel::{fail, kernel, small, text};
use super::recorder::Location;
use super::registry::{at_path, observe};
use crate::simfs::faults::{CallOutcome, Kind};
use crate::simfs::model::Op;
use libc::{c_char, c_int, c_long, mode_t};

/// Forgets a descriptor that no longer refers to a recorded file.
fn forget(fd: c_int) {
    observe(|registry| registry.files.remove(&fd));
}

/// # Safety
/// As open(2).
#[rustversion::attr(before(1.100), expect(dead_code, reason = "only the variadic functions call it"))]
unsafe fn open_at(dirfd: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> c_int {
    // SAFETY: the caller's contract.
    let name = unsafe { text(path) };
    let watched = at_path(dirfd, name, |recorder, place, files| {
        if let Err(errno) = recorder.take_descriptor(files) {
            return Some(fail(errno));
        }
        let known = recorder.ino(&place);
        let creates = known.is_none() && flags & libc::O_CREAT != 0;
        if creates
            && let CallOutcome::Fail(errno) = {
                let Location::In(folder, _) = &place else { return None };
                recorder.intercept(Kind::Create, *folder)
            }
        {
            return Some(fail(errno));
        }
        let fd = small(kernel!(SYS_openat, dirfd, path, flags, mode));
        if fd < 0 {
            return Some(fd);
        }
        let ino = match (known, place) {
            (Some(ino), _) => ino,
            (None, Location::In(folder, name)) if creates => {
                let ino = recorder.disk.next_ino();
                recorder.record(Op::Create { folder, name, ino });
                ino
            }
            _ => {
                recorder.escape("open of a file that the record does not know");
                return Some(fd);
            }
        };
        if flags & libc::O_TRUNC != 0 && !creates {
            recorder.space.remove(&ino);
            recorder.record(Op::Truncate { ino, len: 0 });
        }
        files.insert(fd, (recorder.drive, ino));
        Some(fd)
    });
    watched.unwrap_or_else(|| {
        let fd = small(kernel!(SYS_openat, dirfd, path, flags, mode));
        // The number may have belonged to a file of ours that the C library closed by itself.
        forget(fd);
        fd
    })
}

// `.ci/platforms` checks the tests for ARM with an older compiler, which cannot define a variadic function.
#[rustversion::since(1.100)]
mod variadic {
    use super::open_at;
    use libc::{c_char, c_int, mode_t};
    use std::ffi::VaList;

    /// # Safety
    /// As openat(2).
    unsafe fn open_with(dirfd: c_int, path: *const c_char, flags: c_int, mut rest: VaList) -> c_int {
        let has_mode = flags & libc::O_CREAT != 0 || flags & libc::O_TMPFILE == libc::O_TMPFILE;
        // SAFETY: a caller passes a mode with these flags.
        let mode = if has_mode { unsafe { rest.next_arg::<mode_t>() } } else { 0 };
        // SAFETY: the caller's contract.
        unsafe { open_at(dirfd, path, flags, mode) }
    }

    /// # Safety
    /// As open(2).
    #[unsafe(no_mangle)]
    pub unsafe extern "C" fn open(path: *const c_char, flags: c_int, rest: ...) -> c_int {
        // SAFETY: the caller's contract.
        unsafe { open_with(libc::AT_FDCWD, path, flags, rest) }
    }

    /// # Safety
    /// As open(2).
    #[unsafe(no_mangle)]
    pub unsafe extern "C" fn open64(path: *const c_char, flags: c_int, rest: ...) -> c_int {
        // SAFETY: the caller's contract.
        unsafe { open_with(libc::AT_FDCWD, path, flags | libc::O_LARGEFILE, rest) }
    }

    /// # Safety
    /// As openat(2).
    #[unsafe(no_mangle)]
    pub unsafe extern "C" fn openat(dirfd: c_int, path: *const c_char, flags: c_int, rest: ...) -> c_int {
        // SAFETY: the caller's contract.
        unsafe { open_with(dirfd, path, flags, rest) }
    }

    /// # Safety
    /// As openat(2).
    #[unsafe(no_mangle)]
    pub unsafe extern "C" fn openat64(dirfd: c_int, path: *const c_char, flags: c_int, rest: ...) -> c_int {
        // SAFETY: the caller's contract.
        unsafe { open_with(dirfd, path, flags | libc::O_LARGEFILE, rest) }
    }
}

/// # Safety
/// As close(2).
#[unsafe(no_mangle)]
pub unsafe extern "C" fn close(fd: c_int) -> c_int {
    forget(fd);
    small(kernel!(SYS_close, fd))
}

/// # Safety
/// As fcntl(2). The C function takes its third argument only for some commands; the register is passed on unread.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fcntl(fd: c_int, command: c_int, argument: c_long) -> c_int {
    let result = small(kernel!(SYS_fcntl, fd, command, argument));
    if result >= 0 && (command == libc::F_DUPFD || command == libc::F_DUPFD_CLOEXEC) {
        observe(|registry| {
            let file = *registry.files.get(&fd)?;
            registry.files.insert(result, file)
        });
    }
    result
}

/// # Safety
/// As fcntl(2).
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fcntl64(fd: c_int, command: c_int, argument: c_long) -> c_int {
    // SAFETY: the caller's contract.
    unsafe { fcntl(fd, command, argument) }
}
