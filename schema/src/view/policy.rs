//! A policy: the rules that apply to one caller, compiled to filters with its values. Admins have none.
//!
//! Invariant: a rule that cannot be compiled with these values is skipped, and so allows nothing.

use super::outline::{Outline, Outlines};
use super::{Audience, Sharing, StandIn};
use crate::Input;
use crate::access::{Arguments, Coverage, Roles, substitute};
use crate::catalog::{AccessOperation, Catalog, Collection, Field, Rule};
use crate::filter::{Filter, Serial};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// What the roles and the map of the arguments take, roughly.
const CALLER_BYTES: usize = 1 << 10;

/// What one caller may do under one catalog.
#[derive(Debug)]
pub struct Policy {
    catalog: Arc<Catalog>,
    roles: Roles,
    arguments: Arc<Arguments>,
    /// Identifies the results that depend on these rules.
    pub(super) serial: Serial,
    /// Refusals name the rule that failed.
    pub(crate) diagnostics: bool,
    /// Who learns why a write is rejected, with the values of hidden records.
    pub(crate) audience: Option<Audience>,
    /// The id of a caller that is signing up. It may set its login regardless of that field's rules.
    pub(crate) signs_up: Option<DocumentId>,
    /// Whether the caller has proved a new address. The fields that this sets are exempt from their own rules.
    pub(crate) changes_login: bool,
    /// The count of the cache that keeps it. It adds the memory of the rules that it compiles.
    pub(crate) cache_bytes: Option<Arc<AtomicUsize>>,
    /// In the order of the catalog's collections, each compiled on first use.
    collections: Vec<OnceLock<Box<CollectionPolicy>>>,
    /// Reading needs `HISTORY` as well as `READ`.
    is_past: bool,
    past: OnceLock<Box<Policy>>,
    /// Set if it serves many callers. It then has no `arguments`, and only the rules for reading the present.
    stand_in: Option<Box<StandIn>>,
}

/// The compiled rules of one collection.
#[derive(Debug)]
pub(crate) struct CollectionPolicy {
    pub(crate) rules: Vec<BoundRule>,
    /// The fields that have rules.
    pub(crate) fields: Vec<(FieldId, Vec<BoundRule>)>,
    /// No rule lets the caller read the collection.
    is_closed: bool,
    /// The visible records; `None` for all.
    pub(super) read: Option<Arc<Filter>>,
    /// `read` has questions.
    pub(super) asks: bool,
    update: Option<Arc<Filter>>,
    delete: Option<Arc<Filter>>,
    subscribe: Option<Arc<Filter>>,
    /// Fields that are null except on the records that match.
    pub(super) masks: Vec<(FieldId, Arc<Filter>)>,
    /// An estimate of its memory.
    bytes: usize,
}

/// A rule with the caller's values filled in.
#[derive(Debug)]
pub(crate) struct BoundRule {
    /// Its position among the rules of its type or field, from 1.
    pub(crate) number: usize,
    /// The field that has it; `None` for a rule of the type.
    pub(crate) field: Option<FieldId>,
    pub(crate) operations: Vec<AccessOperation>,
    pub(crate) filter: Option<BoundCondition>,
    pub(crate) check: Option<BoundCondition>,
}

/// A `where` or a `check`.
#[derive(Debug)]
pub(crate) struct BoundCondition {
    pub(crate) filter: Arc<Filter>,
    /// What it was compiled from, for diagnostics.
    pub(crate) source: Input,
}

impl Policy {
    pub(crate) fn new(catalog: Arc<Catalog>, roles: Roles, arguments: impl Into<Arc<Arguments>>) -> Policy {
        let collections = catalog.collections.iter().map(|_| OnceLock::new()).collect();
        Policy {
            catalog,
            roles,
            arguments: arguments.into(),
            serial: Serial::default(),
            diagnostics: false,
            audience: None,
            signs_up: None,
            changes_login: false,
            cache_bytes: None,
            collections,
            is_past: false,
            past: OnceLock::new(),
            stand_in: None,
        }
    }

