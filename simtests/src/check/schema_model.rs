//! The reference model of the schema workload: plain maps and the current revision.

use super::model::Refusal;
use super::relation_model::{RelationModel, Side};
use crate::workload::revision::{Feature, Revision};
use crate::workload::schema_change::{DAY, Declaration, MOODS, Task, ThingInput, day};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A thing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are those of the schema")]
pub struct Thing {
    pub title: Option<String>,
    pub code: Option<i64>,
    pub size: i64,
    pub extra: Option<i64>,
    pub rate: Option<i64>,
    pub marks: Vec<i64>,
    pub mood: Option<String>,
    /// In hours.
    pub day: Option<i64>,
}

/// All records, and the current schema.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaState {
    /// The current schema revision.
    pub revision: Revision,
    /// By name.
    pub things: BTreeMap<String, Thing>,
    /// Which things are near which.
    pub relation_model: RelationModel,
    /// Stocks by name.
    pub shops: BTreeMap<String, i64>,
}

const DUPLICATE: Refusal = Refusal(&["UNIQUE_VIOLATION"]);
const MISSING: Refusal = Refusal(&["NOT_FOUND"]);
/// Both errors apply, and either may be reported.
const DUPLICATE_OR_MISSING: Refusal = Refusal(&["UNIQUE_VIOLATION", "NOT_FOUND"]);
/// The operation's document or variables use something that the schema lacks.
const UNKNOWN: Refusal = Refusal(&["GRAPHQL_VALIDATION_FAILED", "BAD_USER_INPUT"]);
const UNFIT: Refusal = Refusal(&["SCHEMA_REFUSED"]);

impl SchemaState {
    /// The `data` of [`Revision::document`] as a state.
    ///
    /// # Errors
    /// When a record is duplicated or a list is truncated.
    pub fn parse(data: &Value) -> Result<SchemaState, String> {
        let mut state = SchemaState::default();
        let nodes = |many: &str| {
            let nodes = data[many]["nodes"].as_array().map_or(&[][..], Vec::as_slice);
            let whole = data[many].is_null() || data[many]["totalCount"] == nodes.len();
            if whole { Ok(nodes) } else { Err(format!("of {} {many} {} are listed", data[many], nodes.len())) }
        };
        for node in nodes("things")? {
            let (name, thing) = thing(node).ok_or_else(|| format!("{node} is no thing"))?;
            let pairs = |field: &str| {
                let one = node[field]["name"].as_str();
                let several = node[field]["nodes"].as_array().into_iter().flatten();
                let names = several.filter_map(|other| other["name"].as_str()).chain(one);
                names.map(|other| (name.clone(), other.to_owned())).collect::<Vec<_>>()
            };
            state.relation_model.near.extend(pairs("near"));
            state.relation_model.back.extend(pairs("back"));
            if state.things.insert(name, thing).is_some() {
                return Err(format!("two things have one name: {node}"));
            }
        }
        for node in nodes("shops")? {
            let read = || Some((node["name"].as_str()?.to_owned(), node["stock"].as_i64()?));
            let (name, stock) = read().ok_or_else(|| format!("{node} is no shop"))?;
            if state.shops.insert(name, stock).is_some() {
                return Err(format!("two shops have one name: {node}"));
            }
        }
        Ok(state)
    }

