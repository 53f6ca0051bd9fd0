//! Finds two lines of a file that give one link to different records, such as one desk to two people.
//!
//! With `--on-conflict update` the server lets a line take a link from a stored record, and cannot tell whether an
//! earlier batch has written that link. Memory grows by a hash and a line number for each such link.
//!
//! Invariant: all links of one field use the same key, so that two links are equal exactly if their records are.

use super::batch::BatchRow;
use std::collections::BTreeMap;
use vivarium_import::read::RowProblem;
use vivarium_schema::Catalog;
use vivarium_schema::bulk::{OnConflict, RowKey, is_exclusive};
use vivarium_schema::catalog::{Collection, Field};
use vivarium_storage::FieldId;

/// The links that the lines of one file have claimed so far.
pub struct LinkClaims<'c> {
    catalog: &'c Catalog,
    collection: &'c Collection,
    /// The relations whose targets can have only one partner. It is empty if the server does the check.
    fields: Vec<&'c Field>,
    /// For each field, the name of the key that its links use, and the first line that has used it.
    key_names: BTreeMap<FieldId, (String, u64)>,
    claims: BTreeMap<RowKey, Claim>,
    /// The place of the last row that gives a field of a record. That row replaces the claims of earlier ones.
    last_places: BTreeMap<(RowKey, FieldId), u64>,
}

#[derive(Clone, Copy)]
struct Claim {
    line: u64,
    place: u64,
    /// The first key of the line's record, if it has one.
    record: Option<RowKey>,
}

impl<'c> LinkClaims<'c> {
    /// For a file of this collection.
    pub fn new(catalog: &'c Catalog, collection: &'c Collection, on_conflict: OnConflict) -> LinkClaims<'c> {
        let is_checked = |field: &&Field| on_conflict == OnConflict::Update && is_exclusive(collection, field);
        let fields = collection.fields.iter().filter(is_checked).collect();
        LinkClaims {
            catalog,
            collection,
            fields,
            key_names: BTreeMap::new(),
            claims: BTreeMap::new(),
            last_places: BTreeMap::new(),
        }
    }

    /// Adds the links of the next row.
    ///
    /// # Errors
    /// When an earlier line gives one of them to another record, or uses another key. No link is added then.
    pub fn add(&mut self, row: &BatchRow) -> Result<(), RowProblem> {
        if self.fields.is_empty() {
            return Ok(());
        }

        let values: serde_json::Value = serde_json::from_str(&row.record).expect("a row on its way is JSON");
        let record = RowKey::all(self.catalog, self.collection, &values).first().copied();
        let mut given = Vec::new();
        for &field in self.fields.iter().filter(|field| values.get(&field.name).is_some()) {
            let links = RowKey::of_links(self.catalog, field, &values[&field.name]);
            for (name, _) in &links {
                let (first_name, line) = self.key_names.entry(field.id).or_insert_with(|| (name.clone(), row.line));
                if *first_name != *name {
                    let reason = format!(
                        "This line identifies a record by {name}, and line {line} by {first_name}, so both may link \
                         the same record. Use {first_name} in all lines."
                    );
                    return Err(RowProblem::new(row.line, field.name.clone(), reason));
                }
            }
            if let Some(line) = links.iter().find_map(|(_, link)| self.rival_line(link, field.id, record)) {
                let reason = format!(
                    "Line {line} links the same record, which can have only one partner. Remove the link from one of \
                     the two lines."
                );
                return Err(RowProblem::new(row.line, field.name.clone(), reason));
            }
            given.push((field.id, links));
        }

        let claim = Claim { line: row.line, place: row.place, record };
        for (field, links) in given {
            self.last_places.extend(record.map(|record| ((record, field), row.place)));
            self.claims.extend(links.into_iter().map(|(_, link)| (link, claim)));
        }
        Ok(())
    }

    /// The line that gives a link to another record than this one.
    fn rival_line(&self, link: &RowKey, field: FieldId, record: Option<RowKey>) -> Option<u64> {
        let claim = self.claims.get(link)?;
        let is_rival = claim.record.is_none_or(|holder| {
            Some(holder) != record && self.last_places.get(&(holder, field)) == Some(&claim.place)
        });
        is_rival.then_some(claim.line)
    }
}
