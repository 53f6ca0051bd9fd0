//! The plan tree: what is read, level by level, and where it goes in the response.

use super::aggregate::{AggregateField, AggregateNode, AggregateSlot, GroupField};
use super::cached_select::CachedSelect;
use super::call::{CallPlan, CallSlot};
use super::change::{ChangePlan, ChangesSlot, HistorySlot};
use super::kv::{KvPlan, KvSlot};
use super::template::Template;
use super::variables::Variables;
use crate::catalog::Scalar;
use crate::filter::{Derivation, Filter, ListOrder};
use crate::query::read::merge::Combination;
use crate::query::{Outputs, RelationPath};
use crate::{ApiError, Code, Input, scalar};
use std::ops::Range;
use std::time::Duration;
use vivarium_storage::{CollectionId, FieldId, IndexId, Value};

/// One planned operation, ready for its variables to be bound.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) mutation: bool,
    pub(crate) subscription: bool,
    /// Its only root field, apart from `__typename`, has `@action`.
    pub(crate) is_action: bool,
    pub(crate) roots: Vec<Selected<Root>>,
    /// The arguments that remain to be bound. Nodes refer to them by index.
    pub(crate) slots: Vec<Slot>,
    /// Unique indexes that lead from records to the ones that refer to them.
    pub(crate) followed: Vec<IndexId>,
    /// `@consistency`; `None` for a strong read.
    pub(crate) consistency: Option<Freshness>,
    /// `@idempotent(key:)`.
    pub(crate) idempotency: Option<Template>,
    /// `@preview`.
    pub(crate) is_preview: bool,
    /// `@withoutTriggers`.
    pub(crate) skips_triggers: bool,
    /// The selections of `__schema` and `__type`.
    pub(crate) introspection: Vec<apollo_compiler::Node<apollo_compiler::executable::Field>>,
    /// It has `me`, or `"$user.id"` in an argument.
    pub(crate) names_user: bool,
    /// The selections of `_service`, by response key. Their roots are resolved like introspection.
    pub(crate) services: Vec<(String, Vec<Selected<ServiceField>>)>,
    /// It has an `xHistory` or a `restoreXs` field.
    pub(crate) reads_past: bool,
    /// The slots within `xHistory` fields, to which the rules for historical reads apply.
    pub(crate) past_slots: Vec<Range<usize>>,
}

vivarium_storage::thread_safe! {
    Plan: mutation, subscription, is_action, roots, slots, followed, consistency, idempotency, is_preview,
    skips_triggers, introspection, names_user, services, reads_past, past_slots,
}

impl Plan {
    /// Whether a root field is a function.
    pub(crate) fn calls_function(&self) -> bool {
        self.roots.iter().any(|root| matches!(root.kind, Root::Function(_)))
    }

    /// The root field with `@action`.
    pub(crate) fn action(&self) -> Option<(&Selected<Root>, &CallPlan)> {
        super::call::action_among(&self.roots)
    }
}

/// A field of federation's `_Service`.
#[derive(Debug)]
pub(crate) enum ServiceField {
    Typename,
    Sdl,
}

/// The arguments of `@consistency`.
#[derive(Debug)]
pub(crate) struct Freshness {
    /// A value of `ConsistencyLevel`.
    pub(crate) level: Template,
    /// The maximum age of a stale read; unbounded if absent.
    pub(crate) age_max: Option<Template>,
}

impl Freshness {
    /// The value of `maxStaleness`. Only a stale read has one.
    ///
    /// # Errors
    /// `BAD_USER_INPUT`.
    pub(crate) fn age_max(&self, variables: &Variables) -> Result<Option<Duration>, ApiError> {
        let is_stale = matches!(self.level.bind(variables).as_deref(), Some(Input::Enum(level)) if level == "STALE");
        match self.age_max.as_ref().filter(|_| is_stale).and_then(|template| template.bind(variables)).as_deref() {
            None | Some(Input::Null) => Ok(None),
            Some(input) => match scalar::coerce(Scalar::Duration, None, input) {
                Ok(Value::Duration(micros)) if micros >= 0 => Ok(Some(Duration::from_micros(micros.unsigned_abs()))),
                Ok(_) => Err(ApiError::new(Code::BadUserInput, "maxStaleness cannot be negative.")),
                Err(reason) => Err(ApiError::new(Code::BadUserInput, reason)),
            },
        }
    }
}

