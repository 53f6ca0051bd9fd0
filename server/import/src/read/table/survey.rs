//! The pass over a whole table that checks each guess before any row is used. It converts no cell, and keeps none.

use super::{Line, NULL, Table, unmarked};
use crate::read::Reason;
use crate::read::cell::CellType;
use crate::read::columns::Targets;
use crate::read::delimited::{self, Record};
use crate::read::dialect::{self, Dialect};
use crate::read::findings::Findings;
use crate::read::header::ColumnMapping;
use crate::read::lines::Lines;
use crate::read::losses::{Loss, Losses};
use crate::read::notation::{Evidence, Notation, Surroundings};
use crate::read::omissions::Omissions;
use crate::read::options::{FileFormat, InputError, ReadOptions};
use crate::read::{Content, ContentHasher, Stop, Survey, spreadsheet};
use vivarium_catalog::counted;

/// What the beginning of the file has shown.
#[derive(Clone, Copy)]
pub struct Start {
    /// The line of the header, if there is one.
    pub header_line: Option<u64>,
    /// What backslashes seem to be.
    pub backslashes: Backslashes,
    /// The file is UTF-8 with a byte order mark, as `export --spreadsheet` writes it.
    pub has_bom: bool,
}

/// What the cells of one column have shown.
#[derive(Clone, Default)]
struct Cells {
    /// Present if reading them can involve a guess.
    evidence: Option<Box<Evidence>>,
    losses: Losses,
    /// How many are not empty.
    filled: u64,
    untitled: Untitled,
}

/// What a column without a title holds.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Untitled {
    #[default]
    Nothing,
    /// The numbers of the rows, from 0 or 1, as pandas and R write them; the last of them.
    Counter(u64),
    /// A counter after a repeated header or an invalid line, where it may jump.
    Interrupted,
    /// Something else, first in this line.
    Data(u64),
}

/// Rows after which a value in an untitled column is a stray cell, which rejects only its own line.
const EMPTY_ROWS_MIN: u64 = 1_000;

/// What the rows have shown so far.
struct Seen {
    cells: Vec<Cells>,
    survey: Survey,
    last: Option<Record>,
    headers: u64,
    omissions: Omissions,
    /// The first cell that contradicts what backslashes seemed to be, and the first with a spreadsheet's mark.
    backslash: Option<(u64, String)>,
    mark: Option<(u64, String)>,
}

impl Table {
    /// Reads all rows, and settles the notation of each column. `unknown` is the question about the header, if any.
    pub(super) fn check(
        &mut self,
        lines: &mut Lines,
        targets: &Targets,
        start: Start,
        unknown: Option<InputError>,
    ) -> Result<Survey, Stop> {
        let cells = self.columns.iter().map(|column| {
            let is_guessed = matches!(&column.to, ColumnMapping::Field(target) if target.kind.is_guessed());
            Cells { evidence: is_guessed.then(Box::default), ..Cells::default() }
        });
        let (cells, survey, omissions) = (cells.collect(), Survey::default(), Omissions::default());
        let mut seen = Seen { cells, survey, last: None, headers: 0, omissions, backslash: None, mark: None };
        loop {
            match self.next_line(lines) {
                Ok(None) => break,
                Ok(Some(line)) => self.add(line, start, &mut seen),
                Err(stop) => return Err(unknown.map_or(stop, Stop::Input)),
            }
        }
        let mut findings = Findings::default();
        self.settle_layout(start, &seen, &mut findings);
        let Seen { cells, mut survey, last, mut omissions, .. } = seen;
        let omitted = self.columns.iter().zip(&cells).filter(|(column, _)| targets.omits(&column.title));
        omitted.for_each(|(column, cells)| omissions.add(&column.title, cells.filled));
        omissions.phrases().into_iter().for_each(|phrase| findings.note(phrase));
        survey.ends[1] = last.map(|last| fingerprint(&last)).unwrap_or_default();
        self.settle_columns(cells, targets, &mut survey, &mut findings);
        survey.guesses = findings.end(unknown)?;
        Ok(survey)
    }