    /// Executes one task, and returns its `data` without commits.
    ///
    /// # Errors
    /// [`Refusal`]; the state must then be discarded.
    pub fn run(&mut self, task: &Task) -> Result<Value, Refusal> {
        if task.needs().iter().any(|(feature, wanted)| self.revision.has(*feature) != *wanted) {
            return Err(UNKNOWN);
        }
        Ok(match task {
            Task::Declare(declaration) => {
                self.declare(declaration)?;
                json!({ "declare": {} })
            }
            Task::Create { name, said } => {
                self.create(name, said)?;
                json!({ "createThing": { "thing": self.show(name) } })
            }
            Task::Change { name, said } => {
                let thing = self.things.get(name).ok_or(MISSING)?;
                let changed = changed(thing, said);
                self.put((name, said), changed)?;
                json!({ "updateThing": { "thing": self.show(name) } })
            }
            Task::Delete { name } => {
                let thing = self.things.remove(name).ok_or(MISSING)?;
                self.relation_model.forget(name);
                json!({ "deleteThing": { "thing": { "name": name, "size": thing.size } } })
            }
            Task::List { least, renamed, extra, worth, rate, several } => {
                let mut shown = vec!["name", "code", "size"];
                let more =
                    [(renamed.is_some(), "title"), (*extra, "extra"), (*worth, "worth"), (several.is_some(), "near")];
                shown.extend(more.into_iter().filter(|(is_shown, _)| *is_shown).map(|(_, field)| field));
                shown.extend(extra.then_some("grade"));
                shown.extend(["rate", "pack", "marks", "mood", "day"].iter().filter(|_| *rate));
                self.list(*least, &shown)
            }
            Task::Find { code } => {
                let found = self.things.iter().find(|(_, thing)| thing.code == Some(*code));
                json!({ "thing": found.map_or(Value::Null, |(name, _)| self.show(name)) })
            }
            Task::Stock { name, stock } => {
                self.stock(name, *stock)?;
                json!({ "createShop": { "shop": { "name": name, "stock": stock } } })
            }
            Task::Both { name, said } => {
                self.create(name, said)?;
                self.stock(name, 1)?;
                let shop = json!({ "shop": { "name": name, "stock": 1 } });
                json!({ "createThing": { "thing": self.show(name) }, "createShop": shop })
            }
            Task::ReadShops => {
                let nodes: Vec<_> =
                    self.shops.iter().map(|(name, stock)| json!({ "name": name, "stock": stock })).collect();
                json!({ "shops": { "nodes": nodes } })
            }
        })
    }

    fn declare(&mut self, Declaration { number, toggles, accepted }: &Declaration) -> Result<(), Refusal> {
        let next = self.revision.toggled(*number, toggles);
        let codes: Vec<i64> = self.things.values().filter_map(|thing| thing.code).collect();
        let distinct: BTreeSet<&i64> = codes.iter().collect();
        if next.has(Feature::Unique) && distinct.len() != codes.len() {
            return Err(UNFIT);
        }
        self.relation_model = self.relation_model.under(&next).ok_or(UNFIT)?;
        for thing in self.things.values_mut() {
            if !fit(thing, &next) && *accepted {
                return Err(UNFIT);
            }
            if !next.has(Feature::Extra) {
                thing.extra = None;
            }
        }
        if !next.has(Feature::Shop) {
            self.shops.clear();
        }
        self.revision = next;
        Ok(())
    }

    fn create(&mut self, name: &str, said: &ThingInput) -> Result<(), Refusal> {
        if self.things.contains_key(name) {
            return Err(if self.misses_relatives(name, said) { DUPLICATE_OR_MISSING } else { DUPLICATE });
        }
        self.put((name, said), changed(&Thing::default(), said))
    }

    /// True if a thing is to be related to a missing one. Links are made after the thing exists, a reference before.
    fn misses_relatives(&self, name: &str, said: &ThingInput) -> bool {
        let is_there =
            |other: &String| self.things.contains_key(other) || other == name && self.revision.has(Feature::Several);
        said.near.iter().chain(&said.back).any(|other| !is_there(other))
    }

