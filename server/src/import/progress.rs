//! Import progress: a bar on a terminal, periodic lines otherwise.

use crate::terminal::output;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The interval of progress lines when standard error is not a terminal.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Where progress is reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProgressOutput {
    /// On standard error.
    #[default]
    Stderr,
    /// Nowhere: the import runs inside a server.
    Silent,
}

/// Reports the progress of one file.
pub struct Progress {
    show: ProgressOutput,
    name: String,
    bar: Option<ProgressBar>,
    rows: AtomicU64,
    bytes: Option<u64>,
    reported_at: Mutex<Instant>,
}

impl Progress {
    /// Starts reporting for a source of this name and length.
    pub fn begin(name: &str, bytes: Option<u64>, show: ProgressOutput) -> Progress {
        let bar = (show == ProgressOutput::Stderr && output::is_terminal()).then(|| {
            let bar = ProgressBar::with_draw_target(bytes, ProgressDrawTarget::stderr_with_hz(10));
            let template = match bytes {
                Some(_) => "{prefix}  {bar:30} {percent:>3} %  {msg} records  {elapsed}",
                None => "{prefix}  {spinner} {msg} records  {elapsed}",
            };
            bar.set_style(ProgressStyle::with_template(template).expect("the template is well formed"));
            bar.with_prefix(name.to_owned())
        });
        Progress {
            show,
            name: name.to_owned(),
            bar,
            rows: AtomicU64::new(0),
            bytes,
            reported_at: Mutex::new(Instant::now()),
        }
    }

    /// Records that `rows` more were imported and the source was read up to `position`.
    pub fn advance(&self, rows: u64, position: u64) {
        let rows = self.rows.fetch_add(rows, Ordering::Relaxed) + rows;
        if let Some(bar) = &self.bar {
            bar.set_position(position);
            bar.set_message(rows.to_string());
            return;
        }
        if self.show == ProgressOutput::Silent {
            return;
        }
        let Ok(mut reported_at) = self.reported_at.try_lock() else { return };
        if reported_at.elapsed() >= LOG_INTERVAL {
            *reported_at = Instant::now();
            let share = self.bytes.filter(|bytes| *bytes > 0).map(|bytes| format!(", {} %", position * 100 / bytes));
            output::print_info(&format!(
                "{}: {}{}",
                self.name,
                vivarium_schema::counted(rows, "record"),
                share.unwrap_or_default()
            ));
        }
    }

    /// Clears the bar.
    pub fn end(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