    fn add(&self, line: Line, start: Start, seen: &mut Seen) {
        seen.headers += u64::from(matches!(line, Line::Header));
        seen.omissions.deleted += u64::from(matches!(line, Line::Deleted));
        seen.survey.rows += u64::from(!matches!(line, Line::Header | Line::Deleted));
        let record = match line {
            Line::Row(record) if self.is_complete(&record) => record,
            _ => {
                let counters = seen.cells.iter_mut().filter(|cells| matches!(cells.untitled, Untitled::Counter(_)));
                return counters.for_each(|cells| cells.untitled = Untitled::Interrupted);
            }
        };
        let line = record.line;
        if record.is_unlike_copy && self.options.format.is_none() {
            seen.backslash.get_or_insert_with(|| (line, "The line".to_owned()));
        }
        for (at, (cells, (text, is_quoted))) in seen.cells.iter_mut().zip(record.cells()).enumerate() {
            let column = &self.columns[at];
            let target = match &column.to {
                ColumnMapping::Field(target) if !text.is_empty() => target,
                ColumnMapping::Untitled => {
                    cells.untitled = cells.untitled.with(text.trim(), line, seen.survey.rows);
                    continue;
                }
                ColumnMapping::Field(_) | ColumnMapping::Nothing => {
                    cells.filled += u64::from(!text.is_empty());
                    continue;
                }
            };
            cells.filled += 1;
            let rewritten = self.conventions[at].rewrite(text);
            let text = rewritten.as_deref().unwrap_or(text);
            if self.is_null(text) {
                if self.may_be_text(&target.kind, text, is_quoted) {
                    cells.losses.add(Loss::Word(NULL));
                }
                continue;
            }
            if start.backslashes == Backslashes::Unknown && !is_quoted && delimited::has_escapes(text) == Some(true) {
                seen.backslash.get_or_insert_with(|| (line, text.to_owned()));
            }
            if spreadsheet::unmarked(text).is_some() {
                seen.mark.get_or_insert_with(|| (line, text.to_owned()));
            }
            let without_marks = unmarked(text, &self.options);
            if without_marks.is_some() {
                cells.losses.add_marked(text, line);
            }
            let text = without_marks.as_deref().unwrap_or(text);
            cells.losses.add_cell(&target.kind, text, &self.options);
            if let Some(evidence) = &mut cells.evidence {
                evidence.add(&target.kind, text, line, &self.options);
            }
        }
        if seen.last.is_none() {
            seen.survey.ends[0] = fingerprint(&record);
        }
        seen.last = Some(record);
    }

    /// Whether a cell is read as null although PostgreSQL writes the text `\N` in the same way in CSV.
    fn may_be_text(&self, kind: &CellType, text: &str, is_quoted: bool) -> bool {
        let is_null = text == NULL && !(is_quoted && self.quotes_mean_text(kind, text));
        is_null && matches!(kind, CellType::Text { .. }) && !self.syntax.escaped && !self.syntax.backslashed
    }

    /// Names or questions the guesses about the file as a whole.
    fn settle_layout(&self, start: Start, seen: &Seen, findings: &mut Findings) {
        if self.columns.len() > 1 {
            findings.note(dialect::words(self.syntax.delimiter).0);
        }
        match start.header_line {
            None => {}
            Some(1) => findings.note("header in line 1"),
            Some(line) => {
                findings.note(format!("header in line {line}, {} above it left out", counted(line - 1, "line")))
            }
        }
        if seen.headers > 0 {
            findings.note(format!("{} left out", counted(seen.headers, "repeated header")));
        }
        if self.syntax.escaped {
            findings.note("backslash escapes of COPY");
        }
        if let Some((line, text)) = &seen.backslash {
            findings.ask(*line, "", backslashes(text));
        }
        match (&seen.mark, self.options.spreadsheet) {
            (Some((line, text)), None) if start.has_bom => {
                let reason = Reason::advised(
                    format_args!("The ' of \"{text}\" may only be there to keep a spreadsheet from evaluating it"),
                    ": pass --spreadsheet to remove it, or --spreadsheet=false to keep it.",
                );
                findings.ask(*line, "", InputError::ambiguous("spreadsheet", reason));
            }
            (Some((line, _)), None) => {
                findings.note(format!("' before formulas kept, first in line {line} (--spreadsheet removes it)"));
            }
            (Some(_), Some(true)) => findings.note("' before formulas removed"),
            _ => {}
        }
    }