    fn put(&mut self, (name, said): (&str, &ThingInput), thing: Thing) -> Result<(), Refusal> {
        let has_code = |(other, there): (&String, &Thing)| other != name && there.code == thing.code;
        let is_taken = self.revision.has(Feature::Unique) && thing.code.is_some() && self.things.iter().any(has_code);
        match (is_taken, self.misses_relatives(name, said)) {
            (true, true) => return Err(DUPLICATE_OR_MISSING),
            (true, false) => return Err(DUPLICATE),
            (false, true) => return Err(MISSING),
            (false, false) => {}
        }
        self.things.insert(name.to_owned(), thing);
        for (side, other) in [(Side::Near, &said.near), (Side::Back, &said.back)] {
            if let Some(other) = other {
                self.relation_model.connect(&self.revision, side, (name, other));
            }
        }
        Ok(())
    }

    fn stock(&mut self, name: &str, stock: i64) -> Result<(), Refusal> {
        let taken = self.shops.insert(name.to_owned(), stock).is_some();
        if taken { Err(DUPLICATE) } else { Ok(()) }
    }

    fn show(&self, name: &str) -> Value {
        let thing = &self.things[name];
        json!({ "name": name, "code": thing.code, "size": thing.size })
    }

    fn list(&self, least: i64, shown: &[&str]) -> Value {
        let mut found: Vec<(&String, &Thing)> = self.things.iter().filter(|(_, thing)| thing.size >= least).collect();
        found.sort_by_key(|(name, thing)| (thing.size, *name));
        let node = |(name, thing): (&String, &Thing)| {
            let fields = shown.iter().map(|field| ((*field).to_owned(), self.value((name, thing), field)));
            Value::Object(fields.collect::<Map<_, _>>())
        };
        json!({ "things": { "nodes": found.into_iter().map(node).collect::<Vec<_>>() } })
    }

    /// A field of a thing as the schema shows it.
    fn value(&self, (name, thing): (&str, &Thing), field: &str) -> Value {
        let has = |feature| self.revision.has(feature);
        let rate = || thing.rate.map(|rate| if has(Feature::Exact) { json!(rate.to_string()) } else { json!(rate) });
        match field {
            "name" => json!(name),
            "code" => json!(thing.code),
            "size" => json!(thing.size),
            "title" => json!(thing.title),
            "extra" => json!(thing.extra),
            "grade" => json!(7),
            "worth" => json!(self.revision.worth(thing.size).to_string()),
            "rate" => json!(rate()),
            "pack" => json!(rate().map(|rate| json!({ "rate": rate }))),
            "marks" if has(Feature::Listed) => json!(Some(&thing.marks).filter(|marks| !marks.is_empty())),
            "marks" => json!(thing.marks.first()),
            "mood" => json!(thing.mood),
            "day" => json!(thing.day.map(|hours| day(has(Feature::Timed), hours))),
            _ => {
                let names: Vec<Value> = self.relation_model.near(name).map(|near| json!({ "name": near })).collect();
                if has(Feature::Several) { json!({ "nodes": names }) } else { json!(names.first()) }
            }
        }
    }

    /// Describes the first difference from the observed state, ignoring fields that the revision hides.
    pub fn difference(&self, found: &SchemaState) -> Option<String> {
        let same =
            (&self.things, &self.relation_model, &self.shops) == (&found.things, &found.relation_model, &found.shops);
        (!same).then(|| format!("there is {found:?}; there should be {self:?}"))
    }
}

/// A thing with an input applied.
fn changed(thing: &Thing, said: &ThingInput) -> Thing {
    let mut thing = thing.clone();
    if let Some((_, title)) = &said.title {
        thing.title = Some(title.clone());
    }
    if let Some(code) = said.code {
        thing.code = (code >= 0).then_some(code);
    }
    if !said.marks.is_empty() {
        thing.marks.clone_from(&said.marks);
    }
    thing.size = said.size.unwrap_or(thing.size);
    thing.extra = said.extra.or(thing.extra);
    thing.rate = said.rate.or(thing.rate);
    thing.mood = said.mood.clone().or(thing.mood);
    thing.day = said.day.map(|(_, hours)| hours).or(thing.day);
    thing
}

