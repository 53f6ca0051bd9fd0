//! `vivarium erase`: calls a collection's `eraseXs`.

use super::database_copy::{CopyName, warn_of_copies};
use super::import::fetch_catalog;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output, table};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use vivarium_schema::catalog::{Collection, OnDelete, foreign_keys};
use vivarium_schema::{Catalog, GlobalId, counted};

const PREVIEW: &str = "query ($collection: String!, $ids: [String!]!) { erasurePreview(collection: $collection, ids: $ids) { collection records absent } }";
const DETACH: &str = "mutation ($id: String!) { detachRecord(id: $id) }";
const TOO_LARGE: &str = "AFFECTED_LIMIT_EXCEEDED";
/// How many ids a warning lists.
const NAMED_MAX: usize = 5;
/// How many steps of a large erasure may wait for each other. Only a long cycle or chain of records needs more.
const STEPS_WAITING_MAX: usize = 100;

/// Delete records for good, with their cascades and their history.
#[derive(Args)]
pub struct Erase {
    /// The collection's type name
    collection: String,
    /// The ids of existing or deleted records, at most 1,000; - reads them from standard input
    #[arg(value_name = "ID", required = true)]
    ids: Vec<String>,
    /// Only count the records that would be erased
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize, Serialize)]
struct Count {
    collection: String,
    records: usize,
    absent: Vec<String>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Erased {
    deleted_ids: Vec<String>,
    commit: Value,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    copies: Vec<CopyName>,
}

impl Erase {
    /// Erases the records, and prints their ids and those of their cascades.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn run(mut self) -> Result<(), CliError> {
        if self.ids == ["-"] {
            let text = super::query::text("-")?;
            self.ids = text.trim_start_matches('\u{feff}').split_whitespace().map(str::to_owned).collect();
        }
        if self.ids.is_empty() {
            return Err(CliError::new(Exit::Usage, "Standard input has no id: nothing was erased."));
        }
        let client = self.server.client()?;
        let catalog = fetch_catalog(&client)?;
        let unknown = || {
            let names =
                Vec::from_iter(catalog.collections.iter().map(|collection| collection.name.as_str())).join(", ");
            CliError::new(Exit::Refused, format!("There is no collection {}; available: {names}.", self.collection))
        };
        let collection = catalog.collection_named(&self.collection).ok_or_else(unknown)?;
        let preview = client.admin_field(PREVIEW, &json!({ "collection": self.collection, "ids": self.ids }));
        let counts: Vec<Count> = match preview {
            // The erasure then goes in steps, or is refused in the same way.
            Err(error) if !self.dry_run && error.code.as_deref() == Some(TOO_LARGE) => Vec::new(),
            counts => counts?,
        };
        warn_of_short_history(&catalog, collection);
        counts.iter().for_each(warn_of_absent);
        if self.dry_run {
            warn_of_copies(&client);
            let row = |count: &Count| [count.collection.clone(), count.records.to_string()];
            return if self.json {
                output::json(&counts)
            } else {
                output::data(&table(["collection", "records"], counts.iter().map(row)))
            };
        }
        let mut erased = erase_in_steps(&client, &catalog, (collection, json!(self.ids)))?;
        // Afterwards, since only a copy that begins after the erasure is sure to lack the records.
        erased.copies = warn_of_copies(&client);
        if self.json {
            return output::json(&erased);
        }
        let ids = &erased.deleted_ids;
        output::data(&ids.join("\n"))?;
        output::print_info(&format!(
            "Erased {}. To remove the bytes from the disks, run `vivarium compact` for every node.",
            by_collection(&catalog, ids)
        ));
        Ok(())
    }
}

