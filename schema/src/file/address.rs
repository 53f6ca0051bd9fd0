//! The URL of a file: `/files/COLLECTION/ID/FIELD/FILE-ID/NAME`.
//!
//! Only the two ids find the file. The names are for people, so a URL outlives the renaming of its type and its field.

use crate::GlobalId;
use crate::catalog::{Collection, Field};
use crate::percent_encode::percent_encode;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::Runtime;

const ROUTE: &str = "/files/";

/// What identifies a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileAddress {
    pub(crate) record: GlobalId,
    /// Random, and new for each upload.
    file: u128,
}

impl FileAddress {
    /// Reads the part of a path that follows `/files/`.
    pub fn parse(path: &str) -> Option<FileAddress> {
        let [_, record, _, file, _] = Vec::from_iter(path.split('/'))[..] else { return None };
        Some(FileAddress { record: GlobalId::parse(record)?, file: u128::from_str_radix(file, 16).ok()? })
    }

    /// Reads a file's `url`, as it is stored or as a history shows it.
    pub fn of_url(url: &str) -> Option<FileAddress> {
        FileAddress::parse(url.strip_prefix(ROUTE)?)
    }

    /// The URL of a new file.
    pub(crate) fn draw_url(
        (collection, field): (&Collection, &Field),
        id: DocumentId,
        name: &str,
        runtime: &Runtime,
    ) -> String {
        let record = GlobalId { collection: collection.id, document: id };
        let file = u128::from_be_bytes(runtime.random_bytes());
        format!("{ROUTE}{}/{record}/{}/{file:032x}/{}", collection.name, field.name, percent_encode(name.as_bytes()))
    }
}
