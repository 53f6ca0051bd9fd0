//! Sets up tracing to standard error, as text or JSON.

use crate::systemd;
use crate::terminal::{CliError, Exit};
use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt::Debug;
use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;
use tracing::field::Field;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Registry, reload};
use vivarium_http::config::{LogFormat, LogSettings};
use vivarium_http::redact;

/// Levels, as a filter names them.
const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
/// Known log targets: this program's modules, and the libraries that log.
const SOURCES: [&str; 9] = ["vivarium", "audit", "raft", "fjall", "lsm_tree", "sfa", "poem", "h2", "tungstenite"];

/// Replaces the filter of the process's subscriber.
static FILTER: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// A valid filter.
pub struct Filter(EnvFilter);

impl Filter {
    /// # Errors
    /// A message that quotes the text.
    pub fn parse(text: &str) -> Result<Filter, String> {
        // These libraries trace the bytes that they transfer, tokens included.
        let silenced = ["ureq=off", "tungstenite=off"].map(|it| it.parse().expect("the directive is valid"));
        Ok(Filter(silenced.into_iter().fold(filter(text)?, EnvFilter::add_directive)))
    }

    /// Replaces the filter that [`install`] was given.
    pub fn apply(self) {
        FILTER.get().expect("the log is installed").reload(self.0).expect("the subscriber is never dropped");
    }
}

/// Drops a warning that lsm-tree logs for each table at each start, if the cache is small for the number of cores. It
/// concerns filters in one block, and the store splits its filters into small ones.
struct WithoutCacheAdvice;

impl<S: Subscriber> Layer<S> for WithoutCacheAdvice {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        // The records of the crate `log` have this target, and their own in a field.
        if event.metadata().target() != "log" {
            return true;
        }

        let mut is_advice = false;
        event.record(&mut |field: &Field, value: &dyn Debug| {
            is_advice |= field.name() == "message" && format!("{value:?}").starts_with("Cache shard capacity is less");
        });
        !is_advice
    }
}

/// Standard error without secrets, and with one line for each event. The subscriber writes each event in one call, so
/// no token is split.
#[derive(Clone, Copy)]
struct RedactedStderr {
    has_colors: bool,
    level: Level,
}

impl MakeWriter<'_> for RedactedStderr {
    type Writer = RedactedStderr;

    fn make_writer(&self) -> RedactedStderr {
        *self
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> RedactedStderr {
        RedactedStderr { level: *event.level(), ..*self }
    }
}

