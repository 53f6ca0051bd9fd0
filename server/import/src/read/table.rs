//! Reads a table with a header row: each record becomes a JSON object, and its cells become field values.

use super::cell::{CellType, normalize_name};
use super::columns::{Target, Targets};
use super::delimited::{self, CellError, Record, Syntax};
use super::dialect::{self, Dialect};
use super::lines::Lines;
use super::number::{DecimalSeparator, currency};
use super::open::Text;
use super::options::{FileFormat, InputError, ReadOptions};
use super::{ContentHasher, NextRow, Row, RowError, RowProblem};
use serde_json::{Map, Value};
use std::borrow::Cow;

/// The null marker of database dumps, and of Vivarium's exports where an empty cell would mean the default.
pub const NULL: &str = "\\N";

/// Records of a table.
pub struct Table {
    lines: Lines,
    syntax: Syntax,
    columns: Vec<Column>,
    /// Each column's name in [`Row::content`] and its index, in an order that does not depend on the file's column
    /// order.
    names: Vec<(String, usize)>,
    options: ReadOptions,
    separator: DecimalSeparator,
    /// Only some cells are quoted, so a quoted empty cell is the empty string.
    quotes_are_significant: bool,
    /// Backslashes are ambiguous: they may be COPY escapes.
    has_ambiguous_backslashes: bool,
    /// The currency that amounts of each column are in.
    currencies: Vec<Option<&'static str>>,
    /// The sampled records, searched for further ambiguities after the first.
    first: Vec<Record>,
}

/// A column, in the order of the file.
pub struct Column {
    /// As the header has it.
    pub title: String,
    /// Where its cells go.
    pub to: ColumnMapping,
}

/// Where a column's cells go.
pub enum ColumnMapping {
    /// Values of a field.
    Field(Target),
    /// Skipped: by request, or because the column is a row counter.
    Nothing,
    /// The column has no title, so its cells must be empty.
    Empty,
}

impl Table {
    /// Reads up to and including the header.
    ///
    /// # Errors
    /// When the header is invalid; names the option that would fix it.
    pub fn begin(text: Text, mut targets: Targets, options: &ReadOptions) -> Result<Table, InputError> {
        let found = dialect::find(&text.sample, &targets, options);
        let backslashes = Backslashes::of(&found, options)?;
        let escaped = backslashes == Backslashes::Escape;
        let mut lines = Lines::new(text.reader);
        let mut skipped = Vec::new();
        for _ in 0..options.skip.unwrap_or(0) {
            skipped.clear();
            lines.next(&mut skipped).map_err(|error| InputError::invalid(error.to_string()))?;
        }
        let is_named = options.has_no_header();
        let has_plain = |record: &Record| record.cells().any(|(text, is_quoted)| !is_quoted && !text.is_empty());
        let (titles, quotes_are_significant): (Vec<String>, bool) = if is_named {
            (options.columns.clone(), found.rows.iter().any(has_plain))
        } else {
            let header = header(&mut lines, &found, escaped, options)?;
            (header.cells().map(|(text, _)| text.to_owned()).collect(), has_plain(&header))
        };
        let quotes_are_significant = quotes_are_significant || escaped;
        let spaced = titles.iter().skip(1).any(|title| title.starts_with(' '));
        targets.note(titles.iter().map(String::as_str));
        let (columns, unknown) = fields(&titles, &found.rows, &targets)?;
        let syntax = Syntax { delimiter: found.delimiter, spaced: spaced && !escaped, escaped };
        // Without a header the names come from options, which may differ in the next run.
        let name =
            |(at, column): (usize, &Column)| (if is_named { format!("{at:04}") } else { column.title.clone() }, at);
        let mut names: Vec<(String, usize)> = columns.iter().enumerate().map(name).collect();
        names.sort_unstable();
        let mut table = Table {
            lines,
            syntax,
            separator: separator(&found, &columns),
            currencies: vec![None; columns.len()],
            columns,
            names,
            options: options.clone(),
            quotes_are_significant,
            has_ambiguous_backslashes: backslashes == Backslashes::Unknown,
            first: found.rows.into_iter().skip(usize::from(!is_named)).collect(),
        };
        let Some(mut input_error) = unknown else { return Ok(table) };
        if let Some(RowError::Ambiguous(RowProblem { line, field, reason }, _)) = table.questions(None) {
            input_error.reason += &format!(" Also ambiguous, in line {line}, field {field}: {reason}");
        }
        Err(input_error)
    }

