//! The comments above a part of a converted schema.
//!
//! Invariant: no line has a line break, so no text of the source can leave its comment.

/// With its indentation and `# `, a line then has at most 120 columns.
const COLUMNS_MAX: usize = 116;
/// Begins a comment that asks for a decision.
const TASK: &str = "To do: ";

/// Lines of comments, without `#`.
#[derive(Clone, Default)]
pub(super) struct Notes(Vec<String>);

impl Notes {
    /// Says what was changed.
    pub(super) fn say(&mut self, text: &str) {
        let mut line = String::new();
        for word in text.split_whitespace() {
            if !line.is_empty() && line.len() + 1 + word.len() > COLUMNS_MAX {
                self.0.push(std::mem::take(&mut line));
            }
            line.push_str(if line.is_empty() { "" } else { " " });
            line.push_str(word);
        }
        self.0.push(line);
    }

    /// Repeats a comment of the source, unless it is empty.
    pub(super) fn comment(&mut self, text: &str) {
        if !text.trim().is_empty() {
            self.say(text);
        }
    }

    /// Says what was not carried over.
    pub(super) fn task(&mut self, text: &str) {
        self.say(&format!("{TASK}{text}"));
    }

    /// Quotes SDL, indented. Its lines keep their indentation relative to each other.
    pub(super) fn quote(&mut self, text: &str) {
        let lines = Vec::from_iter(text.split(['\n', '\r']).map(str::trim_end).filter(|line| !line.is_empty()));
        let indent = |line: &str| line.len() - line.trim_start_matches([' ', '\t']).len();
        let common = lines.iter().skip(1).map(|line| indent(line)).min().unwrap_or(0);
        self.0.extend(lines.iter().map(|line| format!("  {}", &line[common.min(indent(line))..])));
    }

    pub(super) fn append(&mut self, other: Notes) {
        self.0.extend(other.0);
    }

    pub(super) fn lines(&self) -> &[String] {
        &self.0
    }

    pub(super) fn tasks(&self) -> usize {
        self.0.iter().filter(|line| line.starts_with(TASK)).count()
    }
}
