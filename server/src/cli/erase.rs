//! `vivarium erase`: calls a collection's `eraseXs`.

use super::import::fetch_catalog;
use super::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output, table};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use vivarium_schema::{Catalog, GlobalId, counted};

const PREVIEW: &str = "query ($collection: String!, $ids: [String!]!) { erasurePreview(collection: $collection, ids: $ids) { collection records absent } }";
/// How many ids a warning lists.
const NAMED_MAX: usize = 5;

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

impl Erase {
    /// Erases the records in one transaction, and prints their ids and those of their cascades.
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
        let field = catalog.collection_named(&self.collection).ok_or_else(unknown)?.erase_field();
        let counts: Vec<Count> =
            client.admin_field(PREVIEW, &json!({ "collection": self.collection, "ids": self.ids }))?;
        counts.iter().for_each(warn_of_absent);
        if self.dry_run {
            let row = |count: &Count| [count.collection.clone(), count.records.to_string()];
            return if self.json {
                output::json(&counts)
            } else {
                output::data(&table(["collection", "records"], counts.iter().map(row)))
            };
        }
        let query =
            format!("mutation ($ids: [ID!]!) {{ erased: {field}(ids: $ids) {{ deletedIds commit {{ version }} }} }}");
        let answer =
            client.graphql(json!({ "query": query, "variables": { "ids": self.ids } }).to_string().as_bytes(), None)?;
        let response: Value = serde_json::from_slice(&answer.body).map_err(|_| client.not_vivarium(answer.status))?;
        let (error, erased) = (&response["errors"][0], &response["data"]["erased"]);
        if let Some(message) = error["message"].as_str() {
            return Err(CliError::new(Exit::Refused, message));
        }
        let ids = erased["deletedIds"].as_array().ok_or_else(|| client.not_vivarium(answer.status))?;
        if self.json {
            return output::json(erased);
        }
        let ids = Vec::from_iter(ids.iter().filter_map(Value::as_str));
        output::data(&ids.join("\n"))?;
        output::print_info(&format!(
            "Erased {}. To remove the bytes from the disks, run `vivarium compact` for every node.",
            by_collection(&catalog, &ids)
        ));
        Ok(())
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
fn by_collection(catalog: &Catalog, ids: &[&str]) -> String {
    let ids = Vec::from_iter(ids.iter().filter_map(|id| GlobalId::parse(id)));
    let describe = |ids: &[GlobalId]| {
        Some(format!("{} of {}", counted(ids.len(), "record"), catalog.collection(ids[0].collection)?.name))
    };
    Vec::from_iter(ids.chunk_by(|one, next| one.collection == next.collection).filter_map(describe)).join(", ")
}
