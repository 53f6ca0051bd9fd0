//! What the probe derives from a catalog: who owns what, and which values a field takes.

use super::branches::RuleId;
use serde_json::{Map, Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use tokio::runtime::Handle;
use vivarium_schema::access::{ADMIN, MONITOR, PUBLIC, Parameter, RuleReads, USER, parameters};
use vivarium_schema::catalog::{AccessOperation, Collection, Default, Field, FieldKind, Rule, Scalar};
use vivarium_schema::sample::Domain;
use vivarium_schema::{Catalog, GlobalId, Input, sdl};
use vivarium_storage::{CollectionId, FieldId};

/// Of a larger enum, one value stands for all those that no rule names.
const ENUM_VALUES_MAX: usize = 6;
/// Embedded values that are nested deeper have a required member of their own type.
const DEPTH_MAX: usize = 16;
/// The distances at which the neighbor of a constant is sought, in this order.
const STEPS: [f64; 5] = [1.0, 0.1, 0.01, 0.001, 0.000_001];
/// A record with this time does not expire.
const FAR_FUTURE: &str = "2999-01-01T00:00:00Z";

/// A catalog, with what its rules read.
pub struct Model<'c> {
    pub catalog: &'c Catalog,
    pub runtime: &'c Handle,
    /// In the order of their names, so that the order of the schema does not matter.
    pub collections: Vec<&'c Collection>,
    pub reads: RuleReads,
    /// The collections whose records belong to somebody.
    owned: BTreeSet<CollectionId>,
    rules: Rules<'c>,
}

/// The rules of each type and field.
type Rules<'c> = BTreeMap<(CollectionId, Option<FieldId>), Vec<KnownRule<'c>>>;

pub struct KnownRule<'c> {
    pub rule: &'c Rule,
    /// Its line in the schema.
    pub line: usize,
    pub reads: RuleReads,
}

/// A value that the rules tell from the other values of its field.
#[derive(Clone, Debug, PartialEq)]
pub enum Choice {
    /// Any value that no rule names.
    Other,
    Is(Json),
}

