//! The key-value fields: their nodes in the plan, and the binding of their arguments to the operations of `crate::kv`.

use super::bind::Binder;
use super::build::{Builder, unplanned};
use super::collect::CollectedField;
use super::paging;
use super::selection::{json_string, location};
use super::template::Template;
use super::tree::{CommitField, Selected, Slot};
use crate::catalog::Scalar;
use crate::error::bad_argument;
use crate::kv::{self, Change, Condition, List, Operation, Write};
use crate::{ApiError, Input, scalar};
use std::time::Duration;
use vivarium_storage::Value;

/// A root field that reads or writes a bucket.
#[derive(Debug)]
pub(crate) struct KvPlan {
    pub(crate) slot: usize,
    pub(crate) fields: Vec<Selected<KvField>>,
    /// It selects `entries` without `hasMore`, so the caller cannot see that a page has ended early.
    pub(crate) is_unpaged: bool,
}

/// A field of an entry, a page or a payload.
#[derive(Debug)]
pub(crate) enum KvField {
    Typename(Box<[u8]>),
    Key,
    Value,
    Version,
    ExpiresAt,
    Entries(Vec<Selected<KvField>>),
    HasMore,
    Entry(Vec<Selected<KvField>>),
    Existed,
    Commit(Vec<Selected<CommitField>>),
}

/// The arguments of a key-value field.
#[derive(Debug)]
pub(crate) struct KvSlot {
    pub(super) location: (u32, u32),
    action: KvAction,
    /// An object with a member for each argument.
    pub(super) arguments: Template,
    /// The response key of a `kvs` that selects `entries` without `hasMore`.
    pub(super) unpaged: Option<Box<str>>,
}

#[derive(Clone, Copy, Debug)]
enum KvAction {
    Get,
    List,
    Put,
    Increment,
    Delete,
}

/// An operation on a bucket.
#[derive(Debug)]
pub(crate) struct BoundKv {
    pub(crate) bucket: String,
    pub(crate) operation: Operation,
}

impl BoundKv {
    /// The most entries in its result.
    pub(super) fn entries_max(&self) -> usize {
        if let Operation::List(list) = &self.operation { list.first.min(kv::PAGE_MAX) } else { 1 }
    }
}

impl<'d> Builder<'d> {
    /// A root field that belongs to no declared type.
    pub(super) fn kv(&mut self, field: &CollectedField<'d>) -> Result<KvPlan, ApiError> {
        let action = match field.name() {
            "kv" => KvAction::Get,
            "kvs" => KvAction::List,
            "putKv" => KvAction::Put,
            "incrementKv" => KvAction::Increment,
            "deleteKv" => KvAction::Delete,
            _ => return Err(unplanned(field.field())),
        };
        let names = field.field().definition.arguments.iter().map(|argument| argument.name.as_str());
        let arguments = names.filter_map(|name| Some((name.to_owned(), self.argument(field.field(), name)?))).collect();
        let arguments = Template::Object(arguments);
        let fields = self.kv_fields(field)?;
        let is_unpaged = fields.iter().any(|it| matches!(it.kind, KvField::Entries(_)))
            && !fields.iter().any(|it| matches!(it.kind, KvField::HasMore));
        let unpaged = is_unpaged.then(|| field.key.into());
        let slot = KvSlot { location: location(self.lines, field), action, arguments, unpaged };
        Ok(KvPlan { slot: self.slot(Slot::Kv(Box::new(slot))), fields, is_unpaged })
    }

    fn kv_fields(&mut self, field: &CollectedField<'d>) -> Result<Vec<Selected<KvField>>, ApiError> {
        self.object(field, |builder, member| {
            Ok(match member.name() {
                "__typename" => KvField::Typename(json_string(field.type_name())),
                "key" => KvField::Key,
                "value" => KvField::Value,
                "version" => KvField::Version,
                "expiresAt" => KvField::ExpiresAt,
                "entries" => KvField::Entries(builder.kv_fields(member)?),
                "hasMore" => KvField::HasMore,
                "entry" => KvField::Entry(builder.kv_fields(member)?),
                "existed" => KvField::Existed,
                "commit" => KvField::Commit(builder.commit(member)?),
                _ => return Err(unplanned(member.field())),
            })
        })
    }
}

impl Binder<'_> {
    pub(super) fn kv(&self, KvSlot { action, arguments, unpaged, .. }: &KvSlot) -> Result<BoundKv, ApiError> {
        let text = |name: &str| match self.value(arguments.field(name)).as_deref() {
            Some(Input::String(text)) => Some(text.clone()),
            _ => None,
        };
        let (bucket, key) = (text("bucket").unwrap_or_default(), text("key").unwrap_or_default());
        kv::check_bucket(&bucket)?;
        let change = match action {
            KvAction::Get => return Ok(BoundKv { bucket, operation: Operation::Get { key } }),
            KvAction::List => {
                let first = paging::number("first", arguments.field("first"), self.variables)?;
                let default = if unpaged.is_some() { kv::PAGE_MAX } else { kv::PAGE_DEFAULT };
                let first = first.and_then(|first| usize::try_from(first).ok()).unwrap_or(default);
                let list = List { prefix: text("prefix").unwrap_or_default(), after: text("after"), first };
                return Ok(BoundKv { bucket, operation: Operation::List(list) });
            }
            KvAction::Put => {
                let value = self.required(arguments.field("value"), "value")?;
                let value = scalar::json_text(&value).map_err(|reason| bad_argument("value", &reason))?;
                Change::Put { value, ttl: self.kv_ttl(arguments)? }
            }
            KvAction::Increment => {
                let by = self.required(arguments.field("by"), "by")?;
                let by = scalar::coerce(Scalar::BigInt, None, &by).map_err(|reason| bad_argument("by", &reason))?;
                let Value::Int(by) = by else { unreachable!("a BigInt is stored as an integer") };
                Change::Increment { by, ttl: self.kv_ttl(arguments)? }
            }
            KvAction::Delete => Change::Delete,
        };
        Ok(BoundKv {
            bucket,
            operation: Operation::Write(Write { key, change, condition: self.kv_condition(arguments)? }),
        })
    }

    fn kv_ttl(&self, arguments: &Template) -> Result<Option<Duration>, ApiError> {
        match self.value(arguments.field("ttl")).as_deref().map(Input::source) {
            None => Ok(None),
            Some(Input::String(text)) => kv::parse_ttl(text).map(Some),
            Some(_) => Err(bad_argument("ttl", "A ttl is a string like \"PT30M\".")),
        }
    }

    fn kv_condition(&self, arguments: &Template) -> Result<Condition, ApiError> {
        let if_absent = self.value(arguments.field("ifAbsent")).as_deref() == Some(&Input::Bool(true));
        match (self.version(arguments.field("ifVersion"), "ifVersion")?, if_absent) {
            (Some(_), true) => Err(bad_argument("ifAbsent", "Give ifAbsent or ifVersion, not both.")),
            (Some(version), false) => Ok(Condition::Version(version)),
            (None, true) => Ok(Condition::Absent),
            (None, false) => Ok(Condition::Always),
        }
    }
}
