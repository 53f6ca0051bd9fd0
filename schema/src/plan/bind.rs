//! Plan and variables together: everything that can be refused before anything is read.

use super::Limits;
use super::access::{Access, AccessPath};
use super::aggregate::AggregateSlot;
use super::analysis::Analysis;
use super::cardinality::{self, Sizes};
use super::groups::{BoundAggregate, GroupBinder, columns, looked_at};
use super::optimizer::{Planning, Requirements};
use super::order::Order;
use super::paging::Paging;
use super::suggest::suggestion;
use super::template::Template;
use super::tree::{BulkWriteSlot, ListSlot, Needs, Plan, Slot};
use super::variables::Variables;
use crate::catalog::{Catalog, Collection};
use crate::error::bad_input;
use crate::filter::Filter;
use crate::input_path::InputPath;
use crate::record_key::RecordKey;
use crate::view::Statistics;
use crate::{Code, Failure, GlobalId, Input, PathItem};
use vivarium_storage::{CollectionId, DatabaseId, IndexId, Version};

/// Records that one `nodes(ids:)` may ask for at most, or a plan's page limit if that is less.
const IDS_MAX: usize = 1_000;

/// Records that a page of a family may skip: all members read as many.
const ABSTRACT_TYPE_OFFSET_MAX: usize = 10_000;

/// Records that one write of several may change at most: they are all in memory, and in one log entry.
pub(crate) const AFFECTED_MAX: usize = 10_000;

/// A plan's slots, filled in.
#[derive(Debug)]
pub(crate) struct Bound {
    pub(crate) slots: Vec<BoundSlot>,
    /// Records that the answer may hold at most.
    pub(crate) cost: u64,
    /// Filters and orders that no index serves.
    pub(crate) warnings: Vec<String>,
    /// What is read is counted here, when that was asked for.
    pub(crate) analysis: Option<Analysis>,
    /// Cursors name the version of their page, and the next page keeps to it. Others are a place in the order and nothing
    /// else: as long as its record does not move, a cursor stays the same text, by which clients cache pages.
    pub(crate) keeps_version: bool,
}

/// A slot, filled in.
#[derive(Debug)]
pub(crate) enum BoundSlot {
    List(Box<BoundList>),
    Aggregate(Box<BoundAggregate>),
    AbstractType(Box<BoundAbstractType>),
    Key(RecordKey),
    /// `None` for what is no id of this database.
    Ids(Vec<Option<GlobalId>>),
    Path(Vec<String>),
    Order(Order),
    /// A variable is null where no null may be: the field cannot be answered, and the others are.
    Null,
}

/// A connection's arguments, compiled.
#[derive(Debug)]
pub(crate) struct BoundList {
    pub(crate) order: Order,
    pub(crate) paging: Paging,
    pub(crate) access_path: AccessPath,
}

/// The arguments of a list of a family's records, compiled.
#[derive(Debug)]
pub(crate) struct BoundAbstractType {
    /// For each member: its part of the page and of what is skipped, and one record more.
    pub(crate) lists: Vec<BoundList>,
    pub(crate) backward: bool,
    pub(crate) count: usize,
    pub(crate) offset: usize,
}

/// What binding needs to know.
pub(crate) struct Binder<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) database: DatabaseId,
    pub(crate) limits: &'a Limits,
    pub(crate) variables: &'a Variables,
    pub(crate) statistics: &'a Statistics<'a>,
}

impl Bound {
    /// Corrects its cost: pages may have room for more than there is.
    pub(crate) fn count(&mut self, plan: &Plan, sizes: &Sizes) {
        self.cost = self.cost.min(cardinality::of(plan, &self.slots, Some(sizes)));
    }

    /// # Errors
    /// `QUERY_TOO_COMPLEX` when it costs more than `limit`.
    pub(crate) fn check_cost(&self, limit: u64) -> Result<(), Failure> {
        let cost = self.cost;
        if cost <= limit {
            return Ok(());
        }
        let message = format!(
            "The operation may answer {cost} records, more than {limit} (limits.cost_max): ask for smaller pages."
        );
        Err(Failure::new(Code::QueryTooComplex, message).with("cost", cost).with("limit", limit))
    }