impl Write for RedactedStderr {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        let line = self.line(&redact::secrets(&text));
        io::stderr().write_all(systemd::with_priority(self.level, &line).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

impl RedactedStderr {
    /// Escapes what could begin a line or move a terminal's cursor. The escapes are also those of JSON.
    fn line(self, event: &str) -> String {
        let (event, mut line) = (event.strip_suffix('\n').unwrap_or(event), String::with_capacity(event.len()));
        let is_color = |rest: &str| {
            rest.strip_prefix("\x1b[").is_some_and(|rest| {
                rest.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';').starts_with('m')
            })
        };
        for (at, character) in event.char_indices() {
            match character {
                '\n' => line.push_str("\\n"),
                '\r' => line.push_str("\\r"),
                '\x1b' if self.has_colors && is_color(&event[at..]) => line.push(character),
                _ if character.is_control() || matches!(character, '\u{2028}' | '\u{2029}') => {
                    line.push_str(&format!("\\u{:04x}", u32::from(character)));
                }
                _ => line.push(character),
            }
        }
        line + "\n"
    }
}

/// Installs the process's one subscriber.
///
/// # Errors
/// A failure when the filter cannot be read.
pub fn install(settings: &LogSettings) -> Result<(), CliError> {
    let Filter(filter) = Filter::parse(&settings.filter).map_err(|message| CliError::new(Exit::Usage, message))?;
    let (filter, handle) = reload::Layer::new(filter);
    FILTER.get_or_init(|| handle);
    let has_colors = matches!(settings.format, LogFormat::Text) && io::stderr().is_terminal();
    let subscriber = tracing_subscriber::registry().with(filter).with(WithoutCacheAdvice);
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(RedactedStderr { has_colors, level: Level::INFO })
        // These would go to standard error too, and panic if it is closed.
        .log_internal_errors(false);
    match settings.format {
        LogFormat::Json => subscriber.with(lines.json().flatten_event(true)).init(),
        LogFormat::Text => subscriber.with(lines.with_ansi(has_colors)).init(),
    }
    // The message of a panic may quote a request.
    std::panic::set_hook(Box::new(|panic| {
        let (thread, backtrace) = (std::thread::current(), Backtrace::capture());
        let event = format!("thread '{}' {panic}", thread.name().unwrap_or("<unnamed>"));
        // Standard error may be closed.
        let _ = RedactedStderr { has_colors: false, level: Level::ERROR }.write_all(event.as_bytes());
        if backtrace.status() == BacktraceStatus::Captured {
            let _ = writeln!(io::stderr(), "{backtrace}");
        }
    }));
    Ok(())
}

/// Logs what opening a data folder changes in it, for commands that open one without serving it.
pub fn install_for_folders() {
    let settings = LogSettings { format: LogFormat::Text, filter: "off,vivarium_storage=warn".to_owned() };
    assert!(install(&settings).is_ok(), "the filter is valid");
}

/// Parses a filter. A word that is neither a level nor a known target is refused: it would silence the log.
fn filter(text: &str) -> Result<EnvFilter, String> {
    let is_level =
        |word: &str| word.parse::<u8>().is_ok() || LEVELS.iter().any(|level| word.eq_ignore_ascii_case(level));
    let is_known = |word: &str| is_level(word) || SOURCES.iter().any(|source| word.starts_with(source));
    let is_word =
        |part: &&str| !part.is_empty() && part.chars().all(|letter| letter.is_alphanumeric() || "_:-".contains(letter));
    if let Some(word) = text.split(',').map(str::trim).filter(is_word).find(|word| !is_known(word)) {
        return Err(format!(
            "The log filter \"{text}\" is invalid: \"{word}\" is not a level. Levels are {}. Set the level of one module \
             with NAME=LEVEL, as in \"info,vivarium_consensus=debug\".",
            LEVELS.join(", ")
        ));
    }
    EnvFilter::try_new(text).map_err(|error| format!("The log filter \"{text}\" is invalid: {error}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_one_line_and_keeps_only_its_colors() {
        let event = "\x1b[2;3ma\nb\r\x0b\u{85}\u{2029}\x1b[1Ec\n";
        let rest = "a\\nb\\r\\u000b\\u0085\\u2029\\u001b[1Ec\n";
        assert_eq!(RedactedStderr { has_colors: true, level: Level::INFO }.line(event), format!("\x1b[2;3m{rest}"));
        assert_eq!(RedactedStderr { has_colors: false, level: Level::INFO }.line(event), format!("\\u001b[2;3m{rest}"));
    }

    #[test]
    fn an_unknown_log_filter_is_refused() {
        for good in [
            "info",
            "WARN",
            "3",
            "",
            "info,vivarium_consensus=debug",
            "vivarium::serve",
            "info, raft",
            "off,a[b{c=1}]=info",
        ] {
            assert!(filter(good).is_ok(), "{good}");
        }
        for bad in ["inof", "wran", "info,debgu", "vivarium=inof", "verbose"] {
            assert!(filter(bad).is_err(), "{bad}");
        }
        insta::assert_snapshot!(filter("info,wran").unwrap_err(), @r#"The log filter "info,wran" is invalid: "wran" is not a level. Levels are off, error, warn, info, debug, trace. Set the level of one module with NAME=LEVEL, as in "info,vivarium_consensus=debug"."#);
    }
}