    /// The columns, in the order of the file.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// The delimiter.
    pub fn delimiter(&self) -> char {
        self.syntax.delimiter.into()
    }

    /// The next record as a row; blank rows are skipped.
    pub fn next(&mut self) -> Option<NextRow> {
        loop {
            match delimited::next(&mut self.lines, self.syntax) {
                Ok(None) => return None,
                Ok(Some(record)) if record.is_blank() && !(self.quotes_are_significant && record.has_quotes()) => {}
                Ok(Some(record)) if self.is_header(&record) => {}
                Ok(Some(record)) if record.begins_file && self.has_title(&record) => {
                    let reason =
                        "A second file with a different header starts at this line: import the two separately.";
                    return Some(Err(RowError::Ambiguous(RowProblem::of_line(record.line, reason.to_owned()), None)));
                }
                Ok(Some(record)) => {
                    return Some(match self.values(&record) {
                        Ok(tree) => Ok(Row { line: record.line, record: tree, content: self.content(&record) }),
                        Err(wrong @ RowError::Invalid(..)) => Err(wrong),
                        Err(open) => Err(self.questions(Some(&record)).unwrap_or(open)),
                    });
                }
                Err(CellError::Io(error)) => return Some(Err(RowError::Unreadable(error))),
                Err(CellError::Invalid(line, reason, text)) => {
                    return Some(Err(RowError::Invalid(RowProblem::of_line(line, reason), text)));
                }
                Err(CellError::Open(line, reason)) => {
                    return Some(Err(RowError::Ambiguous(RowProblem::of_line(line, reason), None)));
                }
            }
        }
    }

    /// Whether a record repeats the header, as in concatenated files. A single cell may just equal its column's title.
    fn is_header(&self, record: &Record) -> bool {
        let titles = || self.columns.iter().map(|column| column.title.as_str());
        (record.begins_file || titles().filter(|title| !title.is_empty()).count() > 1)
            && record.len() == self.columns.len()
            && record.cells().map(|(text, _)| text.trim()).eq(titles())
    }

    fn has_title(&self, record: &Record) -> bool {
        let is_title = |text: &str| self.columns.iter().any(|column| !text.is_empty() && column.title == text);
        record.cells().any(|(text, _)| is_title(text.trim()))
    }

    /// Collects the ambiguities of a record and of the sample, so that one rerun resolves them all.
    fn questions(&mut self, record: Option<&Record>) -> Option<RowError> {
        let explicit = self.options.clone();
        let first = std::mem::take(&mut self.first);
        // Semicolon-separated files usually have decimal commas.
        let decimal = if self.syntax.delimiter == b';' { ',' } else { '.' };
        let mut open = Vec::new();
        for record in record.into_iter().chain(&first).filter(|record| !record.is_blank()) {
            while let Err(RowError::Ambiguous(problem, option)) = self.values(record) {
                open.push((problem, option));
                if !self.options.assume(option, decimal) {
                    break;
                }
            }
        }
        (self.options, self.first) = (explicit, first);
        (!open.is_empty()).then(|| super::merge_ambiguities(open))
    }

