//! Checks the app's documents after each change of its files or of the API, and prints their errors.

use crate::app_sources::AppSources;
use crate::terminal::output;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};
use vivarium_schema::Catalog;
use vivarium_schema::plan::{Limits, SourceChecker};

/// The shortest pause between two looks at the files.
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// In a large project, the pause is this many times as long as a look.
const PAUSE_FACTOR: u32 = 20;

/// The API that the app's types are for.
pub struct Api {
    /// The catalog of the database.
    pub whole: Arc<Catalog>,
    /// The catalog that the API is generated from.
    pub catalog: Arc<Catalog>,
    /// Whose it is, separated by commas.
    pub roles: String,
}

/// Starts the checks, which begin with the first API that is sent, and end with the sender.
pub fn watch(limits: Limits) -> Sender<Api> {
    let (sender, apis) = channel();
    std::thread::spawn(move || check_each_change(&apis, &limits));
    sender
}

fn check_each_change(apis: &Receiver<Api>, limits: &Limits) {
    let Ok(mut api) = apis.recv() else { return };
    let mut checked = None;
    let mut printed = None;
    loop {
        let began = Instant::now();
        let sources = AppSources::find(&[PathBuf::from(".")]);
        let pause = (began.elapsed() * PAUSE_FACTOR).max(PAUSE_MIN);
        if checked.as_ref() != Some(&sources) {
            let checker = SourceChecker { whole: &api.whole, api: &api.catalog, limits };
            let errors = sources.check(checker, &api.roles).errors;
            if errors != printed {
                output::print_info(errors.as_deref().unwrap_or("The app's operations are valid again."));
            }
            printed = errors;
            checked = Some(sources);
        }
        match apis.recv_timeout(pause) {
            Ok(next) => {
                api = next;
                checked = None;
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
