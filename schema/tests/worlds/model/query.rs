//! The expected response to a query. The oracle filters, sorts and aggregates; this file cuts pages and collects fields.
//!
//! Cursors are opaque, so the response has placeholders that name an order and a record.

use super::record::RecordRef;
use super::world::World;
use crate::query::{Arguments, Condition, Field, Key, KeyPart, List, Selection};
use crate::schema::{Kind, Object, SCHEMA, aggregate_type};
use crate::value::{Document, Id, Value, field};
use serde_json::{Map, Value as Json, json};
use std::cmp::Ordering;
use vivarium_oracle::Record;
use vivarium_oracle::aggregate::Column;
use vivarium_oracle::group::{Group, GroupKey};
use vivarium_oracle::json::at_path;
use vivarium_oracle::order::{RANDOM, SortKey, sort};

/// The default page size.
const PAGE: usize = 20;

/// The prefix of a cursor's placeholder.
pub const CURSOR: char = '\u{1}';

#[derive(Clone, Copy)]
pub struct Evaluator<'a> {
    pub world: &'a World,
    /// The state in which the query's cursors were issued.
    pub cursors_from: &'a World,
}

/// Selections of the same response key.
struct FieldSet<'s> {
    key: &'s str,
    fields: Vec<&'s Field>,
}

impl<'s> FieldSet<'s> {
    fn name(&self) -> &'s str {
        &self.fields[0].name
    }
    fn below(&self) -> Vec<&'s [Selection]> {
        self.fields.iter().map(|field| field.selections.as_slice()).collect()
    }
}

/// A part of a list.
pub struct Page<'a> {
    pub ids: Vec<Id>,
    /// The records of all pages.
    matching: Vec<RecordRef<'a>>,
    pub previous: bool,
    pub next: bool,
}

impl<'a> Evaluator<'a> {
    pub fn new(world: &'a World) -> Self {
        Evaluator { world, cursors_from: world }
    }

    /// The `data` of a query.
    pub fn query(self, selections: &[Selection]) -> Json {
        self.object("Query", &[selections], |merged| {
            let field = merged.fields[0];
            match &field.arguments {
                Arguments::Node(id) => self.node(id, merged),
                Arguments::Nodes(ids) => ids.iter().map(|id| self.node(id, merged)).collect(),
                Arguments::By(key) => {
                    let object = SCHEMA.collections().find(|each| each.root_fields().0 == field.name).unwrap();
                    match self.find(object, key) {
                        Some(id) => self.record(object, &id, &merged.below()),
                        None => Json::Null,
                    }
                }
                Arguments::List(list) => {
                    let object = SCHEMA.object(&list.collection);
                    let all = self.world.scan(object);
                    self.connection(object, list, all, merged)
                }
                other => panic!("{other:?} is of no root field"),
            }
        })
    }

    fn node(self, id: &Id, merged: &FieldSet<'_>) -> Json {
        let found = SCHEMA.collections().find(|object| self.world.get(&object.name, id).is_some());
        found.map_or(Json::Null, |object| self.record(object, id, &merged.below()))
    }

    fn find(self, object: &Object, key: &Key) -> Option<Id> {
        match key {
            Key::Id(id) => self.world.get(&object.name, id).map(|_| id.clone()),
            Key::Unique(parts) => {
                let has = |id: &Id, record: &Document, (name, _, part): &(String, String, KeyPart)| match (
                    part,
                    field(record, name),
                ) {
                    (KeyPart::Scalar(wanted, _), Value::Scalar(found)) => wanted.equals(found),
                    (KeyPart::Reference(wanted), Value::Reference(found)) => wanted == found,
                    (KeyPart::Reference(wanted), _) => {
                        self.world.hidden_key_parts.contains(&(id.clone(), wanted.clone()))
                    }
                    _ => false,
                };
                let mut all = self.world.all(&object.name);
                all.find(|(id, record)| parts.iter().all(|part| has(id, record, part))).map(|(id, _)| id.clone())
            }
        }
    }

    /// A record as an object of the response.
    pub fn record(self, object: &'a Object, id: &Id, sets: &[&[Selection]]) -> Json {
        let values = self.world.get(&object.name, id).expect("a record is there");
        self.object(&object.name, sets, |merged| match merged.name() {
            "id" => json!(id),
            name => {
                let declared = object.field(name);
                let target = || declared.target();
                match (&merged.fields[0].arguments, &declared.kind) {
                    (Arguments::List(list), _) => {
                        let relatives = self.world.record(object, id).relatives(name);
                        self.connection(target(), list, relatives, merged)
                    }
                    (_, Kind::Reference { .. } | Kind::InverseToOne { .. }) => {
                        match self.world.related(object, id, name) {
                            Some(id) => self.record(target(), &id, &merged.below()),
                            None => Json::Null,
                        }
                    }
                    (Arguments::Path(path), _) => match field(values, name) {
                        Value::Scalar(scalar) => at_path(&scalar.json, path).clone(),
                        _ => Json::Null,
                    },
                    _ => self.value(&declared.of, field(values, name), merged),
                }
            }
        })
    }