impl<'c> Model<'c> {
    pub fn new(catalog: &'c Catalog, runtime: &'c Handle) -> Model<'c> {
        let mut collections = Vec::from_iter(&catalog.collections);
        collections.sort_by_key(|collection| collection.name.clone());
        let reads = RuleReads::of(catalog, collections.iter().copied());
        let owned = owned(catalog, &reads);
        Model { catalog, runtime, collections, reads, owned, rules: rules(catalog) }
    }

    pub fn collection(&self, id: CollectionId) -> &'c Collection {
        self.catalog.collection(id).expect("a catalog resolves its own relations")
    }

    pub fn is_owned(&self, id: CollectionId) -> bool {
        self.owned.contains(&id)
    }

    pub fn is_users(&self, id: CollectionId) -> bool {
        self.catalog.account.is_some_and(|account| account.collection == id)
    }

    /// Whether a field holds the roles of a user.
    pub fn is_role(&self, collection: &Collection, field: &Field) -> bool {
        self.catalog
            .account
            .is_some_and(|account| account.collection == collection.id && account.role == Some(field.id))
    }

    pub fn is_read(&self, collection: &Collection, field: &Field) -> bool {
        self.reads.tests(collection, field).is_some()
    }

    /// A rule of a type or of one of its fields.
    pub fn rule(&self, collection: CollectionId, field: Option<FieldId>, index: usize) -> &KnownRule<'c> {
        &self.rules[&(collection, field)][index]
    }

    /// The rules of all types and fields.
    pub fn rules(&self) -> impl Iterator<Item = (RuleId, &Rule)> {
        self.rules.iter().flat_map(|(&(collection, field), rules)| {
            rules.iter().enumerate().map(move |(index, known)| ((collection, field, index), known.rule))
        })
    }

    /// The roles that rules name, as the role of a rule or as a value of the role field.
    pub fn roles(&self) -> BTreeSet<String> {
        let rules = self.rules.values().flatten();
        let mut roles = BTreeSet::from_iter(rules.flat_map(|known| known.rule.roles.iter().cloned()));
        let tests =
            self.catalog.account.and_then(|account| self.reads.fields.get(&(account.collection, account.role?)));
        roles.extend(tests.into_iter().flat_map(|tests| &tests.constants).filter_map(text_of));
        roles.retain(|role| ![ADMIN, MONITOR, PUBLIC, USER].contains(&role.as_str()));
        roles
    }

    /// If a field holds a value of a user's record, such as an address: the name of that value.
    pub fn user_value(&self, collection: &Collection, field: &'c Field) -> Option<&str> {
        if field.relation().is_some() || self.is_users(collection.id) {
            return None;
        }
        let compared = self.reads.tests(collection, field).into_iter().flat_map(|tests| &tests.parameters);
        let default = match &field.default {
            Some(Default::Caller(parameter)) => Some(parameter),
            _ => None,
        };
        compared.chain(default).find_map(|text| match Parameter::parse(text)? {
            Parameter::UserId => Some("id"),
            Parameter::UserField(name) => Some(name),
            Parameter::Claim(_) => None,
        })
    }

    /// The values of a field that the rules tell apart. The worlds have the first.
    pub fn choices(&self, collection: &Collection, field: &'c Field) -> Vec<Choice> {
        let Some(tests) = self.reads.tests(collection, field).filter(|_| field.is_written()) else {
            return vec![Choice::Other];
        };
        let domain = self.domain(&collection.name, field);
        let mut values = match field.kind {
            FieldKind::Enum(_) => self.enum_values(field, &tests.constants),
            FieldKind::Scalar(Scalar::Boolean) => vec![json!(false), json!(true)],
            FieldKind::Scalar(scalar) => {
                let bounds = self.bounds(collection, field);
                tests.constants.iter().flat_map(|each| near(scalar, each, &bounds, &domain)).collect()
            }
            _ => Vec::new(),
        };
        values.retain(|value| domain.accepts(value));
        let is_closed = matches!(field.kind, FieldKind::Enum(_) | FieldKind::Scalar(Scalar::Boolean));
        let may_be_null = tests.tests_absence || !values.is_empty();
        if field.list.is_some() {
            values = values.into_iter().map(|value| json!([value])).collect();
            values.extend(may_be_null.then(|| json!([])));
        }
        let is_nullable = (!field.required && field.is_stored()) || matches!(field.kind, FieldKind::ManyToMany { .. });
        values.extend((may_be_null && is_nullable).then_some(Json::Null));

        let mut choices = Vec::from_iter((!is_closed || values.is_empty()).then_some(Choice::Other));
        for choice in values.into_iter().map(Choice::Is) {
            if !choices.contains(&choice) {
                choices.push(choice);
            }
        }
        choices
    }

    /// The positions of the constants that rules compare an ordered field with. Empty for any other field.
    pub fn bounds(&self, collection: &Collection, field: &'c Field) -> Vec<f64> {
        let FieldKind::Scalar(scalar) = field.kind else { return Vec::new() };
        let domain = self.domain(&collection.name, field);
        let constants = self.constants(collection, field).iter();
        constants.filter_map(|each| domain.position(&value_of(scalar, each, &domain)?)).collect()
    }

    /// Whether a choice is the value of a large enum that stands for all those that no rule names.
    pub fn stands_for_unnamed(&self, collection: &Collection, field: &Field, value: &Json) -> bool {
        let constants = self.constants(collection, field);
        let is_reduced = !constants.is_empty() && self.closed_values(field).len() > ENUM_VALUES_MAX;
        let name = value.get(0).unwrap_or(value).as_str();
        is_reduced && name.is_some_and(|name| constants.iter().filter_map(text_of).all(|text| text != name))
    }

    /// All values of an enum or a Boolean. Empty for any other field.
    pub fn closed_values(&self, field: &Field) -> Vec<Json> {
        match field.kind {
            FieldKind::Scalar(Scalar::Boolean) => vec![json!(false), json!(true)],
            _ => self.enum_values(field, &[]),
        }
    }

    /// The fields that a collection's own rules for updates read, such as a status, each with its choices.
    pub fn transitions(&self, collection: &'c Collection) -> Vec<(&'c Field, Vec<Choice>)> {
        let owners = self.rules.range((collection.id, None)..).take_while(|((id, _), _)| *id == collection.id);
        let rules =
            owners.flat_map(|(_, rules)| rules).filter(|it| it.rule.operations.contains(&AccessOperation::Update));
        let is_read = |field: &&Field| rules.clone().any(|known| known.reads.tests(collection, field).is_some());

        let values = collection.fields.iter().filter(|it| it.relation().is_none() && !self.is_role(collection, it));
        let with_choices = values.filter(is_read).map(|field| (field, self.choices(collection, field)));
        with_choices.filter(|(_, choices)| choices.len() > 1).collect()
    }

    /// The value of a role field that gives a user this role, if it can hold it.
    pub fn role_value(&self, role: &str) -> Option<(&'c Field, Json)> {
        let users = self.catalog.users()?;
        let field = users.field(self.catalog.account?.role?).filter(|field| field.is_written())?;
        let value = Some(json!(role)).filter(|value| self.domain(&users.name, field).accepts(value))?;
        Some((field, if field.list.is_some() { json!([value]) } else { value }))
    }

    /// A value that no rule names. Different numbers give different values, as far as the field has them.
    pub fn sample(&self, collection: &Collection, field: &'c Field, number: u64, known: &[GlobalId]) -> Option<Json> {
        if collection.ttl.is_some_and(|ttl| ttl.field == field.id) {
            return Some(FAR_FUTURE.into());
        }
        if self.is_role(collection, field) && matches!(field.kind, FieldKind::Enum(_)) {
            let plain = self.enum_values(field, &[]).swap_remove(0);
            return Some(if field.list.is_some() { json!([plain]) } else { plain });
        }
        self.sample_in(&collection.name, field, Sampling { number, known, depth: 0 })
    }

    fn sample_in(&self, owner: &str, field: &'c Field, sampling: Sampling<'_>) -> Option<Json> {
        let value = match field.kind {
            FieldKind::ToOne { target, .. } => {
                sampling.known.iter().find(|id| id.collection == target)?.to_string().into()
            }
            FieldKind::Embedded(id) if !field.is_file() => {
                let embedded = self.catalog.embedded(id).filter(|_| sampling.depth < DEPTH_MAX)?;
                let mut members = Map::new();
                for member in embedded.fields.iter().filter(|member| member.must_be_given()) {
                    let value =
                        self.sample_in(&embedded.name, member, Sampling { depth: sampling.depth + 1, ..sampling })?;
                    members.insert(member.name.clone(), value);
                }
                members.into()
            }
            _ => accepted(&self.domain(owner, field), sampling.number),
        };
        Some(if field.list.is_some() { json!([value]) } else { value })
    }

    fn constants(&self, collection: &Collection, field: &Field) -> &[Input] {
        self.reads.tests(collection, field).map(|tests| tests.constants.as_slice()).unwrap_or_default()
    }

    pub fn domain(&self, owner: &str, field: &'c Field) -> Domain<'c> {
        let upload = self.catalog.upload_type.as_deref().filter(|_| field.is_file());
        Domain::new(self.catalog, owner, &field.name, Some(field), upload.unwrap_or_default())
    }

    /// The default comes first, and then the values that neither `named` nor a rule's roles have.
    fn enum_values(&self, field: &Field, named: &[Input]) -> Vec<Json> {
        let FieldKind::Enum(id) = field.kind else { return Vec::new() };
        let declared = &self.catalog.enum_type(id).expect("a catalog resolves its own types").values;
        let is_named = |name: &str| named.iter().any(|constant| text_of(constant).is_some_and(|text| text == name));
        let is_role = |name: &str| self.catalog.rules().any(|rule| rule.roles.iter().any(|role| role == name));
        let default = match &field.default {
            Some(Default::Value(value)) => text_of(value),
            _ => None,
        };

        let mut names = Vec::from_iter(declared.iter().map(|value| value.name.as_str()));
        names.sort_by_key(|name| (default.as_deref() != Some(*name), is_role(name), is_named(name), *name));
        if names.len() > ENUM_VALUES_MAX && !named.is_empty() {
            let unnamed = names.iter().copied().find(|name| !is_named(name));
            names.retain(|name| is_named(name) || Some(*name) == unnamed);
        }
        names.into_iter().map(Json::from).collect()
    }
}

