//! `vivarium demo`: `serve` with a sample shop and a to-do database, set up on the first start; optionally on several nodes.

mod cluster;
mod keyed;
mod process;
mod regions;

use crate::client::Client;
use crate::import::{Destination, ImportOptions, ImportSource, Job, SourceContent, SourceIdentity, import};
use crate::module_file::ModuleFile;
use crate::schema_file::SchemaFile;
use crate::serve;
use crate::terminal::{CliError, Exit, output};
use clap::{Arg, Args};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use vivarium_http::config::{ServeFlags, Settings};
use vivarium_schema::sdl;

/// Differs from the default of `serve`, so that both can run in one directory.
const DATA_DEFAULT: &str = "./vivarium-demo";
/// Several nodes have a folder each in this one.
const CLUSTER_DATA_DEFAULT: &str = "./vivarium-demo-cluster";

/// The shop's collections, which need no module.
const COLLECTIONS: &str = include_str!("../../../demo/shop/schema.graphql");
/// A history for those that have none.
const HISTORY: &str = include_str!("../../../demo/shop/history.graphql");
/// Its function and its trigger.
const FUNCTIONS: &str = include_str!("../../../demo/shop/functions.graphql");
const MODULE: &str = include_str!("../../../demo/shop/app.js");
/// The database of the app in `examples/todos`.
const TODOS: &str = "todos";
const TODOS_SCHEMA: &str = include_str!("../../../demo/todos.graphql");

/// The query that the demo suggests.
const FIRST_QUERY: &str = "{ products(first: 2, orderBy: { price: DESC }) { nodes { title price } } }";

/// The options that a first run may need. The short help shows no others.
const COMMON_OPTIONS: &[&str] = &["data", "listen", "sql-listen", "nodes", "regions", "with-key"];

/// The shop's records, in the order in which they are imported.
const RECORDS: &[(&str, &str)] = &[
    ("Category", include_str!("../../../demo/shop/Category.jsonl")),
    ("Product", include_str!("../../../demo/shop/Product.jsonl")),
    ("Customer", include_str!("../../../demo/shop/Customer.jsonl")),
    ("Order", include_str!("../../../demo/shop/Order.jsonl")),
    ("OrderLine", include_str!("../../../demo/shop/OrderLine.jsonl")),
    ("Review", include_str!("../../../demo/shop/Review.jsonl")),
];

/// Start a server with sample data, in its own data directory.
#[derive(Args)]
#[command(
    mut_arg("data", |data| data.help("The data directory; created if missing [default: ./vivarium-demo, with --nodes \
                                      ./vivarium-demo-cluster]")),
    mut_arg("log_filter", |filter| filter.help("Log levels, such as \"info,vivarium_consensus=debug\" [default: as for \
                                                `serve`, but without routine messages of startup, shutdown, consensus \
                                                and the audit log]")),
    mut_arg("schema", |schema| schema.hide(true)),
    mut_arg("accept", |accept| accept.hide(true)),
    mut_args(place_in_help)
)]
pub struct Demo {
    #[command(flatten)]
    flags: ServeFlags,
    /// Start this many nodes as separate processes, on consecutive ports starting at --listen
    #[arg(long, value_name = "NODES", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=7))]
    nodes: u16,
    /// Put the nodes into 2 or 3 regions with delayed links between them; each region gets at least one node
    #[arg(long, value_name = "REGIONS", value_parser = clap::value_parser!(u16).range(2..=i64::from(regions::REGIONS_MAX)))]
    regions: Option<u16>,
    /// Require an admin key, and print it. This allows plain HTTP on 0.0.0.0, as a container needs
    #[arg(long, env = "VIVARIUM_DEMO_WITH_KEY", value_parser = clap::builder::BoolishValueParser::new())]
    with_key: bool,
}

impl Demo {
    /// Serves until a signal.
    ///
    /// # Errors
    /// As `serve`.
    pub fn run(self) -> Result<(), CliError> {
        if self.flags.schema.is_some() {
            return Err(CliError::new(Exit::Usage, "The demo has its own schema. Use `vivarium serve --schema FILE`."));
        }
        let nodes = self.nodes.max(self.regions.unwrap_or_default());
        if self.with_key && nodes > 1 {
            let message = "With --with-key, as in the image, the demo has one node. deploy/compose.yaml starts three.";
            return Err(CliError::new(Exit::Usage, message));
        }
        if nodes > 1 {
            if self.flags.config.is_some() {
                output::print_info(
                    "With several nodes, the demo takes only its directory and addresses from the configuration.",
                );
            }
            let settings = Settings::resolve(self.flags, CLUSTER_DATA_DEFAULT)?;
            if settings.cluster.is_some() {
                let message = "With --nodes the demo assigns the node addresses. Omit --cluster-listen.";
                return Err(CliError::new(Exit::Usage, message));
            }
            return cluster::run(&settings, nodes, self.regions);
        }
        let flags = ServeFlags { is_demo: true, is_keyed_demo: self.with_key, ..self.flags };
        let mut settings = Settings::resolve(flags, DATA_DEFAULT)?;
        let schema = shop_schema();
        if self.with_key {
            return keyed::run(settings, schema);
        }
        settings.auth.dev = true;
        let data = settings.data.clone();
        let after_start = move |address: SocketAddr, _| {
            fill(&Client::new(&format!("http://{address}"))?)?;
            Ok(Some(greeting(address, &data)))
        };
        serve::run(settings, Some(schema), Some(Box::new(after_start)))
    }
}

