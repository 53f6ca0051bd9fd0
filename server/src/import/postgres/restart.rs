//! Replaces the records of an earlier copy.
//!
//! Invariant: nothing is lost that no follower has brought. A record that another collection refers to, or that has values
//! of its own, is updated in place. One that was created here is saved to a file before it is deleted.

use super::load::{self, Skipped};
use super::spool::{self, Spool};
use super::{position, recount};
use crate::client::Client;
use crate::import::send::SendError;
use crate::terminal::{CliError, Exit, output};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use vivarium_import::read::{Row, RowError};
use vivarium_schema::bulk::{Action, CLEAR_MAX, ChangeBatch};
use vivarium_schema::{GlobalId, counted};
use vivarium_sql::dump::{IMPORTED_ID_MAX, Mapping, Plan, Shape, TableMapping};

/// The records that stay while the others are replaced. Memory grows by an id for each.
pub struct Kept<'a> {
    client: &'a Client,
    mapping: &'a Arc<Mapping>,
    /// For each table of the mapping: those whose rows are in the new copy, and the others.
    current: Vec<BTreeSet<GlobalId>>,
    stale: Vec<BTreeSet<GlobalId>>,
}

#[derive(Deserialize)]
struct Exported {
    id: String,
}

impl<'a> Kept<'a> {
    /// Deletes all records that can go, and gives the others their new values, so that no old one blocks a unique key.
    ///
    /// # Errors
    /// When a file cannot be written, or the server fails.
    pub fn sweep(
        client: &'a Client,
        mapping: &'a Arc<Mapping>,
        spool: &mut Spool,
        name: &str,
    ) -> Result<Kept<'a>, CliError> {
        let tables = || mapping.tables.iter().enumerate().rev().filter(|(_, table)| table.shape != Shape::Links);
        tables().try_for_each(|(_, table)| save_own(client, table, name))?;
        let unlinking = Plan::unlinking(mapping);
        for number in 0..unlinking.count() {
            let step = unlinking.step(number).map_err(|reason| CliError::new(Exit::Refused, reason))?;
            position::pages(client, None, step, drop)?;
        }
        let none = vec![BTreeSet::new(); mapping.tables.len()];
        let mut kept = Kept { client, mapping, current: none.clone(), stale: none };
        for (at, table) in tables() {
            let action =
                Action::Sweep { fields: table.field_names().cloned().collect(), after: None, first: CLEAR_MAX };
            let (current, stale) = (&mut kept.current[at], &mut kept.stale[at]);
            position::pages(client, None, table.step(action), |page| stale.extend(ids(&page.kept)))?;
            if !stale.is_empty() {
                for row in rows(mapping, at, spool)? {
                    current.extend(stale.take(&row?.0));
                }
            }
        }
        kept.release()?;
        kept.update(spool, |table, field| !table.needs_targets(field))?;
        Ok(kept)
    }

    /// The rows that need no new record.
    pub fn skipped(&self) -> Skipped {
        Arc::new(self.current.iter().flatten().copied().collect())
    }

    /// Once all rows are there: sets the references of the kept records, and deletes those whose rows are gone.
    ///
    /// # Errors
    /// When the server fails.
    pub fn finish(mut self, spool: &mut Spool) -> Result<(), CliError> {
        self.update(spool, |table, field| table.needs_targets(field))?;
        self.release()?;
        for ((table, current), stale) in self.mapping.tables.iter().zip(&self.current).zip(&self.stale) {
            if !current.is_empty() {
                output::print_info(&format!(
                    "{}: {} updated in place.",
                    table.collection,
                    counted(current.len(), "record")
                ));
            }
            if let Some(first) = stale.first() {
                output::print_info(&format!(
                    "Warning: {} keeps {} that the source does not have and that others here refer to, such as \
                     {first}.",
                    table.collection,
                    counted(stale.len(), "record")
                ));
            }
        }
        Ok(())
    }

    /// Deletes the stale records that nothing refers to any more.
    fn release(&mut self) -> Result<(), CliError> {
        for (table, stale) in self.mapping.tables.iter().zip(&mut self.stale).rev() {
            for chunk in Vec::from_iter(std::mem::take(stale)).chunks(CLEAR_MAX) {
                let actions =
                    |ids: &[GlobalId]| vec![Action::Release { ids: ids.iter().map(GlobalId::to_string).collect() }];
                stale.extend(ids(&send(self.client, table, chunk, &actions)?));
            }
        }
        Ok(())
    }

    /// Writes some fields of the current records.
    fn update(&self, spool: &mut Spool, is_due: fn(&TableMapping, &String) -> bool) -> Result<(), CliError> {
        for (at, (table, current)) in self.mapping.tables.iter().zip(&self.current).enumerate() {
            if current.is_empty() || !table.field_names().any(|field| is_due(table, field)) {
                continue;
            }
            let mut actions = Vec::new();
            for row in rows(self.mapping, at, spool)? {
                let (id, mut fields) = row?;
                if current.contains(&id) {
                    fields.retain(|field, _| is_due(table, field));
                    actions.push(Action::Update { id: id.to_string(), fields });
                }
                if actions.len() == CLEAR_MAX {
                    send(self.client, table, &std::mem::take(&mut actions), &<[Action]>::to_vec)?;
                }
            }
            send(self.client, table, &actions, &<[Action]>::to_vec)?;
        }
        Ok(())
    }
}

