//! A schema that changes while clients write: fields and a collection are added, dropped and renamed, an index and a
//! unique key are built, values change type and relations change cardinality. One client declares, one change at a
//! time; the others do not know the current schema.

use super::Reply;
use super::revision::{CONVERTED, Feature, related, title};
use crate::defaults::is_default;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::fmt::Write;

/// The schema that it begins with: [`super::revision::Revision::default`].
pub const SCHEMA: &str = include_str!("things.graphql");
/// Things by name.
const THINGS: u64 = 24;
/// Codes: few enough that a unique key is refused now and then.
const CODES: u64 = 16;
/// Boundary values for size encodings.
const SIZES: [i64; 7] = [i32::MIN as i64, -256, -1, 0, 1, 255, i32::MAX as i64];
/// The steps with which the client that declares begins, and those of each other client.
const OPENING_STEPS: [u64; 2] = [8, 4];
/// The values of the enum.
pub const MOODS: [&str; 2] = ["CALM", "WILD"];
/// Hours of a day.
pub const DAY: i64 = 24;

/// The input fields of a thing; `None` omits a field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ThingInput {
    /// Its title, and whether the client believes that it is called `label`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title: Option<(bool, String)>,
    /// Its code; a negative value means null.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<i64>,
    /// Its size.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<i64>,
    /// Its extra number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub extra: Option<i64>,
    /// Its rate, also the one in its pack. The input is the same for either type.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<i64>,
    /// Its marks. A single mark has the same input whether or not the field is a list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub marks: Vec<i64>,
    /// Its mood: a value of the enum, or another text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mood: Option<String>,
    /// Its day in hours from [`day`]'s first on, and whether the client believes that it has a time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub day: Option<(bool, i64)>,
    /// A thing that it is near: the only one, or one more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub near: Option<String>,
    /// Like `near`, for `back`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub back: Option<String>,
}

impl ThingInput {
    fn input(&self) -> Map<String, Value> {
        let mut input = Map::new();
        let mut say = |name: &str, value: Option<Value>| input.extend(value.map(|value| (name.to_owned(), value)));
        if let Some((renamed, text)) = &self.title {
            say(title(*renamed), Some(json!(text)));
        }
        say("code", self.code.map(|code| if code < 0 { Value::Null } else { json!(code) }));
        say("size", self.size.map(Value::from));
        say("extra", self.extra.map(Value::from));
        say("rate", self.rate.map(Value::from));
        say("pack", self.rate.map(|rate| json!({ "rate": rate })));
        say("marks", (self.marks.len() > 1).then(|| json!(self.marks)).or(self.marks.first().map(|mark| json!(mark))));
        say("mood", self.mood.as_ref().map(|mood| json!(mood)));
        say("day", self.day.map(|(timed, hours)| json!(day(timed, hours))));
        say("near", self.near.as_ref().map(|near| json!({ "connect": { "name": near } })));
        say("back", self.back.as_ref().map(|back| json!({ "connect": { "name": back } })));
        input
    }

    /// The features that it requires to be present or absent.
    pub fn needs(&self) -> Vec<(Feature, bool)> {
        let title = self.title.as_ref().map(|(renamed, _)| (Feature::Renamed, *renamed));
        let day = self.day.map(|(timed, _)| (Feature::Timed, timed));
        let has = [
            (Feature::Extra, self.extra.is_some()),
            (Feature::Listed, self.marks.len() > 1),
            (Feature::Worded, self.mood.as_ref().is_some_and(|mood| !MOODS.contains(&mood.as_str()))),
            (Feature::Back, self.back.is_some()),
        ];
        title.into_iter().chain(day).chain(has.into_iter().filter(|(_, needed)| *needed)).collect()
    }

    /// The same for a create, whose record cannot be referenced yet.
    fn of_new(self, name: &str) -> ThingInput {
        let other = |related: Option<String>| related.filter(|related| related != name);
        ThingInput { near: other(self.near), back: other(self.back), ..self }
    }
}

