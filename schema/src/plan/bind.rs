//! The binder: turns a plan's arguments and the variables into selects and keys, and rejects bad ones before anything
//! is read.

use super::aggregate::AggregateSlot;
use super::bound::{Bound, BoundAbstractType, BoundSlot};
use super::groups::GroupBinder;
use super::template::Template;
use super::tree::{Action, BulkWriteSlot, ListSlot, Plan, Root, Selected, Slot};
use super::variables::Variables;
use super::warnings::warn_of_cut;
use super::{Limits, cardinality, order_by, paging, unsized_list};
use crate::catalog::limits::HIGHLIGHT_WORDS_DEFAULT;
use crate::catalog::{Catalog, Collection};
use crate::error::{bad_argument, bad_input};
use crate::filter::{Filter, ListOrder};
use crate::input_path::InputPath;
use crate::query::planner::access_path::Access;
use crate::query::read::merge::input_window;
use crate::query::{Aggregate, Order, Planner, Select, SelectPlan, Window};
use crate::record_key::RecordKey;
use crate::search::Search;
use crate::view::Policy;
use crate::{ApiError, Code, GlobalId, Input, PathItem, scalar};
use std::borrow::Cow;
use std::sync::Arc;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, IndexId, Version};

/// Maximum ids in one `nodes(ids:)`. The page limit applies if it is lower.
pub(crate) const IDS_MAX: usize = 1_000;

/// The maximum offset in a list of an abstract type: every member reads that many records.
const ABSTRACT_TYPE_OFFSET_MAX: usize = 10_000;

/// The most records that a bulk write may change: they are all in memory, and in one log entry.
pub(crate) const AFFECTED_MAX: usize = 10_000;

/// Credentials are deleted with their record, and have no history.
const RESTORED_USERS: &str = "A deleted user comes back unblocked, without its password and sessions. Set a password \
    with `vivarium user set-password`, or let the user reset it by email.";

/// Binds the plan of one request.
pub(crate) struct Binder<'a> {
    /// The catalog of the caller's API. The planner has the full one.
    pub(crate) catalog: &'a Catalog,
    pub(crate) planner: Planner<'a>,
    pub(crate) limits: &'a Limits,
    pub(crate) variables: &'a Variables,
}

