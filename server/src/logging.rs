//! Sets up tracing to standard error, as text or JSON.

use crate::terminal::{CliError, Exit};
use std::io::{self, IsTerminal, Write};
use tracing_subscriber::EnvFilter;
use vivarium_http::config::{LogFormat, LogSettings};
use vivarium_http::redact;

/// Levels, as a filter names them.
const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
/// Known log targets: this program's modules, and the libraries that log.
const SOURCES: [&str; 9] = ["vivarium", "audit", "raft", "fjall", "lsm_tree", "sfa", "poem", "h2", "tungstenite"];

/// Standard error without secrets. The subscriber writes each event in one call, so no token is split.
struct RedactedStderr;

impl Write for RedactedStderr {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        io::stderr().write_all(redact::secrets(&String::from_utf8_lossy(event)).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Installs the process's one subscriber.
///
/// # Errors
/// A failure when the filter cannot be read.
pub fn install(settings: &LogSettings) -> Result<(), CliError> {
    let filter = filter(&settings.filter).map_err(|message| CliError::new(Exit::Usage, message))?;
    // These libraries trace the bytes that they transfer, tokens included.
    let silenced = ["ureq=off", "tungstenite=off"].map(|directive| directive.parse().expect("the directive is valid"));
    let filter = silenced.into_iter().fold(filter, EnvFilter::add_directive);
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(|| RedactedStderr)
        // These would go to standard error too, and panic if it is closed.
        .log_internal_errors(false);
    match settings.format {
        LogFormat::Json => subscriber.json().flatten_event(true).init(),
        LogFormat::Text => subscriber.with_ansi(io::stderr().is_terminal()).init(),
    }
    Ok(())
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