#[derive(Clone, Copy)]
struct Sampling<'k> {
    number: u64,
    /// The records that an embedded value can refer to.
    known: &'k [GlobalId],
    depth: usize,
}

/// The collection that a stored reference leads to.
pub fn referred(field: &Field) -> Option<CollectionId> {
    match field.kind {
        FieldKind::ToOne { target, .. } if field.computed.is_none() => Some(target),
        _ => None,
    }
}

pub fn text_of(constant: &Input) -> Option<String> {
    match constant {
        Input::Int(number) => Some(number.to_string()),
        Input::Number(text) | Input::String(text) | Input::Enum(text) => Some(text.clone()),
        _ => None,
    }
}

fn rules(catalog: &Catalog) -> Rules<'_> {
    let lines = sdl::rule_lines(&catalog.sdl);
    let mut all = Rules::new();
    for collection in &catalog.collections {
        let mut owners = vec![(None, collection.name.clone(), &collection.rules)];
        for field in collection.all_fields() {
            owners.push((Some(field.id), format!("{}.{}", collection.name, field.name), &field.rules));
        }
        for (field, name, rules) in owners {
            let known = rules.iter().enumerate().map(|(index, rule)| KnownRule {
                rule,
                line: lines[&name][index],
                reads: RuleReads::of_rule(catalog, collection, rule),
            });
            all.insert((collection.id, field), known.collect());
        }
    }
    all
}

