//! Random queries: selections of every shape.
//!
//! A field with arguments appears at most once without an alias, so merged selections never conflict.

use super::filter::Generator;
use super::scalar::random_scalar;
use crate::query::{Arguments, Condition, Field, Fragment, Key, KeyPart, List, Operation, Selection, leaf, select};
use crate::rng::Rng;
use crate::schema::{Kind, Object, SCHEMA};
use crate::value::{Value, field};
use std::collections::BTreeSet;

/// Draws one operation.
pub struct QueryGenerator<'a> {
    pub(super) generator: Generator<'a>,
    pub(super) rng: Rng,
    /// The source of unique aliases and list numbers.
    pub(super) counter: usize,
    /// Fields with arguments that already appear without an alias.
    bare: BTreeSet<(String, String)>,
    /// Selections that may still be drawn: some shapes would never end.
    left: usize,
    /// How far filters follow relations.
    filter_depth_max: usize,
    /// Pages may begin and end at cursors.
    pub(super) cursors: bool,
}

impl<'a> QueryGenerator<'a> {
    pub fn new(generator: Generator<'a>, rng: Rng) -> QueryGenerator<'a> {
        QueryGenerator {
            generator,
            rng,
            counter: 0,
            bare: BTreeSet::new(),
            left: 60,
            filter_depth_max: 3,
            cursors: true,
        }
    }

    /// Generates only queries that the model can evaluate quickly on many records.
    pub fn for_large_world(self) -> QueryGenerator<'a> {
        QueryGenerator { left: 4, filter_depth_max: 1, ..self }
    }