impl Binder<'_> {
    /// Fills in the slots of a plan. The cost assumes that all pages are full.
    ///
    /// # Errors
    /// `BAD_USER_INPUT`, `PAGE_TOO_LARGE`, `INVALID_CURSOR`, `QUERY_TOO_COMPLEX`.
    pub(crate) fn bind(&self, plan: &Plan) -> Result<Bound, Vec<ApiError>> {
        let level = plan.consistency.as_ref().and_then(|asked| asked.level.bind(self.variables));
        let mut bound = Bound {
            slots: Vec::with_capacity(plan.slots.len()),
            cost: 0,
            counter: None,
            warnings: self.variables.warnings.clone(),
            unsized_lists: unsized_list::find(plan, self.variables, self.limits),
            analysis: None,
            signature: None,
            keeps_version: matches!(level.as_deref(), Some(Input::Enum(level)) if matches!(level.as_str(), "SNAPSHOT" | "STALE")),
        };
        // A cursor may lead to an earlier version.
        let is_past = self.planner.is_past || bound.keeps_version;
        let (own, mut failures) = (Binder { planner: Planner { is_past, ..self.planner }, ..*self }, Vec::new());
        for (at, slot) in plan.slots.iter().enumerate() {
            let binder = if plan.past_slots.iter().any(|slots| slots.contains(&at)) { &self.for_past() } else { &own };
            let filled = binder.slot(plan, slot, &bound.slots, &mut bound.warnings);
            bound.slots.push(filled.unwrap_or_else(|failure| {
                failures.push(failure);
                BoundSlot::Path(Vec::new())
            }));
        }
        if !failures.is_empty() {
            return Err(failures);
        }
        let restores_logins = |root: &Selected<Root>| {
            matches!(&root.kind, Root::Write(write)
                if write.action == Action::Restore && self.catalog.login_of(write.collection).is_some())
        };
        bound.warnings.extend(plan.roots.iter().any(restores_logins).then(|| RESTORED_USERS.to_owned()));
        bound.cost = cardinality::of(plan, &bound.slots);
        Ok(bound)
    }

    fn for_past(&self) -> Self {
        let policy = self.planner.policy.map(Policy::past);
        Binder { planner: Planner { policy, is_past: true, ..self.planner }, ..*self }
    }

    /// Binds the slot that follows those in `earlier`.
    fn slot(
        &self,
        plan: &Plan,
        slot: &Slot,
        earlier: &[BoundSlot],
        warnings: &mut Vec<String>,
    ) -> Result<BoundSlot, ApiError> {
        let at = |location| move |failure| ApiError { locations: vec![location], ..failure };
        Ok(match slot {
            Slot::List(slot) => {
                let select = slot.cached_or(&self.planner, || self.list(plan, slot, warnings));
                BoundSlot::List(select.map_err(at(slot.location))?)
            }
            Slot::Aggregate(slot) => {
                self.check_aggregate(slot, &earlier[slot.list], warnings).map_err(at(slot.location))?;
                BoundSlot::Aggregate { list: slot.list, position: slot.position }
            }
            Slot::GroupNodes { groups, .. } => {
                let Slot::Aggregate(slot) = &plan.slots[*groups] else { unreachable!("the plan numbers its slots") };
                BoundSlot::Aggregate { list: slot.list, position: slot.position }
            }
            Slot::AbstractType(slots) => {
                BoundSlot::AbstractType(Box::new(self.abstract_type(slots, warnings).map_err(at(slots[0].location))?))
            }
            Slot::BulkWrite(slot) => {
                BoundSlot::List(Arc::new(self.bulk_targets(slot, warnings).map_err(at(slot.location))?))
            }
            Slot::Changes(slot) => BoundSlot::Changes(Box::new(self.changes(slot).map_err(at(slot.location))?)),
            Slot::History(slot) => BoundSlot::History(Box::new(self.history(slot).map_err(at(slot.location))?)),
            Slot::Kv(slot) => BoundSlot::Kv(Box::new(self.kv(slot).map_err(at(slot.location))?)),
            Slot::Call(slot) => BoundSlot::Call(self.call(slot).map_err(at(slot.location))?),
            Slot::Key { by: given, .. } | Slot::Ids(given) if self.is_null(given) => BoundSlot::Null,
            Slot::Key { collection, by, index } => {
                self.warn_of_hidden(*collection, warnings);
                BoundSlot::Key(self.key(self.collection(*collection), by, *index)?)
            }
            Slot::Ids(template) => BoundSlot::Ids(self.ids(template)?),
            Slot::Order { collection, order, location } => {
                let order = order_by::bind(self.catalog, self.collection(*collection), order.as_ref(), self.variables);
                BoundSlot::Order(order.map_err(at(*location))?)
            }
            Slot::Words { words, location } => BoundSlot::Words(self.words(words.as_ref()).map_err(at(*location))?),
            Slot::Path(template) => {
                let text = |input: &Input| match input {
                    Input::String(text) => Some(text.clone()),
                    _ => None,
                };
                match template.as_ref().and_then(|template| template.bind(self.variables)).as_deref() {
                    Some(Input::List(steps)) => BoundSlot::Path(steps.iter().filter_map(text).collect()),
                    _ => BoundSlot::Path(Vec::new()),
                }
            }
        })
    }

    /// A connection is one select, its `aggregate` and `groups` fields included.
    fn list(&self, plan: &Plan, slot: &ListSlot, warnings: &mut Vec<String>) -> Result<SelectPlan, ApiError> {
        let predicate = self.predicate(slot)?;
        let (order, search) = match slot.search {
            Some(_) => self.orders(std::slice::from_ref(slot))?.remove(0),
            None => (self.order(slot)?, None),
        };
        let mut select = self.select(slot, order, search, predicate)?;
        // An aggregate with bad arguments is reported by its own slot.
        let aggregate = |at: &usize| match &plan.slots[*at] {
            Slot::Aggregate(slot) => self.aggregate(slot).ok(),
            _ => unreachable!("the plan numbers its slots"),
        };
        select.aggregates = slot.aggregates.iter().map_while(aggregate).collect();
        self.plan(select, &slot.name, warnings)
    }

    /// The `where` of a list, and that of its definition.
    fn predicate(&self, slot: &ListSlot) -> Result<Option<Filter>, ApiError> {
        let given = self.condition(self.collection(slot.collection), slot.filter.as_ref())?;
        let Some(declared) = slot.declared.as_ref().and_then(|it| it.filter.clone()) else { return Ok(given) };
        Ok(Some(given.into_iter().fold(declared, Filter::and)))
    }

    fn select(
        &self,
        slot: &ListSlot,
        order: Order,
        search: Option<Search>,
        predicate: Option<Filter>,
    ) -> Result<Select, ApiError> {
        let window = paging::window(slot, &order, self.limits, self.variables)?;
        let search = search.map(|search| self.placed(search, slot, &window).map(Arc::new)).transpose()?;
        let ListSlot { collection, via, outputs, .. } = *slot;
        Ok(Select { collection, via, predicate, search, order, window, outputs, aggregates: Vec::new() })
    }

    /// The argument of `highlights`.
    fn words(&self, template: Option<&Template>) -> Result<usize, ApiError> {
        match self.value(template).as_deref() {
            None => Ok(HIGHLIGHT_WORDS_DEFAULT),
            Some(&Input::Int(words @ 1..)) => Ok(usize::try_from(words).unwrap_or(usize::MAX)),
            Some(_) => Err(bad_argument("words", "A highlight has at least one word.")),
        }
    }

    /// Plans the select of the field `name`.
    fn plan(&self, select: Select, name: &str, warnings: &mut Vec<String>) -> Result<SelectPlan, ApiError> {
        self.warn_of_hidden(select.collection, warnings);
        let plan = self.planner.plan(select);
        if let Some(searched) = &plan.search {
            warn_of_cut(name, searched.search.exceeded_limit(), warnings);
            self.warn_of_search(&plan.access_path, name, warnings)?;
        } else if plan.reads_window() {
            self.warn_of_scans(&plan, name, warnings)?;
        }
        if let Some(nearest) = plan.nearest() {
            self.warn_of_scans(nearest, name, warnings)?;
        }
        Ok(plan)
    }

    pub(super) fn order(&self, slot: &ListSlot) -> Result<Order, ApiError> {
        let order = slot.order.as_ref().and_then(|order| order.bind(self.variables));
        let collection = self.collection(slot.collection);
        let is_given = |order: &Input| !matches!(order, Input::Null) && *order != Input::List(Vec::new());
        let declared = slot.declared.as_ref().filter(|_| !order.as_deref().is_some_and(is_given));
        match declared.map(|declared| &declared.order) {
            Some(ListOrder::Keys(keys)) => order_by::compile(self.catalog, collection, Some(keys), &[]),
            Some(ListOrder::Depths) => Ok(Order::by_depth(collection)),
            Some(ListOrder::Places(_)) => Ok(Order::by_place(collection)),
            Some(ListOrder::Ids) | None => order_by::compile(
                self.catalog,
                collection,
                order.as_deref(),
                &self.optional(slot.order.as_ref(), "orderBy"),
            ),
        }
    }

    /// The lists of all members, with cursors that are valid for each of them.
    fn abstract_type(&self, slots: &[ListSlot], warnings: &mut Vec<String>) -> Result<BoundAbstractType, ApiError> {
        let orders = self.orders(slots)?;
        let hash = Order::merged_hash(orders.iter().map(|(order, _)| order));
        let mut lists = Vec::with_capacity(slots.len());
        for (slot, (order, search)) in slots.iter().zip(orders) {
            let select = self.select(slot, order.with_hash(hash), search, self.predicate(slot)?)?;
            lists.push(self.plan(select, &slot.name, warnings)?);
        }
        let window = lists.first().expect("a family has members").window.clone();
        if window.offset > ABSTRACT_TYPE_OFFSET_MAX {
            let message = format!("An offset is at most {ABSTRACT_TYPE_OFFSET_MAX} here: page with a cursor instead.");
            return Err(bad_input(&message, &[name("offset")]));
        }
        for list in &mut lists {
            list.window = input_window(&list.window);
        }
        Ok(BoundAbstractType { lists, window })
    }

    fn aggregate(&self, slot: &AggregateSlot) -> Result<Aggregate, ApiError> {
        let mut aggregations = slot.aggregations.clone();
        let Some(templates) = &slot.groups else {
            return Ok(Aggregate { aggregations, is_uncounted: !slot.shows_counts, ..Aggregate::default() });
        };
        let Binder { catalog, limits, variables, .. } = *self;
        let binder = GroupBinder { catalog, collection: self.collection(slot.collection), limits, variables };
        let (keys, groups) = binder.bind(templates, &mut aggregations)?;
        Ok(Aggregate { aggregations, keys, groups: Some(groups), is_uncounted: false })
    }

    /// Reports the full scans of an aggregate that was planned with its list, or else the errors in its arguments.
    fn check_aggregate(
        &self,
        slot: &AggregateSlot,
        list: &BoundSlot,
        warnings: &mut Vec<String>,
    ) -> Result<(), ApiError> {
        let Some(plan) = list.selects().first().and_then(|list| list.aggregates.get(slot.position)) else {
            self.condition(self.collection(slot.collection), slot.filter.as_ref())?;
            return self.aggregate(slot).map(drop);
        };
        // A search has been reported with its list.
        if matches!(plan.access_path.access, Access::Documents { .. }) && list.selects()[0].search.is_none() {
            let what = if plan.access_path.residual.is_some() { "filter" } else { slot.noun() };
            self.report_scan(&format!("The {what} of \"{}\"", slot.name), &plan.access_path, None, warnings)?;
        }
        self.warn_of_parts(&plan.access_path, &slot.name, warnings)
    }

    /// The select for the targets of a bulk write. A next page means that too many match.
    fn bulk_targets(&self, slot: &BulkWriteSlot, warnings: &mut Vec<String>) -> Result<SelectPlan, ApiError> {
        let collection = self.collection(slot.collection);
        let Some(filter) = self.filter(collection, Some(&slot.filter), "where")? else {
            return Err(bad_input("A bulk write needs a filter: give it a where.", &[name("where")]));
        };
        let at_most = |message: String| bad_input(&message, &[name("maxAffected")]);
        let given = slot.at_most.as_ref().and_then(|at_most| match at_most {
            Template::Defaulted(at, default) if !self.variables.is_set(*at) => Some(Cow::Borrowed(default)),
            given => given.bind(self.variables),
        });
        let count = match given.as_deref() {
            Some(&Input::Int(count)) => {
                usize::try_from(count).map_err(|_| at_most("maxAffected cannot be negative.".into()))?
            }
            _ => return Err(at_most("maxAffected is a whole number.".into())),
        };
        if count > AFFECTED_MAX {
            return Err(at_most(format!("One operation changes at most {AFFECTED_MAX} records: write in steps.")));
        }
        let mut select = Select::new(collection, Window { count, ..Window::first(0) });
        select.predicate =
            Some(Filter { requires: (!mutant("bulk-write-matches-unwritable")).then_some(slot.operation), ..filter });
        select.outputs.next = true;
        self.plan(select, &slot.name, warnings)
    }

    /// Compiles the `where` of a list. The empty conditions of `@optional` variables are dropped.
    pub(super) fn condition(
        &self,
        collection: &Collection,
        template: Option<&Template>,
    ) -> Result<Option<Filter>, ApiError> {
        match template.and_then(|template| template.bind_condition(self.variables)).as_deref() {
            None | Some(Input::Null) => Ok(None),
            Some(input) => {
                Filter::of_query(self.catalog, collection, input, &[name("where")], &self.optional(template, "where"))
            }
        }
    }

    /// The paths of the `@optional` variables in an argument.
    pub(super) fn optional(&self, template: Option<&Template>, argument: &str) -> Vec<Vec<PathItem>> {
        template.map_or_else(Vec::new, |template| template.optional(self.variables, argument))
    }

    /// Compiles the `where` or `if` of a write. Empty conditions and missing variables are errors.
    pub(crate) fn filter(
        &self,
        collection: &Collection,
        template: Option<&Template>,
        argument: &'static str,
    ) -> Result<Option<Filter>, ApiError> {
        let Some(template) = template else { return Ok(None) };
        if let Some(missing) = template.missing(self.variables) {
            let path: Vec<PathItem> = std::iter::once(name(argument)).chain(missing).collect();
            let message = "A variable of the filter has no value: give it one, or leave the condition out.";
            return Err(bad_input(message, &path));
        }
        match template.bind(self.variables).as_deref() {
            None | Some(Input::Null) => Ok(None),
            Some(input) => {
                let path = [name(argument)];
                let supplied = template.supplied(self.variables, &path);
                Filter::compile(self.catalog, collection, input, &path, &supplied).map(Some)
            }
        }
    }

    pub(super) fn key(
        &self,
        collection: &Collection,
        by: &Template,
        index: Option<IndexId>,
    ) -> Result<RecordKey, ApiError> {
        if let (Template::Object(fields), Some(index)) = (by, index)
            && let [(key_name, value)] = fields.as_slice()
            && let Some(value) = value.bind(self.variables)
        {
            let index = collection.index(index).expect("a plan is used with its own catalog");
            let (root, by) = (InputPath::Root(&[]), "by");
            let place = root.name(by);
            let place = place.name(key_name);
            return RecordKey::of(self.catalog, self.planner.database, (collection, index), (key_name, &value), &place);
        }
        let input = by.bind(self.variables).unwrap_or(Cow::Owned(Input::Null));
        self.record_key(collection, &input, &[name("by")])
    }

    /// The value of an argument, unless it is absent or null.
    pub(super) fn value<'t>(&'t self, template: Option<&'t Template>) -> Option<Cow<'t, Input>> {
        template?.bind(self.variables).filter(|input| **input != Input::Null)
    }

    /// The value of an argument that cannot be null. Validation lets null through in a variable that has a default.
    pub(super) fn required<'t>(
        &'t self,
        template: Option<&'t Template>,
        argument: &str,
    ) -> Result<Cow<'t, Input>, ApiError> {
        self.value(template)
            .ok_or_else(|| bad_argument(argument, &format!("{argument} cannot be null: give it a value.")))
    }

    /// An argument of the type `CommitVersion`.
    pub(super) fn version(&self, template: Option<&Template>, argument: &str) -> Result<Option<Version>, ApiError> {
        let text = match self.value(template).as_deref().map(Input::source) {
            None => return Ok(None),
            Some(Input::String(text)) => text.clone(),
            Some(Input::Int(number)) => format!("{number:016}"),
            Some(_) => return Err(bad_argument(argument, "A version is a string of digits.")),
        };
        scalar::parse_version(&text).map(Some).ok_or_else(|| {
            bad_argument(
                argument,
                "A version has 16 digits: the microseconds since 1970 of a commit, or of any other moment.",
            )
        })
    }

    fn is_null(&self, given: &Template) -> bool {
        if let Template::Object(_) = given {
            return false;
        }
        match given.bind(self.variables).as_deref() {
            Some(Input::List(elements)) => elements.contains(&Input::Null),
            given => given == Some(&Input::Null),
        }
    }

    pub(super) fn ids(&self, template: &Template) -> Result<Vec<Option<GlobalId>>, ApiError> {
        let own = |id: GlobalId| self.catalog.collection(id.collection).map(|_| id);
        let id = |input: &Input| match input {
            Input::String(text) => GlobalId::parse(text).and_then(own),
            // A representation of `_entities`.
            Input::Object(_) => match (input.field("__typename"), input.field("id")) {
                (Some(Input::String(name)), Some(Input::String(text))) => GlobalId::parse(text)
                    .filter(|id| self.catalog.collection(id.collection).is_some_and(|each| each.name == *name)),
                _ => None,
            },
            _ => None,
        };
        let limit = IDS_MAX.min(self.limits.page_max);
        match template.bind(self.variables).as_deref() {
            Some(Input::List(list)) if list.len() > limit => {
                let setting = if limit < IDS_MAX { " (limits.page_max)" } else { "" };
                let message = format!("At most {limit} records can be requested by id in one field{setting}.");
                Err(ApiError::new(Code::PageTooLarge, message).with("limit", limit))
            }
            Some(Input::List(list)) => Ok(list.iter().map(id).collect()),
            Some(one) => Ok(vec![id(one)]),
            None => Ok(Vec::new()),
        }
    }

    /// The record that an input of a Key type identifies.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`.
    pub(crate) fn record_key(
        &self,
        collection: &Collection,
        input: &Input,
        path: &[PathItem],
    ) -> Result<RecordKey, ApiError> {
        RecordKey::read(self.catalog, self.planner.database, collection, input, &InputPath::Root(path))
    }

    pub(super) fn collection(&self, id: CollectionId) -> &Collection {
        self.catalog.collection(id).expect("a plan is used with its own catalog")
    }
}

fn name(name: &str) -> PathItem {
    PathItem::Name(name.to_owned())
}
