//! Classes of characters.
//!
//! Invariant: they hold only characters of Unicode 16, so that newer tables change no index entry.

use regex_syntax::hir::{Class, HirKind};
use std::sync::LazyLock;

/// Ascending, inclusive ranges of characters.
pub(super) struct Characters(Vec<(char, char)>);

/// All that Unicode 16 assigns.
pub(super) static ASSIGNED: LazyLock<Characters> = LazyLock::new(|| Characters::of(r"\p{Any}"));

impl Characters {
    fn of(class: &str) -> Characters {
        let parsed = regex_syntax::parse(&format!(r"[[{class}]&&\p{{Age=16.0}}]")).expect("the class is a constant");
        let HirKind::Class(Class::Unicode(class)) = parsed.kind() else { unreachable!("brackets hold a class") };
        Characters(class.iter().map(|range| (range.start(), range.end())).collect())
    }

    pub(super) fn has(&self, character: char) -> bool {
        let at = self.0.partition_point(|(_, last)| *last < character);
        self.0.get(at).is_some_and(|(first, _)| *first <= character)
    }
}
