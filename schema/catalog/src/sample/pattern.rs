//! Makes up a text for a regular expression. Anchors are ignored, so the caller tests the result.

use super::Below;
use regex_syntax::hir::{Class, Hir, HirKind};

/// The most repetitions beyond those that a pattern demands. Enough for many different texts.
const EXTRA_MAX: u32 = 6;
/// The most parts that are visited: repetitions multiply when they are nested.
const PARTS_MAX: usize = 10_000;

/// `None` if the pattern is invalid, or its texts are too long.
pub(super) fn sample(pattern: &str, below: Below<'_>) -> Option<String> {
    let (mut text, mut budget) = (String::new(), PARTS_MAX);
    append(&regex_syntax::parse(pattern).ok()?, below, &mut text, &mut budget)?;
    Some(text)
}

fn append(hir: &Hir, below: Below<'_>, text: &mut String, budget: &mut usize) -> Option<()> {
    *budget = budget.checked_sub(1)?;
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => text.push_str(std::str::from_utf8(&literal.0).ok()?),
        HirKind::Class(Class::Bytes(_)) => return None,
        HirKind::Class(Class::Unicode(class)) => {
            let has = |letter: &char| class.iter().any(|range| (range.start()..=range.end()).contains(letter));
            let readable: Vec<char> = ('0'..='z').filter(char::is_ascii_alphanumeric).filter(has).collect();
            text.push(if readable.is_empty() { class.iter().next()?.start() } else { *pick(&readable, below) });
        }
        HirKind::Repetition(repeated) => {
            let most = repeated.max.unwrap_or(u32::MAX).min(repeated.min.saturating_add(EXTRA_MAX));
            for _ in 0..u64::from(repeated.min) + below(u64::from(most - repeated.min) + 1) {
                append(&repeated.sub, below, text, budget)?;
            }
        }
        HirKind::Capture(group) => append(&group.sub, below, text, budget)?,
        HirKind::Concat(parts) => parts.iter().try_for_each(|part| append(part, below, text, budget))?,
        HirKind::Alternation(choices) => append(pick(choices, below), below, text, budget)?,
    }
    Some(())
}

fn pick<'a, T>(choices: &'a [T], below: Below<'_>) -> &'a T {
    &choices[below(choices.len() as u64) as usize]
}
