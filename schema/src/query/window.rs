//! The window of a select: limit, offset and cursors.

use super::cursor::Cursor;

/// A contiguous part of an ordered list of records.
#[derive(Clone, Debug)]
pub struct Window {
    /// `count` and `offset` are taken from the end.
    pub(crate) backward: bool,
    /// The maximum number of records.
    pub(crate) count: usize,
    /// Records that are skipped first.
    pub(crate) offset: usize,
    pub(crate) after: Option<Cursor>,
    pub(crate) before: Option<Cursor>,
}

impl Window {
    /// The first `count` records.
    pub fn first(count: u32) -> Window {
        Window { backward: false, count: count as usize, offset: 0, after: None, before: None }
    }

    /// The last `count` records, still in the select's order.
    pub fn last(count: u32) -> Window {
        Window { backward: true, ..Window::first(count) }
    }

    /// Skips records at the end that the window is counted from.
    pub fn offset(self, offset: u32) -> Window {
        Window { offset: offset as usize, ..self }
    }

    /// Only records after a cursor, which must come from a select with the same order.
    pub fn after(self, cursor: Cursor) -> Window {
        Window { after: Some(cursor), ..self }
    }

    /// Only records before a cursor, which must come from a select with the same order.
    pub fn before(self, cursor: Cursor) -> Window {
        Window { before: Some(cursor), ..self }
    }
}
