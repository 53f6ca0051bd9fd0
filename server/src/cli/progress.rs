//! Waits for a long server operation and shows its progress: a live line on a terminal, periodic lines otherwise.

use crate::client::Client;
use crate::terminal::{CliError, output};
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use vivarium_storage::runtime::thread;

/// The interval of progress queries.
pub const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The interval of progress lines when standard error is not a terminal.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// A server that answers no progress query for this long counts as gone, even if the connection is open.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `ask`, which sends the request, and shows the progress from `describe` until it returns.
///
/// # Errors
/// Those of `ask`, and that of `gone` when `describe` has failed for a minute.
pub fn follow<T: Send + 'static>(
    client: &Client,
    ask: impl FnOnce(&Client) -> Result<T, CliError> + Send + 'static,
    mut describe: impl FnMut() -> Result<String, CliError>,
    gone: impl FnOnce() -> CliError,
) -> Result<T, CliError> {
    let (sender, answer) = channel();
    let asking = client.clone();
    // The thread ends with the response or with the process.
    drop(thread("change", move || drop(sender.send(ask(&asking)))));
    let mut shown = ProgressDisplay::new();
    let mut heard = Instant::now();
    loop {
        match answer.recv_timeout(POLL_INTERVAL) {
            Ok(answer) => return answer,
            Err(RecvTimeoutError::Disconnected) => panic!("the thread that asks has panicked"),
            Err(RecvTimeoutError::Timeout) => {}
        }
        match describe() {
            Ok(sentence) => {
                heard = Instant::now();
                shown.show(sentence);
            }
            Err(_) if heard.elapsed() < IDLE_TIMEOUT => {}
            Err(_) => return Err(gone()),
        }
    }
}

/// The state of the progress output. Dropping it clears the live line.
pub struct ProgressDisplay {
    bar: Option<ProgressBar>,
    printed: Instant,
}

impl ProgressDisplay {
    pub fn new() -> ProgressDisplay {
        ProgressDisplay { bar: None, printed: Instant::now() }
    }

    pub fn show(&mut self, sentence: String) {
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
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