    fn settle_columns(&mut self, cells: Vec<Cells>, targets: &Targets, survey: &mut Survey, findings: &mut Findings) {
        let around = Surroundings {
            options: &self.options,
            implies_point: self.syntax.delimiter == b',' || self.syntax.escaped,
            has_comma: cells.iter().filter_map(|cells| cells.evidence.as_ref()).any(|evidence| evidence.has_comma()),
        };
        let mut untitled_data = None;
        for (at, (column, cells)) in self.columns.iter().zip(cells).enumerate() {
            let field = column.field().unwrap_or_default();
            self.notations.push(match cells.evidence {
                Some(evidence) => evidence.settle((&column.title, &field), around, findings),
                None => Notation::of(&self.options),
            });
            cells.losses.settle(&field, findings);
            let is_counter = matches!(cells.untitled, Untitled::Counter(_) | Untitled::Interrupted);
            self.counters.push(is_counter);
            if is_counter {
                findings.note(format!("column {} counts the rows and is left out", at + 1));
            }
            if let Untitled::Data(line) = cells.untitled {
                untitled_data.get_or_insert(line);
            }
            survey.filled.insert(field, cells.filled);
        }
        if let Some((line, question)) = untitled_data.and_then(|line| Some((line, targets.find("").err()?))) {
            findings.ask(line, "", question);
        }
    }
}

impl Untitled {
    /// After a cell in the `row`th row, from 1.
    fn with(self, text: &str, line: u64, row: u64) -> Untitled {
        match (self, text.parse::<u64>()) {
            (Untitled::Data(_), _) => self,
            (Untitled::Nothing, _) if text.is_empty() || row > EMPTY_ROWS_MIN => self,
            (Untitled::Nothing, Ok(first @ (0 | 1))) if row == 1 => Untitled::Counter(first),
            (Untitled::Counter(last), Ok(next)) if last.checked_add(1) == Some(next) => Untitled::Counter(next),
            (Untitled::Interrupted, Ok(next)) if next <= row => Untitled::Counter(next),
            _ => Untitled::Data(line),
        }
    }
}

/// A hash of a record's cells without their titles, whose spelling may differ in the next run.
fn fingerprint(record: &Record) -> Content {
    let mut content = ContentHasher::default();
    record.cells().for_each(|(text, _)| content.add("", text));
    content.end()
}

/// How backslashes in cells are interpreted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Backslashes {
    /// Literal backslashes.
    Plain,
    /// Escapes, as in database dumps.
    Escape,
    /// Either may be meant.
    Unknown,
}

impl Backslashes {
    /// Databases write tables without quotes, with tabs and with `\N` for null.
    ///
    /// # Errors
    /// When the table has quotes too.
    pub fn of(found: &Dialect, options: &ReadOptions) -> Result<Backslashes, InputError> {
        match options.format {
            Some(FileFormat::Copy) => return Ok(Backslashes::Escape),
            None if found.delimiter == b'\t' && !options.backslash_escapes => {}
            _ => return Ok(Backslashes::Plain),
        }
        let cells = || found.rows.iter().flat_map(Record::cells);
        let has_null = cells().any(|(text, is_quoted)| text == NULL && !is_quoted);
        if cells().any(|(text, _)| text != NULL && delimited::has_escapes(text) == Some(false)) {
            return Ok(Backslashes::Plain);
        }
        match cells().find(|(_, is_quoted)| *is_quoted) {
            Some((text, _)) if has_null => Err(backslashes(&format!("\"{text}\""))),
            None if has_null => Ok(Backslashes::Escape),
            _ => Ok(Backslashes::Unknown),
        }
    }
}

fn backslashes(text: &str) -> InputError {
    let reason = Reason::advised(
        format_args!("{text} is ambiguous"),
        ": pass --format copy if a database wrote the file, without quotes and with \\n for a line break, or \
         --format csv if not.",
    );
    InputError::ambiguous("format", reason)
}
