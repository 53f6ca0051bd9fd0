//! The records of `folders.graphql` as the oracle reads them, and drawn changes to them.

use crate::fixtures::rng::Rng;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_oracle::derived::Way;
use vivarium_oracle::filter::{Predicate, Where};
use vivarium_oracle::operator::Operator;
use vivarium_oracle::order::{Direction, OrderKey};
use vivarium_oracle::scalar::{self, Comparable};
use vivarium_oracle::{FieldValue, Record};

/// The first items are folders, and the others notes.
const FOLDERS: usize = 9;
const ITEMS: usize = 24;

/// A folder or a note.
#[derive(Debug, Default)]
struct Item {
    name: String,
    secret: bool,
    /// Its rank or its size.
    number: Option<i64>,
    /// Its parent or its folder.
    holder: Option<usize>,
    links: BTreeSet<usize>,
}

#[derive(Debug)]
pub struct Model {
    items: Vec<Item>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Caller {
    Admin,
    Guest,
}

/// An item as a caller sees it.
#[derive(Clone, Copy)]
pub struct Row<'a> {
    model: &'a Model,
    caller: Caller,
    at: usize,
}

impl Model {
    /// A model, and the mutation fields that create its records. Parents and links may form cycles.
    pub fn draw(rng: &mut Rng) -> (Model, String) {
        let item = |at: usize| Item { name: format!("{at:02}"), ..Item::default() };
        let mut model = Model { items: (0..ITEMS).map(item).collect() };
        let data = |items: &[Item]| String::from_iter(items.iter().map(|item| format!("{{ name: {:?} }}", item.name)));
        let (folders, notes) = model.items.split_at(FOLDERS);
        let mut fields = format!(
            "createFolders(data: [{}]) {{ affectedCount }} createNotes(data: [{}]) {{ affectedCount }}",
            data(folders),
            data(notes)
        );
        for at in 0..ITEMS {
            let data = Vec::from_iter((0..4).map(|member| model.change(at, member, rng))).join(" ");
            fields += &format!(" item{at}: {} {{ commit {{ version }} }}", model.update(at, &data));
        }
        (model, fields)
    }

    /// Changes one member of one item, and returns the mutation field that does the same.
    pub fn draw_change(&mut self, rng: &mut Rng) -> String {
        let among = if rng.percent(50) { FOLDERS } else { ITEMS };
        let at = rng.below(among);
        let member = rng.below(if at < FOLDERS { 4 } else { 3 });
        let data = self.change(at, member, rng);
        self.update(at, &data)
    }

    /// In the order of their names.
    pub fn folders(&self, caller: Caller) -> Vec<Row<'_>> {
        Row { model: self, caller, at: 0 }.visible(0..FOLDERS)
    }

    fn update(&self, at: usize, data: &str) -> String {
        let collection = if at < FOLDERS { "Folder" } else { "Note" };
        format!("update{collection}(by: {{ name: {:?} }}, data: {{ {data} }})", self.items[at].name)
    }

    fn change(&mut self, at: usize, member: usize, rng: &mut Rng) -> String {
        let (number, holder) = if at < FOLDERS { ("rank", "parent") } else { ("size", "folder") };
        let key = |at: usize| format!(r#"{{ name: "{at:02}" }}"#);
        let item = &mut self.items[at];
        match member {
            0 => {
                item.secret = rng.percent(25);
                format!("secret: {}", item.secret)
            }
            1 => {
                item.number = rng.percent(85).then(|| rng.below(10) as i64);
                format!("{number}: {}", serde_json::json!(item.number))
            }
            2 => {
                item.holder = rng.percent(85).then(|| rng.below(FOLDERS));
                let change = item.holder.map_or("disconnect: true".to_owned(), |it| format!("connect: {}", key(it)));
                format!("{holder}: {{ {change} }}")
            }
            _ if at < FOLDERS => {
                item.links = (0..rng.below(4)).map(|_| rng.below(FOLDERS)).collect();
                format!("links: {{ set: [{}] }}", String::from_iter(item.links.iter().copied().map(key)))
            }
            _ => String::new(),
        }
    }
}

