//! Finds the headings and the inline links of a Markdown text. What stands in code is neither.

use std::ops::Range;

/// A line of a text, with its line break.
pub struct Line<'t> {
    pub start: usize,
    pub text: &'t str,
    /// Whether the line belongs to a fenced code block. The fences do.
    pub is_code: bool,
}

/// A link or an image.
pub struct Link<'t> {
    pub span: Range<usize>,
    pub label: &'t str,
    pub target: &'t str,
    pub is_image: bool,
}

pub fn lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    let mut end = 0;
    let mut is_in_block = false;
    text.split_inclusive('\n').map(move |line| {
        let start = end;
        end += line.len();
        let is_fence = line.trim_start().starts_with("```");
        is_in_block ^= is_fence;
        Line { start, text: line, is_code: is_in_block || is_fence }
    })
}

impl<'t> Line<'t> {
    /// The level and the title of a heading.
    pub fn heading(&self) -> Option<(usize, &'t str)> {
        let rest = self.text.trim_start_matches('#');
        let level = self.text.len() - rest.len();
        (!self.is_code && level > 0 && rest.starts_with(' ')).then(|| (level, rest.trim()))
    }
}

/// The anchor of a heading, as GitHub makes it.
pub fn anchor(title: &str) -> String {
    let kept = title.chars().filter(|character| character.is_alphanumeric() || matches!(character, ' ' | '-' | '_'));
    String::from_iter(kept).to_lowercase().replace(' ', "-")
}

/// The links in their order. A label may continue on the next line.
pub fn links(text: &str) -> Vec<Link<'_>> {
    let mut found = Vec::new();
    let mut start = 0;
    for line in lines(text).filter(|line| line.is_code || line.text.trim().is_empty()) {
        add_links(&text[..line.start], start, &mut found);
        start = line.start + line.text.len();
    }
    add_links(text, start, &mut found);
    found
}

/// Adds the links of the paragraph that begins at `start` and ends with `text`.
fn add_links<'t>(text: &'t str, start: usize, found: &mut Vec<Link<'t>>) {
    let bytes = text.as_bytes();
    let mut brackets = Vec::new();
    let mut at = start;
    while at < bytes.len() {
        match bytes[at] {
            b'\\' => at += 1,
            b'`' => at += code_span_bytes(&text[at..]) - 1,
            b'[' => brackets.push(at),
            b']' => {
                let target = text[at..].strip_prefix("](").and_then(|rest| rest.split_once(')'));
                if let (Some(open), Some((target, _))) = (brackets.pop(), target) {
                    let is_image = text[..open].ends_with('!');
                    let span = open - usize::from(is_image)..at + "]()".len() + target.len();
                    let label = &text[open + 1..at];
                    at = span.end - 1;
                    found.push(Link { span, label, target, is_image });
                    // Links do not nest.
                    brackets.clear();
                }
            }
            _ => {}
        }
        at += 1;
    }
}

/// The length of the code span at the start of `text`, or of its backticks if nothing closes them.
fn code_span_bytes(text: &str) -> usize {
    let rest = text.trim_start_matches('`');
    let backticks = &text[..text.len() - rest.len()];
    backticks.len() + rest.find(backticks).map_or(0, |inner| inner + backticks.len())
}

/// The text with each link replaced.
pub fn replace_links(text: &str, replacement: impl Fn(&Link<'_>) -> String) -> String {
    let mut replaced = String::new();
    let mut copied = 0;
    for link in links(text) {
        replaced.push_str(&text[copied..link.span.start]);
        replaced.push_str(&replacement(&link));
        copied = link.span.end;
    }
    replaced + &text[copied..]
}

/// The text with each link replaced by its label.
pub fn without_links(text: &str) -> String {
    replace_links(text, |link| link.label.to_owned())
}

/// The cells of a table's row. Another line has none.
pub fn cells(line: &str) -> Vec<&str> {
    let inner = line.trim().strip_prefix('|').and_then(|rest| rest.strip_suffix('|'));
    inner.map_or_else(Vec::new, |inner| inner.split(" |").map(str::trim).collect())
}
