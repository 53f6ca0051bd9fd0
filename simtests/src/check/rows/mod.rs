//! The model of the table workloads, built on `vivarium_oracle`, and black-box checks of their responses.

mod dump;
mod execute;
mod expected;
pub(super) mod oracles;
mod read;
mod record;
mod tables;

pub use dump::document;
pub use expected::Expected;
pub use tables::{Row, Tables};