    /// A policy that reads like this one, and notes what its results depend on.
    pub(crate) fn shared(self: &Arc<Policy>, sharing: Sharing) -> Policy {
        let policy = Policy::new(self.catalog.clone(), self.roles.clone(), Arguments::default());
        Policy {
            diagnostics: self.diagnostics,
            stand_in: Some(Box::new(StandIn::new(self.clone(), sharing))),
            ..policy
        }
    }

    /// The notes of a policy that came from [`Policy::shared`].
    pub(crate) fn stand_in(&self) -> Option<&StandIn> {
        self.stand_in.as_deref()
    }

    /// The same caller's policy for older versions.
    pub(crate) fn past(&self) -> &Policy {
        self.needs_caller();
        if self.is_past {
            return self;
        }
        self.past.get_or_init(|| {
            let policy = Policy::new(self.catalog.clone(), self.roles.clone(), self.arguments.clone());
            self.count(policy.bytes());
            let cache_bytes = self.cache_bytes.clone();
            Box::new(Policy { diagnostics: self.diagnostics, cache_bytes, is_past: true, ..policy })
        })
    }

    /// An estimate of the memory that it keeps, with the rules that are compiled so far.
    pub(crate) fn bytes(&self) -> usize {
        let own =
            size_of::<Policy>() + CALLER_BYTES + self.arguments.bytes() + size_of_val(self.collections.as_slice());
        let compiled: usize = self.collections.iter().filter_map(OnceLock::get).map(|each| each.bytes).sum();
        let past = self.past.get().map_or(0, |past| past.bytes());
        own + compiled + past + self.stand_in.as_ref().map_or(0, |stand_in| stand_in.caller.bytes())
    }

    /// Whether the caller has a role that the rule is for.
    pub(crate) fn applies(&self, rule: &Rule) -> bool {
        self.roles.applies(rule)
    }

    pub(super) fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    pub(crate) fn arguments(&self) -> &Arguments {
        self.needs_caller();
        &self.arguments
    }

    pub(crate) fn of(&self, collection: CollectionId) -> &CollectionPolicy {
        let declared = &self.catalog.collections;
        let at =
            declared.binary_search_by_key(&collection, |each| each.id).expect("a policy is used with its own catalog");
        if let Some(compiled) = self.collections[at].get() {
            return compiled;
        }
        // Compiling charges the meter, which may wait, so the caller's other requests must not wait for it.
        let mut compiled = Box::new(match &self.stand_in {
            Some(stand_in) => self.compile_outlines(&declared[at], stand_in.outlines(collection)),
            None => self.compile(&declared[at]),
        });
        compiled.bytes = compiled.estimate_bytes();
        self.count(compiled.bytes);
        self.collections[at].get_or_init(|| compiled)
    }

    /// The records that may be read, updated, deleted or streamed; `None` for all.
    pub(crate) fn filter(&self, collection: CollectionId, operation: AccessOperation) -> Option<&Filter> {
        if operation != AccessOperation::Read {
            self.needs_caller();
        }
        let compiled = self.of(collection);
        match operation {
            AccessOperation::Read => compiled.read.as_deref(),
            AccessOperation::Update => compiled.update.as_deref(),
            AccessOperation::Delete => compiled.delete.as_deref(),
            AccessOperation::Subscribe => compiled.subscribe.as_deref(),
            other => unreachable!("{other:?} selects no existing records"),
        }
    }

    /// The conditions that decide which records of the collection, and which of their fields, are visible.
    pub(crate) fn read_conditions(&self, collection: CollectionId) -> impl Iterator<Item = &Filter> {
        let compiled = self.of(collection);
        compiled.read.iter().chain(compiled.masks.iter().map(|(_, filter)| filter)).map(Arc::as_ref)
    }