    /// The fields of a record, as an export writes them.
    fn values(&mut self, record: &Record) -> Result<Map<String, Value>, RowError> {
        let delimiter = self.delimiter();
        let shown = || record.cells().map(|(text, _)| text).collect::<Vec<_>>().join(&delimiter.to_string());
        let wrong = |field: String, reason: String| {
            Err(RowError::Invalid(RowProblem { line: record.line, field, reason }, shown()))
        };
        let has_more = record.cells().skip(self.columns.len()).any(|(text, _)| !text.is_empty());
        if has_more || record.len() < self.columns.len() {
            let cells = vivarium_catalog::counted(record.len(), "cell");
            let reason = format!("The line has {cells}, but the header has {}.", self.columns.len());
            return wrong(String::new(), reason);
        }
        let mut tree = Map::new();
        for (at, (column, (text, is_quoted))) in self.columns.iter().zip(record.cells()).enumerate() {
            let target = match &column.to {
                ColumnMapping::Field(target) => target,
                ColumnMapping::Empty if !text.trim().is_empty() => {
                    return wrong(String::new(), format!("The cell \"{text}\" has no column: its header is empty."));
                }
                ColumnMapping::Nothing | ColumnMapping::Empty => continue,
            };
            let is_text = is_quoted
                && match target.kind {
                    CellType::Text { required } => required || self.quotes_are_significant,
                    CellType::Bytes { required } => text.is_empty() && (required || self.quotes_are_significant),
                    CellType::Key => self.quotes_are_significant,
                    _ => false,
                };
            let is_null = text == NULL || self.options.null.iter().any(|word| word == text);
            let asks_format = self.has_ambiguous_backslashes && !is_quoted && !is_null && self.options.format.is_none();
            let value = if asks_format && delimited::has_escapes(text) == Some(true) {
                Err(backslashes(text))
            } else if is_null && !(is_text && (text.is_empty() || text == NULL)) {
                Ok(Value::Null)
            } else if is_text {
                Ok(Value::String(text.to_owned()))
            } else if text.is_empty() {
                continue;
            } else if target.kind.is_number() {
                amount(text, &mut self.currencies[at])
                    .and_then(|amount| target.kind.read(&amount, &self.options, self.separator))
            } else {
                target.kind.read(text, &self.options, self.separator)
            };
            match value {
                Ok(value) => place(&mut tree, &target.path, value),
                Err(InputError { reason, option: None, .. }) => return wrong(target.path.join("."), reason),
                Err(InputError { reason, option, .. }) => {
                    let problem = RowProblem { line: record.line, field: target.path.join("."), reason };
                    return Err(RowError::Ambiguous(problem, option));
                }
            }
        }
        Ok(tree)
    }

    fn content(&self, record: &Record) -> [u8; 16] {
        let cells: Vec<&str> = record.cells().map(|(text, _)| text).collect();
        let mut content = ContentHasher::default();
        for (name, at) in self.names.iter().filter(|(_, at)| !cells[*at].is_empty()) {
            content.add(name, cells[*at]);
        }
        content.end()
    }
}

/// Maps titles to columns, with an error to report if some match no field.
///
/// # Errors
/// When the titles cannot be a header, or two columns map to one field.
fn fields(
    titles: &[String],
    rows: &[Record],
    targets: &Targets,
) -> Result<(Vec<Column>, Option<InputError>), InputError> {
    let mut columns: Vec<Column> = Vec::with_capacity(titles.len());
    let mut unknown: Vec<(String, InputError)> = Vec::new();
    let field = |title: &String| {
        let found = targets.find(title).ok().flatten().map(|target| target.path.join("."));
        (title.trim().to_owned(), found)
    };
    for (at, title) in titles.iter().enumerate() {
        let title = title.trim().to_owned();
        // Columns with the same title are addressed by number.
        let is_alike = |other: &&String| normalize_name(other) == normalize_name(&title);
        let nth = 1 + titles[..at].iter().filter(is_alike).count();
        let to = match targets.explicit(&title, nth).map_or_else(|| targets.find(&title), Ok) {
            Ok(Some(target)) => ColumnMapping::Field(target.clone()),
            Ok(None) => ColumnMapping::Nothing,
            Err(_) if title.is_empty() && is_count(rows, at) => ColumnMapping::Nothing,
            Err(_) if title.is_empty() && is_empty(rows, at) => ColumnMapping::Empty,
            Err(input_error) => {
                unknown.push((title.clone(), input_error));
                ColumnMapping::Nothing
            }
        };
        let is_filled = |path: &[String], column: &Column| match &column.to {
            ColumnMapping::Field(other) => other.path.starts_with(path) || path.starts_with(&other.path),
            ColumnMapping::Nothing | ColumnMapping::Empty => false,
        };
        if let ColumnMapping::Field(target) = &to
            && let Some(Column { title: other, .. }) = columns.iter().find(|column| is_filled(&target.path, column))
        {
            let name = target.path.join(".");
            let way_out = if is_alike(&other) {
                format!("--columns \"{other}#1=\" for the first, or --columns \"{title}#{nth}=\" for the other")
            } else {
                format!("--columns \"{title}=\"")
            };
            let reason = format!("Two columns are {name}. Skip one, for example with {way_out}.");
            return Err(InputError {
                header: titles.iter().map(field).collect(),
                ..InputError::ambiguous("columns", reason)
            });
        }
        columns.push(Column { title, to });
    }
    let all: Vec<String> = unknown.iter().map(|(title, _)| format!("{title}=")).collect();
    let has_fields = columns.iter().any(|column| matches!(column.to, ColumnMapping::Field(_)));
    let Some((title, mut input_error)) = unknown.into_iter().next() else {
        return if has_fields { Ok((columns, None)) } else { Err(InputError::invalid("The file has no header row.")) };
    };
    if has_fields && all.len() > 1 && !all.iter().any(|explicit| explicit.contains([',', '"'])) {
        let (count, all) = (all.len(), all.join(","));
        input_error.reason += &format!(" {count} columns match no field: --columns \"{all}\" skips them.");
    }
    let input_error = InputError { column: Some(title), header: titles.iter().map(field).collect(), ..input_error };
    // If no column matches, this is not a header, and the rows cannot be checked for ambiguities.
    if has_fields { Ok((columns, Some(input_error))) } else { Err(input_error) }
}

