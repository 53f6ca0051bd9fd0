//! Marks how a new line of the probe differs from the accepted line that it replaces.

use crate::probe::Line;

/// A word of either line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    Kept,
    Removed,
    Added,
}

/// Takes the line that a new one replaces out of `gone`, and returns the new text with the difference marked, as in
/// `git diff --word-diff`. That line has the same kind and collection, and at least half of its words stay.
pub fn take_replaced(line: &Line, gone: &mut Vec<&String>) -> Option<String> {
    let new = words(&line.text);
    let mut candidates = Vec::new();
    for (at, accepted) in gone.iter().enumerate() {
        let Some((_, text)) = accepted.split_once(' ').filter(|(kind, _)| *kind == line.kind) else { continue };
        let old = words(text);
        let marked = compare(&old, &new);
        let kept = marked.iter().filter(|(mark, _)| *mark == Mark::Kept).count();
        if 2 * kept >= old.len() && is_about_the_same(line, &old, &new) {
            candidates.push((marked.len() - kept, at, render(&marked)));
        }
    }

    let (_, at, text) = candidates.into_iter().min()?;
    gone.remove(at);
    Some(text)
}

/// Whether both lines have the same actor and collection. Those of the kind `untried` have neither.
fn is_about_the_same(line: &Line, old: &[&str], new: &[&str]) -> bool {
    let Some(collection) = &line.collection else { return old.first() == new.first() };
    let actor = new.iter().position(|word| ["has", "can"].contains(word)).map_or(new, |verb| &new[..=verb]);
    let mut predicate = old.iter().skip(actor.len()).take_while(|word| **word != "if");
    old.starts_with(actor) && predicate.any(|word| word.split('.').next() == Some(collection.as_str()))
}

fn words(text: &str) -> Vec<&str> {
    text.trim_end_matches('.').split_whitespace().collect()
}

/// The words of both lines, along a longest common subsequence.
fn compare<'w>(old: &[&'w str], new: &[&'w str]) -> Vec<(Mark, &'w str)> {
    let mut common = vec![vec![0_usize; new.len() + 1]; old.len() + 1];
    for (i, old_word) in old.iter().enumerate().rev() {
        for (j, new_word) in new.iter().enumerate().rev() {
            let skipping = common[i + 1][j].max(common[i][j + 1]);
            common[i][j] = if old_word == new_word { common[i + 1][j + 1] + 1 } else { skipping };
        }
    }

    let mut marked = Vec::new();
    let mut i = 0;
    let mut j = 0;
    while i < old.len() || j < new.len() {
        let (mark, word) = match (old.get(i), new.get(j)) {
            (Some(one), Some(other)) if one == other => (Mark::Kept, *one),
            (Some(one), other) if other.is_none() || common[i + 1][j] >= common[i][j + 1] => (Mark::Removed, *one),
            _ => (Mark::Added, new[j]),
        };
        i += usize::from(mark != Mark::Added);
        j += usize::from(mark != Mark::Removed);
        marked.push((mark, word));
    }
    marked
}

fn render(marked: &[(Mark, &str)]) -> String {
    let run = |run: &[(Mark, &str)]| {
        let text = Vec::from_iter(run.iter().map(|(_, word)| *word)).join(" ");
        match run[0].0 {
            Mark::Kept => text,
            Mark::Removed => format!("[-{text}-]"),
            Mark::Added => format!("{{+{text}+}}"),
        }
    };
    Vec::from_iter(marked.chunk_by(|one, next| one.0 == next.0).map(run)).join(" ") + "."
}