/// A field of the response.
#[derive(Debug)]
pub(crate) struct Selected<T> {
    /// The response key.
    pub(crate) key: Box<str>,
    /// The key as JSON with its colon, preceded by a comma unless it is the first.
    pub(crate) prefix: Box<[u8]>,
    pub(crate) location: (u32, u32),
    pub(crate) kind: T,
}

impl<T> Selected<T> {
    /// The field with index `at` among its siblings.
    pub(crate) fn new(key: &str, at: usize, location: (u32, u32), kind: T) -> Selected<T> {
        let mut prefix = Vec::with_capacity(key.len() + 4);
        if at > 0 {
            prefix.push(b',');
        }
        crate::scalar::write_string(key, &mut prefix);
        prefix.push(b':');
        Selected { key: key.into(), prefix: prefix.into_boxed_slice(), location, kind }
    }
}

/// Arguments that are bound before execution.
#[derive(Debug)]
pub(crate) enum Slot {
    List(Box<ListSlot>),
    /// An aggregate over the records of a connection.
    Aggregate(Box<AggregateSlot>),
    /// One selection of the records of the groups in another slot, which has its arguments. It counts for the cost.
    GroupNodes {
        groups: usize,
        nth: usize,
    },
    /// The same arguments for each member of an interface or union.
    AbstractType(Vec<ListSlot>),
    /// `where:` and `maxAffected:` of a bulk write.
    BulkWrite(Box<BulkWriteSlot>),
    Changes(Box<ChangesSlot>),
    History(Box<HistorySlot>),
    Kv(Box<KvSlot>),
    Call(Box<CallSlot>),
    /// `by:` of one record, and the unique index that it selects, if the document determines it.
    Key {
        collection: CollectionId,
        by: Template,
        index: Option<IndexId>,
    },
    /// `id:` or `ids:` of any records.
    Ids(Template),
    /// `path:` into a JSON field.
    Path(Option<Template>),
    /// `words:` of highlights.
    Words {
        words: Option<Template>,
        location: (u32, u32),
    },
    /// `orderBy:` of an edge that belongs to no list yet.
    Order {
        collection: CollectionId,
        order: Option<Template>,
        location: (u32, u32),
    },
}

/// Arguments of a connection.
#[derive(Debug)]
pub(crate) struct ListSlot {
    pub(crate) collection: CollectionId,
    /// `None` at the root.
    pub(crate) via: Option<RelationPath>,
    /// Set for a computed relation.
    pub(crate) declared: Option<Box<Declared>>,
    /// The slot of the connection that this one is nested in, for the cost of an operation.
    pub(crate) within: Option<usize>,
    pub(crate) name: Box<str>,
    pub(crate) location: (u32, u32),
    pub(crate) filter: Option<Template>,
    pub(crate) search: Option<Template>,
    pub(crate) order: Option<Template>,
    pub(crate) first: Option<Template>,
    pub(crate) last: Option<Template>,
    pub(crate) after: Option<Template>,
    pub(crate) before: Option<Template>,
    pub(crate) offset: Option<Template>,
    /// The slots of its `aggregate` and `groups` fields, in the order of [`ConnectionPlan::aggregates`].
    pub(crate) aggregates: Vec<usize>,
    pub(crate) outputs: Outputs,
    pub(crate) shown: Shown,
    pub(crate) cached: CachedSelect,
}

/// What the selection of a connection shows of its list.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shown {
    /// `nodes` or `edges`.
    pub(crate) records: bool,
    /// `hasNextPage` or `endCursor`: the caller can continue after the page.
    pub(crate) end: bool,
    /// `hasPreviousPage` or `startCursor`: the caller can continue before the page.
    pub(crate) start: bool,
}

/// What the definition of a computed relation adds to the arguments of its list.
#[derive(Debug)]
pub(crate) struct Declared {
    /// Its `where`, unless a route applies that.
    pub(crate) filter: Option<Filter>,
    /// The default order.
    pub(crate) order: ListOrder,
}

