//! Drawn schemas, rules and records with hidden parts.

use crate::files::Sample;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use vivarium_storage::runtime::Runtime;

/// The roles besides `admin`.
pub const ROLES: [&str; 2] = ["one", "two"];
const WHERE_OPEN: &str = "where: { open: { eq: true } }";
const NUMBERS: [&str; 6] = [
    "0.12345678901234567890123",
    "12345678901234567890123456",
    "1.50",
    "0.123456789012345678901234567890123",
    "-9223372036854775808",
    "1.2345678901234567e200",
];

pub struct Dice(Runtime);

/// What a role may do with a field.
#[derive(Clone, Copy, PartialEq)]
pub enum Access {
    Full,
    /// It reads the field only on open records.
    Masked,
    /// It reads and updates the field only on open records.
    Locked,
    ReadOnly,
    WriteOnly,
}

/// The collection `Doc`, which refers to `Person` and embeds `Part`, which embeds `Inner`.
pub struct Schema {
    pub sdl: String,
    /// For each field of `Doc` but `open`, the access of each of [`ROLES`].
    access: BTreeMap<&'static str, [Access; 2]>,
    /// Whether each of [`ROLES`] reads the persons that are not open.
    reads_all: [bool; 2],
    required: Vec<&'static str>,
    /// `Part.code` is `@hidden`.
    pub hides_code: bool,
}

impl Dice {
    pub fn new(seed: u64) -> Dice {
        Dice(Runtime::seeded(seed))
    }

    pub fn below(&self, bound: usize) -> usize {
        (self.0.random() % bound as u64) as usize
    }

    pub fn percent(&self, percent: usize) -> bool {
        self.below(100) < percent
    }

    pub fn pick<T: Clone>(&self, of: &[T]) -> T {
        of[self.below(of.len())].clone()
    }

    fn or_null(&self, value: Value) -> Value {
        if self.percent(25) { Value::Null } else { value }
    }
}

