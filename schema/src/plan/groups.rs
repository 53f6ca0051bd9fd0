//! Binds the arguments of `groups`: keys, time zone, `having`, order, page and nodes.

use super::aggregate::{AggregateSlot, GroupTemplates, NodesTemplates};
use super::template::Template;
use super::unsized_list::whole_size;
use super::variables::Variables;
use super::{Limits, order_by};
use crate::catalog::{Catalog, Collection, Field, KeyForm, Statistic};
use crate::error::bad_input;
use crate::filter::{Having, parse_direction};
use crate::query::RequiredStatistics;
use crate::query::aggregate::{
    FieldAggregate, GroupKey, GroupNodes, GroupOrder, GroupSortKey, Grouping, add_field_aggregate,
};
use crate::query::order::ReorderedEnum;
use crate::scalar::{Bucket, Zone};
use crate::{ApiError, Code, Input, PathItem};
use std::borrow::Cow;

/// Maximum keys of one `groups`: more would yield single-record groups.
const KEYS_MAX: usize = 8;
/// Maximum sort keys for groups.
const ORDER_MAX: usize = 16;
/// The maximum offset of a page of groups.
const OFFSET_MAX: i64 = 1_000_000;

/// Binds the arguments of one `groups` field.
pub(super) struct GroupBinder<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) collection: &'a Collection,
    pub(super) limits: &'a Limits,
    pub(super) variables: &'a Variables,
}

