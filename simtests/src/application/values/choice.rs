//! Chooses a value of any input type by where it is used.

use super::Values;
use super::place::{Place, Usage};
use crate::application::file::Operation;
use crate::rng::Rng;
use apollo_compiler::ast::{InputValueDefinition, Type};
use apollo_compiler::schema::InputObjectType;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use vivarium_schema::catalog::{FieldKind, is_create_input};
use vivarium_schema::sample::Domain;
use vivarium_schema::{Catalog, GlobalId};
use vivarium_storage::DocumentId;

/// Ordinary values have numbers up to this one, and unique values above it.
const USUAL_NUMBER_MAX: u64 = 20;
const UNIQUE_NUMBER_MIN: u64 = 1_000;
/// How often a value is made up before its field counts as unsatisfiable. The server's refusal then says why.
const ATTEMPTS_MAX: usize = 64;
/// A field with fewer values than this runs out of unique ones in a run of the default length.
const MANY_VALUES: usize = 200;
/// From this depth on, an input object gets only what it needs, which ends the recursion of filters.
const DEPTH_MAX: usize = 3;
/// The members that a filter or a relation is given by, where it has one of them.
const PREFERRED: [&str; 4] = ["eq", "has", "connect", "some"];

/// The choice of the value of one variable.
pub(super) struct Choice<'a> {
    pub(super) values: &'a mut Values,
    pub(super) operation: &'a Operation,
    pub(super) user: Option<&'a str>,
    /// A setup takes values in turn, so that its records differ and each user gets some.
    pub(super) turn: usize,
    pub(super) rng: &'a mut Rng,
}

impl Choice<'_> {
    pub(super) fn value(&mut self, place: &Place, of: &Type, depth: usize) -> Json {
        let (name, operation) = (of.inner_named_type().as_str(), self.operation);
        let may_be_edge = self.values.has_edges && place.usage == Usage::Data && !operation.is_setup;
        let is_edge = may_be_edge && self.rng.chance(1, 10);
        let field = place.declared(&self.values.catalog).map(|(_, field)| field);
        let is_nullable = !of.is_non_null() && field.is_some_and(|field| !field.required && field.relation().is_none());
        if is_edge && is_nullable && self.rng.chance(1, 2) {
            return Json::Null;
        }
        if of.is_list() {
            let is_order = place.usage == Usage::Other && self.values.inputs.usage(name) == Usage::Other;
            let length = if is_edge { 0 } else { self.rng.between(1, if is_order { 1 } else { 3 }) };
            let mut items = Vec::new();
            for _ in 0..length {
                let item = self.value(place, &of.item_type().clone().non_null(), depth);
                if !items.contains(&item) {
                    items.push(item);
                }
            }
            return Json::Array(items);
        }
        if let Some(input) = operation.api.0.get_input_object(name) {
            return self.object(place, input, depth + 1);
        }
        let place = place.of_leaf(&self.values.catalog, name);
        if is_edge && place.usage == Usage::Data && place.field != "id" {
            let edges = place.domain(&self.values.catalog, name).edges();
            if !edges.is_empty() {
                return self.rng.pick(&edges).clone();
            }
        }
        self.leaf(&place, name)
    }

    /// A value that no variable has had, and that the field is not known to have. `None` once they run out.
    pub(super) fn unique(&mut self, place: &Place, of: &str) -> Option<Json> {
        let catalog = self.values.catalog.clone();
        let place = place.of_leaf(&catalog, of);
        if let Some(id) = self.new_id(&place, of) {
            return Some(id);
        }
        let domain = place.domain(&catalog, of);
        for attempt in 1..=ATTEMPTS_MAX as u64 {
            self.values.serial += 1;
            let mut candidates = vec![domain.plain(UNIQUE_NUMBER_MIN + self.values.serial)];
            candidates.extend(domain.suggested(self.values.serial, &mut |bound| self.rng.below(bound)));
            candidates.extend(domain.suggested(attempt, &mut |bound| self.rng.below(bound)));
            for value in candidates {
                let is_new = domain.accepts(&value) && !self.values.written.contains(&place, &value);
                if is_new && self.values.issued.insert(format!("{} {} {value}", place.owner, place.field)) {
                    return Some(value);
                }
            }
        }
        None
    }

    fn leaf(&mut self, place: &Place, of: &str) -> Json {
        let (catalog, operation) = (self.values.catalog.clone(), self.operation);
        self.turn += 1;
        let written = match place.usage {
            Usage::Lookup if operation.is_setup => self.values.written.nth(place, self.turn),
            Usage::Lookup if self.rng.chance(9, 10) => self.values.written.pick(place, self.user, self.rng),
            Usage::Data if operation.is_setup && is_key(&catalog, place) => self.unique(place, of),
            // Rules compare addresses with those of users.
            Usage::Data if of == "Email" && !is_key(&catalog, place) && self.rng.chance(1, 2) => {
                login(&catalog).and_then(|login| self.values.written.pick(&login, None, self.rng))
            }
            _ => None,
        };
        if let Some(value) = written.or_else(|| self.new_id(place, of)) {
            return value;
        }
        if of == "CommitVersion" {
            return self.values.version.clone().unwrap_or_else(|| "0".repeat(16)).into();
        }
        if let Some(each) = operation.api.0.get_enum(of).filter(|_| place.usage == Usage::Other) {
            return self.rng.pick(&Vec::from_iter(each.values.keys())).as_str().into();
        }
        let (seed, key) = (self.values.seed, (place.owner.clone(), place.field.clone(), of.to_owned()));
        let usual = self.values.usual.entry(key).or_insert_with(|| usual_of(&place.domain(&catalog, of), place, seed));
        if operation.is_setup { usual[self.turn % usual.len()].clone() } else { self.rng.pick(usual).clone() }
    }

    /// An id that no record has, if the place is that of a record's id.
    fn new_id(&mut self, place: &Place, of: &str) -> Option<Json> {
        let catalog = &self.values.catalog;
        let collection = catalog.collection_named(&place.owner).or(catalog.collections.first());
        let collection = collection.filter(|_| of == "ID" && place.field == "id")?.id;
        let random = u128::from(self.rng.next()) << 64 | u128::from(self.rng.next());
        Some(GlobalId { collection, document: DocumentId(random.to_be_bytes()) }.to_string().into())
    }

    fn object(&mut self, outer: &Place, input: &InputObjectType, depth: usize) -> Json {
        let usage = self.values.inputs.usage(&input.name);
        let mut chosen: Vec<&InputValueDefinition> = Vec::new();
        let mut optional: Vec<&InputValueDefinition> = Vec::new();
        for member in input.fields.values() {
            let place = self.values.inputs.member(outer, &input.name, &member.name);
            let field = place.declared(&self.values.catalog).map(|(_, field)| field).filter(|_| usage == Usage::Data);
            // A caller without a user has no default for a field that defaults to its user.
            let lacks_default = field.is_some_and(|field| field.required && field.defaults_to_caller())
                && is_create_input(&input.name)
                && self.user.is_none();
            if member.is_required() || lacks_default {
                chosen.push(member);
            } else if usage != Usage::Data {
                // `where` narrows relatives, and is refused by itself.
                let narrows = usage == Usage::Other && member.name == "where";
                let combines = matches!(member.name.as_str(), "and" | "or" | "not");
                optional.extend((!narrows && !combines).then_some(&**member));
            } else if let Some(field) = field.filter(|field| field.auto_increment.is_none()) {
                let is_value = field.relation().is_none() && !field.defaults_to_caller();
                let is_flat = depth < DEPTH_MAX || !matches!(field.kind, FieldKind::Embedded(_));
                let list = if is_value && is_flat && self.rng.chance(1, 3) { &mut chosen } else { &mut optional };
                list.push(member);
            }
        }
        if chosen.is_empty() && !optional.is_empty() && !(usage == Usage::Data && is_create_input(&input.name)) {
            let named = |name: &&str| optional.iter().find(|member| member.name == *name);
            let preferred = PREFERRED.iter().find_map(named).filter(|_| usage == Usage::Other);
            chosen.push(preferred.unwrap_or(if depth < DEPTH_MAX { self.rng.pick(&optional) } else { &optional[0] }));
        }
        // Only an embedded type that begins with itself gets here.
        chosen.retain(|member| depth < 4 * DEPTH_MAX || member.is_required());
        let member = |member: &InputValueDefinition| {
            let place = self.values.inputs.member(outer, &input.name, &member.name);
            (member.name.to_string(), self.value(&place, &member.ty, depth))
        };
        chosen.into_iter().map(member).collect()
    }
}