    /// The snapshots that the pages were read at which the operation goes on from.
    pub(crate) fn cursors(&self) -> impl Iterator<Item = Version> {
        let lists = self.slots.iter().flat_map(|slot| match slot {
            BoundSlot::List(list) => std::slice::from_ref(&**list),
            BoundSlot::AbstractType(abstract_type) => &abstract_type.lists,
            _ => &[],
        });
        let cursors = lists.flat_map(|list| [&list.paging.after, &list.paging.before]).flatten();
        cursors.map(|cursor| cursor.version).filter(|version| version.0 != 0)
    }

    /// True where null was given for an argument that is never null.
    pub(crate) fn is_null(&self, slot: usize) -> bool {
        matches!(self.slots[slot], BoundSlot::Null)
    }
    pub(crate) fn list(&self, slot: usize) -> &BoundList {
        match &self.slots[slot] {
            BoundSlot::List(list) => list,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn aggregate(&self, slot: usize) -> &BoundAggregate {
        match &self.slots[slot] {
            BoundSlot::Aggregate(aggregate) => aggregate,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn abstract_type(&self, slot: usize) -> &BoundAbstractType {
        match &self.slots[slot] {
            BoundSlot::AbstractType(abstract_type) => abstract_type,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn key(&self, slot: usize) -> &RecordKey {
        match &self.slots[slot] {
            BoundSlot::Key(key) => key,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn ids(&self, slot: usize) -> &[Option<GlobalId>] {
        match &self.slots[slot] {
            BoundSlot::Ids(ids) => ids,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn order(&self, slot: usize) -> &Order {
        match &self.slots[slot] {
            BoundSlot::Order(order) => order,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn path(&self, slot: usize) -> &[String] {
        match &self.slots[slot] {
            BoundSlot::Path(path) => path,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
}

impl Binder<'_> {
    /// Fills in the slots of a plan. Its cost is what the pages have room for.
    ///
    /// # Errors
    /// `BAD_USER_INPUT`, `PAGE_TOO_LARGE`, `INVALID_CURSOR`, `QUERY_TOO_COMPLEX`.
    pub(crate) fn bind(&self, plan: &Plan) -> Result<Bound, Vec<Failure>> {
        let level = plan.consistency.as_ref().and_then(|asked| asked.level.bind(self.variables));
        let mut bound = Bound {
            slots: Vec::with_capacity(plan.slots.len()),
            cost: 0,
            warnings: self.variables.warnings.clone(),
            analysis: None,
            keeps_version: matches!(level, Some(Input::Enum(level)) if matches!(level.as_str(), "SNAPSHOT" | "STALE")),
        };
        let mut failures = Vec::new();
        for slot in &plan.slots {
            bound.slots.push(self.slot(slot, &mut bound.warnings).unwrap_or_else(|failure| {
                failures.push(failure);
                BoundSlot::Path(Vec::new())
            }));
        }
        if !failures.is_empty() {
            return Err(failures);
        }
        bound.cost = cardinality::of(plan, &bound.slots, None);
        Ok(bound)
    }

    fn slot(&self, slot: &Slot, warnings: &mut Vec<String>) -> Result<BoundSlot, Failure> {
        Ok(match slot {
            Slot::List(slot) => {
                let list = self.list(slot, warnings).map_err(|mut failure| {
                    failure.locations = vec![slot.location];
                    failure
                })?;
                BoundSlot::List(Box::new(list))
            }
            Slot::Aggregate(slot) => {
                let aggregate = self.aggregate(slot, warnings).map_err(|mut failure| {
                    failure.locations = vec![slot.location];
                    failure
                })?;
                BoundSlot::Aggregate(Box::new(aggregate))
            }
            Slot::AbstractType(slots) => {
                let abstract_type = self.abstract_type(slots, warnings).map_err(|mut failure| {
                    failure.locations = vec![slots[0].location];
                    failure
                })?;
                BoundSlot::AbstractType(Box::new(abstract_type))
            }
            Slot::BulkWrite(slot) => {
                let list = self.chosen(slot, warnings).map_err(|mut failure| {
                    failure.locations = vec![slot.location];
                    failure
                })?;
                BoundSlot::List(Box::new(list))
            }
            Slot::Key { by: given, .. } | Slot::Ids(given) if self.is_null(given) => BoundSlot::Null,
            Slot::Key { collection, by, index } => {
                BoundSlot::Key(self.key(self.collection(*collection), by, *index)?)
            }
            Slot::Ids(template) => BoundSlot::Ids(self.ids(template)?),
            Slot::Order { collection, order, location } => {
                let order = order.as_ref().and_then(|order| order.bind(self.variables));
                let order = Order::compile(self.catalog, self.collection(*collection), order.as_ref());
                BoundSlot::Order(order.map_err(|mut failure| {
                    failure.locations = vec![*location];
                    failure
                })?)
            }
            Slot::Path(template) => {
                let text = |input| match input {
                    Input::String(text) => Some(text),
                    _ => None,
                };
                match template.as_ref().and_then(|template| template.bind(self.variables)) {
                    Some(Input::List(steps)) => BoundSlot::Path(steps.into_iter().filter_map(text).collect()),
                    _ => BoundSlot::Path(Vec::new()),
                }
            }
        })
    }

    fn list(&self, slot: &ListSlot, warnings: &mut Vec<String>) -> Result<BoundList, Failure> {
        let collection = self.collection(slot.collection);
        let filter = self.condition(collection, slot.filter.as_ref())?;
        let order = self.order(slot)?;
        self.list_in(slot, order, filter, warnings)
    }

    fn order(&self, slot: &ListSlot) -> Result<Order, Failure> {
        let order = slot.order.as_ref().and_then(|order| order.bind(self.variables));
        Order::compile(self.catalog, self.collection(slot.collection), order.as_ref())
    }

    /// The lists of all members, with cursors that fit each of them.
    fn abstract_type(&self, slots: &[ListSlot], warnings: &mut Vec<String>) -> Result<BoundAbstractType, Failure> {
        let orders = slots.iter().map(|slot| self.order(slot)).collect::<Result<Vec<_>, _>>()?;
        let hash = Order::merged_hash(orders.iter());
        let mut lists = Vec::with_capacity(slots.len());
        for (slot, order) in slots.iter().zip(orders) {
            let filter = self.condition(self.collection(slot.collection), slot.filter.as_ref())?;
            lists.push(self.list_in(slot, Order { hash, ..order }, filter, warnings)?);
        }
        let Paging { backward, count, offset, .. } = lists.first().expect("a family has members").paging;
        if offset > ABSTRACT_TYPE_OFFSET_MAX {
            let message = format!("An offset is at most {ABSTRACT_TYPE_OFFSET_MAX} here: page with a cursor instead.");
            return Err(bad_input(&message, &[name("offset")]));
        }
        for list in &mut lists {
            list.paging.count = offset + count + 1;
            list.paging.offset = 0;
        }
        Ok(BoundAbstractType { lists, backward, count, offset })
    }

    fn list_in(
        &self,
        slot: &ListSlot,
        order: Order,
        filter: Option<Filter>,
        warnings: &mut Vec<String>,
    ) -> Result<BoundList, Failure> {
        let collection = self.collection(slot.collection);
        let paging = Paging::bind(slot, &order, self.limits, self.variables)?;
        // One more tells whether there is a next page.
        let enough = Some(paging.offset + paging.count + 1);
        let wanted = Requirements {
            filter: filter.as_ref(),
            order: &order,
            enough,
            passed: paging.offset,
            counted: slot.needs.total,
            via: slot.via,
            gather_max: self.limits.gather_max,
        };
        let access_path = AccessPath::of(&self.planning(), collection, &wanted);
        // When nothing but folds is selected, they alone say how they read.
        if slot.needs != Needs::default() {
            self.warn_of_scans(&access_path, Some(&order), &slot.name, warnings)?;
        }
        Ok(BoundList { order, paging, access_path })
    }

    fn aggregate(&self, slot: &AggregateSlot, warnings: &mut Vec<String>) -> Result<BoundAggregate, Failure> {
        let collection = self.collection(slot.collection);
        let filter = self.condition(collection, slot.filter.as_ref())?;
        let mut aggregations = slot.aggregations.clone();
        let (keys, groups) = match &slot.groups {
            None => (Vec::new(), None),
            Some(templates) => {
                let (catalog, limits, variables) = (self.catalog, self.limits, self.variables);
                let binder = GroupBinder { catalog, collection, limits, variables };
                let (keys, groups) = binder.bind(templates, &mut aggregations)?;
                (keys, Some(groups))
            }
        };
        let order = Order::by_ids(collection);
        let wanted = Requirements {
            filter: filter.as_ref(),
            order: &order,
            enough: None,
            passed: 0,
            counted: false,
            via: slot.via,
            gather_max: usize::MAX,
        };
        let covering = AccessPath::covering(&self.planning(), collection, &wanted, &looked_at(&keys, &aggregations));
        let access_path = AccessPath::of(&self.planning(), collection, &wanted);
        let (access_path, columns) = match covering.filter(|covering| covering.cost <= access_path.cost) {
            Some(covering) => {
                let columns = columns(collection, &covering, &keys, &aggregations);
                (covering, Some(columns))
            }
            None => (access_path, None),
        };
        if slot.via.is_none() && columns.is_none() && matches!(access_path.access, Access::Documents { .. }) {
            let what = if access_path.residual.is_some() { "filter" } else { slot.noun() };
            let what = format!("The {what} of \"{}\"", slot.name);
            self.tell_of_scan(&what, &access_path, None, warnings)?;
        }
        self.warn_of_parts(&access_path, &slot.name, warnings)?;
        Ok(BoundAggregate { access_path, columns, aggregations, keys, groups })
    }

    /// The records that a write of several is about: one more than it may change tells that there are too many.
    fn chosen(&self, slot: &BulkWriteSlot, warnings: &mut Vec<String>) -> Result<BoundList, Failure> {
        let collection = self.collection(slot.collection);
        let Some(filter) = self.filter(collection, Some(&slot.filter), "where")? else {
            return Err(bad_input("A write of several records says which: give it a where.", &[name("where")]));
        };
        let at_most = |message: String| bad_input(&message, &[name("maxAffected")]);
        let count = match slot.at_most.as_ref().and_then(|at_most| at_most.bind(self.variables)) {
            Some(Input::Int(count)) => {
                usize::try_from(count).map_err(|_| at_most("maxAffected cannot be negative.".into()))?
            }
            _ => return Err(at_most("maxAffected is a whole number.".into())),
        };
        if count > AFFECTED_MAX {
            return Err(at_most(format!("One operation changes at most {AFFECTED_MAX} records: write in steps.")));
        }
        let order = Order::by_ids(collection);
        let paging = Paging { backward: false, count: count + 1, offset: 0, after: None, before: None };
        let wanted = Requirements {
            filter: Some(&filter),
            order: &order,
            enough: Some(count + 1),
            passed: 0,
            counted: false,
            via: None,
            gather_max: self.limits.gather_max,
        };
        let access_path = AccessPath::of(&self.planning(), collection, &wanted);
        self.warn_of_scans(&access_path, None, &slot.name, warnings)?;
        Ok(BoundList { order, paging, access_path })
    }

    /// Tells, or refuses, when every record of a collection is read because no index serves what was asked.
    fn warn_of_scans(
        &self,
        access_path: &AccessPath,
        order: Option<&Order>,
        name: &str,
        warnings: &mut Vec<String>,
    ) -> Result<(), Failure> {
        if access_path.scans {
            let what = if access_path.residual.is_some() { "filter" } else { "order" };
            let what = format!("The {what} of \"{name}\"");
            self.tell_of_scan(&what, access_path, order, warnings)?;
        }
        self.warn_of_parts(access_path, name, warnings)
    }

    /// The same for the records of other collections that are selected on the way.
    fn warn_of_parts(&self, access_path: &AccessPath, name: &str, warnings: &mut Vec<String>) -> Result<(), Failure> {
        for part in access_path.parts() {
            if part.scans {
                let what = format!("A relation's filter within \"{name}\"");
                self.tell_of_scan(&what, part, None, warnings)?;
            }
            self.warn_of_parts(part, name, warnings)?;
        }
        let Some((_, fallback)) = &access_path.fallback else { return Ok(()) };
        self.warn_of_parts(fallback, name, warnings)
    }

    fn tell_of_scan(
        &self,
        what: &str,
        access_path: &AccessPath,
        order: Option<&Order>,
        warnings: &mut Vec<String>,
    ) -> Result<(), Failure> {
        let collection = self.collection(access_path.collection);
        let mut message = format!("{what} reads all {}.", collection.plural);
        let suggested = suggestion(self.catalog, collection, access_path, order);
        if let Some(index) = &suggested {
            message.push_str(&format!(" An index avoids that: {index}."));
        }
        if self.limits.refuse_scans {
            if suggested.is_none() {
                message.push_str(" Declare an index with @index, or filter by a field that has one.");
            }
            return Err(Failure::new(Code::QueryTooComplex, message));
        }
        if !warnings.contains(&message) {
            warnings.push(message);
        }
        Ok(())
    }

    /// The `where` of a list, compiled: a part whose variable has no value is as if it was not written.
    fn condition(&self, collection: &Collection, template: Option<&Template>) -> Result<Option<Filter>, Failure> {
        match template.and_then(|template| template.bind_condition(self.variables)) {
            None | Some(Input::Null) => Ok(None),
            Some(input) => Filter::of_query(self.catalog, collection, &input, &[name("where")]),
        }
    }

    /// The `where` or `if` of a write, compiled: every part of it has to say something.
    pub(crate) fn filter(
        &self,
        collection: &Collection,
        template: Option<&Template>,
        argument: &'static str,
    ) -> Result<Option<Filter>, Failure> {
        let Some(template) = template else { return Ok(None) };
        if let Some(missing) = template.missing(self.variables) {
            let path: Vec<PathItem> = std::iter::once(name(argument)).chain(missing).collect();
            let message = "A variable of the filter has no value: give it one, or leave the condition out.";
            return Err(bad_input(message, &path));
        }
        match template.bind(self.variables) {
            None | Some(Input::Null) => Ok(None),
            Some(input) => {
                let path = [name(argument)];
                let supplied = template.supplied(self.variables, &path);
                Filter::compile(self.catalog, collection, &input, &path, &supplied).map(Some)
            }
        }
    }

    fn key(&self, collection: &Collection, by: &Template, index: Option<IndexId>) -> Result<RecordKey, Failure> {
        if let (Template::Object(fields), Some(index)) = (by, index)
            && let [(key_name, value)] = fields.as_slice()
            && let Some(value) = value.bind(self.variables)
        {
            let index = collection.index(index).expect("a plan is used with its own catalog");
            let (root, by) = (InputPath::Root(&[]), "by");
            let place = root.name(by);
            let place = place.name(key_name);
            return RecordKey::of(self.catalog, self.database, (collection, index), (key_name, &value), &place);
        }
        let input = by.bind(self.variables).unwrap_or(Input::Null);
        self.record_key(collection, &input, &[name("by")])
    }

    fn is_null(&self, given: &Template) -> bool {
        match given.bind(self.variables) {
            Some(Input::List(elements)) => elements.contains(&Input::Null),
            given => given == Some(Input::Null),
        }
    }

    fn ids(&self, template: &Template) -> Result<Vec<Option<GlobalId>>, Failure> {
        let own = |id: GlobalId| self.catalog.collection(id.collection).map(|_| id);
        let id = |input: &Input| match input {
            Input::String(text) => GlobalId::parse(text).and_then(own),
            _ => None,
        };
        let limit = IDS_MAX.min(self.limits.page_max);
        match template.bind(self.variables) {
            Some(Input::List(list)) if list.len() > limit => {
                let message = format!("At most {limit} records can be asked for by id at once.");
                Err(Failure::new(Code::PageTooLarge, message).with("limit", limit))
            }
            Some(Input::List(list)) => Ok(list.iter().map(id).collect()),
            Some(one) => Ok(vec![id(&one)]),
            None => Ok(Vec::new()),
        }
    }

    /// The record that an input of a Key type names.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`.
    pub(crate) fn record_key(
        &self,
        collection: &Collection,
        input: &Input,
        path: &[PathItem],
    ) -> Result<RecordKey, Failure> {
        RecordKey::read(self.catalog, self.database, collection, input, &InputPath::Root(path))
    }

    fn planning(&self) -> Planning<'_> {
        Planning { catalog: self.catalog, database: self.database, statistics: self.statistics }
    }

    fn collection(&self, id: CollectionId) -> &Collection {
        self.catalog.collection(id).expect("a plan is used with its own catalog")
    }
}

fn name(name: &str) -> PathItem {
    PathItem::Name(name.to_owned())
}
