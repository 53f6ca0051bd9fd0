//! Files: what a caller uploads, what a record says of one, and its bytes as chunks beside the record.
//!
//! Invariant: a record has the members of a file exactly when the store has its chunks (docs/decisions/api.md#files).

mod address;
mod arguments;
pub(crate) mod chunks;
mod media_type;
mod name;
mod upload;

pub use address::FileAddress;
pub(crate) use arguments::correct_uploads;
pub use media_type::is_inline;
pub(crate) use upload::Upload;
pub use upload::{Content, Uploads};

use crate::catalog::FileMember;
use vivarium_storage::{Value, ValueRef};

/// The most that `limits.file_bytes_max` can be: a commit has 16 MiB.
pub const FILE_BYTES_MAX: usize = 15 << 20;
/// The files of one mutation.
pub const FILES_MAX: usize = 20;

/// What a record says of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct File {
    /// The path of its download.
    pub url: String,
    /// The name that it was uploaded with.
    pub name: String,
    /// Its media type, without parameters.
    pub media_type: String,
    /// The number of its bytes.
    pub size: usize,
    /// Their digest, in hexadecimal.
    pub sha256: String,
}

impl File {
    /// The value of a field of the type `File`; `None` for null.
    pub(crate) fn of(value: ValueRef<'_>) -> Option<File> {
        let ValueRef::Record(members) = value else { return None };
        let text = |member| match members.field(member) {
            ValueRef::String(text) => Some(text.to_owned()),
            _ => None,
        };
        let ValueRef::Int(size) = members.field(FileMember::SIZE) else { return None };
        Some(File {
            url: text(FileMember::URL)?,
            name: text(FileMember::NAME)?,
            media_type: text(FileMember::TYPE)?,
            size: usize::try_from(size).ok().filter(|size| *size <= FILE_BYTES_MAX)?,
            sha256: text(FileMember::SHA256)?,
        })
    }

    pub(crate) fn into_value(self) -> Value {
        Value::Record(vec![
            (FileMember::URL, Value::String(self.url)),
            (FileMember::NAME, Value::String(self.name)),
            (FileMember::TYPE, Value::String(self.media_type)),
            (FileMember::SIZE, Value::Int(i64::try_from(self.size).unwrap_or(i64::MAX))),
            (FileMember::SHA256, Value::String(self.sha256)),
        ])
    }
}