/// A filter with one operator on one field.
pub fn testing(field: &str, operator: Operator) -> Where {
    let predicate = Predicate::Value { field: field.to_owned(), operators: vec![operator], ignore_case: None };
    Where { predicates: vec![predicate] }
}

pub fn key(path: &str, direction: Direction) -> OrderKey {
    OrderKey { path: path.split('.').map(str::to_owned).collect(), direction }
}

/// The definition of a computed relation.
pub fn way(name: &str) -> Way {
    let boxed = |path| Box::new(Way::path(path));
    match name {
        "bigNotes" => Way::Keep(boxed("notes"), testing("size", Operator::Gte(scalar::int(5)))),
        "topNote" => Way::First(boxed("notes"), vec![key("size", Direction::Desc), key("name", Direction::Asc)]),
        "ancestors" => Way::Reach(boxed("parent"), 1, None),
        "subtree" => Way::Reach(boxed("children"), 0, None),
        "neighbours" => Way::Union(vec![Way::path("links"), Way::path("linkedBy")]),
        "suggested" => Way::Reach(boxed("neighbours"), 2, Some(2)),
        "twoLinks" => Way::path("links.links"),
        "deepNotes" => Way::path("subtree.notes"),
        "firstLink" => Way::First(boxed("links"), vec![key("name", Direction::Asc)]),
        "exit" => Way::Coalesce(vec![Way::path("parent"), Way::path("firstLink")]),
        _ => panic!("{name} is not a computed relation"),
    }
}

impl<'a> Row<'a> {
    /// The value of an Int field.
    pub fn number(self, field: &str) -> Option<i64> {
        let FieldValue::Scalar(value) = self.field(field) else { return None };
        let Comparable::Int(number) = value.comparable else { panic!("{field} is not an Int") };
        Some(number)
    }

    fn numbers(self, path: &str, field: &str) -> Vec<i64> {
        Way::path(path).follow(self).into_iter().filter_map(|relative| relative.number(field)).collect()
    }

    fn visible(self, places: impl IntoIterator<Item = usize>) -> Vec<Row<'a>> {
        let is_visible = |at: &usize| self.caller == Caller::Admin || !self.model.items[*at].secret;
        places.into_iter().filter(is_visible).map(|at| Row { at, ..self }).collect()
    }
}

impl Record for Row<'_> {
    fn id(&self) -> &str {
        &self.model.items[self.at].name
    }

    fn id_sort_key(&self) -> Vec<u8> {
        self.id().into()
    }

    fn field(&self, name: &str) -> FieldValue<Self> {
        let items = &self.model.items;
        let item = &items[self.at];
        let int =
            |number: Option<i64>| number.map_or(FieldValue::Null, |it| FieldValue::Scalar(scalar::int(it).into()));
        let one = |rows: Vec<Self>| rows.first().map_or(FieldValue::Null, |row| FieldValue::Object(*row));
        let is_held = |at: &usize| items[*at].holder == Some(self.at);
        match name {
            "name" => FieldValue::Scalar(Arc::new(scalar::text(&item.name))),
            "rank" | "size" => int(item.number),
            "parent" | "folder" => one(self.visible(item.holder)),
            "children" => FieldValue::ToMany(self.visible((0..FOLDERS).filter(is_held))),
            "notes" => FieldValue::ToMany(self.visible((FOLDERS..ITEMS).filter(is_held))),
            "links" => FieldValue::ToMany(self.visible(item.links.iter().copied())),
            "linkedBy" => {
                FieldValue::ToMany(self.visible((0..FOLDERS).filter(|at| items[*at].links.contains(&self.at))))
            }
            "total" => int(Some(self.numbers("notes", "size").iter().sum())),
            "deepTotal" => int(Some(self.numbers("subtree", "total").iter().sum())),
            "biggest" => int(self.numbers("bigNotes", "size").into_iter().max()),
            "farCount" => int(Some(Way::path("links.links").follow(*self).len() as i64)),
            "surplus" => {
                int(self.number("total").zip(self.numbers("exit", "rank").pop()).map(|(all, less)| all - less))
            }
            "topNote" | "firstLink" | "exit" => one(way(name).follow(*self)),
            _ => FieldValue::ToMany(way(name).follow(*self)),
        }
    }
}