/// The targets of a bulk write.
#[derive(Debug)]
pub(crate) struct BulkWriteSlot {
    /// `Update` or `Delete`.
    pub(crate) operation: crate::catalog::AccessOperation,
    pub(crate) collection: CollectionId,
    pub(crate) name: Box<str>,
    pub(crate) location: (u32, u32),
    pub(crate) filter: Template,
    pub(crate) at_most: Option<Template>,
}

/// A root field.
#[derive(Debug)]
pub(crate) enum Root {
    /// `__typename`: JSON.
    Typename(Box<[u8]>),
    /// `__schema` and `__type`.
    Introspection,
    Get {
        slot: usize,
        record: RecordPlan,
    },
    List(ConnectionPlan),
    AbstractType(AbstractTypePlan),
    Node {
        slot: usize,
        variants: Vec<RecordPlan>,
    },
    Nodes {
        slot: usize,
        variants: Vec<RecordPlan>,
    },
    Write(Box<WritePlan>),
    /// A change stream, which is the only root of its plan.
    Changes(ChangePlan),
    History(ChangePlan),
    Kv(KvPlan),
    Function(Box<CallPlan>),
}

/// A selection over records of one collection.
#[derive(Debug)]
pub(crate) struct RecordPlan {
    pub(crate) collection: CollectionId,
    pub(crate) fields: Vec<Selected<RecordField>>,
    /// What is read next, for all records at once.
    pub(crate) children: Vec<ChildPlan>,
}

/// A field of a record or of an embedded value.
#[derive(Debug)]
pub(crate) enum RecordField {
    Typename(Box<[u8]>),
    Id,
    Leaf {
        field: FieldId,
        leaf: Leaf,
        required: bool,
    },
    /// A list of scalars or enums.
    Leaves {
        field: FieldId,
        leaf: Leaf,
        required: bool,
        element_required: bool,
    },
    /// A part of a JSON field.
    Json {
        field: FieldId,
        slot: usize,
        required: bool,
    },
    Embedded {
        field: FieldId,
        fields: Vec<Selected<RecordField>>,
        required: bool,
    },
    Elements {
        field: FieldId,
        fields: Vec<Selected<RecordField>>,
        required: bool,
        element_required: bool,
    },
    /// A reference: an index into [`RecordPlan::children`] of the record that it is in.
    ToOne {
        field: FieldId,
        child: usize,
        required: bool,
    },
    /// The record that refers to this one.
    OneToOne {
        child: usize,
        required: bool,
    },
    Connection {
        child: usize,
    },
    /// A computed relation to one record.
    First {
        child: usize,
        required: bool,
    },
    /// A value that is computed from other records.
    Derived {
        child: usize,
        leaf: Leaf,
        required: bool,
    },
    Meta(Vec<Selected<MetaField>>),
}

/// How a value is serialized.
#[derive(Debug)]
pub(crate) enum Leaf {
    Scalar(Scalar),
    /// Each number with its name as JSON, ascending.
    Enum(Vec<(i64, Box<[u8]>)>),
    /// The `url` of a file, which names the version in an answer about the past.
    FileUrl,
}

/// A field of `_meta`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MetaField {
    Typename,
    Version,
    ReadVersion,
    CreatedAt,
    UpdatedAt,
}

/// A further batch of reads.
#[derive(Debug)]
pub(crate) enum ChildPlan {
    /// The records that a reference in the document leads to.
    Reference {
        path: Vec<FieldId>,
        record: RecordPlan,
    },
    /// The records whose unique reference leads here.
    OneToOne {
        index: IndexId,
        record: RecordPlan,
    },
    Connection(ConnectionPlan),
    /// A computed relation to one record, or to several collections.
    Merged(AbstractTypePlan, Combination),
    Derived(Box<Derivation>),
}

/// A page of records, or one for each parent.
#[derive(Debug)]
pub(crate) struct ConnectionPlan {
    pub(crate) slot: usize,
    pub(crate) collection: CollectionId,
    pub(crate) outputs: Outputs,
    pub(crate) fields: Vec<Selected<ConnectionField>>,
    /// Each selection of nodes is a view of the same records.
    pub(crate) views: Vec<RecordPlan>,
    pub(crate) aggregates: Vec<AggregateNode>,
}