/// How backslashes in cells are interpreted.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Backslashes {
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
    fn of(found: &Dialect, options: &ReadOptions) -> Result<Backslashes, InputError> {
        match options.format {
            Some(FileFormat::Copy) => return Ok(Backslashes::Escape),
            None if found.delimiter == b'\t' => {}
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
    let reason = format!(
        "{text} is ambiguous: pass --format copy if a database wrote the file, without quotes and with \\n for a line end, or \
         --format csv if not."
    );
    InputError::ambiguous("format", reason)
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

/// Infers the decimal separator from the sample.
fn separator(found: &Dialect, columns: &[Column]) -> DecimalSeparator {
    let shown = |(at, column): (usize, &Column)| match &column.to {
        ColumnMapping::Field(target) if target.kind.is_number() => {
            self::column(&found.rows, at).filter_map(|text| target.kind.decimal_separator(text)).collect()
        }
        _ => Vec::new(),
    };
    let shown: Vec<DecimalSeparator> = columns.iter().enumerate().flat_map(shown).collect();
    match (shown.contains(&DecimalSeparator::Point), shown.contains(&DecimalSeparator::Comma)) {
        (true, false) => DecimalSeparator::Point,
        (false, true) => DecimalSeparator::Comma,
        (false, false) if found.delimiter == b',' => DecimalSeparator::LikelyPoint,
        _ => DecimalSeparator::Unknown,
    }
}

/// Reads the header: the record from which the dialect was detected.
fn header(lines: &mut Lines, found: &Dialect, escaped: bool, options: &ReadOptions) -> Result<Record, InputError> {
    let above = if options.skip.is_some() { 0 } else { found.above };
    let syntax = Syntax { escaped, ..found.delimiter.into() };
    let mut passed = 0;
    loop {
        match delimited::next(lines, syntax) {
            Ok(Some(record)) if passed == above => return Ok(record),
            Ok(Some(_)) => passed += 1,
            Ok(None) => return Err(InputError::invalid("The file is empty: it has no header row.")),
            Err(CellError::Invalid(..)) if passed < above => {}
            Err(CellError::Invalid(line, reason, _) | CellError::Open(line, reason)) => {
                return Err(InputError::invalid(format!("Line {line}, the header: {reason}")));
            }
            Err(CellError::Io(error)) => return Err(InputError::invalid(format!("The file cannot be read: {error}."))),
        }
    }
}

fn column(rows: &[Record], at: usize) -> impl Iterator<Item = &str> {
    rows.iter().skip(1).filter(|row| !row.is_blank()).map(move |row| row.cells().nth(at).map_or("", |(text, _)| text))
}

/// Whether the cells count the rows, from 0 or 1, as pandas and R write it.
fn is_count(rows: &[Record], at: usize) -> bool {
    let mut cells = column(rows, at).map(|text| text.trim().parse::<u64>().ok()).enumerate().peekable();
    let Some((_, Some(first @ (0 | 1)))) = cells.peek().copied() else { return false };
    cells.all(|(row, number)| number == Some(first + row as u64))
}

fn is_empty(rows: &[Record], at: usize) -> bool {
    column(rows, at).all(|text| text.trim().is_empty())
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
