//! The queries in `corpus/`. Each is a line that begins with `> `, followed by PostgreSQL's result. In
//! `differences.txt` the engine's differing result follows, after `< `.

use std::path::PathBuf;

use crate::memory::{Memory, Pushdown, TABLES};

pub const FILES: [&str; 4] = ["queries.txt", "expressions.txt", "errors.txt", "differences.txt"];

#[derive(Default)]
pub struct Case {
    /// The comments and empty lines before it.
    pub before: String,
    pub sql: String,
    pub recorded: Vec<String>,
    pub instead: Vec<String>,
}

pub fn path(file: &str) -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "tests", "corpus", file].iter().collect()
}

pub fn cases(file: &str) -> Vec<Case> {
    let (mut cases, mut before) = (Vec::<Case>::new(), String::new());
    for line in std::fs::read_to_string(path(file)).unwrap().lines() {
        match line.split_at_checked(2) {
            Some(("> ", sql)) => {
                cases.push(Case { before: std::mem::take(&mut before), sql: sql.into(), ..Case::default() })
            }
            Some(("< ", line)) => cases.last_mut().unwrap().instead.push(line.into()),
            _ if line.is_empty() || line.starts_with("# ") => before += &format!("{line}\n"),
            _ => cases.last_mut().unwrap().recorded.push(line.into()),
        }
    }
    assert!(!cases.is_empty());
    cases
}

/// Describes the first line in which two answers differ.
pub fn difference(sql: &str, expected: &[String], found: &[String]) -> Option<String> {
    let at = (0..expected.len().max(found.len())).find(|at| expected.get(*at) != found.get(*at))?;
    let line = |lines: &[String]| lines.get(at).cloned().unwrap_or("no more rows".into());
    Some(format!("> {sql}\nexpected {}\n   found {}\n", line(expected), line(found)))
}

#[test]
fn answers_are_those_recorded_from_postgresql() {
    for pushdown in [Pushdown::Ignored, Pushdown::Honoured] {
        let (memory, mut failures) = (Memory::new(TABLES, pushdown), String::new());
        for (file, case) in FILES.iter().flat_map(|file| cases(file).into_iter().map(move |case| (*file, case))) {
            assert_eq!(file == "differences.txt", !case.instead.is_empty(), "{}", case.sql);
            assert_ne!(case.instead, case.recorded, "{}", case.sql);
            let (expected, answer) =
                (if case.instead.is_empty() { &case.recorded } else { &case.instead }, memory.answer(&case.sql));
            failures.extend(difference(&case.sql, expected, &answer.lines(&case.sql)).map(|difference| match answer {
                crate::memory::Answer::Error(_, message) => format!("{difference}         {message}\n"),
                _ => difference,
            }));
        }
        assert!(failures.is_empty(), "with pushdown {pushdown:?}:\n{failures}");
    }
}
