//! Classes of characters.
//!
//! Invariant: they hold only characters of Unicode 16, so that newer tables change no index entry.

use regex_syntax::hir::{Class, HirKind};
use std::sync::LazyLock;

/// Ascending, inclusive ranges of characters.
pub(super) struct Characters(Vec<(char, char)>);

/// All that Unicode 16 assigns.
pub(super) static ASSIGNED: LazyLock<Characters> = LazyLock::new(|| Characters::of(r"\p{Any}"));

/// Letters, digits and marks.
pub(super) static IN_WORDS: LazyLock<Characters> = LazyLock::new(|| Characters::of(r"\p{L}\p{N}\p{M}"));
pub(super) static MARKS: LazyLock<Characters> = LazyLock::new(|| Characters::of(r"\p{M}"));
/// What is invisible, or an optional part of a word: the vowel marks of Hebrew and Arabic, tatweel, and marks of symbols.
pub(super) static IGNORED: LazyLock<Characters> = LazyLock::new(|| {
    let marks = r"\u{591}-\u{5C7}\u{610}-\u{652}\u{656}-\u{6ED}\u{20D0}-\u{20FF}";
    Characters::of(&format!(r"\p{{Default_Ignorable_Code_Point}}\u{{640}}[\p{{M}}&&[{marks}]]"))
});
/// The scripts that put no space between words, or none before a particle; and the signs that prolong or repeat kana.
pub(super) static UNSPACED: LazyLock<Characters> = LazyLock::new(|| {
    Characters::of(
        r"\p{Han}\p{Hiragana}\p{Katakana}\p{Hangul}\p{Thai}\p{Lao}\p{Khmer}\p{Myanmar}\u{30FC}\u{3006}\u{3031}-\u{3035}",
    )
});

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