/// One commit, unless too many records are concerned. The server then names records to erase first, or one to detach.
fn erase_in_steps(client: &Client, catalog: &Catalog, wanted: (&Collection, Value)) -> Result<Erased, CliError> {
    let (mut waiting, mut progress) = (vec![wanted], Progress::default());
    loop {
        let (collection, ids) = waiting.last().expect("the last step returns");
        let field = collection.erase_field();
        let query =
            format!("mutation ($ids: [ID!]!) {{ erased: {field}(ids: $ids) {{ deletedIds commit {{ version }} }} }}");
        let answer =
            client.graphql(json!({ "query": query, "variables": { "ids": ids } }).to_string().as_bytes(), None)?;
        let response: Value = serde_json::from_slice(&answer.body).map_err(|_| client.not_vivarium(answer.status))?;
        let (error, extensions) = (&response["errors"][0], &response["errors"][0]["extensions"]);
        if let Some(message) = error["message"].as_str() {
            if let Some(id) = extensions["detach"].as_str() {
                progress.detach(client, id)?;
                continue;
            }

            let is_too_large = extensions["code"] == TOO_LARGE && waiting.len() < STEPS_WAITING_MAX;
            let first = extensions["collection"].as_str().and_then(|name| catalog.collection_named(name));
            let first = first.filter(|_| is_too_large).ok_or_else(|| progress.refusal(message))?;
            waiting.push((first, extensions["records"].clone()));
            continue;
        }
        let erased = Erased::deserialize(&response["data"]["erased"]);
        let mut erased = erased.map_err(|_| client.not_vivarium(answer.status))?;
        waiting.pop();
        if waiting.is_empty() {
            erased.deleted_ids.iter().for_each(|id| drop(progress.erased.take(id)));
            erased.deleted_ids.extend(progress.erased);
            return Ok(erased);
        }
        progress.erased.extend(erased.deleted_ids);
    }
}

/// What the earlier steps of an erasure have done.
#[derive(Default)]
struct Progress {
    erased: BTreeSet<String>,
    detached: usize,
}

impl Progress {
    /// Clears all references that the erasure of a record would set to null.
    fn detach(&mut self, client: &Client, id: &str) -> Result<(), CliError> {
        loop {
            let count = client.admin_field::<usize>(DETACH, &json!({ "id": id }));
            match count.map_err(|error| CliError { message: self.with_steps(&error.message), ..error })? {
                0 => return Ok(()),
                count => self.detached += count,
            }
        }
    }

    fn refusal(&self, message: &str) -> CliError {
        CliError::new(Exit::Refused, self.with_steps(message))
    }

    fn with_steps(&self, message: &str) -> String {
        let mut message = message.to_owned();
        if !self.erased.is_empty() {
            message += &format!(" Earlier steps have erased {}.", counted(self.erased.len(), "record"));
        }
        if self.detached > 0 {
            message += &format!(" Earlier steps have cleared {}.", counted(self.detached, "reference"));
        }
        message
    }
}

/// A deleted record is found through the one that it referred to, so that one's history must last as long.
fn warn_of_short_history(catalog: &Catalog, root: &Collection) {
    let retained = |collection: &Collection| collection.history.map_or(0, |history| history.retain_micros);
    let (keys, mut reached, mut next) = (foreign_keys(catalog), vec![root], 0);
    while let Some(&target) = reached.get(next) {
        next += 1;
        for key in keys.iter().filter(|key| key.target == target.id && key.on_delete == OnDelete::Cascade) {
            if target.id != root.id && retained(key.collection) > retained(target) {
                output::print_info(&format!(
                    "Warning: {holder} keeps its history longer than {target}. Deleted records of {holder} are not \
                     found once the history of their {target} has expired: erase those by id.",
                    holder = key.collection.name,
                    target = target.name
                ));
            }
            if reached.iter().all(|known| known.id != key.collection.id) {
                reached.push(key.collection);
            }
        }
    }
}

fn warn_of_absent(Count { absent, .. }: &Count) {
    if !absent.is_empty() {
        let more = if absent.len() > NAMED_MAX { ", ..." } else { "" };
        output::print_info(&format!(
            "Warning: no current record has {}: {}{more}. Unless it was deleted earlier, check for a mistake.",
            if absent.len() == 1 { "this id".to_owned() } else { format!("these {} ids", absent.len()) },
            absent[..absent.len().min(NAMED_MAX)].join(", ")
        ));
    }
}

/// As in "1 record of User, 2 records of Post".
fn by_collection(catalog: &Catalog, ids: &[String]) -> String {
    let mut ids = Vec::from_iter(ids.iter().filter_map(|id| GlobalId::parse(id)));
    let order =
        Vec::from_iter(ids.chunk_by(|one, next| one.collection == next.collection).map(|ids| ids[0].collection));
    ids.sort_by_key(|id| order.iter().position(|collection| *collection == id.collection));
    let describe = |ids: &[GlobalId]| {
        Some(format!("{} of {}", counted(ids.len(), "record"), catalog.collection(ids[0].collection)?.name))
    };
    Vec::from_iter(ids.chunk_by(|one, next| one.collection == next.collection).filter_map(describe)).join(", ")
}
