//! The search of texts: `@@`, the function `search`, and the parts of `ILIKE` that the database can look for.

use super::TableSource;
use crate::tables::{Column, Content, Start, Table};
use std::sync::Arc;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Field, FieldKind, Searchable};
use vivarium_schema::filter::Criterion;
use vivarium_schema::search::{Analyzer, Language, TextMatch};
use vivarium_sql_engine::{Error, Result, Row, Rows, SqlState, Value};
use vivarium_storage::{DocumentId, FieldId};

/// The records that are fetched first, and at most at once. Most searches want only the best few.
const FIRST_BATCH: usize = 16;
const BATCH_MAX: usize = 1_000;

/// Follows the code of a language in a column that has the first analyzer.
const FIRST_ANALYZER: &str = "/1";

/// The columns with `@search`, and the codes of their languages; an empty one for none.
pub(super) fn searched_columns(catalog: &Catalog, table: &Table) -> Vec<(usize, String)> {
    let code = |(at, column)| {
        let Searchable { language, analyzer, .. } = searched(catalog, column)?.1;
        let suffix = if analyzer.is_first() { FIRST_ANALYZER } else { "" };
        Some((at, language.map(String::from).unwrap_or_default() + suffix))
    };
    table.columns.iter().enumerate().filter_map(code).collect()
}

/// Calls `@@` with a value, a text and the code of a language.
pub(super) fn has_words(arguments: &[Value]) -> Result<Value> {
    let [value, Value::Text(text), Value::Text(language)] = arguments else { return Ok(Value::Null) };
    let values = match value {
        Value::Null => return Ok(Value::Null),
        Value::Array(list) => &list.items[..],
        value => std::slice::from_ref(value),
    };
    let analyzer = if language.ends_with(FIRST_ANALYZER) { Analyzer::Words1 } else { Analyzer::Words2 };
    let test = TextMatch::new(text, analyzer, Language::named(language.trim_end_matches(FIRST_ANALYZER)));
    let test = test.map_err(|limit| {
        Error::new(SqlState::INVALID_TEXT_REPRESENTATION, "the text after @@ is too long")
            .with_detail(limit)
            .with_hint("Shorten the text, or use search('table', text) in FROM, which takes its beginning.")
    })?;
    let texts = values.iter().filter_map(|value| if let Value::Text(text) = value { Some(&**text) } else { None });
    Ok(test.holds(&Vec::from_iter(texts)).into())
}

/// What matches exactly the rows that pass `@@`, if the caller may filter by the column.
pub(super) fn words_criterion(catalog: &Catalog, table: &Table, column: usize, text: &str) -> Option<Criterion> {
    let (path, search) = searched(catalog, &table.columns[column])?;
    catalog.collection(table.collection)?.searchable_paths(catalog).iter().find(|it| it.path == path)?;
    // The engine's own test of a row reports a text that is too long.
    let test = TextMatch::new(text, search.analyzer, search.language).ok()?;
    Some(Criterion::WordsAt(path.to_vec(), Arc::new(test)))
}

/// What matches at least the texts whose lower case has a part. Only `İ` folds unlike its lower case, which is `i` and a dot.
pub(super) fn lower_criterion(path: &[FieldId], part: &str) -> Criterion {
    let pieces = part.split('\u{307}').map(|piece| piece.strip_suffix('i').unwrap_or(piece));
    Criterion::All(pieces.map(|piece| Criterion::ContainsFolded(path.to_vec(), piece.to_owned())).collect())
}

fn searched<'c>(catalog: &Catalog, column: &'c Column) -> Option<(&'c [FieldId], Searchable)> {
    match (&column.start, &column.content) {
        (Start::Field(path), Content::Value(field)) if column.steps.is_empty() => {
            Some((path, search_within(catalog, field)?))
        }
        _ => None,
    }
}

/// A field's own `@search`, or one of its members': a list of embedded values is one column of JSON.
fn search_within(catalog: &Catalog, field: &Field) -> Option<Searchable> {
    let FieldKind::Embedded(id) = field.kind else { return field.search };
    catalog.embedded(id)?.fields.iter().find_map(|member| search_within(catalog, member))
}

impl TableSource {
    /// Ranks all records at once, and fetches them as their rows are asked for.
    pub(super) fn ranked_rows(&self, table: &Table, text: &str) -> Result<Rows> {
        let (hits, limit) =
            self.before_statement(|| self.wait(async |open| open.search_beginning(table.collection, text).await))?;
        self.context.report_cut(limit)?;
        let (source, path, mut memory) = (self.clone(), table.path(), self.context.hold());
        memory.resize(size_of_val(hits.as_slice()))?;
        let (mut start, mut size) = (0, FIRST_BATCH);
        let batches = std::iter::from_fn(move || {
            let batch = hits.get(start..hits.len().min(start + size)).filter(|batch| !batch.is_empty())?;
            (start, size) = (start + size, BATCH_MAX.min(4 * size));
            Some(source.before_statement(|| source.scored_rows(&path, batch)).and_then(|rows| {
                let bytes: usize = rows.iter().flatten().map(Value::size).sum();
                memory.resize(bytes + size_of_val(hits.as_slice())).map(|()| rows)
            }))
        });
        Ok(Box::new(batches.flat_map(|batch| match batch {
            Ok(rows) => Vec::from_iter(rows.into_iter().map(Ok)),
            Err(error) => vec![Err(error)],
        })))
    }

    fn scored_rows(&self, table: &[String], hits: &[(DocumentId, f64)]) -> Result<Vec<Row>> {
        let (table, ids) = (self.schema.table(table)?, Vec::from_iter(hits.iter().map(|(id, _)| *id)));
        let found = self.wait(async |open| open.get(table.collection, &ids).await)?;
        let scored = found.into_iter().zip(hits).filter_map(|(record, (_, score))| Some((record?, *score)));
        let (records, scores): (Vec<_>, Vec<_>) = scored.unzip();
        let mut rows = self.rows(table, &Vec::from_iter(0..table.columns.len()), &records)?;
        rows.iter_mut().zip(scores).for_each(|(row, score)| row.push(Value::Float(score)));
        Ok(rows)
    }
}