impl Schema {
    pub fn draw(dice: &Dice) -> Schema {
        let (mut access, mut required, mut fields) = (BTreeMap::new(), Vec::new(), String::new());
        let types = [
            ("title", "String"),
            ("note", "String"),
            ("price", "Decimal"),
            ("owner", "Person"),
            ("data", "JSON"),
            ("part", "Part"),
            ("parts", "[Part!]"),
            ("file", "File"),
        ];
        for (name, of) in types {
            use Access::{Full, Locked, Masked, ReadOnly, WriteOnly};
            let choices: &[Access] = match name {
                "title" => &[Full],
                // The rules of a relation have no conditions for reads.
                "owner" => &[Full, Full, Full, ReadOnly, WriteOnly],
                _ => &[Full, Full, Full, Masked, Masked, Masked, Locked, ReadOnly, WriteOnly],
            };
            let drawn = ROLES.map(|_| dice.pick(choices));
            let is_required = name == "title" || dice.percent(25);
            let relation = if name == "owner" && !is_required { "@relation(onDelete: SET_NULL)" } else { "" };
            let rules: String = ROLES.iter().zip(drawn).map(|(role, access)| access.rules(role)).collect();
            let rules = if drawn == [Full; 2] { "" } else { &rules };
            fields += &format!("  {name}: {of}{} {relation}{rules}\n", if is_required { "!" } else { "" });
            access.insert(name, drawn);
            required.extend(is_required.then_some(name));
        }
        let person = [dice.pick(&[Some(WHERE_OPEN), Some(WHERE_OPEN), None]), dice.pick(&[Some(WHERE_OPEN), Some("")])];
        let person_rule =
            |(role, filter): (&&str, Option<&str>)| Some(format!(" @access(to: [READ], role: {role:?} {})", filter?));
        let person_rules: String = ROLES.iter().zip(person).filter_map(person_rule).collect();
        let code = dice.pick(&["@hidden", "@hidden", r#"@hidden @default(value: "0000")"#, ""]);
        let (pin, stamp) = (dice.pick(&["@hidden", ""]), dice.pick(&["@readOnly @default(now: true)", "@readOnly"]));
        let sdl = format!(
            "type Person @collection{person_rules} {{ id: ID! open: Boolean! }}
type Inner {{ label: String pin: String {pin} who: Person @relation(onDelete: SET_NULL) }}
type Part {{
  label: String code: String {code} who: Person @relation(onDelete: SET_NULL) stamp: DateTime {stamp} inner: Inner
  inners: [Inner!] facts: JSON
}}
type Doc @collection @history @access(to: [READ, UPDATE, HISTORY], role: {ROLES:?}) {{
  id: ID! open: Boolean!
{fields}}}"
        );
        if person[0].is_none() {
            // Its API lacks the reference.
            access.get_mut("owner").unwrap()[0] = Access::ReadOnly;
        }
        Schema {
            sdl,
            access,
            reads_all: person.map(|filter| filter == Some("")),
            required,
            hides_code: !code.is_empty(),
        }
    }

    /// `role` is a position in [`ROLES`], or `None` for the admin.
    pub fn access(&self, role: Option<usize>, field: &str) -> Access {
        role.zip(self.access.get(field)).map_or(Access::Full, |(role, access)| access[role])
    }

    pub fn reads_all_persons(&self, role: Option<usize>) -> bool {
        role.is_none_or(|role| self.reads_all[role])
    }

    pub fn is_required(&self, field: &str) -> bool {
        self.required.contains(&field)
    }

    /// The body of a new `Doc`. The values are few, so that elements of lists look alike.
    pub fn doc(&self, dice: &Dice, persons: &[Value]) -> Value {
        let (text, who) = (|| dice.or_null(dice.pick(&["a", "b"]).into()), || dice.or_null(dice.pick(persons)));
        let secret = || json!(dice.below(10_000).to_string());
        let number = || serde_json::from_str::<Value>(dice.pick(&NUMBERS)).unwrap();
        let data = || json!({ "zebra": number(), "label": "a", "deep": { "list": [number(), null], "b": number() } });
        let inner = || json!({ "label": text(), "pin": secret(), "who": who() });
        let list = |element: &dyn Fn() -> Value| Value::from_iter((0..dice.below(4)).map(|_| element()));
        let part = || {
            if dice.percent(25) {
                return json!({ "label": text(), "code": secret(), "who": who() });
            }
            let (inners, facts) = (dice.or_null(list(&inner)), dice.or_null(data()));
            json!({
                "label": text(), "code": secret(), "who": who(), "inner": dice.or_null(inner()), "inners": inners,
                "facts": facts,
            })
        };
        let mut doc = json!({
            "title": "a", "note": "a", "price": "1.50", "owner": dice.pick(persons), "data": data(), "part": part(),
            "parts": list(&part), "file": Sample::of_size(dice.below(4)).json(),
        });
        for (_, value) in doc.as_object_mut().unwrap().iter_mut().filter(|(name, _)| !self.is_required(name)) {
            *value = dice.or_null(value.take());
        }
        doc["open"] = dice.percent(50).into();
        doc
    }
}

impl Access {
    pub fn reads(self, is_open: bool) -> bool {
        self != Access::WriteOnly && (is_open || !matches!(self, Access::Masked | Access::Locked))
    }

    pub fn writes(self, is_open: bool) -> bool {
        self != Access::ReadOnly && (is_open || self != Access::Locked)
    }

    fn rules(self, role: &str) -> String {
        let rule = |operations: &str, filter: &str| format!(" @access(to: [{operations}], role: {role:?} {filter})");
        match self {
            Access::Full => rule("READ, UPDATE", ""),
            Access::Masked => rule("READ", WHERE_OPEN) + &rule("UPDATE", ""),
            Access::Locked => rule("READ, UPDATE", WHERE_OPEN),
            Access::ReadOnly => rule("READ", ""),
            Access::WriteOnly => rule("UPDATE", ""),
        }
    }
}