    /// Whether some records of the collection may be hidden.
    pub(crate) fn hides(&self, collection: CollectionId) -> bool {
        self.of(collection).read.is_some()
    }

    /// Whether no rule at all lets the caller read the collection.
    pub(crate) fn hides_all(&self, collection: CollectionId) -> bool {
        self.of(collection).is_closed
    }

    /// Whether this is the policy for older versions, and no rule opens those of the collection.
    pub(super) fn hides_past(&self, collection: CollectionId) -> bool {
        self.is_past && !self.allows(collection, AccessOperation::History)
    }

    /// Whether a rule allows the operation, on at least some records.
    pub(crate) fn allows(&self, collection: CollectionId, operation: AccessOperation) -> bool {
        self.needs_caller();
        self.of(collection).rules.iter().any(|rule| rule.operations.contains(&operation))
    }

    /// Whether the field is readable on every visible record.
    pub(crate) fn shows(&self, collection: &Collection, field: &Field) -> bool {
        !self.hides_all(collection.id) && self.roles.reads(&self.catalog, field) == Coverage::All
    }

    /// On which of the visible records the field can be read.
    pub(crate) fn reads(&self, field: &Field) -> Coverage {
        self.roles.reads(&self.catalog, field)
    }

    /// Whether a create or an update may set the field, subject to the conditions of its rules.
    pub(crate) fn writes(&self, collection: &Collection, field: &Field, operation: AccessOperation) -> bool {
        self.roles.sets(&self.catalog, collection, field, operation)
    }

    /// Whether the caller's API has the field, so that errors may name it.
    pub(crate) fn names(&self, collection: &Collection, field: &Field) -> bool {
        let allows = |operation| self.roles.coverage(&collection.rules, operation) != Coverage::None;
        let writes = |operation| allows(operation) && self.writes(collection, field, operation);
        let reads = !field.hidden && self.roles.reads(&self.catalog, field) != Coverage::None;
        allows(AccessOperation::Read) && (reads || writes(AccessOperation::Update)) || writes(AccessOperation::Create)
    }

    /// Precedes every answer that a stand-in cannot give.
    fn needs_caller(&self) {
        if let Some(stand_in) = &self.stand_in {
            stand_in.give_up();
        }
    }

    fn count(&self, bytes: usize) {
        if let Some(cache_bytes) = &self.cache_bytes {
            cache_bytes.fetch_add(bytes, Relaxed);
        }
    }

    fn compile_outlines(&self, collection: &Collection, outlines: Outlines) -> CollectionPolicy {
        let compile = |outline: &Outline| {
            Arc::new(outline.compile(&self.catalog, collection).unwrap_or_else(|| {
                self.needs_caller();
                Filter::nothing(collection)
            }))
        };
        CollectionPolicy {
            rules: Vec::new(),
            fields: Vec::new(),
            is_closed: outlines.is_closed,
            read: outlines.read.as_ref().map(compile),
            asks: outlines.read.as_ref().is_some_and(Outline::asks),
            update: None,
            delete: None,
            subscribe: None,
            masks: outlines.masks.iter().map(|(field, outline)| (*field, compile(outline))).collect(),
            bytes: 0,
        }
    }

    fn compile(&self, collection: &Collection) -> CollectionPolicy {
        let rules = self.bind(collection, None);
        let (mut fields, mut masks) = (Vec::new(), Vec::new());
        for field in collection.fields.iter().filter(|field| !field.rules.is_empty()) {
            let rules = self.bind(collection, Some(field));
            // A field that is never readable is not in the API, and needs no mask.
            if self.roles.reads(&self.catalog, field) == Coverage::Some {
                masks.extend(union(collection, &rules, AccessOperation::Read).map(|filter| (field.id, filter)));
            }
            fields.push((field.id, rules));
        }
        let [mut read, update, delete, subscribe] =
            [AccessOperation::Read, AccessOperation::Update, AccessOperation::Delete, AccessOperation::Subscribe]
                .map(|operation| union(collection, &rules, operation));
        if self.is_past {
            read = read
                .into_iter()
                .chain(union(collection, &rules, AccessOperation::History))
                .reduce(joining(Filter::and));
        }
        let is_closed = !rules.iter().any(|rule| rule.operations.contains(&AccessOperation::Read));
        CollectionPolicy { rules, fields, is_closed, read, asks: false, update, delete, subscribe, masks, bytes: 0 }
    }

