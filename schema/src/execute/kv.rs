//! The key-value fields: runs their operations in the request's transaction, and writes the outcomes as JSON.

use super::json::{JsonWriter, Written};
use super::level::Resolver;
use super::mutation::MutationAttempt;
use crate::catalog::Scalar;
use crate::kv::{self, Entry, Operation, Outcome};
use crate::plan::kv::{BoundKv, KvField, KvPlan};
use crate::plan::tree::Selected;
use crate::view::UNCOMMITTED;
use crate::{ApiError, Code, TransactionError, scalar};
use vivarium_storage::ValueRef;

impl Resolver<'_> {
    pub(super) async fn kv(&mut self, plan: &KvPlan) -> Result<Outcome, TransactionError> {
        let BoundKv { bucket, operation } = self.bound.kv(plan.slot);
        let bytes = |entries: &[Entry]| {
            entries.iter().map(|entry| size_of_val(entry) + entry.key.len() + entry.value.len()).sum()
        };
        match operation {
            Operation::Get { key } => {
                self.bound.count(1.0)?;
                let entry = kv::get(&mut self.reader.view, bucket, key).await?;
                self.reader.memory.keep_bytes(bytes(entry.as_slice()))?;
                Ok(Outcome::Entry(entry))
            }
            Operation::List(list) => {
                let page = kv::list(&mut self.reader.view, bucket, list).await?;
                if plan.is_unpaged && page.has_more {
                    if page.entries.len() < list.first {
                        let message = "The values of the entries are too large for one page. Select hasMore, and continue \
                                       with after.";
                        return Err(ApiError::new(Code::PageTooLarge, message).into());
                    }
                    self.bound.check_whole(plan.slot, [page.entries.len() + 1])?;
                }
                self.bound.count(page.entries.len() as f64)?;
                self.reader.memory.keep_bytes(bytes(&page.entries))?;
                Ok(Outcome::Page(page))
            }
            Operation::Write(_) => unreachable!("Query has no field that writes"),
        }
    }
}

impl MutationAttempt<'_> {
    pub(super) async fn kv(&mut self, plan: &KvPlan, out: &mut JsonWriter<'_>) -> Result<Written, TransactionError> {
        let BoundKv { bucket, operation: Operation::Write(write) } = self.bound.kv(plan.slot) else {
            unreachable!("every field of Mutation writes")
        };
        self.bound.count(1.0)?;
        let written = kv::write(&mut self.view, bucket, write, self.now_micros).await?;
        Ok(out.kv(plan, &Outcome::Written(written)))
    }
}

impl JsonWriter<'_> {
    pub(super) fn kv(&mut self, plan: &KvPlan, outcome: &Outcome) -> Written {
        if let Outcome::Entry(entry) = outcome {
            return self.kv_entry(&plan.fields, entry.as_ref());
        }
        self.object(&plan.fields, |out, _, field| match (&field.kind, outcome) {
            (KvField::Typename(name), _) => out.raw(name),
            (KvField::Entries(fields), Outcome::Page(page)) => {
                out.list(page.entries.iter(), |out, entry| out.kv_entry(fields, Some(entry)))
            }
            (KvField::HasMore, Outcome::Page(page)) => out.boolean(page.has_more),
            (KvField::Entry(fields), Outcome::Written(written)) => out.kv_entry(fields, written.entry.as_ref()),
            (KvField::Existed, Outcome::Written(written)) => out.boolean(written.existed),
            (KvField::Commit(fields), _) => out.commit(fields, UNCOMMITTED),
            _ => unreachable!("the selection is valid for its type"),
        })
    }

    fn kv_entry(&mut self, fields: &[Selected<KvField>], entry: Option<&Entry>) -> Written {
        let Some(entry) = entry else { return self.null() };
        self.object(fields, |out, _, field| {
            match &field.kind {
                KvField::Typename(name) => out.raw(name)?,
                KvField::Key => scalar::write_string(&entry.key, &mut out.answer.data),
                KvField::Value => entry.write_value(&mut out.answer.data),
                KvField::Version => out.commit_version(entry.version)?,
                KvField::ExpiresAt => scalar::write_json(
                    Scalar::DateTime,
                    entry.expires_at.map_or(ValueRef::Null, ValueRef::DateTime),
                    &mut out.answer.data,
                ),
                _ => unreachable!("the selection is valid for its type"),
            }
            out.check_size()
        })
    }
}
