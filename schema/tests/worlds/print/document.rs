//! Prints selections as a GraphQL document, choosing at random which values become variables.

use super::input::{having_literal, key_literal, order_literal, pad_with_empty_conditions, where_literal};
use crate::query::{Arguments, Condition, Field, Groups, List, Operation, Selection};
use crate::rng::Rng;
use crate::schema::SCHEMA;
use crate::value::Id;
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;
use std::fmt;
use vivarium_oracle::group::GroupOrder;
use vivarium_oracle::literal::Literal;
use vivarium_oracle::order::Direction;

/// A request's text.
pub struct RequestText {
    pub query: String,
    pub variables: Json,
}

impl fmt::Display for RequestText {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}\nvariables {}", self.query, self.variables)
    }
}

/// The real cursor of a record in the order of a list.
pub type Cursors<'a> = &'a dyn Fn(&List, &Id) -> String;

pub struct Printer<'a> {
    rng: Rng,
    cursors: Cursors<'a>,
    /// `$name: Type = default`.
    declared: Vec<String>,
    variables: Map<String, Json>,
    /// Definitions by name: copies of one selection share them.
    fragments: BTreeMap<String, String>,
    /// Arguments that are written already.
    arguments: BTreeMap<String, String>,
    /// The percentage of values that become variables.
    variables_percent: usize,
    /// Empty values are never variables: a mutation's filter accepts them only as literals.
    inlines_empty_values: bool,
}