/// The users, the collections whose rules or defaults have a value of the caller, those that a rule reaches through a
/// relation, and all that refer to one of these.
fn owned(catalog: &Catalog, reads: &RuleReads) -> BTreeSet<CollectionId> {
    let names_caller = |collection: &&Collection| {
        collection.rules.iter().flat_map(Rule::conditions).any(|condition| !parameters(condition).is_empty())
            || collection.fields.iter().any(Field::defaults_to_caller)
    };
    let mut owned = BTreeSet::from_iter(catalog.collections.iter().filter(names_caller).map(|each| each.id));
    owned.extend(catalog.account.map(|account| account.collection));
    owned.extend(&reads.related);
    while let Some(next) = catalog.collections.iter().find(|each| {
        !owned.contains(&each.id) && each.fields.iter().filter_map(referred).any(|target| owned.contains(&target))
    }) {
        owned.insert(next.id);
    }
    owned
}

/// A constant with its neighbors. `bounds` has the positions of all constants.
fn near(scalar: Scalar, constant: &Input, bounds: &[f64], domain: &Domain<'_>) -> Vec<Json> {
    let is_time = matches!(scalar, Scalar::Date | Scalar::DateTime | Scalar::Duration);
    let mut values = if is_time && text_of(constant).is_some() { domain.edges() } else { Vec::new() };
    let Some(value) = value_of(scalar, constant, domain) else { return values };

    let position = domain.position(&value);
    let beside = |direction: f64| neighbor(position?, direction, bounds, domain);
    values.extend([beside(-1.0), Some(value), beside(1.0)].into_iter().flatten());
    values
}

/// A value on one side of a constant that the field accepts, and that lies before the next constant.
fn neighbor(position: f64, direction: f64, bounds: &[f64], domain: &Domain<'_>) -> Option<Json> {
    let distance = |other: f64| (other - position) * direction;
    let room = bounds.iter().map(|bound| distance(*bound)).filter(|it| *it > 0.0).fold(f64::INFINITY, f64::min);
    let fits = |value: &Json| domain.position(value).map(distance).is_some_and(|it| it > 0.0 && it < room);

    // Without rounding, 1.1 - 1 has more digits than a Decimal may have.
    let at_step = |step: f64| domain.value_at(format!("{:.6}", position + direction * step).parse().ok()?);
    STEPS.into_iter().filter_map(at_step).find(|value| fits(value) && domain.accepts(value))
}

/// A constant as the value of a field.
fn value_of(scalar: Scalar, constant: &Input, domain: &Domain<'_>) -> Option<Json> {
    let text = text_of(constant)?;
    match scalar {
        Scalar::Int | Scalar::BigInt | Scalar::Float | Scalar::Decimal => domain.value_at(text.parse().ok()?),
        _ => matches!(constant, Input::String(_)).then_some(Json::String(text)),
    }
}

/// If no candidate is accepted, the ordinary value is returned, and the writer's refusal says why.
fn accepted(domain: &Domain<'_>, number: u64) -> Json {
    let plain = domain.plain(number);
    if domain.accepts(&plain) {
        return plain;
    }
    let mut state = number;
    let mut below = |bound: u64| {
        // Knuth's linear congruential generator, whose high bits are the better ones.
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound.max(1)
    };
    let mut candidates = domain.suggested(number, &mut below);
    candidates.extend(domain.suggested(1, &mut below));
    candidates.extend((0..ENUM_VALUES_MAX as u64).map(|small| domain.plain(small)));
    candidates.into_iter().find(|value| domain.accepts(value)).unwrap_or(plain)
}