    fn value(self, of: &str, value: &Value, merged: &FieldSet<'_>) -> Json {
        match value {
            Value::Null => Json::Null,
            Value::Scalar(scalar) => scalar.json.clone(),
            Value::List(items) => items.iter().map(|item| self.value(of, item, merged)).collect(),
            Value::Object(values) => {
                let object = SCHEMA.object(of);
                self.object(of, &merged.below(), |merged| {
                    self.value(&object.field(merged.name()).of, field(values, merged.name()), merged)
                })
            }
            Value::Reference(id) => self.record(SCHEMA.object(of), id, &merged.below()),
        }
    }

    /// A list without a size is whole, unless it is shuffled or its `pageInfo` lets the caller continue it.
    fn sized(self, object: &Object, list: &List, merged: &FieldSet<'_>) -> List {
        let names = |merged: &FieldSet<'_>| match merged.name() {
            "pageInfo" => self.object("PageInfo", &merged.below(), |member| json!(format!("<{}>", member.name()))),
            _ => Json::Null,
        };
        let selected = self.object(&format!("{}Connection", object.name), &merged.below(), names).to_string();
        let is_backward = list.before.is_some() && list.after.is_none();
        let paging =
            if is_backward { ["<hasPreviousPage>", "<startCursor>"] } else { ["<hasNextPage>", "<endCursor>"] };
        let is_shuffled = list.order.first().is_some_and(|key| key.path[0] == RANDOM);

