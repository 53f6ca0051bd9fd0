//! Writing files: from an upload to the members in a record, and from a change of those to the chunks.
//!
//! Invariant: whatever writes a revision with another file has offered its bytes to the working set.

use super::Origin;
use super::hidden::Hidden;
use super::revision::Revision;
use super::working_set::WorkingSet;
use crate::catalog::{Collection, Field, FileMember};
use crate::file::{Content, FILE_BYTES_MAX, FILES_MAX, File, FileAddress, Upload, Uploads};
use crate::input_path::InputPath;
use crate::{ApiError, Code, PathItem, TransactionError};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{Document, DocumentBuilder, DocumentId, FieldId, Value, Version};

/// The upload that an input gives for a field.
#[derive(Clone, Debug)]
pub(super) struct GivenFile {
    pub(super) field: FieldId,
    pub(super) upload: Upload,
    pub(super) path: Vec<PathItem>,
}

/// A field whose bytes a revision changes.
pub(super) struct FileChange {
    field: FieldId,
    old_size: usize,
    new: Option<File>,
}

/// The files that one mutation has brought, and those that it has written.
#[derive(Clone, Debug)]
pub(crate) struct MutationFiles {
    pub(crate) uploads: Uploads,
    /// `limits.file_bytes_max`.
    pub(crate) bytes_max: usize,
    /// The digest and the size of each.
    written: Vec<(String, usize)>,
}

impl Default for MutationFiles {
    fn default() -> MutationFiles {
        MutationFiles { uploads: Uploads::default(), bytes_max: FILE_BYTES_MAX, written: Vec::new() }
    }
}

impl MutationFiles {
    /// Counts a file against the limits. The error is a sentence.
    fn count(&mut self, file: &File) -> Result<(), String> {
        if self.written.iter().any(|(digest, _)| *digest == file.sha256) {
            return Ok(());
        }
        if self.written.len() == FILES_MAX {
            return Err(format!("One mutation has at most {FILES_MAX} files: send the others in another."));
        }
        if self.written.iter().map(|(_, size)| size).sum::<usize>() + file.size > self.bytes_max {
            return Err(format!(
                "The files of one mutation have at most {} bytes (limits.file_bytes_max).",
                self.bytes_max
            ));
        }
        self.written.push((file.sha256.clone(), file.size));
        Ok(())
    }
}

/// The files that differ between two versions of a record.
pub(super) fn changes(
    collection: &Collection,
    before: Option<Document<'_>>,
    after: Option<Document<'_>>,
) -> Vec<FileChange> {
    let change = |field: &Field| {
        let [old, new] = [before, after].map(|document| File::of(document?.field(field.id)));
        let is_changed = old.as_ref().map(|file| &file.sha256) != new.as_ref().map(|file| &file.sha256);
        is_changed.then(|| FileChange { field: field.id, old_size: old.map_or(0, |file| file.size), new })
    };
    collection.file_fields().filter_map(change).collect()
}

/// The sum of the sizes of a record's files.
fn record_bytes(collection: &Collection, fields: &DocumentBuilder) -> i64 {
    let size = |field: &Field| {
        let Value::Record(members) = fields.get(field.id)? else { return None };
        members.iter().find_map(|member| match member {
            (FileMember::SIZE, Value::Int(size)) => Some(*size),
            _ => None,
        })
    };
    collection.file_fields().filter_map(size).fold(0, i64::saturating_add)
}

