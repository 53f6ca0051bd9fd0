//! Random access rules and callers.

use super::filter::Generator;
use super::scalar::random_scalar;
use crate::rng::Rng;
use crate::rule::Right::{self, Create, Delete, Link, Read, Update};
use crate::rule::{ACCOUNT, Caller, Claim, LIST_CLAIM, Rule, USER_FIELDS};
use crate::schema::{Kind, Object, SCHEMA};
use serde_json::json;
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::operator::{ListOperator, Operator};
use vivarium_oracle::scalar::{self, Scalar};

/// Keys and JWTs grant `staff`; the last two are values of the account's role field.
const ROLES: [&str; 7] = ["public", "user", "user", "staff", "staff", "WOOD", "IRON"];

/// Fields of every kind that can have rules. No computed field reads one of them.
const RULED_FIELDS: [(&str, &[&str]); 5] = [
    ("Item", &["price", "when", "key", "kind", "extra", "numbers", "home", "summary", "twin", "labels", "fans"]),
    ("Shelf", &["title", "area", "labelled"]),
    ("Label", &["weight", "rank", "place"]),
    ("Card", &["number", "holder", "fee"]),
    ("Note", &["text", "number", "stars", "author"]),
];

/// The field paths of each collection that rules compare with a variable.
const COMPARED_PATHS: [(&str, &[&str]); 5] = [
    (
        "Item",
        &["store.id", "store.id", "shelf.id", "place.keeper.id", "labels.shelf.id", "kind", "kinds", "count", "name"],
    ),
    ("Shelf", &["id", "parent.id", "children.id", "zone", "height", "stored.kind", "code"]),
    ("Label", &["shelf.id", "items.store.id", "weight", "rank", "shelf.zone", "name"]),
    ("Card", &["item.store.id", "item.kind", "item.count", "holder"]),
    ("Note", &["item.store.id", "author.shelf.id", "item.kind", "number", "stars", "text"]),
];

impl Generator<'_> {
    /// The rules of a whole schema.
    pub fn rules(self, rng: &mut Rng) -> Vec<Rule> {
        let mut rules = Vec::new();
        for (collection, fields) in RULED_FIELDS {
            // Most callers need some access to most collections, or there is little to test.
            for (right, percent) in [(Read, 90), (Create, 75), (Update, 75), (Delete, 65), (Link, 50)] {
                if rng.percent(percent) {
                    rules.push(Rule { roles: vec!["public"], ..self.rule(collection, vec![right], rng) });
                }
            }
            for _ in 0..rng.below(4) {
                let to = some_rights(&[Read, Create, Update, Delete, Link], rng);
                rules.push(self.rule(collection, to, rng));
            }
            for field in rng.some(fields, 2) {
                rules.extend((0..rng.between(1, 3)).map(|_| self.field_rule(collection, field, rng)));
            }
        }
        for field in USER_FIELDS {
            let rule =
                |to, roles| Rule { collection: ACCOUNT, field: Some(field), to, roles, filter: None, check: None };
            rules.extend([rule(vec![Read], Vec::new()), rule(vec![Create, Update], vec!["staff"])]);
        }

        // The login needs a rule of its own to be read and updated like any other field.
        let to = vec![Read, Create, Update];
        rules.push(Rule { collection: ACCOUNT, field: Some("code"), to, roles: Vec::new(), filter: None, check: None });
        rules
    }

    fn rule(self, collection: &'static str, to: Vec<Right>, rng: &mut Rng) -> Rule {
        let object = SCHEMA.object(collection);
        let mut roles = rng.some(&ROLES, 3);
        roles.dedup();
        // A rule without a role must use a variable.
        let filter = match roles.as_slice() {
            [] => Some(comparison(object, rng)),
            _ => rng.percent(75).then(|| self.condition(object, 2, rng)),
        };
        let has_check =
            [Create, Update, Link].iter().any(|right| to.contains(right)) && !roles.is_empty() && rng.percent(30);
        let check = has_check.then(|| self.condition(object, 1, rng));
        Rule { collection, field: None, to, roles, filter, check }
    }

    fn field_rule(self, collection: &'static str, name: &'static str, rng: &mut Rng) -> Rule {
        let field = SCHEMA.object(collection).field(name);
        let to = if field.computed { vec![Read] } else { some_rights(&[Read, Create, Update], rng) };
        let takes_conditions = !field.is_relation() || (field.is_own_reference() && !to.contains(&Read));
        let rule = Rule { field: Some(name), ..self.rule(collection, to, rng) };
        if takes_conditions { rule } else { Rule { filter: None, check: None, ..rule } }
    }

    fn condition(self, object: &Object, depth: usize, rng: &mut Rng) -> Where {
        let part = |rng: &mut Rng| self.condition(object, depth - 1, rng);
        match rng.below(10) {
            0 | 1 if depth > 0 => only(Predicate::Or(vec![part(rng), part(rng)])),
            2 if depth > 0 => only(Predicate::And(vec![part(rng), part(rng)])),
            3 if depth > 0 => only(Predicate::Not(Box::new(part(rng)))),
            4 | 5 => comparison(object, rng),
            _ => self.dividing_filter(object, rng),
        }
    }

    /// A filter without variables, preferably one that at least a third of the records match, but not all.
    fn dividing_filter(self, object: &Object, rng: &mut Rng) -> Where {
        let records = self.world.scan(object);
        loop {
            let indexed = if rng.percent(60) { self.along_an_index(object, rng).0 } else { None };
            let filter = indexed.unwrap_or_else(|| self.filter(object, 2, rng));
            if self.has_foreign_id(object, &filter) {
                continue;
            }
            let matching = records.iter().filter(|record| filter.matches(**record)).count();
            if (records.len().div_ceil(3)..records.len()).contains(&matching) || rng.percent(2) {
                return filter;
            }
        }
    }

    /// Whether a filter compares an id with a value that is not an id of that collection, which rules may not.
    fn has_foreign_id(self, object: &Object, filter: &Where) -> bool {
        let is_foreign = |id: &Scalar| self.world.get(&object.name, id.json.as_str().unwrap()).is_none();
        let below = |name: &str, inner| self.has_foreign_id(object.field(name).target(), inner);
        filter.predicates.iter().any(|predicate| match predicate {
            Predicate::And(parts) | Predicate::Or(parts) => parts.iter().any(|part| self.has_foreign_id(object, part)),
            Predicate::Not(part) => self.has_foreign_id(object, part),
            Predicate::Embedded { field, inner } | Predicate::ToOne { field, inner } => below(field, inner),
            Predicate::ToMany { field, operators } => {
                operators.iter().filter_map(Quantifier::filter).any(|inner| below(field, inner))
            }
            Predicate::Id(operators) => operators.iter().any(|operator| match operator {
                Operator::Eq(id) | Operator::Ne(id) => is_foreign(id),
                Operator::In(ids) | Operator::NotIn(ids) => ids.iter().any(is_foreign),
                _ => false,
            }),
            _ => false,
        })
    }

    /// An anonymous caller, a key, or a user with a record, a JWT or both.
    pub fn caller(self, rng: &mut Rng) -> Caller {
        let mut caller = Caller::default();
        caller.roles.extend(["staff", "unknown"].into_iter().filter(|_| rng.percent(35)).map(str::to_owned));
        if rng.percent(15) {
            return caller;
        }
        caller.roles.insert("user".to_owned());
        caller.user = self.id(SCHEMA.object(ACCOUNT), rng).filter(|_| rng.percent(90));
        if rng.percent(15) {
            return caller;
        }
        for (name, values) in [
            ("$jwt.rank", vec![random_scalar("Int", rng)]),
            ("$jwt.kind", vec![random_scalar("Kind", rng)]),
            (LIST_CLAIM, (0..rng.below(4)).map(|_| random_scalar("Kind", rng)).collect()),
            ("$jwt.app.name", vec![scalar::text(*rng.pick(&["a", "b", "z", "$user.id"]))]),
        ] {
            let claim = match rng.below(12) {
                0 => continue,
                1 => Claim::Invalid(rng.pick(&[json!(null), json!(""), json!(true), json!({}), json!([null])]).clone()),
                _ => Claim::Valid(values),
            };
            caller.claims.insert(name, claim);
        }
        caller
    }
}