/// A day in February of a leap year as a Date, or with its hour as a DateTime.
pub fn day(timed: bool, hours: i64) -> String {
    let (day, hour) = (27 + hours / DAY, hours % DAY);
    if timed { format!("2024-02-{day}T{hour:02}:00:00Z") } else { format!("2024-02-{day}") }
}

/// One thing that a client does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the documents below say what each does")]
pub enum Task {
    Declare(Declaration),
    Create {
        name: String,
        said: ThingInput,
    },
    Change {
        name: String,
        said: ThingInput,
    },
    Delete {
        name: String,
    },
    /// Reads things from a size on, by size, and with them what the client believes that they have.
    List {
        least: i64,
        renamed: Option<bool>,
        extra: bool,
        #[serde(default, skip_serializing_if = "is_default")]
        worth: bool,
        /// Also selects all fields that change type.
        #[serde(default, skip_serializing_if = "is_default")]
        rate: bool,
        /// What they are near, which are several.
        #[serde(default, skip_serializing_if = "is_default")]
        several: Option<bool>,
    },
    /// Looks a thing up by its code, which is possible while that is unique.
    Find {
        code: i64,
    },
    Stock {
        name: String,
        stock: i64,
    },
    /// Writes a thing and a shop in one operation.
    Both {
        name: String,
        said: ThingInput,
    },
    ReadShops,
}

/// A change of the schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declaration {
    /// Its number.
    pub number: u64,
    /// The features to add or remove.
    pub toggles: Vec<Feature>,
    /// Each breaking change is accepted by name, so a value that does not fit makes it fail. Otherwise all are forced,
    /// and the value becomes null.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accepted: bool,
}

impl Task {
    /// True when it is a mutation.
    pub fn writes(&self) -> bool {
        !matches!(self, Task::List { .. } | Task::Find { .. } | Task::ReadShops)
    }

    /// The features that it requires to be present or absent.
    pub fn needs(&self) -> Vec<(Feature, bool)> {
        match self {
            Task::Declare(_) | Task::Delete { .. } => Vec::new(),
            Task::Create { said, .. } | Task::Change { said, .. } => said.needs(),
            Task::Both { said, .. } => said.needs().into_iter().chain([(Feature::Shop, true)]).collect(),
            Task::List { renamed, extra, several, .. } => {
                let renamed = renamed.map(|renamed| (Feature::Renamed, renamed));
                let several = several.map(|several| (Feature::Several, several));
                renamed.into_iter().chain(several).chain(extra.then_some((Feature::Extra, true))).collect()
            }
            Task::Find { .. } => vec![(Feature::Unique, true)],
            Task::Stock { .. } | Task::ReadShops => vec![(Feature::Shop, true)],
        }
    }

