//! Turns PostgreSQL dumps and decoded changes into a schema, records and steps. It does no I/O itself.
//!
//! A [`Reader`] returns the rows and the [`SourceSchema`] of a dump, [`translate`] its SDL, and a [`Mapping`]
//! the record of each row. [`NetChanges`] merges the [`Message`]s of a replication slot, and a [`Plan`]
//! orders them.

mod column;
mod constraints;
pub mod copy;
mod decoding;
mod extend;
pub(crate) mod ids;
mod lacking;
mod mapping;
mod net_changes;
mod order;
mod plan;
mod reader;
mod reference;
mod remark;
mod selection;
mod source;
pub(crate) mod split;
pub(crate) mod tokens;
mod translate;
pub(crate) mod value;

pub use decoding::{Datum, Lsn, Message};
pub use extend::extend;
pub use ids::IMPORTED_ID_MAX;
pub use lacking::lacking;
pub use mapping::{Mapping, Shape, TableMapping};
pub use net_changes::NetChanges;
pub use plan::Plan;
pub use reader::{Reader, Row};
pub use remark::{Remark, summary};
pub use selection::Selection;
pub use source::SourceSchema;
pub use split::ITEM_BYTES_MAX;
pub use tokens::Name;
pub use translate::{Timestamps, Translation, translate};

const NOT_UTF8: &str = "The text is not UTF-8. Dump with --encoding=UTF8, or name the dump's encoding with --encoding.";

/// Why a dump cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The input failed.
    #[error("It cannot be read: {0}.")]
    Io(std::io::Error),
    /// It lacks pg_dump's first comment.
    #[error(
        "This is not pg_dump output, which begins with \"-- PostgreSQL database dump\". Run other SQL through the SQL port."
    )]
    NoDump,
    /// It was written by pg_dumpall.
    #[error("This is a dump of a whole cluster. Dump one database with pg_dump.")]
    Cluster,
    /// It has no `CREATE TABLE`.
    #[error("The dump declares no table. Of one with --data-only, give the dump with --schema-only before it.")]
    NoTables,
    /// It lacks pg_dump's last comment.
    #[error("The dump is cut short in line {line}. Get it whole, and import it again.")]
    Cut {
        /// Its last line.
        line: u64,
    },
    /// It has no comments, and nothing else shows that it is whole.
    #[error(
        "The dump is cut short in line {line}, or has lost the comment that marks its end. Dump again with comments \
         (supabase db dump --keep-comments)."
    )]
    Unmarked {
        /// Its last line.
        line: u64,
    },
    /// A statement or a row is beyond [`ITEM_BYTES_MAX`].
    #[error("The statement or row in line {line} has more than {} MiB.", ITEM_BYTES_MAX >> 20)]
    TooLong {
        /// Where it begins.
        line: u64,
    },
    /// A statement or a row is not in pg_dump's format.
    #[error("Line {line}: {reason}")]
    Invalid {
        /// Where it begins.
        line: u64,
        /// The reason, as a sentence.
        reason: String,
    },
}

impl Error {
    fn invalid(line: u64, reason: impl Into<String>) -> Error {
        Error::Invalid { line, reason: reason.into() }
    }
}

/// Truncates a text to one short line for quoting in a message.
fn excerpt(text: &str) -> String {
    const CHARACTERS_MAX: usize = 60;
    let shown: String = text.chars().take(CHARACTERS_MAX).collect();
    let more = if shown.len() < text.len() { "..." } else { "" };
    shown.replace(char::is_control, " ") + more
}