fn some_rights(from: &[Right], rng: &mut Rng) -> Vec<Right> {
    let certain = *rng.pick(from);
    from.iter().copied().filter(|right| *right == certain || rng.percent(50)).collect()
}

/// A condition with a variable.
fn comparison(object: &Object, rng: &mut Rng) -> Where {
    let (_, paths) = COMPARED_PATHS.iter().find(|(name, _)| *name == object.name).unwrap();
    comparison_at(object, *rng.pick(paths), rng)
}

fn comparison_at(object: &Object, path: &str, rng: &mut Rng) -> Where {
    if path == "id" {
        let variable = scalar::text(if rng.percent(85) { "$user.id" } else { "$user.parent" });
        return only(Predicate::Id(vec![if rng.percent(60) {
            Operator::Eq(variable)
        } else {
            Operator::Ne(variable)
        }]));
    }
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let (declared, field) = (object.field(name), name.to_owned());
    let inner = |rng: &mut Rng| comparison_at(declared.target(), rest, rng);
    only(match declared.kind {
        Kind::Embedded => Predicate::Embedded { field, inner: inner(rng) },
        Kind::Reference { .. } | Kind::InverseToOne { .. } => Predicate::ToOne { field, inner: inner(rng) },
        Kind::InverseToMany { .. } | Kind::Links { .. } => {
            let quantifier = *rng.pick(&[Quantifier::Some, Quantifier::Some, Quantifier::Every, Quantifier::None]);
            Predicate::ToMany { field, operators: vec![quantifier(inner(rng))] }
        }
        Kind::Enum if declared.list => {
            Predicate::List { field, operators: vec![ListOperator::HasAny(vec![scalar::text(LIST_CLAIM)])] }
        }
        Kind::Scalar | Kind::Enum => {
            Predicate::Value { field, operators: vec![operator(&declared.of, rng)], ignore_case: None }
        }
    })
}

fn operator(of: &str, rng: &mut Rng) -> Operator {
    let ordered = *rng.pick(&[Operator::Gte, Operator::Lte, Operator::Ne]);
    let (equality, membership) =
        (*rng.pick(&[Operator::Eq, Operator::Ne]), *rng.pick(&[Operator::In, Operator::NotIn]));
    match (of, rng.below(3)) {
        ("Int", _) => ordered(scalar::text(*rng.pick(&["$user.height", "$jwt.rank"]))),
        ("String", _) => ordered(scalar::text("$jwt.app.name")),
        (_, 0) => equality(scalar::text(*rng.pick(&["$user.zone", "$jwt.kind"]))),
        (_, 1) => membership(vec![scalar::text(LIST_CLAIM)]),
        _ => membership(vec![scalar::text("$user.zone"), random_scalar(of, rng)]),
    }
}

fn only(predicate: Predicate) -> Where {
    Where { predicates: vec![predicate] }
}