/// Whether a field has enough values for `@draw(unique: true)`.
pub(in crate::application) fn has_many_values(catalog: &Catalog, owner: &str, field: &str) -> bool {
    let place = Place { owner: owner.to_owned(), field: field.to_owned(), usage: Usage::Data };
    let (domain, mut rng) = (place.domain(catalog, "String"), Rng::stream(0, "many values"));
    let mut found = BTreeSet::new();
    (1..=2 * MANY_VALUES as u64).any(|number| {
        let candidates = [domain.plain(UNIQUE_NUMBER_MIN + number)]
            .into_iter()
            .chain(domain.suggested(number, &mut |bound| rng.below(bound)));
        found.extend(candidates.filter(|value| domain.accepts(value)).map(|value| value.to_string()));
        found.len() >= MANY_VALUES
    })
}

/// Three to five values, if the field has so many.
pub(super) fn usual_of(domain: &Domain<'_>, place: &Place, seed: u64) -> Vec<Json> {
    let rng = &mut Rng::stream(seed, &format!("values/{}.{}", place.owner, place.field));
    let count = rng.between(3, 5) as usize;
    let mut values = Vec::new();
    for attempt in 0..ATTEMPTS_MAX {
        let number = rng.between(1, USUAL_NUMBER_MAX);
        let candidates = if attempt < ATTEMPTS_MAX / 2 {
            vec![domain.plain(number)]
        } else {
            domain.suggested(number, &mut |bound| rng.below(bound))
        };
        values.extend(candidates.into_iter().find(|value| !values.contains(value) && domain.accepts(value)));
        if values.len() == count {
            break;
        }
    }
    if values.is_empty() { vec![domain.plain(1)] } else { values }
}

/// Whether a unique index has the field.
fn is_key(catalog: &Catalog, place: &Place) -> bool {
    let Some((_, field)) = place.declared(catalog) else { return false };
    catalog.collections.iter().any(|collection| {
        let mut elements = collection.keys().flat_map(|index| &index.elements);
        elements.any(|element| collection.field_at(catalog, &element.path).is_some_and(|it| std::ptr::eq(it, field)))
    })
}

fn login(catalog: &Catalog) -> Option<Place> {
    let users = catalog.users()?;
    let field = users.field(catalog.account?.login?)?.name.clone();
    Some(Place { owner: users.name.clone(), field, usage: Usage::Lookup })
}
