//! The simulated file system: records this process's file calls below some folders, and injects failures into them.
//!
//! The kernel (a tmpfs) does the work; `model` tracks what a power failure may keep, and `image` draws one such state.

pub mod faults;
pub mod image;
#[cfg(target_os = "linux")]
pub mod interpose;
pub mod log_image;
pub mod model;
pub mod rot;

pub use faults::{Files, IoFault, IoFaults, Kind, Reason};
pub use image::{DataRule, EntryRule, Image, Policy};
#[cfg(target_os = "linux")]
pub use interpose::{Drive, Recording};
pub use model::{Disk, Ino, Op};