impl GroupBinder<'_> {
    /// Binds the keys and the other arguments. Statistics that `having` and the order need are added to `aggregations`.
    pub(super) fn bind(
        &self,
        templates: &GroupTemplates,
        aggregations: &mut Vec<FieldAggregate>,
    ) -> Result<(Vec<GroupKey>, Grouping), ApiError> {
        let mut keys = self.keys(&templates.by)?;
        let zone = self.zone(templates.time_zone.as_ref())?;
        keys.iter_mut().for_each(|key| key.zone.clone_from(&zone));
        let having = self.having(templates.having.as_ref(), aggregations)?;
        let order = match self.given("orderBy", templates.order.as_ref())? {
            None => Vec::new(),
            Some(input) => self.order(&input, &keys, aggregations)?,
        };
        let first = if templates.is_count { Some(0) } else { self.number("first", templates.first.as_ref())? };
        let first = first.map(|first| usize::try_from(first).unwrap_or(usize::MAX));
        if first.is_some_and(|first| first > self.limits.page_max) {
            let limit = self.limits.page_max;
            let message = format!(
                "A page holds at most {limit} groups (limits.page_max): ask for fewer and continue with offset."
            );
            let failure = ApiError::new(Code::PageTooLarge, message);
            return Err(failure.with("limit", limit).with("inputPath", vec!["first"]));
        }
        let offset = self.number("offset", templates.offset.as_ref())?.unwrap_or(0);
        if offset > OFFSET_MAX {
            return Err(bad_input(&format!("An offset is at most {OFFSET_MAX}."), &[name("offset")]));
        }
        let offset = usize::try_from(offset).unwrap_or(usize::MAX);
        let reordered = |key: &GroupKey| ReorderedEnum::of(self.catalog, self.collection.any_field(key.field)?.kind);
        let reordered = keys.iter().map(reordered).collect();
        let nodes = templates.nodes.iter().map(|nodes| self.nodes(nodes)).collect::<Result<_, _>>()?;
        let first = first.unwrap_or(whole_size(self.limits));
        Ok((keys, Grouping { having, order, reordered, first, offset, is_paged: true, nodes }))
    }

    fn having(
        &self,
        template: Option<&Template>,
        aggregations: &mut Vec<FieldAggregate>,
    ) -> Result<Option<Having>, ApiError> {
        let Some(template) = template else { return Ok(None) };
        let Some(input) = template.bind(self.variables).filter(|input| **input != Input::Null) else { return Ok(None) };
        let optional = template.optional(self.variables, "having");
        Having::of_query(self.catalog, self.collection, &input, &optional, &mut |field, it| {
            require(aggregations, field, it)
        })
    }

    fn zone(&self, template: Option<&Template>) -> Result<Option<Zone>, ApiError> {
        let given = template.and_then(|template| template.bind(self.variables));
        let Some(Input::String(text)) = given.as_deref().map(Input::source) else { return Ok(None) };
        let unknown = || {
            let found = crate::scalar::found(&Input::String(text.clone()));
            let message = format!("There is no time zone {found}: give an IANA name, such as \"Europe/Berlin\".");
            bad_input(&message, &[name("timeZone")])
        };
        Zone::named(text).map(Some).ok_or_else(unknown)
    }

    fn nodes(&self, templates: &NodesTemplates) -> Result<GroupNodes, ApiError> {
        let first = self.number("first", templates.first.as_ref())?;
        let first = first.map(|first| usize::try_from(first).unwrap_or(usize::MAX));
        let limit = self.limits.page_max;
        if first.is_some_and(|first| first > limit) {
            let message = format!("A group lists at most {limit} nodes (limits.page_max): ask for fewer.");
            return Err(ApiError::new(Code::PageTooLarge, message)
                .with("limit", limit)
                .with("inputPath", vec!["first"]));
        }
        let order = order_by::bind(self.catalog, self.collection, templates.order.as_ref(), self.variables)?;
        Ok(GroupNodes { order, first: first.unwrap_or(whole_size(self.limits)) })
    }

    /// An argument whose variables all have values; `None` if it is absent or null.
    fn given<'t>(
        &'t self,
        argument: &'static str,
        template: Option<&'t Template>,
    ) -> Result<Option<Cow<'t, Input>>, ApiError> {
        let Some(template) = template else { return Ok(None) };
        if let Some(missing) = template.missing(self.variables) {
            let path: Vec<PathItem> = std::iter::once(name(argument)).chain(missing).collect();
            let message = format!("A variable of {argument} has no value: give it one, or leave that part out.");
            return Err(bad_input(&message, &path));
        }
        Ok(template.bind(self.variables).filter(|input| **input != Input::Null))
    }

    fn number(&self, argument: &'static str, template: Option<&Template>) -> Result<Option<i64>, ApiError> {
        match template.and_then(|template| template.bind(self.variables)).as_deref() {
            None | Some(Input::Null) => Ok(None),
            Some(&Input::Int(number)) if number >= 0 => Ok(Some(number)),
            Some(_) => Err(bad_input(&format!("{argument} is a whole number, and not negative."), &[name(argument)])),
        }
    }

    fn keys(&self, by: &Template) -> Result<Vec<GroupKey>, ApiError> {
        let input = self.given("by", Some(by))?.unwrap_or(Cow::Owned(Input::Null));
        let elements = one_or_many(&input);
        if elements.is_empty() {
            let message = "Specify what to group by, or ask for the aggregate of all records.";
            return Err(bad_input(message, &[name("by")]));
        }
        if elements.len() > KEYS_MAX {
            return Err(bad_input(&format!("Records are grouped by at most {KEYS_MAX} keys."), &[name("by")]));
        }
        let mut keys: Vec<GroupKey> = Vec::with_capacity(elements.len());
        for (at, element) in elements.iter().enumerate() {
            let mut path = vec![name("by"), PathItem::Index(at)];
            let (field, value) = single(element, &path)?;
            path.push(name(field));
            let key = self.key(field, value).map_err(|message| bad_input(&message, &path))?;
            if keys.iter().any(|known| known.field == key.field) {
                return Err(bad_input(&format!("Records are grouped by {field} already: give each key once."), &path));
            }
            keys.push(key);
        }
        Ok(keys)
    }

    fn key(&self, field_name: &str, value: &Input) -> Result<GroupKey, String> {
        let field = self.collection.any_field_named(field_name);
        let found = field.and_then(|field| Some((field, field.key_form()?)));
        let (field, form) = found.ok_or_else(|| format!("There is no field \"{field_name}\" to group by."))?;
        let bucket = match (form, value) {
            (KeyForm::Same, Input::Bool(true)) => None,
            (KeyForm::Same, _) => return Err("Pass true to group by it, or leave it out.".to_owned()),
            (form, Input::Enum(word) | Input::String(word)) => {
                let known = Bucket::named(word).filter(|bucket| form == KeyForm::DateTime || *bucket != Bucket::Hour);
                Some(known.ok_or_else(|| format!("There is no bucket {word}."))?)
            }
            _ => return Err("Name a bucket, such as DAY or MONTH.".to_owned()),
        };
        Ok(GroupKey::of(field, bucket))
    }

    fn order(
        &self,
        input: &Input,
        keys: &[GroupKey],
        aggregations: &mut Vec<FieldAggregate>,
    ) -> Result<Vec<GroupOrder>, ApiError> {
        let elements = one_or_many(input);
        if elements.len() > ORDER_MAX {
            let message = format!("The order has more than {ORDER_MAX} keys.");
            return Err(bad_input(&message, &[name("orderBy")]));
        }
        let mut order = Vec::with_capacity(elements.len());
        for (at, element) in elements.iter().enumerate() {
            let mut path = vec![name("orderBy"), PathItem::Index(at)];
            let (field, value) = single(element, &path)?;
            path.push(name(field));
            let by = self.ordered(field, keys, aggregations).map_err(|message| bad_input(&message, &path))?;
            let (Input::Enum(word) | Input::String(word)) = value else {
                return Err(bad_input("Give a direction: ASC or DESC.", &path));
            };
            let Some((direction, nulls_first)) = parse_direction(word) else {
                return Err(bad_input(&format!("There is no direction {word}."), &path));
            };
            order.push(GroupOrder { by, direction, nulls_first });
        }
        Ok(order)
    }

    fn ordered(
        &self,
        word: &str,
        keys: &[GroupKey],
        aggregations: &mut Vec<FieldAggregate>,
    ) -> Result<GroupSortKey, String> {
        if word == "count" {
            return Ok(GroupSortKey::Count);
        }
        if let Some(field) = self.collection.any_field_named(word).filter(|field| field.orders_groups()) {
            let at = keys.iter().position(|key| key.field == field.id);
            return at.map(GroupSortKey::Key).ok_or_else(|| {
                format!("Records are not grouped by {word}: order by what is in by, by count or by a sum.")
            });
        }
        let found = self.collection.statistic_named(word);
        let (field, statistic) = found.ok_or_else(|| format!("Groups are not ordered by \"{word}\"."))?;
        Ok(GroupSortKey::Statistic(require(aggregations, field, statistic), statistic))
    }
}

