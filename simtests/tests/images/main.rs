//! Crash images of real runs, opened by the real recovery.

#![cfg(all(target_os = "linux", not(madsim)))]
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod crash_images;
mod installation_images;
mod restore_images;