/// A page of records of several collections.
#[derive(Debug)]
pub(crate) struct AbstractTypePlan {
    pub(crate) slot: usize,
    pub(crate) members: Vec<CollectionId>,
    pub(crate) outputs: Outputs,
    pub(crate) fields: Vec<Selected<ConnectionField>>,
    /// Each selection of nodes, for each member.
    pub(crate) views: Vec<Vec<RecordPlan>>,
}

/// A field of a connection.
#[derive(Debug)]
pub(crate) enum ConnectionField {
    Typename(Box<[u8]>),
    Nodes { view: usize },
    Edges(Vec<Selected<EdgeField>>),
    PageInfo(Vec<Selected<PageInfoField>>),
    TotalCount,
    Corrections(Vec<Selected<CorrectionField>>),
    Aggregate { aggregate: usize, fields: Vec<Selected<AggregateField>> },
    Groups { aggregate: usize, fields: Vec<Selected<GroupField>> },
    GroupCount { aggregate: usize },
}

/// A field of an edge.
#[derive(Debug)]
pub(crate) enum EdgeField {
    /// Read from the sort key, as the cursor is.
    Distance,
    Typename(Box<[u8]>),
    Cursor,
    Node {
        view: usize,
    },
    /// Null outside a `reach`.
    Depth,
    /// Null without a search.
    Score,
    /// Empty without a search.
    Highlights {
        slot: usize,
        fields: Vec<Selected<HighlightField>>,
    },
}

/// A field of a correction.
#[derive(Debug)]
pub(crate) enum CorrectionField {
    Typename(Box<[u8]>),
    Word,
    To,
}

/// A field of a highlight.
#[derive(Debug)]
pub(crate) enum HighlightField {
    Typename(Box<[u8]>),
    Field,
    Parts(Vec<Selected<PartField>>),
}

/// A field of a part of a highlight.
#[derive(Debug)]
pub(crate) enum PartField {
    Typename(Box<[u8]>),
    Text,
    Match,
}

/// A field of `pageInfo`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PageInfoField {
    Typename,
    HasNextPage,
    HasPreviousPage,
    StartCursor,
    EndCursor,
}

/// A root field of a mutation.
#[derive(Debug)]
pub(crate) struct WritePlan {
    pub(crate) collection: CollectionId,
    pub(crate) action: Action,
    pub(crate) data: Option<Template>,
    pub(crate) edits: EditTemplates,
    /// `onConflict` of a bulk create.
    pub(crate) conflict: Option<Template>,
    pub(crate) by: Option<Template>,
    pub(crate) condition: Option<Template>,
    pub(crate) version: Option<Template>,
    pub(crate) since: Option<Template>,
    /// `ids` and `version` of a restore.
    pub(crate) restore: Option<(Template, Template)>,
    /// `ids` of an erasure.
    pub(crate) erased: Option<Template>,
    /// The slot of a bulk write's targets.
    pub(crate) bulk_targets: Option<usize>,
    pub(crate) payload: Vec<Selected<PayloadField>>,
}

/// The edits of an update other than setting fields.
#[derive(Debug)]
pub(crate) struct EditTemplates {
    /// What an upsert sets on an existing record.
    pub(crate) update: Option<Template>,
    pub(crate) increment: Option<Template>,
    pub(crate) multiply: Option<Template>,
    pub(crate) push: Option<Template>,
    pub(crate) pull: Option<Template>,
    pub(crate) merge: Option<Template>,
}

/// The action of a mutation's root field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Create,
    CreateMany,
    Update,
    UpdateMany,
    Upsert,
    Delete,
    DeleteMany,
    Restore,
    Erase,
}

/// A field of a payload.
#[derive(Debug)]
pub(crate) enum PayloadField {
    Typename(Box<[u8]>),
    Record(RecordPlan),
    Records(RecordPlan),
    Edge {
        fields: Vec<Selected<EdgeField>>,
        views: Vec<RecordPlan>,
        /// The slot of the order that its cursor refers to.
        order: usize,
    },
    AffectedCount,
    /// An upsert has created the record.
    Created,
    DeletedId,
    DeletedIds,
    Commit(Vec<Selected<CommitField>>),
    Query(Vec<Selected<Root>>),
}

/// A field of `commit`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CommitField {
    Typename,
    Version,
    Time,
}