/// Sends the actions for some items, in halves if they are too large. Returns the records that were kept.
fn send<T>(
    client: &Client,
    table: &TableMapping,
    items: &[T],
    actions: &dyn Fn(&[T]) -> Vec<Action>,
) -> Result<Vec<String>, CliError> {
    let steps = actions(items).into_iter().map(|action| table.step(action)).collect();
    match position::send(client, &ChangeBatch { position: None, steps }) {
        Ok(written) => Ok(written.kept),
        Err(SendError::TooLarge(_)) if items.len() > 1 => {
            let (first, second) = items.split_at(items.len() / 2);
            Ok([send(client, table, first, actions)?, send(client, table, second, actions)?].concat())
        }
        Err(error) => Err(position::failure(error)),
    }
}

fn ids(texts: &[String]) -> impl Iterator<Item = GlobalId> {
    texts.iter().filter_map(|text| GlobalId::parse(text))
}

/// A row's id and fields.
type Record = (GlobalId, Map<String, Value>);

fn rows(
    mapping: &Arc<Mapping>,
    at: usize,
    spool: &mut Spool,
) -> Result<impl Iterator<Item = Result<Record, CliError>> + use<>, CliError> {
    let (frames, table) = (spool.frames(mapping.tables[at].source)?, mapping.tables[at].name.clone());
    let rows = load::records(Arc::clone(mapping), at, Box::new(frames)).map_err(spool::failed)?;
    Ok(rows.map(move |row| match row {
        Ok((id, Row { mut record, .. })) => {
            record.remove("id");
            Ok((id, record))
        }
        Err(RowError::Invalid(problem, _) | RowError::Ambiguous(problem, _)) => {
            let message = format!("A row of {table} cannot be imported, column {}: {}", problem.field, problem.reason);
            Err(CliError::new(Exit::Refused, message))
        }
        Err(RowError::Unreadable(error)) => Err(spool::failed(error)),
    }))
}

/// Appends the records that were created here to a file in the working folder, as an export writes them.
fn save_own(client: &Client, table: &TableMapping, name: &str) -> Result<(), CliError> {
    let count = recount::count(client, table, Some(IMPORTED_ID_MAX))?;
    if count == 0 {
        return Ok(());
    }
    let path = PathBuf::from(format!("{name}.{}.replaced.jsonl", table.name).replace('/', "_"));
    let failed = |error: std::io::Error| CliError::file("write", &path, &error);
    let file = std::fs::OpenOptions::new().append(true).create(true).mode(0o600).open(&path).map_err(failed)?;
    let mut out = BufWriter::new(&file);
    for line in
        BufReader::new(client.download(&format!("/admin/export?collection={}&withIds=true", table.collection))?).lines()
    {
        let line = line.map_err(|_| client.silent("Run the command again."))?;
        let id = serde_json::from_str(&line).ok().and_then(|record: Exported| GlobalId::parse(&record.id));
        if id.is_none_or(|id| id.document > IMPORTED_ID_MAX) {
            writeln!(out, "{line}").map_err(failed)?;
        }
    }
    out.flush().and_then(|()| file.sync_all()).map_err(failed)?;
    let (collection, records) = (&table.collection, counted(count, "record"));
    output::print_info(&format!(
        "{collection} has {records} that no follower has brought: saved in {}.",
        path.display()
    ));
    Ok(())
}
