//! Queries as syntax trees, which the model evaluates and the printer turns into text.

use crate::value::Id;
use vivarium_oracle::filter::Where;
use vivarium_oracle::group::GroupBy;
use vivarium_oracle::order::OrderKey;
use vivarium_oracle::scalar::Scalar;

/// A query.
#[derive(Clone, Debug)]
pub struct Operation {
    pub selections: Vec<Selection>,
    /// Decides how the text is written: which values are variables, which lists are bare.
    pub style: u64,
}

#[derive(Clone, Debug)]
pub enum Selection {
    Field(Field),
    Fragment(Fragment),
}

#[derive(Clone, Debug)]
pub struct Field {
    pub alias: Option<String>,
    pub name: String,
    pub arguments: Arguments,
    pub condition: Option<Condition>,
    pub selections: Vec<Selection>,
}

#[derive(Clone, Debug)]
pub struct Fragment {
    /// The parent type.
    pub within: String,
    /// The type condition.
    pub on: Option<String>,
    /// Defined on its own under this name. Needs `on`.
    pub name: Option<String>,
    pub condition: Option<Condition>,
    pub selections: Vec<Selection>,
}

/// `@include` or `@skip`.
#[derive(Clone, Copy, Debug)]
pub struct Condition {
    pub skip: bool,
    pub value: bool,
    pub variable: bool,
}

#[derive(Clone, Debug)]
pub enum Arguments {
    None,
    By(Key),
    Node(Id),
    Nodes(Vec<Id>),
    Path(Vec<String>),
    List(Box<List>),
    Groups(Box<Groups>),
    /// Of a group's `nodes`, which has only an order and `first`.
    GroupNodes(Box<List>),
}

/// Identifies one record.
#[derive(Clone, Debug)]
pub enum Key {
    Id(Id),
    /// The names and values of a unique key, with the types of its parts.
    Unique(Vec<(String, String, KeyPart)>),
}

#[derive(Clone, Debug)]
pub enum KeyPart {
    Scalar(Scalar, usize),
    Reference(Id),
}

/// The arguments of a connection.
#[derive(Clone, Debug, Default)]
pub struct List {
    /// Copies of one selection share a number, because they must print identically.
    pub number: usize,
    pub collection: String,
    pub filter: Option<Where>,
    pub order: Vec<OrderKey>,
    pub first: Option<usize>,
    pub last: Option<usize>,
    pub offset: Option<usize>,
    /// The cursor's record.
    pub after: Option<Id>,
    pub before: Option<Id>,
}

/// The arguments of `groups`.
#[derive(Clone, Debug)]
pub struct Groups {
    /// As in [`List`].
    pub number: usize,
    pub collection: String,
    pub group_by: GroupBy,
}

impl Operation {
    /// All lists that begin or end at a cursor.
    pub fn lists_with_cursors(&self) -> Vec<&List> {
        let mut found = Vec::new();
        collect_lists(&self.selections, &mut found);
        found
    }
}

impl Key {
    /// The fields of a unique key; none for an id.
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        let parts = if let Key::Unique(parts) = self { parts.as_slice() } else { &[] };
        parts.iter().map(|(name, ..)| name.as_str())
    }
}

pub fn leaf(name: &str) -> Selection {
    select(name, Vec::new())
}

pub fn select(name: &str, selections: Vec<Selection>) -> Selection {
    select_with(name, Arguments::None, selections)
}

pub fn select_with(name: &str, arguments: Arguments, selections: Vec<Selection>) -> Selection {
    Selection::Field(Field { alias: None, name: name.to_owned(), arguments, condition: None, selections })
}

fn collect_lists<'o>(selections: &'o [Selection], found: &mut Vec<&'o List>) {
    for selection in selections {
        match selection {
            Selection::Field(field) => {
                if let Arguments::List(list) = &field.arguments
                    && (list.after.is_some() || list.before.is_some())
                {
                    found.push(list);
                }
                collect_lists(&field.selections, found);
            }
            Selection::Fragment(fragment) => collect_lists(&fragment.selections, found),
        }
    }
}