/// Clears the values that a revision rejects. True if there were none.
fn fit(thing: &mut Thing, next: &Revision) -> bool {
    let before = thing.clone();
    if !next.has(Feature::Listed) && thing.marks.len() > 1 {
        thing.marks.clear();
    }
    if !next.has(Feature::Worded) {
        thing.mood = thing.mood.take().filter(|mood| MOODS.contains(&mood.as_str()));
    }
    if !next.has(Feature::Timed) {
        thing.day = thing.day.filter(|hours| hours % DAY == 0);
    }
    *thing == before
}

/// Parses a thing and its name from a response; `None` if it is malformed.
fn thing(node: &Value) -> Option<(String, Thing)> {
    let rate = number(&node["rate"])?;
    let has_same = number(&node["pack"]["rate"])? == rate;
    let marks = node["marks"].as_array().map_or_else(|| std::slice::from_ref(&node["marks"]), Vec::as_slice);
    let thing = Thing {
        title: node["title"].as_str().map(str::to_owned),
        code: node["code"].as_i64(),
        size: node["size"].as_i64()?,
        extra: node["extra"].as_i64(),
        rate,
        marks: marks.iter().filter_map(Value::as_i64).collect(),
        mood: node["mood"].as_str().map(str::to_owned),
        day: node["day"].as_str().map(hours),
    };
    has_same.then_some((node["name"].as_str()?.to_owned(), thing))
}

/// The hours that [`day`] has written.
fn hours(written: &str) -> i64 {
    let number = |at: std::ops::Range<usize>| written.get(at).and_then(|digits| digits.parse::<i64>().ok());
    (number(8..10).unwrap_or_default() - 27) * DAY + number(11..13).unwrap_or_default()
}

/// A number as an Int or a Decimal; `None` where it is neither.
fn number(value: &Value) -> Option<Option<i64>> {
    match value {
        Value::Null => Some(None),
        Value::String(digits) => digits.parse().ok().map(Some),
        value => value.as_i64().map(Some),
    }
}

/// Features whose addition or removal may reject a write with this code: their constraint is enforced during the
/// backfill, before clients can see it.
pub fn refused_for(task: &Task, code: &str) -> Vec<Feature> {
    let (Task::Create { said, .. } | Task::Change { said, .. } | Task::Both { said, .. }) = task else {
        return Vec::new();
    };
    let is_related = said.near.is_some() || said.back.is_some();
    let mut features = if is_related { Feature::RELATED.to_vec() } else { Vec::new() };
    features.extend(match code {
        "UNIQUE_VIOLATION" => said.code.map(|_| Feature::Unique).into_iter().collect::<Vec<_>>(),
        "CHECK_VIOLATION" => vec![Feature::Listed, Feature::Worded, Feature::Timed],
        _ => return Vec::new(),
    });
    features
}

#[cfg(test)]
mod tests {
    use super::*;

    fn create(name: &str, said: ThingInput) -> Task {
        Task::Create { name: name.into(), said: ThingInput { size: Some(1), ..said } }
    }

    fn declare(number: u64, toggles: &[Feature]) -> Task {
        Task::Declare(Declaration { number, toggles: toggles.to_vec(), accepted: true })
    }

    #[test]
    fn what_is_dropped_is_gone_and_comes_back_empty() {
        let mut state = SchemaState::default();
        let extra = ThingInput { extra: Some(7), ..ThingInput::default() };
        assert_eq!(state.run(&create("a", extra.clone())), Err(UNKNOWN));
        state.run(&declare(1, &[Feature::Extra])).unwrap();
        state.run(&create("a", extra)).unwrap();
        state.run(&declare(2, &[Feature::Extra])).unwrap();
        state.run(&declare(3, &[Feature::Extra])).unwrap();
        let list = Task::List { least: 0, renamed: None, extra: true, worth: true, rate: false, several: None };
        let node = json!({ "name": "a", "code": null, "size": 1, "extra": null, "grade": 7, "worth": "2" });
        assert_eq!(state.run(&list), Ok(json!({ "things": { "nodes": [node] } })));
    }

