//! Reads a table with a header row: each record becomes a JSON object, and its cells become field values.

mod conventions;
mod empty;
mod survey;

use super::Reason;
use super::cell::{CellType, elements, normalize_name};
use super::columns::Targets;
use super::delimited::{self, CellError, Record, Syntax};
use super::dialect;
use super::header::{self, Column, ColumnMapping};
use super::lines::Lines;
use super::notation::Notation;
use super::number::currency;
use super::open::Text;
use super::options::{InputError, ReadOptions};
use super::size::TreeSize;
use super::{Content, ContentHasher, NextRow, Row, RowError, RowProblem, Stop, Survey, amplify, spreadsheet};
use conventions::{Convention, mark_json_nulls};
use empty::EmptyCells;
use serde_json::{Map, Value};
use std::borrow::Cow;
use survey::Backslashes;
use vivarium_catalog::counted;

/// The null marker of database dumps, and of Vivarium's exports where an empty cell would not mean null.
pub const NULL: &str = "\\N";

/// How the records of a table are read.
pub struct Table {
    syntax: Syntax,
    /// Records before the header.
    above: usize,
    columns: Vec<Column>,
    /// The notation of each column.
    notations: Vec<Notation>,
    conventions: Vec<Convention>,
    empty_cells: EmptyCells,
    /// The untitled columns that count the rows.
    counters: Vec<bool>,
    /// Each column's name in [`Row::content`] and its index, in an order that does not depend on the file's column
    /// order.
    names: Vec<(String, usize)>,
    /// The titles in lowercase, sorted, without empty ones.
    sorted_titles: Vec<String>,
    options: ReadOptions,
    /// Only some cells are quoted, so a quoted empty cell is the empty string.
    quotes_are_significant: bool,
    /// The header has no quotes, so a record that has some does not repeat it.
    has_plain_header: bool,
    /// The currency that amounts of each column are in.
    currencies: Vec<Option<&'static str>>,
    /// The column in which Amplify marks deleted items.
    deleted: Option<usize>,
}

/// What a line of a table is.
enum Line {
    Row(Record),
    Invalid(RowProblem, String),
    /// The header again, as in concatenated files.
    Header,
    /// An item that Amplify has deleted.
    Deleted,
}

impl Table {
    /// Reads the whole table of a file with this name, and settles how it is written.
    ///
    /// # Errors
    /// When it is invalid or ambiguous; names the option that would fix it.
    pub fn survey(
        text: Text,
        name: &str,
        mut targets: Targets,
        options: &ReadOptions,
    ) -> Result<(Table, Survey), Stop> {
        let found = dialect::find(&text.sample, name, &targets, options)?;
        let backslashes = Backslashes::of(&found, options)?;
        let escaped = backslashes == Backslashes::Escape;
        let syntax = Syntax { escaped, backslashed: options.backslash_escapes, ..found.delimiter.into() };
        let mut lines = Lines::new(text.reader);
        let header = read_header(&mut lines, syntax, found.above, options)?;
        let has_plain = |record: &Record| record.cells().any(|(text, is_quoted)| !is_quoted && !text.is_empty());
        let title = |(text, _): (&str, bool)| unmarked(text, options).unwrap_or_else(|| text.to_owned());
        let (titles, quotes_are_significant): (Vec<String>, bool) = match &header {
            Some(header) => (header.cells().map(title).collect(), has_plain(header)),
            None => (options.columns.clone(), found.rows.iter().any(has_plain)),
        };
        targets.note(titles.iter().map(String::as_str));
        let deleted = omit_bookkeeping(&titles, &mut targets);
        let (columns, unknown) = header::columns(&titles, &targets)?;
        // Without a header the names come from options, which may differ in the next run.
        let name = |(at, column): (usize, &Column)| {
            (if header.is_none() { format!("{at:04}") } else { column.title.clone() }, at)
        };
        let mut names: Vec<(String, usize)> = columns.iter().enumerate().map(name).collect();
        names.sort_unstable();
        let named = columns.iter().filter(|column| !column.title.is_empty());
        let mut sorted_titles: Vec<String> = named.map(|column| column.title.to_ascii_lowercase()).collect();
        sorted_titles.sort_unstable();
        let mut table = Table {
            syntax: Syntax { spaced: !escaped && titles.iter().skip(1).any(|title| title.starts_with(' ')), ..syntax },
            above: found.above,
            notations: Vec::new(),
            conventions: Convention::all(&columns, &targets),
            empty_cells: EmptyCells::of(&columns, &targets),
            counters: Vec::new(),
            currencies: vec![None; columns.len()],
            deleted,
            columns,
            names,
            sorted_titles,
            options: options.clone(),
            quotes_are_significant: quotes_are_significant || escaped,
            has_plain_header: header.as_ref().is_some_and(|header| !header.has_quotes()),
        };
        let start = survey::Start { header_line: header.map(|header| header.line), backslashes, has_bom: text.has_bom };
        match table.check(&mut lines, &targets, start, unknown) {
            Ok(survey) => Ok((table, survey)),
            Err(Stop::Input(input_error)) => {
                let header = table.columns.iter().map(|column| (column.title.clone(), column.field())).collect();
                Err(InputError { header, ..input_error }.into())
            }
            Err(unreadable) => Err(unreadable),
        }
    }

