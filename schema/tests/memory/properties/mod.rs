//! Seeded property tests.

mod forum;
mod real_memory;
