//! Versions and times of commits as JSON. Those of the transaction's own commit are placeholders until it is made.

use super::json::{JsonWriter, Placeholder, Written};
use crate::plan::tree::{CommitField, MetaField, Selected};
use crate::scalar;
use crate::view::{Record, UNCOMMITTED};
use vivarium_storage::{Version, runtime};

impl JsonWriter<'_> {
    pub(super) fn commit(&mut self, fields: &[Selected<CommitField>], version: Version) -> Written {
        self.object(fields, |out, _, field| match field.kind {
            CommitField::Typename => out.raw(b"\"Commit\""),
            CommitField::Version => out.commit_version(version),
            CommitField::Time => out.commit_time(version),
        })
    }

    pub(super) fn meta(&mut self, fields: &[Selected<MetaField>], record: &Record) -> Written {
        let version = record.version();
        let created = record.document().created().unwrap_or(version);
        self.object(fields, |out, _, field| match field.kind {
            MetaField::Typename => out.raw(b"\"RecordMeta\""),
            MetaField::Version => out.commit_version(version),
            MetaField::ReadVersion => out.commit_version(out.shown),
            MetaField::CreatedAt => out.commit_time(created),
            MetaField::UpdatedAt => out.commit_time(version),
        })
    }

    /// Writes a version, or a placeholder for that of this transaction's commit.
    pub(super) fn commit_version(&mut self, version: Version) -> Written {
        self.answer.data.push(b'"');
        if version == UNCOMMITTED {
            self.answer.patches.push((self.answer.data.len(), Placeholder::Version));
        } else {
            scalar::write_version(version, &mut self.answer.data);
        }
        self.answer.data.push(b'"');
        Ok(())
    }

    /// Writes a version's time, or a placeholder for that of this transaction's commit.
    pub(super) fn commit_time(&mut self, version: Version) -> Written {
        self.answer.data.push(b'"');
        if version == UNCOMMITTED {
            self.answer.patches.push((self.answer.data.len(), Placeholder::Time));
        } else {
            scalar::write_date_time(runtime::micros(version), &mut self.answer.data);
        }
        self.answer.data.push(b'"');
        Ok(())
    }
}
