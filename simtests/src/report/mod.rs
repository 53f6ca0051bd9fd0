//! A run as one self-contained HTML page.
//!
//! What is drawn is data (`page_data.rs`); the page only shows it.

mod describe;
mod page;
mod page_data;

pub use page::page;
pub use page_data::PageData;

#[cfg(test)]
#[path = "report_test.rs"]
mod tests;