    /// The GraphQL document; a declaration has none.
    pub fn document(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Task::Declare(_) => "",
            Task::Create { .. } => {
                "mutation($data: ThingCreate!) { createThing(data: $data) { thing { name code size } commit { version } } }"
            }
            Task::Change { .. } => {
                "mutation($name: String!, $data: ThingUpdate!) { updateThing(by: { name: $name }, data: $data) \
                 { thing { name code size } commit { version } } }"
            }
            Task::Delete { .. } => {
                "mutation($name: String!) { deleteThing(by: { name: $name }) { thing { name size } commit { version } } }"
            }
            Task::List { renamed, extra, worth, rate, several, .. } => {
                let mut selection = String::from("name code size");
                if let Some(renamed) = renamed {
                    let _ = write!(selection, " title: {}", title(*renamed));
                }
                if let Some(several) = several {
                    let _ = write!(selection, " {}", related("near", *several));
                }
                selection += if *extra { " extra grade" } else { "" };
                selection += if *worth { " worth" } else { "" };
                if *rate {
                    let _ = write!(selection, " {CONVERTED}");
                }
                return Cow::Owned(format!(
                    "query($least: Int!) {{ things(where: {{ size: {{ gte: $least }} }}, first: 1000, \
                     orderBy: [{{ size: ASC }}, {{ name: ASC }}]) {{ nodes {{ {selection} }} }} }}"
                ));
            }
            Task::Find { .. } => "query($code: Int!) { thing(by: { code: $code }) { name code size } }",
            Task::Stock { .. } => {
                "mutation($data: ShopCreate!) { createShop(data: $data) { shop { name stock } commit { version } } }"
            }
            Task::Both { .. } => {
                "mutation($thing: ThingCreate!, $shop: ShopCreate!) { \
                 createThing(data: $thing) { thing { name code size } commit { version } } \
                 createShop(data: $shop) { shop { name stock } commit { version } } }"
            }
            Task::ReadShops => "query { shops(first: 1000, orderBy: [{ name: ASC }]) { nodes { name stock } } }",
        })
    }

    /// The variables of the document.
    pub fn variables(&self) -> Value {
        let thing = |name: &str, said: &ThingInput| {
            let mut input = said.input();
            input.insert("name".into(), json!(name));
            Value::Object(input)
        };
        match self {
            Task::Declare(_) | Task::ReadShops => json!({}),
            Task::Create { name, said } => json!({ "data": thing(name, said) }),
            Task::Change { name, said } => json!({ "name": name, "data": said.input() }),
            Task::Delete { name } => json!({ "name": name }),
            Task::List { least, .. } => json!({ "least": least }),
            Task::Find { code } => json!({ "code": code }),
            Task::Stock { name, stock } => json!({ "data": { "name": name, "stock": stock } }),
            Task::Both { name, said } => json!({ "thing": thing(name, said), "shop": { "name": name, "stock": 1 } }),
        }
    }
}

/// The result of a declaration: the version at which it took effect, or a refusal.
pub fn declared(outcome: Result<u64, (&str, String)>) -> Reply {
    match outcome {
        Ok(version) => {
            let data = json!({ "declare": { "commit": { "version": version.to_string() } } });
            Reply { data, errors: Vec::new(), version: Some(version) }
        }
        Err((code, message)) => Reply { data: Value::Null, errors: vec![(code.to_owned(), message)], version: None },
    }
}

/// One step.
pub(super) fn draw(client: u64, number: u64, rng: &mut Rng) -> Task {
    let opening_steps = OPENING_STEPS[usize::from(client > 1)];
    if number <= opening_steps {
        return if client == 1 { opening_of_declarer(number, rng) } else { opening_of_writer(client, number, rng) };
    }
    let is_filling = number <= opening_steps + 2;
    if client == 1 && !is_filling && rng.chance(1, 3) {
        return Task::Declare(Declaration { number, toggles: toggles(rng), accepted: rng.chance(1, 2) });
    }
    match if is_filling { 0 } else { rng.below(16) } {
        0..=3 => {
            let name = thing(rng);
            let said = ThingInput { size: Some(size(rng)), ..said(rng) }.of_new(&name);
            Task::Create { name, said }
        }
        4..=7 => Task::Change { name: thing(rng), said: said(rng) },
        8 => Task::Delete { name: thing(rng) },
        9..=11 => {
            let mut belief = || rng.chance(1, 2).then(|| rng.chance(1, 2));
            let (renamed, several) = (belief(), belief());
            let (extra, worth, rate) = (rng.chance(1, 3), rng.chance(1, 2), rng.chance(1, 2));
            Task::List { least: size(rng), renamed, extra, worth, rate, several }
        }
        12 => Task::Find { code: rng.below(CODES) as i64 },
        13 => Task::Stock { name: format!("shop{client}-{number}"), stock: rng.below(9) as i64 },
        14 => {
            let said = ThingInput { size: Some(size(rng)), ..said(rng) };
            Task::Both { name: format!("both{client}-{number}"), said }
        }
        _ => Task::ReadShops,
    }
}

