//! A run as one self-contained HTML page, as a story, and as JUnit XML.
//!
//! `page_data.rs` computes the content; the page only renders it.

mod application;
mod describe;
mod event_lines;
mod junit;
mod page;
mod page_data;
mod story;

pub use describe::{count, fault_kind};
pub use junit::{Case, CaseEnd, is_junit, junit};
pub use page::page;
pub use page_data::PageData;
pub use story::{Story, printable};

#[cfg(test)]
#[path = "report_test.rs"]
mod tests;