/// Puts the common options first. The others appear only in `--help`, under one heading that a beginner can skip.
fn place_in_help(option: Arg) -> Arg {
    let is_common = option.get_long().is_some_and(|name| COMMON_OPTIONS.contains(&name));
    if is_common {
        option.help_heading(None::<&'static str>)
    } else {
        option.help_heading("Advanced options, as for `vivarium serve`").hide_short_help(true)
    }
}

fn shop_schema() -> SchemaFile {
    SchemaFile {
        migrations: crate::migration_folder::MigrationFolder::default(),
        name: "the shop's schema".to_owned(),
        sdl: format!("{COLLECTIONS}\n{HISTORY}\n{FUNCTIONS}"),
        module: Some(ModuleFile::built_in("app.js", MODULE)),
        only_first: true,
        accept: Vec::new(),
        is_project: false,
    }
}

/// Loads the shop and creates the to-do database, unless they are there.
fn fill(client: &Client) -> Result<(), CliError> {
    load_shop(client.clone())?;
    create_todos(client.clone())
}

/// Invites the user to send a first query.
fn greeting(address: SocketAddr, data: &Path) -> String {
    format!(
        "\nThe sample shop is ready. Try a query in another terminal:\n\n    \
         curl -s 'http://{address}/graphql' -H 'content-type: application/json' \\\n      \
         -d '{{\"query\":\"{FIRST_QUERY}\"}}'\n\n{}",
        next_steps(address, data)
    )
}

/// How to go on, and how to stop and reset the demo.
fn next_steps(address: SocketAddr, data: &Path) -> String {
    // Under `cargo run`, the binary is not on the PATH.
    let program = std::env::args_os().next().unwrap_or_else(|| "vivarium".into());
    format!(
        "Next, open http://{address} in a browser for a tour of the shop.\n\
         For an app of your own, run `{} init ~/my-app`.\n\n\
         Ctrl-C stops the demo; its data stays in {}.\nTo start over, stop it and delete that directory.\n",
        program.display(),
        data.display()
    )
}

/// Creates the to-do database unless it exists.
fn create_todos(client: Client) -> Result<(), CliError> {
    let databases: Vec<Value> = client.admin_field("{ databases { name droppedMicros } }", &json!({}))?;
    if !databases.iter().any(|database| database["name"] == TODOS && database["droppedMicros"].is_null()) {
        let create = "mutation ($name: String!) { createDatabase(name: $name) { name } }";
        client.admin::<Value>(create, &json!({ "name": TODOS }))?;
    }
    apply_first_schema(&client.with_database(Some(TODOS)), TODOS_SCHEMA, None)
}

/// Applies `sdl` and its module to a database without a schema. Later changes are the user's.
fn apply_first_schema(client: &Client, sdl: &str, module: Option<&ModuleFile>) -> Result<(), CliError> {
    if client.admin_field::<Value>("{ schema { version } }", &json!({}))?["version"] != 0 {
        return Ok(());
    }
    let apply = "mutation ($sdl: String!, $functions: ModuleInput) {
        applySchema(sdl: $sdl, functions: $functions) { __typename ... on RefusedChange { reason } } }";
    let functions = module.map(ModuleFile::module).map(|module| json!({ "name": module.name, "text": module.text }));
    let result: Value = client.admin_field(apply, &json!({ "sdl": sdl, "functions": functions }))?;
    if result["__typename"] != "AppliedSchema" {
        return Err(CliError::new(Exit::Refused, format!("The demo's schema was not applied: {result}")));
    }
    Ok(())
}

/// Imports the shop's records if they are missing. Imports are idempotent, so the next start completes an interrupted
/// one.
fn load_shop(client: Client) -> Result<(), CliError> {
    let catalog = sdl::declare(COLLECTIONS, None).expect("the shop's schema is tested");
    let Some((last, _)) = RECORDS.last() else { return Ok(()) };
    let last = catalog.collection_named(last).expect("the shop's files are named after its collections");
    if count(&client, &last.plural)? != 0 {
        return Ok(());
    }
    let job = |(name, lines): &(&str, &'static str)| {
        let collection = catalog.collection_named(name).expect("the shop's files are named after its collections");
        let source = ImportSource {
            name: format!("{name}.jsonl"),
            identity: SourceIdentity::of(format!("demo {name}")),
            content: SourceContent::memory(lines.as_bytes()),
        };
        Job { collection: collection.id, source, rejects: None, parser: None }
    };
    let jobs = RECORDS.iter().map(job).collect();
    let options = ImportOptions { without_triggers: true, ..ImportOptions::default() };
    import(&Destination::Server(client), &catalog, jobs, &options, |_, _| Ok(()))
        .map_err(|(ended, _)| ended.without_advice())
}

/// Counts the collection's records. A collection that the user removed from the schema counts as non-empty.
pub(super) fn count(client: &Client, plural: &str) -> Result<u64, CliError> {
    let body = json!({ "query": format!("{{ {plural} {{ totalCount }} }}") }).to_string();
    let answer = client.graphql(body.as_bytes(), None)?;
    let answer: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    Ok(answer["data"][plural]["totalCount"].as_u64().unwrap_or(1))
}