    /// The columns, in the order of the file.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// The names under which cells are hashed.
    pub fn hashed_titles(&self) -> Vec<String> {
        self.names.iter().map(|(name, _)| name.clone()).collect()
    }

    /// Hashes cells under these spellings of their titles.
    pub fn hash_titles_as(&mut self, earlier: &[String]) {
        let mut spellings: Vec<(String, &String)> = earlier.iter().map(|name| (normalize_name(name), name)).collect();
        spellings.sort_unstable();
        for (name, _) in self.names.iter_mut().filter(|(name, _)| !earlier.contains(name)) {
            let wanted = normalize_name(name);
            let from = spellings.partition_point(|(normalized, _)| *normalized < wanted);
            let mut alike = spellings[from..].iter().take_while(|(normalized, _)| *normalized == wanted);
            if let (Some((_, spelling)), None) = (alike.next(), alike.next()) {
                name.clone_from(spelling);
            }
        }
        self.names.sort_unstable();
    }

    /// Reads up to and including the header.
    ///
    /// # Errors
    /// When the file has changed since its survey.
    pub fn begin(&self, lines: &mut Lines) -> Result<(), Stop> {
        read_header(lines, Syntax { spaced: false, ..self.syntax }, self.above, &self.options).map(drop)
    }

    /// The next record as a row.
    pub fn next(&mut self, lines: &mut Lines) -> Option<NextRow> {
        loop {
            return Some(match self.next_line(lines).transpose()? {
                Ok(Line::Header | Line::Deleted) => continue,
                Ok(Line::Row(record)) => self.values(&record).map(|tree| Row {
                    line: record.line,
                    record: tree,
                    content: self.content(&record),
                }),
                Ok(Line::Invalid(problem, text)) => Err(RowError::Invalid(problem, text)),
                Err(stop) => Err(stop.into()),
            });
        }
    }

    /// The next line that is not blank.
    fn next_line(&self, lines: &mut Lines) -> Result<Option<Line>, Stop> {
        loop {
            return match delimited::next(lines, self.syntax) {
                Ok(None) => Ok(None),
                Ok(Some(record)) if record.is_blank() && !(self.quotes_are_significant && record.has_quotes()) => {
                    continue;
                }
                Ok(Some(record)) if self.is_deleted(&record) => Ok(Some(Line::Deleted)),
                Ok(Some(record)) if !self.may_be_header(&record) => match self.check_size(&record) {
                    Ok(()) => Ok(Some(Line::Row(record))),
                    Err(problem) => Ok(Some(Line::Invalid(problem, shown(&record, self.syntax)))),
                },
                Ok(Some(record)) if self.is_header(&record) => Ok(Some(Line::Header)),
                Ok(Some(record)) => {
                    let reason =
                        "A second file with a different header starts at this line: import the two separately.";
                    Err(InputError::broken(record.line, reason).into())
                }
                Err(CellError::Io(error)) => Err(error.into()),
                Err(CellError::Invalid(line, reason, text)) => {
                    Ok(Some(Line::Invalid(RowProblem::of_line(line, reason), text)))
                }
                Err(CellError::Open(line, reason)) => Err(InputError::broken(line, reason).into()),
            };
        }
    }

    /// Rejects a record whose cells have too many values, without building them.
    fn check_size(&self, record: &Record) -> Result<(), RowProblem> {
        let line = record.line;
        let mut total = TreeSize::default();
        for (column, (text, _)) in self.columns.iter().zip(record.cells()) {
            let ColumnMapping::Field(target) = &column.to else { continue };
            let size = TreeSize::of_cell(&target.kind, text, &self.options);
            size.check_field(line, target)?;
            total += size;
        }
        total.check_memory(self.options.memory_bytes_max).map_err(|reason| RowProblem::of_line(line, reason))
    }

