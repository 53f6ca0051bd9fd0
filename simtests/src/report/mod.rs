//! A run as one self-contained HTML page.
//!
//! `page_data.rs` computes the content; the page only renders it.

mod describe;
mod page;
mod page_data;

pub use page::page;
pub use page_data::PageData;

#[cfg(test)]
#[path = "report_test.rs"]
mod tests;