/// Renames a field and back, widens the types, stores values that only those hold, and narrows some again. Then adds a
/// default and reads it. Drawn steps rarely come in this order.
fn opening_of_declarer(number: u64, rng: &mut Rng) -> Task {
    use Feature::{Back, Extra, Joined, Listed, Renamed, Timed, Worded};
    let declare = |toggles, accepted| Task::Declare(Declaration { number, toggles, accepted });
    let plain = ThingInput { size: Some(0), ..ThingInput::default() };
    match number {
        1 | 2 => declare(vec![Renamed], false),
        3 => declare(vec![Listed, Worded, Timed, Back], false),
        4 => {
            let said = ThingInput { marks: vec![1, 2], mood: Some("odd".into()), day: Some((true, 5)), ..plain };
            Task::Create { name: "wide".into(), said }
        }
        5 => Task::Create { name: "beside".into(), said: ThingInput { back: Some("wide".into()), ..plain } },
        6 => {
            let narrowed = [Listed, Worded, Timed, Joined].into_iter().filter(|_| rng.chance(1, 2)).collect();
            declare(narrowed, rng.chance(1, 3))
        }
        // Alone, since a marker adds a default only if nothing else needs a backfill.
        7 => declare(vec![Extra], false),
        // Before the next backfill stores the default in the records, which would hide a missing marker.
        _ => Task::List { least: 0, renamed: None, extra: true, worth: true, rate: true, several: None },
    }
}

/// Writes the field that is being renamed.
fn opening_of_writer(client: u64, number: u64, rng: &mut Rng) -> Task {
    let title = Some((rng.chance(1, 2), "early".to_owned()));
    Task::Create {
        name: format!("early{client}-{number}"),
        said: ThingInput { title, size: Some(0), ..ThingInput::default() },
    }
}

/// Usually one feature. A change that computes or converts may be rolled back only because of another change in it, and
/// a relation takes several steps together.
fn toggles(rng: &mut Rng) -> Vec<Feature> {
    let made_over =
        [Feature::Triple, Feature::Exact, Feature::Listed, Feature::Worded, Feature::Timed, Feature::Several];
    match rng.below(6) {
        0 => vec![*rng.pick(&made_over), Feature::Unique],
        1 => vec![*rng.pick(&made_over)],
        2 | 3 => {
            let first = rng.below(Feature::RELATED.len() as u64) as usize;
            let count = rng.between(1, 3) as usize;
            Feature::RELATED.iter().cycle().skip(first).take(count).copied().collect()
        }
        _ => vec![*rng.pick(&Feature::ALL)],
    }
}

fn thing(rng: &mut Rng) -> String {
    format!("thing{}", rng.below(THINGS))
}

fn size(rng: &mut Rng) -> i64 {
    if rng.chance(1, 2) { *rng.pick(&SIZES) } else { rng.below(6) as i64 }
}

fn said(rng: &mut Rng) -> ThingInput {
    let mut said = ThingInput {
        title: rng.chance(1, 5).then(|| (rng.chance(1, 2), format!("title {}", rng.below(9)))),
        code: rng.chance(1, 3).then(|| if rng.chance(1, 4) { -1 } else { rng.below(CODES) as i64 }),
        size: rng.chance(1, 2).then(|| size(rng)),
        extra: rng.chance(1, 8).then(|| rng.below(9) as i64),
        rate: rng.chance(1, 2).then(|| rng.below(9) as i64),
        ..ThingInput::default()
    };
    // Inputs that few revisions accept are rare, so that most writes succeed.
    if rng.chance(1, 3) {
        let count = if rng.chance(1, 3) { 2 } else { 1 };
        said.marks = (0..count).map(|_| rng.below(9) as i64).collect();
    }
    if rng.chance(1, 3) {
        said.mood = Some(if rng.chance(1, 4) { "odd".to_owned() } else { (*rng.pick(&MOODS)).to_owned() });
    }
    if rng.chance(1, 5) {
        let timed = rng.chance(1, 2);
        let hour = if timed && rng.chance(1, 2) { rng.below(DAY as u64) } else { 0 };
        said.day = Some((timed, rng.below(3) as i64 * DAY + hour as i64));
    }
    match rng.below(6) {
        0 | 1 => said.near = Some(thing(rng)),
        2 => said.back = Some(thing(rng)),
        _ => {}
    }
    said
}