    /// Whether a record consists of titles, or begins a file with one. A single cell may just equal its column's title.
    fn may_be_header(&self, record: &Record) -> bool {
        let cells = || record.cells().map(|(text, _)| text.trim()).filter(|text| !text.is_empty());
        let position = |text: &str| {
            let lowercase = || text.bytes().map(|byte| byte.to_ascii_lowercase());
            self.sorted_titles.binary_search_by(|title| title.bytes().cmp(lowercase())).ok()
        };
        if record.begins_file {
            return cells().any(|text| position(text).is_some());
        }
        if self.sorted_titles.len() < 2 || (self.has_plain_header && record.has_quotes()) {
            return false;
        }
        let Some(mut found) = cells().map(position).collect::<Option<Vec<usize>>>() else { return false };
        found.sort_unstable();
        found.dedup();
        found.len() > 1 && (found.len() == self.sorted_titles.len() || self.is_header(record))
    }

    /// Whether a record repeats the header.
    fn is_header(&self, record: &Record) -> bool {
        let is_title = |((text, _), column): ((&str, bool), &Column)| text.trim().eq_ignore_ascii_case(&column.title);
        record.len() == self.columns.len() && record.cells().zip(&self.columns).all(is_title)
    }

    fn is_deleted(&self, record: &Record) -> bool {
        let mark = self.deleted.and_then(|at| record.cells().nth(at));
        mark.is_some_and(|(text, _)| text.trim().eq_ignore_ascii_case("true")) && self.is_complete(record)
    }

    /// Whether a record has a cell for each column that needs one, and no text beyond them.
    fn is_complete(&self, record: &Record) -> bool {
        (record.len() >= self.columns.len() || self.options.short_rows)
            && (self.columns.len()..record.len()).all(|at| record.cell(at).is_empty())
    }

    fn is_null(&self, text: &str) -> bool {
        text == NULL || self.options.null.iter().any(|word| word == text)
    }

    /// Whether a cell in quotes is taken as it is, even if it is empty.
    fn quotes_mean_text(&self, kind: &CellType, text: &str) -> bool {
        match *kind {
            CellType::Text { required } => required || self.quotes_are_significant,
            CellType::Bytes { required } => text.is_empty() && (required || self.quotes_are_significant),
            CellType::Key => self.quotes_are_significant,
            _ => false,
        }
    }

    /// The fields of a record, as an export writes them.
    fn values(&mut self, record: &Record) -> Result<Map<String, Value>, RowError> {
        let syntax = self.syntax;
        let wrong = |field: String, reason: Reason| {
            Err(RowError::Invalid(RowProblem::new(record.line, field, reason), shown(record, syntax)))
        };
        if !self.is_complete(record) {
            let cells = counted(record.len(), "cell");
            let is_short = record.len() < self.columns.len();
            let advice = if is_short { " If lines omit the empty cells at their end, pass --short-rows." } else { "" };
            let reason = Reason::advised(
                format_args!("The line has {cells}, but the header has {}.", self.columns.len()),
                advice,
            );
            return wrong(String::new(), reason);
        }
        let mut tree = Map::with_capacity(self.columns.len());
        let mut empty_columns = Vec::new();
        for (at, (column, (text, is_quoted))) in self.columns.iter().zip(record.cells()).enumerate() {
            let target = match &column.to {
                ColumnMapping::Field(target) => target,
                ColumnMapping::Untitled if !self.counters[at] && !text.trim().is_empty() => {
                    return wrong(
                        String::new(),
                        format!("The cell \"{text}\" has no column: its header is empty.").into(),
                    );
                }
                ColumnMapping::Nothing | ColumnMapping::Untitled => continue,
            };
            // A mark says what quotes say: the cell is text, spaces included.
            let without_marks = unmarked(text, &self.options);
            let (text, is_quoted) = without_marks.as_deref().map_or((text, is_quoted), |text| (text, true));
            let rewritten = self.conventions[at].rewrite(text);
            let text = rewritten.as_deref().unwrap_or(text);
            let is_text = is_quoted && self.quotes_mean_text(&target.kind, text);
            if text.is_empty() && !is_text {
                empty_columns.push(at);
                continue;
            }

            let is_null = self.is_null(text) && !(is_text && (text.is_empty() || text == NULL));
            let mut read_amount = |kind: &CellType, text: &str| {
                kind.read(&amount(text, &mut self.currencies[at])?, &self.options, &self.notations[at])
            };
            let value: Result<Value, InputError> = if is_null {
                Ok(Value::Null)
            } else if is_text {
                Ok(Value::String(text.to_owned()))
            } else if target.kind.is_number() {
                read_amount(&target.kind, text)
            } else if let CellType::List(one) = &target.kind
                && one.is_number()
                && text.starts_with('{')
            {
                let read = |item: Option<String>| item.map_or(Ok(Value::Null), |item| read_amount(one, &item));
                elements(text, &self.options).and_then(|items| items.into_iter().map(read).collect())
            } else {
                target.kind.read(text, &self.options, &self.notations[at])
            };
            match value {
                Ok(value) => place(&mut tree, &target.path, value),
                Err(InputError { reason, option: None, .. }) => return wrong(target.path.join("."), reason),
                Err(InputError { reason, option, column: title, .. }) => {
                    let problem = RowProblem::new(record.line, target.path.join("."), reason).of_column(title);
                    return Err(RowError::Ambiguous(problem, option));
                }
            }
        }

        empty_columns.extend(record.len()..self.columns.len());
        self.empty_cells.fill(&mut tree, &empty_columns);

        for (at, column) in self.columns.iter().enumerate() {
            if let (Convention::JsonNull, ColumnMapping::Field(target)) = (self.conventions[at], &column.to)
                && !self.is_null(record.cell(at))
            {
                mark_json_nulls(&mut tree, target, record.cell(at), &self.options);
            }
        }
        Ok(tree)
    }