impl<'a> Printer<'a> {
    pub fn new(style: u64, cursors: Cursors<'a>) -> Printer<'a> {
        let mut rng = Rng::new(style);
        let variables_percent = *rng.pick(&[0, 0, 15, 60]);
        Printer {
            rng,
            cursors,
            declared: Vec::new(),
            variables: Map::new(),
            fragments: BTreeMap::new(),
            arguments: BTreeMap::new(),
            variables_percent,
            inlines_empty_values: false,
        }
    }

    /// As [`Printer::new`], for writes.
    pub fn for_mutation(style: u64, cursors: Cursors<'a>) -> Printer<'a> {
        Printer { inlines_empty_values: true, ..Printer::new(style, cursors) }
    }

    /// A query.
    pub fn query(mut self, operation: &Operation) -> RequestText {
        let body = self.selections(&operation.selections, 1);
        self.finish("query", &body)
    }

    /// The whole document, when its selections are written.
    pub fn finish(self, form: &str, body: &str) -> RequestText {
        let variables =
            if self.declared.is_empty() { String::new() } else { format!("({})", self.declared.join(", ")) };
        let query = format!(
            "{form} It{variables} {{\n{body}}}\n{}",
            self.fragments.values().map(String::as_str).collect::<String>()
        );
        RequestText { query, variables: Json::Object(self.variables) }
    }

    /// Starts a root field whose selections are never merged with earlier ones.
    pub fn next_root_field(&mut self) {
        self.arguments.clear();
    }

    pub fn selections(&mut self, selections: &[Selection], depth: usize) -> String {
        let indent = "  ".repeat(depth);
        let mut text = String::new();
        for selection in selections {
            text.push_str(&indent);
            match selection {
                Selection::Field(field) => {
                    if let Some(alias) = &field.alias {
                        text.push_str(&format!("{alias}: "));
                    }
                    text.push_str(&field.name);
                    text.push_str(&self.cached_arguments(field));
                    text.push_str(&self.condition(field.condition));
                    if !field.selections.is_empty() {
                        let below = self.selections(&field.selections, depth + 1);
                        text.push_str(&format!(" {{\n{below}{indent}}}"));
                    }
                }
                Selection::Fragment(fragment) => {
                    let condition = self.condition(fragment.condition);
                    match &fragment.name {
                        Some(name) => {
                            if !self.fragments.contains_key(name) {
                                let below = self.selections(&fragment.selections, 1);
                                let on = fragment.on.as_deref().unwrap_or(&fragment.within);
                                self.fragments.insert(name.clone(), format!("fragment {name} on {on} {{\n{below}}}\n"));
                            }
                            text.push_str(&format!("...{name}{condition}"));
                        }
                        None => {
                            let on = fragment.on.as_ref().map(|on| format!(" on {on}")).unwrap_or_default();
                            let below = self.selections(&fragment.selections, depth + 1);
                            text.push_str(&format!("...{on}{condition} {{\n{below}{indent}}}"));
                        }
                    }
                }
            }
            text.push('\n');
        }
        text
    }

    fn condition(&mut self, condition: Option<Condition>) -> String {
        let Some(condition) = condition else { return String::new() };
        let name = if condition.skip { "skip" } else { "include" };
        let value = match condition.variable {
            true => self.variable("Boolean!", &Literal::Bool(condition.value)),
            false => condition.value.to_string(),
        };
        format!(" @{name}(if: {value})")
    }

    /// The arguments of a field, cached so that copies of one selection print identically.
    fn cached_arguments(&mut self, field: &Field) -> String {
        let key = match &field.arguments {
            Arguments::None => return String::new(),
            Arguments::List(list) | Arguments::GroupNodes(list) => list.number.to_string(),
            Arguments::Groups(groups) => groups.number.to_string(),
            // A payload's records and its `query` may each have the field without an alias.
            Arguments::Path(path) => format!("{} {path:?}", field.alias.as_ref().unwrap_or(&field.name)),
            _ => field.alias.as_ref().unwrap_or(&field.name).clone(),
        };
        if let Some(text) = self.arguments.get(&key) {
            return text.clone();
        }
        let text = self.arguments(&field.arguments);
        self.arguments.insert(key, text.clone());
        text
    }

    fn arguments(&mut self, arguments: &Arguments) -> String {
        match arguments {
            Arguments::None => String::new(),
            Arguments::Node(id) => format!("(id: {})", self.value(&Literal::typed("ID!", Literal::text(id)))),
            Arguments::Nodes(ids) => {
                let ids = ids.iter().map(|id| Literal::typed("ID!", Literal::text(id))).collect();
                format!("(ids: {})", self.value(&Literal::typed("[ID!]!", Literal::List(ids))))
            }
            Arguments::By(key) => format!("(by: {})", self.value(&key_literal(key))),
            Arguments::Path(path) => {
                let path = path.iter().map(|step| Literal::typed("String!", Literal::text(step))).collect();
                format!("(path: {})", self.value(&Literal::typed("[String!]", Literal::List(path))))
            }
            Arguments::List(list) => self.list(list),
            Arguments::Groups(groups) => self.groups(groups),
            Arguments::GroupNodes(list) => {
                let keys = list.order.iter().map(|key| order_literal(&list.collection, key)).collect();
                let order = self.value(&Literal::typed(format!("[{}Order!]", list.collection), Literal::List(keys)));
                match list.first.map(|first| Literal::typed("Int", Literal::number(first))) {
                    Some(first) => format!("(orderBy: {order}, first: {})", self.value(&first)),
                    None => format!("(orderBy: {order})"),
                }
            }
        }
    }

    fn groups(&mut self, groups: &Groups) -> String {
        let Groups { collection, group_by: groups, .. } = groups;
        let key = |(name, bucket): &(String, Option<&'static str>)| {
            let value = match bucket {
                Some(bucket) => Literal::Enum((*bucket).to_owned()),
                None => Literal::Bool(true),
            };
            Literal::typed(format!("{collection}GroupKey!"), Literal::Object(vec![(name.clone(), value)]))
        };
        let by = Literal::List(groups.by.iter().map(key).collect());
        let mut parts = vec![("by", Literal::typed(format!("[{collection}GroupKey!]!"), by))];
        parts.extend(groups.time_zone.map(|zone| ("timeZone", Literal::typed("String", Literal::text(zone)))));
        if let Some(having) = &groups.having {
            parts.push((
                "having",
                Literal::typed(format!("{collection}Having"), having_literal(SCHEMA.object(collection), having)),
            ));
        }
        if !groups.order.is_empty() {
            let order = |(by, direction): &(GroupOrder, Direction)| {
                let name = match by {
                    GroupOrder::Count => "count".to_owned(),
                    GroupOrder::Key(name) => name.clone(),
                    GroupOrder::Sum(name) => format!("{name}Sum"),
                };
                let direction = Literal::typed("SortDirection!!", Literal::Enum(direction.name().to_owned()));
                Literal::typed(format!("{collection}GroupOrder!"), Literal::Object(vec![(name, direction)]))
            };
            let keys = Literal::List(groups.order.iter().map(order).collect());
            parts.push(("orderBy", Literal::typed(format!("[{collection}GroupOrder!]"), keys)));
        }
        for (name, given) in [("first", groups.first), ("offset", groups.offset)] {
            if let Some(given) = given {
                parts.push((name, Literal::typed("Int", Literal::number(given))));
            }
        }
        self.rng.shuffle(&mut parts);
        let parts: Vec<String> = parts.iter().map(|(name, value)| format!("{name}: {}", self.value(value))).collect();
        format!("({})", parts.join(", "))
    }

    fn list(&mut self, list: &List) -> String {
        let mut parts = Vec::new();
        let number = |number: usize| Literal::typed("Int", Literal::number(number));
        let collection = &list.collection;
        let where_type = format!("{collection}Where");
        match &list.filter {
            Some(filter) => {
                let mut filter = where_literal(SCHEMA.object(collection), filter);
                if !self.inlines_empty_values && self.rng.percent(40) {
                    pad_with_empty_conditions(&mut filter, &mut self.rng);
                    parts.push(("where", self.optional(&where_type, &filter)));
                } else {
                    parts.push(("where", Literal::typed(&where_type, filter)));
                }
            }
            None if self.rng.percent(10) => parts.push(("where", self.no_value(&where_type))),
            None => {}
        }
        if !list.order.is_empty() || self.rng.percent(5) {
            let keys = list.order.iter().map(|key| order_literal(collection, key)).collect();
            parts.push(("orderBy", Literal::typed(format!("[{collection}Order!]"), Literal::List(keys))));
        }
        let numbers = [("first", list.first), ("last", list.last), ("offset", list.offset)];
        for (name, given) in numbers {
            match given {
                Some(given) => parts.push((name, number(given))),
                None if self.rng.percent(8) => parts.push((name, self.no_value("Int"))),
                None => {}
            }
        }
        for (name, given) in [("after", &list.after), ("before", &list.before)] {
            if let Some(id) = given {
                parts.push((name, Literal::typed("String", Literal::text((self.cursors)(list, id)))));
            } else if self.rng.percent(8) {
                parts.push((name, self.no_value("String")));
            }
        }
        self.rng.shuffle(&mut parts);
        if parts.is_empty() {
            return String::new();
        }
        let parts: Vec<String> = parts.iter().map(|(name, value)| format!("{name}: {}", self.value(value))).collect();
        format!("({})", parts.join(", "))
    }

    /// A value, perhaps with variables in it.
    pub fn value(&mut self, value: &Literal) -> String {
        match value {
            Literal::Typed(of, inner) => {
                let spelled_out = self.inlines_empty_values && inner.has_empty();
                if self.rng.percent(self.variables_percent) && !spelled_out {
                    return self.variable(of, inner);
                }
                match inner.as_ref() {
                    // A single element is coerced to a list.
                    Literal::List(items) if of.starts_with('[') && items.len() == 1 && self.rng.percent(20) => {
                        match &items[0] {
                            Literal::Typed(_, inner) => self.value(inner),
                            item => self.value(item),
                        }
                    }
                    inner => self.value(inner),
                }
            }
            Literal::List(items) => {
                let items: Vec<String> = items.iter().map(|item| self.value(item)).collect();
                format!("[{}]", items.join(", "))
            }
            Literal::Object(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|(name, value)| format!("{name}: {}", self.value(value))).collect();
                format!("{{ {} }}", fields.join(", "))
            }
            plain => plain.graphql(),
        }
    }

    /// An argument that counts as omitted: null, or a variable that is null or has no value.
    fn no_value(&mut self, of: &str) -> Literal {
        if self.rng.percent(30) {
            return Literal::Null;
        }
        let name = format!("v{}", self.declared.len());
        self.declared.push(format!("${name}: {of}"));
        if self.rng.percent(50) {
            self.variables.insert(name.clone(), Json::Null);
        }
        // Enum values are printed verbatim.
        Literal::Enum(format!("${name}"))
    }

    /// A variable whose empty conditions are ignored.
    fn optional(&mut self, of: &str, value: &Literal) -> Literal {
        let name = format!("v{}", self.declared.len());
        self.declared.push(format!("${name}: {of} @optional"));
        self.variables.insert(name.clone(), value.json());
        Literal::Enum(format!("${name}"))
    }

    fn variable(&mut self, of: &str, value: &Literal) -> String {
        let plain = of.trim_end_matches('!');
        // `!!` marks a field of a `@oneOf` input, whose variable must be non-null.
        let (of, strict) = match of.strip_suffix("!!") {
            Some(plain) => (format!("{plain}!"), true),
            None => (of.to_owned(), false),
        };
        let name = format!("v{}", self.declared.len());
        let declared = match self.rng.below(4) {
            // A default is as good as a value.
            0 if !strict => format!("${name}: {plain} = {}", value.graphql()),
            1 => {
                self.variables.insert(name.clone(), value.json());
                format!("${name}: {plain}!")
            }
            2 => {
                self.variables.insert(name.clone(), value.json());
                format!("${name}: {plain}! = {}", value.graphql())
            }
            _ => {
                self.variables.insert(name.clone(), value.json());
                format!("${name}: {of}")
            }
        };
        self.declared.push(declared);
        format!("${name}")
    }
}
