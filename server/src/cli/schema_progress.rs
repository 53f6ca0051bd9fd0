//! Waits for a schema change and shows its progress: a live line on a terminal, periodic lines otherwise.

use crate::client::Client;
use crate::terminal::{Failure, output};
use indicatif::{ProgressBar, ProgressStyle};
use serde::Deserialize;
use serde_json::json;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use vivarium_storage::runtime::thread;

/// The interval of progress queries.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The interval of progress lines when standard error is not a terminal.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// A server that answers no progress query for this long counts as gone, even if the connection is open.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `ask`, which requests the schema change, and shows progress until it returns.
///
/// # Errors
/// Those of `ask`, and that of `gone` when the server is silent for a minute.
pub fn follow<T: Send + 'static>(
    client: &Client,
    ask: impl FnOnce(&Client) -> Result<T, Failure> + Send + 'static,
    gone: impl FnOnce() -> Failure,
) -> Result<T, Failure> {
    let (sender, answer) = channel();
    let asking = client.clone();
    // The thread ends with the response or with the process.
    drop(thread("change", move || drop(sender.send(ask(&asking)))));
    let mut shown = ProgressDisplay::new();
    let mut heard = Instant::now();
    loop {
        match answer.recv_timeout(POLL_INTERVAL) {
            Ok(answer) => {
                shown.end();
                return answer;
            }
            Err(RecvTimeoutError::Disconnected) => panic!("the thread that asks has panicked"),
            Err(RecvTimeoutError::Timeout) => {}
        }
        match client.admin::<ProgressResponse>(
            "{ progress: schemaProgress { collection step records of { rows whole } } }",
            &json!({}),
        ) {
            Ok(found) => {
                heard = Instant::now();
                shown.show(found.progress.as_ref());
            }
            Err(_) if heard.elapsed() < IDLE_TIMEOUT => {}
            Err(_) => {
                shown.end();
                return Err(gone());
            }
        }
    }
}

#[derive(Deserialize)]
struct ProgressResponse {
    progress: Option<Progress>,
}

#[derive(Deserialize)]
struct Progress {
    collection: String,
    step: Step,
    records: String,
    of: Size,
}

#[derive(Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Step {
    Check,
    Fill,
}

#[derive(Deserialize)]
struct Size {
    rows: u32,
    whole: bool,
}

impl Progress {
    fn sentence(&self) -> String {
        let Progress { collection, step, records, of } = self;
        let done = match step {
            Step::Check => "read",
            Step::Fill => "written",
        };
        let more = if of.whole { "" } else { "more than " };
        format!("{collection}: {records} of {more}{} records {done}", of.rows)
    }
}

/// The state of the progress output.
struct ProgressDisplay {
    bar: Option<ProgressBar>,
    printed: Instant,
}

impl ProgressDisplay {
    fn new() -> ProgressDisplay {
        ProgressDisplay { bar: None, printed: Instant::now() }
    }

    fn show(&mut self, progress: Option<&Progress>) {
        let sentence = progress.map_or_else(|| "The schema is being changed".to_owned(), Progress::sentence);
        if output::is_terminal() {
            // Short changes show nothing.
            let bar = self.bar.get_or_insert_with(|| {
                let style =
                    ProgressStyle::with_template("{spinner} {msg}  {elapsed}").expect("the template is well formed");
                ProgressBar::new_spinner().with_style(style)
            });
            bar.set_message(sentence);
            bar.tick();
        } else if self.printed.elapsed() >= LOG_INTERVAL {
            self.printed = Instant::now();
            output::print_info(&sentence);
        }
    }

    fn end(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