/// Adds what a statistic of a field needs, and returns the position of the field's aggregation.
fn require(aggregations: &mut Vec<FieldAggregate>, field: &Field, statistic: Statistic) -> usize {
    let plan = FieldAggregate::of(field).expect("the field has the statistic");
    let sum = statistic.needs_sum();
    let wants = RequiredStatistics { sum, extremes: !sum, ..RequiredStatistics::default() };
    add_field_aggregate(aggregations, FieldAggregate { wants, ..plan })
}

impl AggregateSlot {
    /// Its name in warnings.
    pub(super) fn noun(&self) -> &'static str {
        if self.groups.is_some() { "grouping" } else { "aggregate" }
    }
}

fn one_or_many(input: &Input) -> &[Input] {
    match input {
        Input::Null => &[],
        Input::List(elements) => elements,
        one => std::slice::from_ref(one),
    }
}

fn single<'i>(element: &'i Input, path: &[PathItem]) -> Result<(&'i str, &'i Input), ApiError> {
    match element {
        Input::Object(fields) if fields.len() == 1 => Ok((&fields[0].0, &fields[0].1)),
        _ => Err(bad_input("Give one field in each element of the list.", path)),
    }
}

fn name(name: &str) -> PathItem {
    PathItem::Name(name.to_owned())
}
