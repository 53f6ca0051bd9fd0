//! Filters and orders by chance: every operator of every kind of field.

use super::atom::{self, Atom};
use super::model::{Field, Kind, Model, Object};
use super::operation::*;
use super::rng::Rng;
use super::world::{Id, Value, World, field};

/// What a draw chooses from.
#[derive(Clone, Copy)]
pub struct Drawing<'a> {
    pub model: &'a Model,
    pub world: &'a World,
}

impl Drawing<'_> {
    /// A filter of a collection or an embedded type. `depth`: how far it may go on.
    pub fn filter(self, object: &Object, depth: usize, rng: &mut Rng) -> Where {
        let mut members = Vec::new();
        // Of what shares nothing only the id can be asked for.
        let count = if object.fields.is_empty() || rng.percent(70) { 1 } else { rng.between(1, 3) };
        let mut taken: Vec<String> = Vec::new();
        // A filter that says nothing is refused.
        while members.len() < count {
            if let Some((name, member)) = self.member(object, depth, &taken, rng) {
                taken.push(name);
                members.push(member);
            }
        }
        Where { of: format!("{}Where", object.name), members }
    }

    fn member(self, object: &Object, depth: usize, taken: &[String], rng: &mut Rng) -> Option<(String, Member)> {
        let free = |name: &str| !taken.iter().any(|other| other == name);
        if depth > 0 && rng.percent(25) {
            let name = *rng.pick(&["and", "or", "not"]);
            let parts = |rng: &mut Rng| -> Vec<Where> {
                (0..rng.between(1, 3)).map(|_| self.filter(object, depth - 1, rng)).collect()
            };
            let member = match name {
                "and" => Member::And(parts(rng)),
                "or" => Member::Or(parts(rng)),
                _ => Member::Not(Box::new(self.filter(object, depth - 1, rng))),
            };
            return free(name).then(|| (name.to_owned(), member));
        }
        if object.roots.is_some() && rng.percent(4) {
            return free("id").then(|| ("id".to_owned(), Member::Id(self.id_tests(object, rng))));
        }
        if object.roots.is_none() && rng.percent(8) {
            return free("isNull").then(|| ("isNull".to_owned(), Member::IsNull(rng.percent(50))));
        }
        if object.fields.is_empty() {
            return free("id").then(|| ("id".to_owned(), Member::Id(self.id_tests(object, rng))));
        }
        // Fields of which there are many should not crowd out the relations.
        let relations: Vec<&Field> = object.fields.iter().filter(|field| field.is_relation()).collect();
        let declared = if depth > 0 && !relations.is_empty() && rng.percent(35) {
            *rng.pick(&relations)
        } else {
            rng.pick(&object.fields)
        };
        if !free(&declared.name) || (depth == 0 && (declared.is_relation() || declared.kind == Kind::Embedded)) {
            return None;
        }
        Some((declared.name.clone(), self.field(object, declared, depth, rng)))
    }

    fn field(self, object: &Object, declared: &Field, depth: usize, rng: &mut Rng) -> Member {
        let field = declared.name.clone();
        let of = &declared.of;
        match (&declared.kind, declared.list) {
            (Kind::Scalar, false) if of == "JSON" => self.json(object, declared, rng),
            (Kind::Scalar | Kind::Enum, false) => {
                let filtered = filtered_as(of);
                let tests = self.tests(object, declared, rng);
                let ignore_case = (filtered == "String" && rng.percent(25)).then(|| rng.percent(80));
                Member::Value { field, filter: format!("{filtered}Filter"), tests, ignore_case }
            }
            (Kind::Scalar | Kind::Enum, true) => self.list_member(object, declared, rng),
            (Kind::Embedded, false) => {
                Member::Embedded { field, inner: self.filter(self.model.object(of), depth - 1, rng) }
            }
            (Kind::Embedded, true) | (Kind::Referrers { .. } | Kind::Links { .. }, _) => {
                let target = self.model.object(of);
                let tests = self.quantified(target, declared, depth - 1, rng);
                Member::Many { field, filter: format!("{of}ListFilter"), tests }
            }
            (Kind::Reference { .. } | Kind::Referrer { .. }, _) => {
                let target = self.model.object(of);
                let mut inner = self.filter(target, depth - 1, rng);
                if self.model.is_optional_target(of) && rng.percent(25) {
                    let is_null = Member::IsNull(rng.percent(50));
                    if rng.percent(70) {
                        inner.members = vec![is_null];
                    } else {
                        inner.members.push(is_null);
                    }
                }
                Member::ToOne { field, inner }
            }
        }
    }

    /// One or some ids.
    pub fn few_ids(self, object: &Object, rng: &mut Rng) -> Test {
        loop {
            let test = self.id_tests(object, rng).remove(0);
            if matches!(test, Test::Eq(_) | Test::In(_)) {
                return test;
            }
        }
    }

    /// A condition on a field that an index can serve.
    pub fn value_member(self, object: &Object, declared: &Field, equal: bool, rng: &mut Rng) -> Member {
        let filtered = filtered_as(&declared.of);
        let ordered = !matches!(filtered, "ID" | "Boolean" | "UUID" | "Bytes") && declared.kind != Kind::Enum;
        let one = |rng: &mut Rng| self.operand(object, declared, rng);
        let lower = |rng: &mut Rng| if rng.percent(50) { Test::Gt(one(rng)) } else { Test::Gte(one(rng)) };
        let upper = |rng: &mut Rng| if rng.percent(50) { Test::Lt(one(rng)) } else { Test::Lte(one(rng)) };
        let tests = match rng.below(6) {
            _ if equal || !ordered => match rng.below(5) {
                0 | 1 => vec![Test::Eq(one(rng))],
                2 | 3 => vec![Test::In(self.operands(object, declared, rng))],
                _ => vec![Test::IsNull(rng.percent(70))],
            },
            0 => vec![lower(rng)],
            1 => vec![upper(rng)],
            2 => vec![lower(rng), upper(rng)],
            3 => vec![Test::IsNull(false)],
            4 if filtered == "String" => vec![Test::StartsWith(super::atom::draw_text(rng))],
            _ => self.tests(object, declared, rng),
        };
        Member::Value { field: declared.name.clone(), filter: format!("{filtered}Filter"), tests, ignore_case: None }
    }

    /// A condition on a list.
    pub fn list_member(self, object: &Object, declared: &Field, rng: &mut Rng) -> Member {
        let element = filtered_as(&declared.of).to_owned();
        let tests = self.list_tests(object, declared, rng);
        Member::List { field: declared.name.clone(), filter: format!("{element}ListFilter"), element, tests }
    }

    fn id_tests(self, object: &Object, rng: &mut Rng) -> Vec<Test> {
        let operand = |rng: &mut Rng| {
            let id = if rng.percent(90) { self.id(object, rng) } else { None };
            let id = id.or_else(|| self.id(rng.pick(&self.model.objects), rng));
            let atom = atom::text(&id.unwrap_or_else(|| "nobody".to_owned()));
            Operand { atom, form: 0, of: "ID".to_owned() }
        };
        let many = |rng: &mut Rng| (0..rng.below(6)).map(|_| operand(rng)).collect();
        vec![match rng.below(6) {
            0 => Test::Eq(operand(rng)),
            1 => Test::Ne(operand(rng)),
            2 | 3 => Test::In(many(rng)),
            4 => Test::NotIn(many(rng)),
            _ => Test::IsNull(rng.percent(50)),
        }]
    }

    /// The id of some record.
    pub fn id(self, object: &Object, rng: &mut Rng) -> Option<Id> {
        let ids: Vec<&Id> = self.world.all_of(object).map(|(id, _)| id).collect();
        (!ids.is_empty()).then(|| (*rng.pick(&ids)).clone())
    }

    /// A value for a test of a field: mostly one that some record has there.
    fn operand(self, object: &Object, declared: &Field, rng: &mut Rng) -> Operand {
        let of = filtered_as(&declared.of).to_owned();
        let known = if rng.percent(65) { self.known(object, declared, rng) } else { None };
        let atom = known.unwrap_or_else(|| atom::draw(self.model, &declared.of, rng));
        Operand { form: rng.below(3), atom, of }
    }

    fn known(self, object: &Object, declared: &Field, rng: &mut Rng) -> Option<Atom> {
        let all: Vec<_> = self.world.all_of(object).map(|(_, record)| record).collect();
        if all.is_empty() {
            return None;
        }
        match field(*rng.pick(&all), &declared.name) {
            Value::Atom(atom) => Some(atom.as_ref().clone()),
            Value::List(items) if !items.is_empty() => match rng.pick(items) {
                Value::Atom(atom) => Some(atom.as_ref().clone()),
                _ => None,
            },
            _ => None,
        }
    }

    fn operands(self, object: &Object, declared: &Field, rng: &mut Rng) -> Vec<Operand> {
        (0..rng.below(5)).map(|_| self.operand(object, declared, rng)).collect()
    }

    fn tests(self, object: &Object, declared: &Field, rng: &mut Rng) -> Vec<Test> {
        let filtered = filtered_as(&declared.of);
        let ordered = !matches!(filtered, "ID" | "Boolean" | "UUID" | "Bytes") && declared.kind != Kind::Enum;
        let count = if rng.percent(65) { 1 } else { rng.between(1, 3) };
        let mut tests: Vec<Test> = Vec::new();
        for _ in 0..count {
            let one = |rng: &mut Rng| self.operand(object, declared, rng);
            let test = match rng.below(if filtered == "String" { 15 } else { 11 }) {
                0 | 1 => Test::Eq(one(rng)),
                2 => Test::Ne(one(rng)),
                3 => Test::In(self.operands(object, declared, rng)),
                4 => Test::NotIn(self.operands(object, declared, rng)),
                5 => Test::IsNull(rng.percent(50)),
                6..11 if !ordered => Test::Eq(one(rng)),
                6 => Test::Gt(one(rng)),
                7 | 8 => Test::Gte(one(rng)),
                9 => Test::Lt(one(rng)),
                10 => Test::Lte(one(rng)),
                place => {
                    let part = match self.known(object, declared, rng).map(|atom| atom.rank) {
                        Some(atom::Rank::Text(text)) if rng.percent(70) => part(&text, rng),
                        _ => atom::draw_text(rng),
                    };
                    match place {
                        11 => Test::Contains(part),
                        12 => Test::StartsWith(part),
                        13 => Test::EndsWith(part),
                        _ => Test::Regex(pattern(&part, rng)),
                    }
                }
            };
            if !tests.iter().any(|other| std::mem::discriminant(other) == std::mem::discriminant(&test)) {
                tests.push(test);
            }
        }
        tests
    }

    fn counts(self, rng: &mut Rng) -> Vec<Test> {
        let operand = |rng: &mut Rng| {
            let number = i64::try_from(rng.below(5)).unwrap() - i64::from(rng.percent(5));
            Operand { atom: atom::whole(number), form: 0, of: "Int".to_owned() }
        };
        match rng.below(8) {
            0 | 1 => vec![Test::Eq(operand(rng))],
            2 => vec![Test::Ne(operand(rng))],
            3 => vec![Test::Gte(operand(rng)), Test::Lt(operand(rng))],
            4 => vec![Test::Gt(operand(rng))],
            5 => vec![Test::Lte(operand(rng))],
            6 => vec![Test::In((0..rng.below(4)).map(|_| operand(rng)).collect())],
            _ => vec![Test::IsNull(rng.percent(30))],
        }
    }

    fn list_tests(self, object: &Object, declared: &Field, rng: &mut Rng) -> Vec<ListTest> {
        let test = |rng: &mut Rng| match rng.below(9) {
            0..3 => ListTest::Has(self.operand(object, declared, rng)),
            3 => ListTest::HasAny(self.operands(object, declared, rng)),
            4 => ListTest::HasAll(self.operands(object, declared, rng)),
            5 => ListTest::ContainedIn(self.operands(object, declared, rng)),
            6 => ListTest::IsEmpty(rng.percent(50)),
            7 => ListTest::Length(self.counts(rng)),
            _ => ListTest::IsNull(rng.percent(50)),
        };
        let mut tests = vec![test(rng)];
        let second = test(rng);
        if rng.percent(20) && std::mem::discriminant(&tests[0]) != std::mem::discriminant(&second) {
            tests.push(second);
        }
        tests
    }

    fn json(self, object: &Object, declared: &Field, rng: &mut Rng) -> Member {
        let path = rng.some(&["a".to_owned(), "b".to_owned(), "0".to_owned()], 2);
        self.json_at(object, declared, path, false, rng)
    }

    /// A condition on a part of JSON. `equal`: mostly one that an index serves before its last field.
    pub fn json_at(self, object: &Object, declared: &Field, path: Vec<String>, equal: bool, rng: &mut Rng) -> Member {
        let atom = |rng: &mut Rng| {
            let known = self.known(object, declared, rng).filter(|_| rng.percent(60));
            let drawn = known.unwrap_or_else(|| atom::draw(self.model, "JSON", rng));
            let inner = super::judge::walk(&drawn.json, &path).clone();
            // No operand is null.
            if inner.is_null() || rng.percent(30) { drawn } else { atom::json(&inner) }
        };
        let test = match rng.below(9) {
            2..9 if equal => JsonTest::Eq(atom(rng)),
            6.. => JsonTest::Compare(*rng.pick(&["gt", "gte", "lt", "lte"]), atom(rng)),
            0 => JsonTest::Eq(atom(rng)),
            1 => JsonTest::Ne(atom(rng)),
            2 | 3 => JsonTest::Contains(atom(rng)),
            4 => JsonTest::HasKey((*rng.pick(&["a", "b", "z"])).to_owned()),
            _ => JsonTest::IsNull(rng.percent(50)),
        };
        Member::Json { field: declared.name.clone(), path, tests: vec![test] }
    }

    fn quantified(self, target: &Object, declared: &Field, depth: usize, rng: &mut Rng) -> Vec<Quantified> {
        let test = |rng: &mut Rng| match rng.below(9) {
            0..4 => Quantified::Some(self.filter(target, depth, rng)),
            4 => Quantified::Every(self.filter(target, depth, rng)),
            5 => Quantified::None(self.filter(target, depth, rng)),
            6 if declared.kind == Kind::Embedded => Quantified::IsNull(rng.percent(50)),
            _ => Quantified::Count(self.counts(rng)),
        };
        let mut tests = vec![test(rng)];
        let second = test(rng);
        if rng.percent(20) && std::mem::discriminant(&tests[0]) != std::mem::discriminant(&second) {
            tests.push(second);
        }
        tests
    }

    /// The keys of an order.
    pub fn order(self, object: &Object, rng: &mut Rng) -> Vec<OrderKey> {
        let count = *rng.pick(&[0, 0, 1, 1, 1, 2, 2, 3]);
        (0..count).map(|_| self.order_key(object, rng)).collect()
    }

    fn order_key(self, object: &Object, rng: &mut Rng) -> OrderKey {
        let direction = match rng.percent(70) {
            true => *rng.pick(&[Direction::Asc, Direction::Desc]),
            false => *rng.pick(&Direction::ALL),
        };
        if object.fields.is_empty() {
            return OrderKey { path: vec!["id".to_owned()], direction };
        }
        // Indexes should be met often.
        let indexed: &[&[&str]] = match object.name.as_str() {
            "Item" => &[&["name"], &["rank"], &["shelf", "id"], &["place", "city"], &["when"], &["serial"], &["price"]],
            "Note" => &[&["number"], &["stars"], &["text"], &["at"]],
            "Shelf" => &[&["zone"], &["height"], &["code"]],
            "Card" => &[&["holder"], &["fee"]],
            "Called" => &[&["name"], &["rank"], &["place", "city"], &["shelf", "id"], &["shelf", "height"]],
            _ => &[&["name"], &["weight"]],
        };
        if rng.percent(40) {
            let path = rng.pick(indexed).iter().map(|name| (*name).to_owned()).collect();
            return OrderKey { path, direction };
        }
        loop {
            if let Some(path) = self.sorted_by(object, 3, rng) {
                return OrderKey { path, direction };
            }
        }
    }

    fn sorted_by(self, object: &Object, depth: usize, rng: &mut Rng) -> Option<Vec<String>> {
        if object.roots.is_some() && rng.percent(5) {
            return Some(vec!["id".to_owned()]);
        }
        let declared = rng.pick(&object.fields);
        let name = declared.name.clone();
        let rest = match &declared.kind {
            Kind::Scalar if declared.of == "JSON" => return None,
            Kind::Scalar | Kind::Enum | Kind::Embedded if declared.list => return None,
            Kind::Scalar | Kind::Enum => return Some(vec![name]),
            Kind::Referrers { .. } | Kind::Links { .. } => return Some(vec![name, "count".to_owned()]),
            _ if depth == 0 => return None,
            _ => self.sorted_by(self.model.object(&declared.of), depth - 1, rng)?,
        };
        Some([vec![name], rest].concat())
    }
}

/// The scalar whose filter a field has.
fn filtered_as(of: &str) -> &str {
    match of {
        "Email" | "CountryCode" => "String",
        other => other,
    }
}

/// A part of a text, perhaps with its case turned.
fn part(text: &str, rng: &mut Rng) -> String {
    let letters: Vec<char> = text.chars().collect();
    if letters.is_empty() {
        return String::new();
    }
    let start = if rng.percent(50) { 0 } else { rng.below(letters.len()) };
    letters[start..rng.between(start, letters.len())].iter().collect()
}

fn pattern(part: &str, rng: &mut Rng) -> String {
    let literal = regex::escape(part);
    match rng.below(4) {
        0 => literal,
        1 => format!("^{literal}"),
        2 => format!("{literal}$"),
        _ => format!("^.?{literal}.*$"),
    }
}
