//! A definition of an outline, which the copies of that outline share until one of them edits it.
//!
//! Invariant: the text that it keeps is that of its item, since all mutable access discards it.

use super::outline::Item;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

/// An [`Item`] that is cheap to copy, and to print again.
#[derive(Clone)]
pub struct SharedItem(Arc<Printed>);

#[derive(Clone)]
struct Printed {
    item: Item,
    text: OnceLock<String>,
}

impl From<Item> for SharedItem {
    fn from(item: Item) -> SharedItem {
        SharedItem(Arc::new(Printed { item, text: OnceLock::new() }))
    }
}

impl Deref for SharedItem {
    type Target = Item;

    fn deref(&self) -> &Item {
        &self.0.item
    }
}

impl DerefMut for SharedItem {
    fn deref_mut(&mut self) -> &mut Item {
        let own = Arc::make_mut(&mut self.0);
        own.text.take();
        &mut own.item
    }
}

impl fmt::Display for SharedItem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0.text.get_or_init(|| self.0.item.to_string()))
    }
}

impl fmt::Debug for SharedItem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0.item, out)
    }
}