    /// The rules of a field, or else those of the type.
    fn bind(&self, collection: &Collection, field: Option<&Field>) -> Vec<BoundRule> {
        let rules = field.map_or(&collection.rules, |field| &field.rules);
        let condition = |written: &Option<Input>| {
            let Some(written) = written else { return Some(None) };
            let Ok(source) = substitute(written, &mut |parameter| self.arguments.get(parameter).cloned().ok_or(()))
            else {
                return mutant("missing-rule-value-grants-access").then_some(None);
            };
            let filter = Arc::new(Filter::of_rule(&self.catalog, collection, &source).ok()?);
            Some(Some(BoundCondition { filter, source }))
        };
        let bind = |(number, rule): (usize, &Rule)| {
            let (filter, check) = (condition(&rule.filter)?, condition(&rule.check)?);
            Some(BoundRule {
                number,
                field: field.map(|field| field.id),
                operations: rule.operations.clone(),
                filter,
                check,
            })
        };
        let mut bound = Vec::with_capacity(rules.len());
        bound.extend((1..).zip(rules).filter(|(_, rule)| self.roles.applies(rule)).filter_map(bind));
        bound.shrink_to_fit();
        bound
    }
}

impl CollectionPolicy {
    /// Whether the history of deleted records is readable. They have no newest version to evaluate a `where` on.
    pub(super) fn shows_deleted(&self) -> bool {
        self.rules.iter().any(|rule| rule.operations.contains(&AccessOperation::History) && rule.filter.is_none())
    }

    fn estimate_bytes(&self) -> usize {
        let of_filter = |filter: &Arc<Filter>| size_of::<Filter>() + filter.bytes();
        let of_rule = |rule: &BoundRule| {
            let conditions = rule.filter.iter().chain(&rule.check);
            size_of::<BoundRule>() + conditions.map(|it| of_filter(&it.filter) + it.source.bytes()).sum::<usize>()
        };
        let rules = self.rules.iter().chain(self.fields.iter().flat_map(|(_, rules)| rules));
        let unions = [&self.read, &self.update, &self.delete, &self.subscribe].into_iter().flatten();
        let unions = unions.chain(self.masks.iter().map(|(_, filter)| filter));
        // The union of one rule is that rule's filter.
        let unshared = unions.filter(|filter| Arc::strong_count(filter) == 1);
        size_of::<CollectionPolicy>() + rules.map(of_rule).chain(unshared.map(of_filter)).sum::<usize>()
    }
}

/// The records that any of the rules allows an operation on; `None` for all.
fn union(collection: &Collection, rules: &[BoundRule], operation: AccessOperation) -> Option<Arc<Filter>> {
    let applicable = rules.iter().filter(|rule| rule.operations.contains(&operation));
    let filters: Vec<Arc<Filter>> =
        applicable.map(|rule| Some(rule.filter.as_ref()?.filter.clone())).collect::<Option<_>>()?;
    Some(filters.into_iter().reduce(joining(Filter::or)).unwrap_or_else(|| Arc::new(Filter::nothing(collection))))
}

/// A connective for filters that may be shared.
fn joining(join: fn(Filter, Filter) -> Filter) -> impl Fn(Arc<Filter>, Arc<Filter>) -> Arc<Filter> {
    move |left, right| Arc::new(join(Arc::unwrap_or_clone(left), Arc::unwrap_or_clone(right)))
}