    /// Generates a payload's selections: without cursors, and with names that differ from those of other payloads.
    pub fn for_payload(mut self) -> QueryGenerator<'a> {
        let counter = self.rng.below(1 << 20) << 8;
        QueryGenerator { cursors: false, counter, ..self }
    }

    /// A query.
    pub fn operation(mut self) -> Operation {
        let count = *self.rng.pick(&[1, 1, 1, 2, 3]);
        let mut selections: Vec<Selection> = (0..count).map(|_| self.root()).collect();
        if self.rng.percent(5) {
            selections.push(leaf("__typename"));
        }
        let selections = self.varied("Query", selections);
        Operation { selections, style: self.rng.next() }
    }

    fn root(&mut self) -> Selection {
        let objects: Vec<&Object> = SCHEMA.collections().collect();
        if self.rng.percent(12) {
            let abstract_types: Vec<&Object> = SCHEMA.abstract_types.iter().collect();
            let object = abstract_types[*self.rng.pick(&[0, 0, 0, 1])];
            let arguments = Arguments::List(Box::new(self.list(object)));
            let selections = self.connection(object, 2);
            return self.with_arguments("Query", object.root_fields().1, arguments, selections);
        }
        let weights = [0, 0, 0, 0, 1, 2, 3, 4, 4, 4];
        let object = objects[*self.rng.pick(&weights)];
        let (one, many) = object.root_fields();
        let (name, arguments) = match self.rng.below(20) {
            0..13 => (many, Arguments::List(Box::new(self.list(object)))),
            13..17 => (one, Arguments::By(self.key(object))),
            17 | 18 => ("node", Arguments::Node(self.any_id(object))),
            _ => {
                let ids = (0..self.rng.below(5)).map(|_| self.any_id(object)).collect();
                ("nodes", Arguments::Nodes(ids))
            }
        };
        let selections = match &arguments {
            Arguments::List(_) => self.connection(object, 3),
            Arguments::By(_) => self.record(object, 3),
            _ => self.node_interface(object),
        };
        self.with_arguments("Query", name, arguments, selections)
    }

    /// Selections on `Node`: shared fields, and a fragment on one type.
    fn node_interface(&mut self, object: &Object) -> Vec<Selection> {
        let inner = self.record(object, 2);
        let on = |on: &str, selections| {
            Selection::Fragment(Fragment {
                within: "Node".to_owned(),
                on: Some(on.to_owned()),
                name: None,
                condition: None,
                selections,
            })
        };
        let mut selections = vec![leaf("id"), on(&object.name, inner)];
        if self.rng.percent(30) {
            selections.push(on("Label", vec![self.aliased("name")]));
        }
        if self.rng.percent(30) {
            selections.insert(0, leaf("__typename"));
        }
        selections
    }

    fn any_id(&mut self, object: &Object) -> String {
        let other = if self.rng.percent(20) { self.rng.pick(&SCHEMA.objects) } else { object };
        let found = if self.rng.percent(95) { self.generator.id(other, &mut self.rng) } else { None };
        found.unwrap_or_else(|| "nobody".to_owned())
    }

    /// A key of a record: mostly one that a record has.
    fn key(&mut self, object: &Object) -> Key {
        if object.keys.is_empty() || self.rng.percent(25) {
            return Key::Id(self.any_id(object));
        }
        let names = self.rng.pick(&object.keys).clone();
        let all: Vec<_> = self.generator.world.all(&object.name).map(|(_, record)| record).collect();
        let record = if all.is_empty() || self.rng.percent(15) { None } else { Some(*self.rng.pick(&all)) };
        let mut parts = Vec::new();
        for name in names {
            let declared = object.field(&name);
            let form = self.rng.below(3);
            let part = match record.map(|record| field(record, &name)) {
                Some(Value::Scalar(scalar)) => KeyPart::Scalar(scalar.as_ref().clone(), form),
                Some(Value::Reference(id)) => KeyPart::Reference(id.clone()),
                _ if declared.is_relation() => {
                    let target = declared.target();
                    match self.generator.id(target, &mut self.rng) {
                        Some(id) => KeyPart::Reference(id),
                        None => return Key::Id("nobody".to_owned()),
                    }
                }
                _ => KeyPart::Scalar(random_scalar(&declared.of, &mut self.rng), form),
            };
            let of = if declared.is_relation() { "ID" } else { &declared.of };
            parts.push((name, of.to_owned(), part));
        }
        Key::Unique(parts)
    }

    /// The arguments of a connection.
    fn list(&mut self, object: &Object) -> List {
        self.counter += 1;
        let (generator, rng) = (self.generator, &mut self.rng);
        let (filter, order) = if rng.percent(35) && !object.indexes.is_empty() {
            generator.along_an_index(object, rng)
        } else {
            let depth = (*rng.pick(&[0, 1, 1, 2, 3])).min(self.filter_depth_max);
            let filter = rng.percent(60).then(|| generator.filter(object, depth, rng));
            (filter, if rng.percent(75) { generator.order(object, rng) } else { Vec::new() })
        };
        let size = |rng: &mut Rng| *rng.pick(&[0, 1, 1, 2, 3, 5, 5, 8, 20, 100]);
        let mut list = List { number: self.counter, collection: object.name.clone(), filter, order, ..List::default() };
        match rng.below(10) {
            0..4 => list.first = Some(size(rng)),
            4 | 5 => list.last = Some(size(rng)),
            _ => {}
        }
        if rng.percent(18) {
            list.offset = Some(*rng.pick(&[0, 1, 2, 3, 7, 50]));
        }
        if self.cursors && rng.percent(14) {
            list.after = generator.id(object, rng);
        }
        if self.cursors && rng.percent(14) {
            list.before = generator.id(object, rng);
        }
        list
    }

    /// Selections of a connection.
    fn connection(&mut self, object: &Object, depth: usize) -> Vec<Selection> {
        let mut selections = Vec::new();
        if self.rng.percent(40) {
            selections.push(leaf("totalCount"));
        }
        if self.rng.percent(60) {
            selections.push(select("nodes", self.node(object, depth)));
        }
        if self.rng.percent(35) {
            let mut edge = Vec::new();
            if self.rng.percent(70) {
                edge.push(leaf("cursor"));
            }
            if self.rng.percent(15) {
                edge.push(leaf("score"));
            }
            if edge.is_empty() || self.rng.percent(60) {
                edge.push(select("node", self.node(object, depth)));
            }
            let edge = self.varied(&format!("{}Edge", object.name), edge);
            selections.push(select("edges", edge));
        }
        let has_aggregates = object.members.is_empty();
        if has_aggregates && self.rng.percent(15) {
            let aggregate = self.aggregate(object, &[]);
            selections.push(select("aggregate", aggregate));
        }
        if has_aggregates && self.rng.percent(14) {
            let groups = self.groups(object);
            let below = self.group(object, &groups, depth);
            let of = format!("{}Connection", object.name);
            selections.push(self.with_arguments(&of, "groups", Arguments::Groups(Box::new(groups)), below));
        }
        if selections.is_empty() || self.rng.percent(40) {
            let names = ["hasNextPage", "hasPreviousPage", "startCursor", "endCursor", "__typename"];
            let mut info: Vec<Selection> = self.rng.some(&names, 4).into_iter().map(leaf).collect();
            if info.is_empty() {
                info.push(leaf("hasNextPage"));
            }
            let info = self.varied("PageInfo", info);
            selections.push(select("pageInfo", info));
        }
        if self.rng.percent(5) {
            selections.push(leaf("__typename"));
        }
        self.rng.shuffle(&mut selections);
        self.varied(&format!("{}Connection", object.name), selections)
    }

    /// Selections of a record of a collection or an abstract type.
    fn node(&mut self, object: &Object, depth: usize) -> Vec<Selection> {
        if object.members.is_empty() {
            return self.record(object, depth);
        }
        let member = SCHEMA.object(self.rng.pick::<String>(&object.members));
        let within = object.name.clone();
        let on = |on: &str, selections| {
            let (within, on) = (within.clone(), Some(on.to_owned()));
            Selection::Fragment(Fragment { within, on, name: None, condition: None, selections })
        };
        let mut selections = vec![on(&member.name, self.record(member, depth))];
        for field in &object.fields {
            if matches!(field.kind, Kind::Scalar) && self.rng.percent(50) {
                selections.push(leaf(&field.name));
            }
        }
        if self.rng.percent(50) {
            selections.push(on("Node", vec![leaf("id")]));
        }
        if self.rng.percent(30) {
            selections.push(leaf("__typename"));
        }
        for abstract_type in SCHEMA.abstract_types_of(&member.name) {
            if abstract_type == "Called" && self.rng.percent(30) {
                selections.push(on(abstract_type, vec![self.aliased("name")]));
            }
        }
        self.rng.shuffle(&mut selections);
        self.varied(&object.name, selections)
    }

    /// Selections of a record.
    pub fn record(&mut self, object: &Object, depth: usize) -> Vec<Selection> {
        let mut selections = Vec::new();
        for _ in 0..self.rng.between(1, 5) {
            if self.rng.percent(15) {
                selections.push(leaf("id"));
                continue;
            }
            let relations: Vec<_> = object.fields.iter().filter(|field| field.is_relation()).collect();
            let far = depth > 0 && self.left > 0 && !relations.is_empty() && self.rng.percent(35);
            let declared = if far { *self.rng.pick(&relations) } else { self.rng.pick(&object.fields) };
            if declared.is_relation() && !far {
                continue;
            }
            self.left = self.left.saturating_sub(1);
            let name = declared.name.as_str();
            selections.push(match &declared.kind {
                Kind::Scalar if declared.of == "JSON" && self.rng.percent(50) => {
                    let path = self.rng.some(&["a".to_owned(), "0".to_owned(), "b".to_owned()], 2);
                    self.with_arguments(&object.name, name, Arguments::Path(path), Vec::new())
                }
                // Another selection of it may appear without an alias, and with a path.
                Kind::Scalar if declared.of == "JSON" => self.aliased(name),
                Kind::Scalar | Kind::Enum if self.rng.percent(20) => self.aliased(name),
                Kind::Scalar | Kind::Enum => leaf(name),
                Kind::Embedded => select(name, self.embedded(declared.target(), depth)),
                Kind::Reference { .. } | Kind::InverseToOne { .. } => {
                    select(name, self.record(declared.target(), depth - 1))
                }
                Kind::InverseToMany { .. } | Kind::Links { .. } => {
                    let target = declared.target();
                    let arguments = Arguments::List(Box::new(self.list(target)));
                    let below = self.connection(target, depth - 1);
                    self.with_arguments(&object.name, name, arguments, below)
                }
            });
        }
        if selections.is_empty() {
            selections.push(leaf(*self.rng.pick(&["id", "__typename"])));
        }
        self.varied(&object.name, selections)
    }

    fn embedded(&mut self, object: &Object, depth: usize) -> Vec<Selection> {
        let mut selections = Vec::new();
        for _ in 0..self.rng.between(1, 3) {
            let declared = self.rng.pick(&object.fields);
            match &declared.kind {
                Kind::Embedded => {
                    let inner = self.embedded(declared.target(), depth);
                    selections.push(select(&declared.name, inner));
                }
                Kind::Reference { .. } if depth > 0 => {
                    let inner = self.record(declared.target(), depth - 1);
                    selections.push(select(&declared.name, inner));
                }
                Kind::Reference { .. } => {}
                _ if self.rng.percent(20) => selections.push(self.aliased(&declared.name)),
                _ => selections.push(leaf(&declared.name)),
            }
        }
        if selections.is_empty() {
            selections.push(leaf("__typename"));
        }
        self.varied(&object.name, selections)
    }

    pub(super) fn with_arguments(
        &mut self,
        within: &str,
        name: &str,
        arguments: Arguments,
        selections: Vec<Selection>,
    ) -> Selection {
        let bare = self.bare.insert((within.to_owned(), name.to_owned())) && self.rng.percent(60);
        let alias = (!bare).then(|| self.name("x"));
        Selection::Field(Field { alias, name: name.to_owned(), arguments, condition: None, selections })
    }

    pub(super) fn aliased(&mut self, name: &str) -> Selection {
        let Selection::Field(field) = leaf(name) else { unreachable!("it is plain") };
        Selection::Field(Field { alias: Some(self.name("x")), ..field })
    }

    fn name(&mut self, letter: &str) -> String {
        self.counter += 1;
        format!("{letter}{}", self.counter)
    }

    /// Varies selections: repeats them, wraps them in fragments, adds `@skip` and `@include`.
    pub(super) fn varied(&mut self, within: &str, mut selections: Vec<Selection>) -> Vec<Selection> {
        if self.rng.percent(8) {
            let again = self.rng.pick(&selections).clone();
            selections.push(again);
        }
        if self.rng.percent(15) {
            let start = self.rng.below(selections.len());
            let end = self.rng.between(start + 1, selections.len());
            let inner: Vec<Selection> = selections.drain(start..end).collect();
            let name = self.rng.percent(40).then(|| self.name("F"));
            let typed = name.is_some() || self.rng.percent(60);
            let fragment = Fragment {
                within: within.to_owned(),
                on: typed.then(|| within.to_owned()),
                name,
                condition: self.condition(),
                selections: inner,
            };
            selections.insert(start, Selection::Fragment(fragment));
        }
        for selection in &mut selections {
            if let Selection::Field(field) = selection
                && self.rng.percent(5)
            {
                field.condition = self.condition();
            }
        }
        selections
    }

    fn condition(&mut self) -> Option<Condition> {
        let rng = &mut self.rng;
        rng.percent(50).then(|| Condition { skip: rng.percent(50), value: rng.percent(50), variable: rng.percent(50) })
    }
}