        let mut sized = list.clone();
        if list.first.or(list.last).is_none() && !is_shuffled && !paging.iter().any(|name| selected.contains(name)) {
            *(if is_backward { &mut sized.last } else { &mut sized.first }) = Some(usize::MAX);
        }
        sized
    }

    fn connection(self, object: &'a Object, list: &List, all: Vec<RecordRef<'a>>, merged: &FieldSet<'_>) -> Json {
        let page = self.page(object, &self.sized(object, list, merged), all);
        let cursor = |id: &Id| json!(placeholder(list, id));
        let of_end = |id: Option<&Id>| id.map_or(Json::Null, cursor);
        self.object(&format!("{}Connection", object.name), &merged.below(), |merged| match merged.name() {
            "totalCount" => json!(page.matching.len()),
            "aggregate" => self.aggregate(object, &page.matching, merged),
            "groups" => {
                let Arguments::Groups(asked) = &merged.fields[0].arguments else { panic!("groups have keys") };
                let groups = asked.group_by.groups(&page.matching);
                groups.iter().map(|group| self.group(object, group, merged)).collect()
            }
            "nodes" => page
                .ids
                .iter()
                .map(|id| self.record(self.world.collection_of(object, id), id, &merged.below()))
                .collect(),
            "edges" => {
                let edge = |id: &Id| {
                    self.object(&format!("{}Edge", object.name), &merged.below(), |merged| match merged.name() {
                        "cursor" => cursor(id),
                        // Only searches have a score.
                        "score" => Json::Null,
                        "node" => self.record(self.world.collection_of(object, id), id, &merged.below()),
                        name => panic!("an edge has no {name}"),
                    })
                };
                page.ids.iter().map(edge).collect()
            }
            "pageInfo" => self.object("PageInfo", &merged.below(), |merged| match merged.name() {
                "hasNextPage" => json!(page.next),
                "hasPreviousPage" => json!(page.previous),
                "startCursor" => of_end(page.ids.first()),
                "endCursor" => of_end(page.ids.last()),
                name => panic!("PageInfo has no {name}"),
            }),
            name => panic!("a connection has no {name}"),
        })
    }

    fn aggregate(self, object: &'a Object, records: &[RecordRef<'_>], merged: &FieldSet<'_>) -> Json {
        self.object(&format!("{}Aggregate", object.name), &merged.below(), |merged| match merged.name() {
            "count" => json!(records.len()),
            name => {
                let column = Column::read(records, name);
                let of = aggregate_type(object, name).expect("the field has aggregates");
                self.object(of, &merged.below(), |merged| column.aggregate(merged.name()))
            }
        })
    }

    fn group(self, object: &'a Object, group: &Group<RecordRef<'_>>, merged: &FieldSet<'_>) -> Json {
        self.object(&format!("{}Group", object.name), &merged.below(), |merged| match merged.name() {
            "aggregate" => self.aggregate(object, &group.records, merged),
            "nodes" => {
                let Arguments::GroupNodes(list) = &merged.fields[0].arguments else { panic!("nodes have an order") };
                let first =
                    sort(group.records.iter().copied(), &list.order).into_iter().take(list.first.unwrap_or(usize::MAX));
                first.map(|(_, record)| self.record(object, &record.id().to_owned(), &merged.below())).collect()
            }
            _ => self.object(&format!("{}GroupValues", object.name), &merged.below(), |merged| {
                let Some(GroupKey { field: name, json: value, .. }) =
                    group.keys.iter().find(|key| key.field == merged.name())
                else {
                    return Json::Null;
                };
                let declared = object.field(name);
                match (declared.is_relation(), value) {
                    (true, Json::String(id)) => self.record(declared.target(), id, &merged.below()),
                    _ => value.clone(),
                }
            }),
        })
    }

    /// The part of a list that the arguments select.
    pub fn page(self, object: &'a Object, list: &List, mut all: Vec<RecordRef<'a>>) -> Page<'a> {
        all.retain(|record| list.filter.as_ref().is_none_or(|filter| filter.matches(*record)));
        let keyed = sort(all.iter().copied(), &list.order);
        let position = |id: &Id| SortKey::new(self.cursors_from.record(object, id), &list.order);
        let (after, before) = (list.after.as_ref().map(position), list.before.as_ref().map(position));
        let is_beyond = |key: &SortKey, cursor: &Option<SortKey>, wanted: Ordering| match cursor {
            Some(cursor) => key.compare(cursor, &list.order) == wanted,
            None => true,
        };
        let window = keyed
            .iter()
            .filter(|(key, _)| is_beyond(key, &after, Ordering::Greater) && is_beyond(key, &before, Ordering::Less));
        // The window is contiguous.
        let window = window.count();
        let start = keyed.iter().filter(|(key, _)| !is_beyond(key, &after, Ordering::Greater)).count();
        let end = start + window;
        let backward = list.last.is_some() || (list.first.is_none() && list.before.is_some() && list.after.is_none());
        let count = list.first.or(list.last).unwrap_or(PAGE);
        let passed = list.offset.unwrap_or(0).min(window);
        let (start, end) = if backward {
            let end = end - passed;
            (end - count.min(end - start), end)
        } else {
            let start = start + passed;
            (start, start + count.min(end - start))
        };
        Page {
            ids: keyed[start..end].iter().map(|(_, record)| record.id().to_owned()).collect(),
            matching: all,
            previous: start > 0,
            next: end < keyed.len(),
        }
    }

    /// A response object: collects the selections as the specification says, then resolves each.
    fn object(self, of: &str, sets: &[&[Selection]], answer: impl Fn(&FieldSet<'_>) -> Json) -> Json {
        let mut collected: Vec<FieldSet<'_>> = Vec::new();
        let is_record = SCHEMA.collections().any(|object| object.name == of);
        let mut also = SCHEMA.abstract_types_of(of);
        also.extend(is_record.then_some("Node"));
        sets.iter().for_each(|set| collect(of, &also, set, &mut collected));
        let member = |merged: &FieldSet<'_>| {
            let value = if merged.name() == "__typename" { json!(of) } else { answer(merged) };
            (merged.key.to_owned(), value)
        };
        Json::Object(collected.iter().map(member).collect::<Map<_, _>>())
    }
}

fn collect<'s>(of: &str, also: &[&str], set: &'s [Selection], collected: &mut Vec<FieldSet<'s>>) {
    for selection in set {
        match selection {
            Selection::Field(field) if holds(field.condition) => {
                let key = field.alias.as_deref().unwrap_or(&field.name);
                match collected.iter_mut().find(|merged| merged.key == key) {
                    Some(merged) => merged.fields.push(field),
                    None => collected.push(FieldSet { key, fields: vec![field] }),
                }
            }
            Selection::Fragment(fragment) if holds(fragment.condition) => {
                let on = fragment.on.as_deref();
                if on.is_none_or(|on| on == of || also.contains(&on)) {
                    collect(of, also, &fragment.selections, collected);
                }
            }
            _ => {}
        }
    }
}

fn holds(condition: Option<Condition>) -> bool {
    condition.is_none_or(|condition| condition.value != condition.skip)
}

/// Stands for a cursor in an expected response.
pub fn placeholder(list: &List, id: &Id) -> String {
    format!("{CURSOR}{} {:?} {id}", list.collection, list.order)
}
