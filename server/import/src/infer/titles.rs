//! Tells a header from a row of data, where no schema says what the titles are.

use crate::read::Reason;
use crate::read::{DateOrder, InputError, ReadOptions, datetime, number};

/// Four digits in this range are taken for a year.
const YEARS: std::ops::RangeInclusive<u16> = 1800..=2100;

/// The titles that are years or dates, as in `country,2019,2020`. They are a header if other values are below.
pub struct DataTitles {
    /// Each title, with how many more of its cells are not times than are.
    titles: Vec<(String, i64)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    /// A year or a date.
    Time,
    Number,
    Text,
}

impl DataTitles {
    /// The titles to watch. With `--skip` or `--columns` the user has said where the header is.
    ///
    /// # Errors
    /// When a title is a value, and not one of a series of times.
    pub fn of(titles: &[String], options: &ReadOptions) -> Result<DataTitles, InputError> {
        let is_settled = options.skip.is_some() || options.has_no_header();
        let values: Vec<&String> = titles.iter().filter(|title| !is_settled && form(title) != Form::Text).collect();
        match values.iter().find(|title| values.len() == 1 || form(title) == Form::Number) {
            Some(title) => Err(question(title)),
            None => Ok(DataTitles { titles: values.into_iter().map(|title| (title.clone(), 0)).collect() }),
        }
    }

    /// Adds a cell under its title.
    pub fn add(&mut self, title: &str, cell: Option<&str>) {
        if let Some(((_, lead), cell)) = self.titles.iter_mut().find(|(known, _)| known == title).zip(cell) {
            *lead += if form(cell) == Form::Time { -1 } else { 1 };
        }
    }

    /// # Errors
    /// When most cells below the titles are times too.
    pub fn end(self) -> Result<(), InputError> {
        let lead: i64 = self.titles.iter().map(|(_, lead)| lead).sum();
        self.titles.first().filter(|_| lead <= 0).map_or(Ok(()), |(title, _)| Err(question(title)))
    }
}

fn form(text: &str) -> Form {
    let (text, options) = (text.trim(), ReadOptions::default());
    let is_date = |order| text.contains(['-', '/', '.', ' ']) && datetime::begins_with_date(text, &options, order);
    if (text.len() == 4 && text.parse::<u16>().is_ok_and(|year| YEARS.contains(&year)))
        || [DateOrder::Dmy, DateOrder::Mdy].into_iter().any(is_date)
    {
        return Form::Time;
    }
    let (_, amount) = number::currency(text);
    if ['.', ','].into_iter().any(|mark| number::number(&amount, mark).is_ok()) { Form::Number } else { Form::Text }
}

fn question(title: &str) -> InputError {
    let reason = Reason::advised(
        format_args!("\"{title}\" is not a name, so the first line may not be the header."),
        " If the file has none, name its columns with \
         --columns a,b,c; if notes stand above it, pass --skip with the number of their lines; if this is \
         the header, --skip 0.",
    );
    InputError::ambiguous("skip", reason)
}
