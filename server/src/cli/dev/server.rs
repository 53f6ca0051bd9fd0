//! The process that serves: `serve --dev`, which seeds the database and writes the types before it announces itself.

use super::seed::Seed;
use super::state::{self, State};
use super::{Dev, types};
use crate::client::{Client, ClientOptions, Credential};
use crate::project;
use crate::schema_file::SchemaPaths;
use crate::serve;
use crate::terminal::{CliError, output};
use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpListener};
use vivarium_http::admin_key;

/// Serves until the supervisor closes standard input.
///
/// # Errors
/// As `serve`, and when the seed fails or the types cannot be written.
pub fn run(dev: &Dev) -> Result<(), CliError> {
    let mut settings = dev.settings()?;
    let schema = SchemaPaths::of(&settings).map(|paths| paths.read()).transpose()?;
    let state = State::open()?;
    let is_reset = dev.reset;
    if is_reset {
        state.begin_reset()?;
    }
    if let Some(schema) = &schema {
        state.keep_before_migration(&schema.sdl)?;
    }
    let seed = if state::is_seeded() { None } else { Seed::find()? };
    if seed.is_some() {
        state.begin_seed()?;
    }
    vivarium_schema::database::log_response_warnings();
    vivarium_schema::view::log_explanations();
    let roles = BTreeSet::from_iter(dev.types_as.iter().cloned());

    let wants_free_port = settings.listen.port() == 0;
    if wants_free_port {
        settings.listen = previous_or_free(settings.listen);
    }

    let after_start = move |address: SocketAddr, database| {
        if wants_free_port {
            state::save_port(address.port())?;
        }
        let client = admin_client(address)?;
        if let Some(seed) = seed {
            seed.run(&client)?;
            state::commit_seed()?;
        }
        types::keep_current(database, roles)?;
        if is_reset {
            state::commit_reset()?;
            output::print_info("The old data is deleted.");
        }
        Ok(None)
    };
    let served = serve::run(settings, schema, Some(Box::new(after_start)));
    state.settle()?;
    served
}

/// Prefers the port that the previous start selected, because a browser keeps its session and its unsent writes under the
/// server's URL. `free` has the port 0.
fn previous_or_free(free: SocketAddr) -> SocketAddr {
    let Some(port) = state::saved_port() else { return free };
    let previous = SocketAddr::new(free.ip(), port);
    if TcpListener::bind(previous).is_ok() {
        return previous;
    }

    output::print_info(&format!(
        "The previous port, {port}, is in use, so the server gets another one. A browser keeps its session and its \
         unsent writes for each port. To get them back, free that port, and set VIVARIUM_LISTEN={previous}."
    ));
    free
}

/// Puts the key into the data folder, where the command line looks for it, unless `key rotate` has put a newer one.
fn admin_client(address: SocketAddr) -> Result<Client, CliError> {
    let in_data = project::data().join(admin_key::FILE_NAME);
    if !in_data.exists() {
        let copied = admin_key::read(&state::key_file()).and_then(|key| admin_key::write(&in_data, &key));
        copied.map_err(|error| CliError::file("write", &in_data, &error))?;
    }
    let options = ClientOptions { credential: Credential::given(Some(&in_data))?, ..ClientOptions::default() };
    Client::with_options(&format!("http://{address}"), options)
}
