//! Interposes the C library's file calls: forwards them as raw system calls, and records those below some folders.
//!
//! Each recorded folder is a separate disk. Calls outside them pass through. Calls that the model does not support are
//! reported as escapes.

#![allow(unsafe_code, reason = "defines C functions and makes raw system calls; nothing else in the crate does")]

mod drive;
mod kernel;
mod names;
mod open;
mod read;
mod recorder;
mod registry;
mod unmodelled_calls;
mod write;

pub use drive::{Drive, Recording};
pub use registry::{stamp, unrecorded};

#[cfg(test)]
mod test;