    #[test]
    fn values_are_shown_in_the_type_that_holds() {
        let mut state = SchemaState::default();
        let day = Some((false, DAY));
        let said =
            ThingInput { rate: Some(7), marks: vec![3], mood: Some("CALM".into()), day, ..ThingInput::default() };
        state.run(&create("a", said)).unwrap();
        let list = Task::List { least: 0, renamed: None, extra: false, worth: false, rate: true, several: Some(false) };
        let node = json!({ "name": "a", "code": null, "size": 1, "near": null,
            "rate": 7, "pack": { "rate": 7 }, "marks": 3, "mood": "CALM", "day": "2024-02-28" });
        assert_eq!(state.run(&list), Ok(json!({ "things": { "nodes": [node] } })));
        state.run(&declare(1, &[Feature::Exact, Feature::Listed, Feature::Worded, Feature::Timed])).unwrap();
        let node = json!({ "name": "a", "code": null, "size": 1, "near": null,
            "rate": "7", "pack": { "rate": "7" }, "marks": [3], "mood": "CALM", "day": "2024-02-28T00:00:00Z" });
        assert_eq!(state.run(&list), Ok(json!({ "things": { "nodes": [node.clone()] } })));
        let found = SchemaState::parse(&json!({ "things": { "totalCount": 1, "nodes": [node] } })).unwrap();
        assert_eq!(state.difference(&found), None);
    }

    #[test]
    fn a_value_that_does_not_fit_refuses_or_is_forced_out() {
        let mut state = SchemaState::default();
        let converted = [Feature::Listed, Feature::Worded, Feature::Timed];
        state.run(&declare(1, &converted)).unwrap();
        let day = Some((true, DAY + 5));
        let said = ThingInput { marks: vec![1, 2], mood: Some("odd".into()), day, ..ThingInput::default() };
        state.run(&create("a", said)).unwrap();
        for feature in converted {
            assert_eq!(state.clone().run(&declare(2, &[feature])), Err(UNFIT));
        }
        let forced = Declaration { number: 2, toggles: converted.to_vec(), accepted: false };
        state.run(&Task::Declare(forced)).unwrap();
        assert_eq!(state.things["a"], Thing { size: 1, ..Thing::default() });
    }

    #[test]
    fn a_relation_becomes_narrower_when_nothing_is_near_two() {
        let mut state = SchemaState::default();
        let near = |name: &str| ThingInput { near: Some(name.into()), ..ThingInput::default() };
        for name in ["a", "b"] {
            state.run(&create(name, ThingInput::default())).unwrap();
        }
        state.run(&declare(1, &[Feature::Several])).unwrap();
        state.run(&create("c", near("a"))).unwrap();
        state.run(&Task::Change { name: "c".into(), said: near("b") }).unwrap();
        assert_eq!(state.clone().run(&declare(2, &[Feature::Several])), Err(UNFIT));
        state.run(&Task::Delete { name: "a".into() }).unwrap();
        state.run(&declare(2, &[Feature::Several])).unwrap();
        assert_eq!(state.run(&create("d", near("a"))), Err(MISSING));
        assert_eq!(state.relation_model.near("c").collect::<Vec<_>>(), ["b"]);
    }

    #[test]
    fn a_unique_key_is_refused_while_two_have_a_code() {
        let mut state = SchemaState::default();
        let coded = ThingInput { code: Some(3), ..ThingInput::default() };
        let unique = declare(1, &[Feature::Unique]);
        state.run(&create("a", coded.clone())).unwrap();
        state.run(&create("b", coded.clone())).unwrap();
        assert_eq!(state.clone().run(&unique), Err(UNFIT));
        state.run(&Task::Delete { name: "b".into() }).unwrap();
        state.run(&unique).unwrap();
        assert_eq!(state.run(&create("b", coded)), Err(DUPLICATE));
    }
}