    fn content(&self, record: &Record) -> Content {
        let cells: Vec<&str> = record.cells().map(|(text, _)| text).collect();
        let mut content = ContentHasher::default();
        for (name, at) in self.names.iter().filter(|(_, at)| cells.get(*at).is_some_and(|cell| !cell.is_empty())) {
            content.add(name, cells[*at]);
        }
        content.end()
    }
}

/// Leaves out the columns that Amplify keeps for itself. Returns the position of the one that marks deleted items.
fn omit_bookkeeping(titles: &[String], targets: &mut Targets) -> Option<usize> {
    let titles = Vec::from_iter(titles.iter().map(|title| title.trim()));
    if !amplify::is_model(&titles, targets) {
        return None;
    }
    let unclaimed = amplify::unclaimed(&titles, targets);
    let has_mark = unclaimed.iter().any(|title| title == amplify::DELETED);
    targets.omit(unclaimed);
    titles.iter().position(|title| has_mark && *title == amplify::DELETED)
}

/// A record as text, for the list of rejected lines.
fn shown(record: &Record, syntax: Syntax) -> String {
    let delimiter = char::from(syntax.delimiter);
    record.cells().map(|(text, _)| quoted(text, delimiter)).collect::<Vec<_>>().join(&delimiter.to_string())
}

/// A cell as CSV has it: in quotes, if it would otherwise not be read as one cell.
fn quoted(text: &str, delimiter: char) -> String {
    if text.contains([delimiter, '"', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text.to_owned()
    }
}

/// A cell without the mark of `export --spreadsheet`, if it has one and the options ask for that.
fn unmarked(text: &str, options: &ReadOptions) -> Option<String> {
    if options.spreadsheet == Some(true) { spreadsheet::unmarked(text) } else { None }
}

/// Strips the currency from an amount. A column must have a single currency, since it is not stored.
fn amount<'t>(text: &'t str, known: &mut Option<&'static str>) -> Result<Cow<'t, str>, InputError> {
    let (currency, amount) = currency(text.trim());
    match (currency, *known) {
        (Some(this), Some(other)) if this != other => {
            let reason = format!(
                "\"{text}\" is in {this}, and amounts before it are in {other}: write the currency in a column."
            );
            return Err(InputError::invalid(reason));
        }
        (Some(_), None) => *known = currency,
        _ => {}
    }
    Ok(amount)
}

/// Reads the lines that are skipped, then `above` records, then the header if there is one.
fn read_header(lines: &mut Lines, syntax: Syntax, above: usize, options: &ReadOptions) -> Result<Option<Record>, Stop> {
    for _ in 0..options.skip.unwrap_or(0) {
        if lines.next(&mut Vec::new())?.is_none() {
            break;
        }
    }
    let mut passed = 0;
    loop {
        if passed == above && options.has_no_header() {
            return Ok(None);
        }
        match delimited::next(lines, syntax) {
            Ok(Some(record)) if passed == above => return Ok(Some(record)),
            Ok(Some(_)) => passed += 1,
            Ok(None) => return Err(InputError::invalid("The file is empty: it has no header row.").into()),
            Err(CellError::Invalid(..)) if passed < above => {}
            Err(CellError::Invalid(line, reason, _) | CellError::Open(line, reason)) => {
                return Err(InputError::invalid(reason.after(format_args!("Line {line}, the header: "))).into());
            }
            Err(CellError::Io(error)) => {
                return Err(InputError::invalid(format!("The file cannot be read: {error}.")).into());
            }
        }
    }
}

/// Inserts a value at its path. Several columns can fill one key or one embedded value.
pub fn place(tree: &mut Map<String, Value>, path: &[String], value: Value) {
    let Some((first, rest)) = path.split_first() else { return };
    if rest.is_empty() {
        tree.insert(first.clone(), value);
        return;
    }
    let inner = tree.entry(first.clone()).or_insert_with(|| Value::Object(Map::new()));
    if let Value::Object(inner) = inner {
        place(inner, rest, value);
    }
}
