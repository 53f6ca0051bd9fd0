//! How other systems write the cells of particular columns.

use super::{NULL, place};
use crate::read::cell::{CellType, elements, verification_time};
use crate::read::columns::{Target, Targets};
use crate::read::header::{Column, ColumnMapping};
use crate::read::options::ReadOptions;
use crate::read::{amplify, origin};
use serde_json::{Map, Value};
use vivarium_catalog::spelling::{JSON_NULL, MEMBER};

/// What the cells of one column need beyond their field's type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Convention {
    None,
    /// A Boolean may stand for the time at which an email address was verified.
    Verified,
    /// Lists and maps have DynamoDB's type tags.
    Tagged,
    /// `null` is JSON's `null`, as in PostgreSQL's CSV.
    JsonNull,
}

impl Convention {
    /// The convention of each column.
    pub fn all(columns: &[Column], targets: &Targets) -> Vec<Convention> {
        let titles = Vec::from_iter(columns.iter().map(|column| column.title.as_str()));
        let is_amplify = targets.omits(amplify::TYPE) || amplify::is_model(&titles, targets);
        let is_nested =
            |target: &Target| matches!(target.kind, CellType::Json | CellType::List(_) | CellType::Members(_));

        let convention = |column: &Column| match &column.to {
            ColumnMapping::Field(target) if targets.is_verified(target) => Convention::Verified,
            ColumnMapping::Field(target) if is_amplify && is_nested(target) => Convention::Tagged,
            ColumnMapping::Field(target) if targets.keeps_json_null(target) => Convention::JsonNull,
            _ => Convention::None,
        };
        columns.iter().map(convention).collect()
    }

    /// A cell as an ordinary file would have it, if that differs.
    pub fn rewrite(self, text: &str) -> Option<String> {
        match self {
            Convention::Verified => Some(verification_time(text)?.as_str().unwrap_or(NULL).to_owned()),
            Convention::Tagged => Some(origin::untagged_cell(text)?.to_string()),
            Convention::None | Convention::JsonNull => None,
        }
    }
}

/// Marks the places where a cell of [`Convention::JsonNull`] has JSON's `null`, as an export does.
pub fn mark_json_nulls(record: &mut Map<String, Value>, target: &Target, text: &str, options: &ReadOptions) {
    let field = target.path.join(".");
    let mut mark = |path: String| place(record, &[MEMBER.to_owned(), path], JSON_NULL.into());

    match target.kind {
        CellType::Json if text == JSON_NULL => mark(field),
        CellType::List(_) if text.starts_with('{') => {
            let items = elements(text, options).unwrap_or_default();
            let nulls = items.iter().enumerate().filter(|(_, item)| item.as_deref() == Some(JSON_NULL));
            nulls.for_each(|(at, _)| mark(format!("{field}.{at}")));
        }
        _ => {}
    }
}
