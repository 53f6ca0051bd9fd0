//! Files as values: their way in and out, and all that must reach their bytes.

mod copies;
mod downloads;
mod fixture;
mod functions;
mod lifecycle;
mod pace;
pub mod s3;
mod surfaces;
mod uploads;

pub use fixture::Sample;