impl WorkingSet<'_> {
    /// Sets the fields of a record to their uploads. `stored` is the record that is updated, with what its caller cannot
    /// read of it.
    pub(super) fn set_files(
        &mut self,
        (collection, id): (&Collection, DocumentId),
        given: &[GivenFile],
        stored: Option<(Document<'_>, &Hidden<'_>)>,
        fields: &mut DocumentBuilder,
    ) {
        for GivenFile { field, upload, path } in given {
            let field = collection.field(*field).expect("an upload is for one of the collection's fields");
            let old = stored.and_then(|(document, _)| File::of(document.field(field.id)));
            // Otherwise a caller could confirm its guess of a file that it may not read.
            let is_readable = stored.is_some_and(|(_, hidden)| !field.hidden && !hidden.is_unreadable(field));
            let file = match old {
                Some(old) if is_readable && upload.is(&old) => Some(old),
                old => match self.accept(upload) {
                    Ok(new) => Some(File {
                        url: FileAddress::draw_url((collection, field), id, &new.name, self.runtime),
                        ..new
                    }),
                    Err(sentence) => {
                        let rest = format!(": {sentence}");
                        let failure = InputPath::Root(path).bad_value(&collection.name, &field.name, &rest);
                        self.deferred.refuse(failure.of_field(&field.name));
                        old
                    }
                },
            };
            fields.set(field.id, file.map_or(Value::Null, File::into_value));
        }
        // An import or `undrop` writes a record with all its files in one commit.
        if let Some(last) = given.last().filter(|_| record_bytes(collection, fields) > FILE_BYTES_MAX as i64) {
            let message = format!(
                "The files of one {} have at most {FILE_BYTES_MAX} bytes together: put some into a related collection.",
                collection.name
            );
            self.deferred.refuse(InputPath::Root(&last.path).fail(Code::BadUserInput, message));
        }
    }

    /// Makes bytes available to the revisions that name their digest.
    pub(super) fn offer(&mut self, content: Content) {
        self.offered.insert(content.sha256().to_owned(), content);
    }

    /// Offers the bytes of a revision's new files, from the first of some earlier versions that has them.
    pub(super) async fn offer_earlier(
        &mut self,
        revision: &Revision<'_>,
        versions: &[Version],
    ) -> Result<(), TransactionError> {
        for change in &revision.files {
            let Some(file) = &change.new else { continue };
            let place = (revision.collection.id, revision.id, change.field);
            for version in versions {
                let mut fork = self.view.fork(*version)?;
                if let Some(content) = self.view.through(&mut fork).file(place, file).await? {
                    sometimes("a restore brings a file back");
                    self.offer(content);
                    break;
                }
            }
        }
        Ok(())
    }

    /// The field of a revision whose new bytes were not offered, if any.
    pub(super) fn missing_file<'c>(&self, revision: &Revision<'c>) -> Option<&'c Field> {
        let is_missing =
            |change: &&FileChange| change.new.as_ref().is_some_and(|file| !self.offered.contains_key(&file.sha256));
        revision.collection.field(revision.files.iter().find(is_missing)?.field)
    }

    /// Writes and deletes the chunks of a record's changed files.
    pub(super) fn write_files(
        &mut self,
        collection: &Collection,
        id: DocumentId,
        changes: &[FileChange],
    ) -> Result<(), TransactionError> {
        for FileChange { field, old_size, new } in changes {
            let missing = || {
                ApiError::new(
                    Code::InternalServerError,
                    format!("the bytes of a file of {} are missing", collection.name),
                )
            };
            let content = new.as_ref().map(|file| self.offered.get(&file.sha256).ok_or_else(missing)).transpose()?;
            if new.is_some() && *old_size > 0 {
                sometimes("a file is replaced");
            }
            let old_size = if mutant("file-outlives-its-record") { 0 } else { *old_size };
            self.view.put_file((collection.id, id, *field), old_size, content)?;
        }
        Ok(())
    }

    /// The new file of an upload, whose bytes are offered from now on. The error is a sentence.
    fn accept(&mut self, upload: &Upload) -> Result<File, String> {
        let (file, content) = upload.resolve(&self.deferred.files.uploads)?;
        // The function may have allowed the file for the name and the type that it saw.
        if self.deferred.is_for_function && upload.is_corrected() {
            return Err(format!(
                "A function cannot correct a file: give it the name \"{}\" and the type {}, or send a multipart request.",
                file.name, file.media_type
            ));
        }
        match self.origin {
            Origin::Application => self.deferred.files.count(&file)?,
            // An import makes its commits smaller by itself.
            Origin::Copy => MutationFiles::default().count(&file)?,
        }
        self.offer(content);
        Ok(file)
    }
}
