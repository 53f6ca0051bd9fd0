//! The types of `schema.graphql`, parsed line by line without the database's parser: only the syntax that file uses.

use std::sync::LazyLock;
use vivarium_oracle::relation::OnDelete;

/// The schema of all rounds.
pub const SDL: &str = include_str!("schema.graphql");

/// [`SDL`], parsed.
pub static SCHEMA: LazyLock<Schema> = LazyLock::new(Schema::read);

/// The schema without any `@index`, so that every filter and order needs a full scan.
pub fn without_indexes() -> String {
    let mut parts = SDL.split(" @index");
    let first = parts.next().unwrap_or_default().to_owned();
    let rest = |part: &str| match part.strip_prefix('(') {
        Some(arguments) => between(arguments, "", ")").1.to_owned(),
        None => part.to_owned(),
    };
    parts.fold(first, |text, part| text + &rest(part))
}

/// The text between two delimiters, and the rest after them.
fn between<'t>(text: &'t str, mark: &str, end: &str) -> (&'t str, &'t str) {
    let (_, rest) = text.split_once(mark).unwrap_or(("", text));
    rest.split_once(end).unwrap_or((rest, ""))
}

/// The value of an argument.
fn argument(text: &str, name: &str) -> Option<String> {
    text.contains(name).then(|| between(text, name, ")").0).map(|value| {
        value.trim_start_matches([':', ' ']).split([',', '"', ')']).find(|part| !part.is_empty()).unwrap().to_owned()
    })
}

/// The declared types.
#[derive(Debug)]
pub struct Schema {
    pub objects: Vec<Object>,
    /// Interfaces and unions, as objects with the fields that their members share.
    pub abstract_types: Vec<Object>,
    pub enums: Vec<(String, Vec<String>)>,
}

/// A collection or an embedded type.
#[derive(Debug)]
pub struct Object {
    pub name: String,
    /// The singular and the plural root field; `None` for an embedded type.
    pub roots: Option<(String, String)>,
    /// Without `id`.
    pub fields: Vec<Field>,
    /// Field names of each unique key.
    pub keys: Vec<Vec<String>>,
    /// The field paths of each index, including unique ones.
    pub indexes: Vec<Vec<String>>,
    /// The member collections of an abstract type; empty for other types.
    pub members: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct Field {
    pub name: String,
    /// The named type.
    pub of: String,
    pub list: bool,
    pub required: bool,
    pub element_required: bool,
    /// Declared with `@computed`.
    pub computed: bool,
    /// From `@precision`.
    pub scale: Option<usize>,
    pub kind: Kind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    Scalar,
    Enum,
    Embedded,
    /// The record's own reference.
    Reference {
        unique: bool,
        on_delete: OnDelete,
    },
    /// At most one record of the type refers here, by this field.
    InverseToOne {
        field: String,
    },
    /// Records of the type refer here, by this field.
    InverseToMany {
        field: String,
    },
    /// Many-to-many: the name of the link table, and whether this side comes first in its pairs.
    Links {
        name: String,
        forward: bool,
    },
}

impl Field {
    /// The type of an embedded value, or the target of a relation.
    pub fn target(&self) -> &'static Object {
        SCHEMA.object(&self.of)
    }
    /// The scalar whose filter input the field takes.
    pub fn filtered_as(&self) -> &str {
        match self.of.as_str() {
            "Email" | "CountryCode" => "String",
            other => other,
        }
    }
    /// The scalar that `having` compares an aggregate function of the field as.
    pub fn having_type(&self, function: &str) -> &str {
        match (function, self.of.as_str()) {
            ("avg", "Float") => "Float",
            ("avg", _) => "Decimal",
            ("sum", "Int") => "BigInt",
            (_, own) => own,
        }
    }
    pub fn is_relation(&self) -> bool {
        !matches!(self.kind, Kind::Scalar | Kind::Enum | Kind::Embedded)
    }
    /// Whether this side of the relation stores the reference.
    pub fn is_own_reference(&self) -> bool {
        matches!(self.kind, Kind::Reference { .. })
    }
    /// Whether the value is part of the record, rather than of other records or of links.
    pub fn is_stored(&self) -> bool {
        !self.is_relation() || self.is_own_reference()
    }
    pub fn is_to_one(&self) -> bool {
        matches!(self.kind, Kind::Reference { .. } | Kind::InverseToOne { .. })
    }
}

impl Object {
    /// The singular and the plural root field.
    pub fn root_fields(&self) -> (&str, &str) {
        let (one, many) = self.roots.as_ref().expect("a collection has root fields");
        (one, many)
    }

    /// The field on the other side of a relation.
    pub fn inverse(&self, declared: &Field) -> Option<String> {
        let target = declared.target();
        match &declared.kind {
            Kind::InverseToOne { field } | Kind::InverseToMany { field } => Some(field.clone()),
            Kind::Reference { .. } => {
                let refers = |field: &&Field| {
                    let here = match &field.kind {
                        Kind::InverseToOne { field } | Kind::InverseToMany { field } => field,
                        _ => return false,
                    };
                    field.of == self.name && *here == declared.name
                };
                target.fields.iter().find(refers).map(|field| field.name.clone())
            }
            Kind::Links { name, forward } => {
                let other = Kind::Links { name: name.clone(), forward: !forward };
                target.fields.iter().find(|field| field.kind == other).map(|field| field.name.clone())
            }
            _ => None,
        }
    }

    pub fn field(&self, name: &str) -> &Field {
        self.fields.iter().find(|field| field.name == name).unwrap_or_else(|| panic!("{}.{name}", self.name))
    }
}

/// A field line: its name, its type and its `inverse`.
struct Line {
    field: Field,
    inverse: Option<String>,
    on_delete: Option<OnDelete>,
}

impl Schema {
    fn read() -> Schema {
        let mut objects = Vec::new();
        let mut enums = Vec::new();
        let mut lines: Vec<Vec<Line>> = Vec::new();
        let mut interfaces = Vec::new();
        let mut unions = Vec::new();
        let declared = SDL.lines().filter(|line| match line.strip_prefix("union ") {
            Some(union) => {
                let (name, members) = union.split_once(" = ").unwrap();
                unions.push((name.to_owned(), members.split(" | ").map(str::to_owned).collect::<Vec<_>>()));
                false
            }
            None => true,
        });
        let declared = declared.map(|line| format!("{line}\n")).collect::<String>();
        for block in declared.split("}\n").filter(|block| !block.trim().is_empty()) {
            let (head, body) = block.split_once("{\n").unwrap();
            let mut words = head.split_whitespace();
            let (form, name) = (words.next().unwrap(), words.next().unwrap().to_owned());
            if form == "enum" {
                enums.push((name, body.split_whitespace().map(str::to_owned).collect()));
                continue;
            }
            if form == "interface" {
                let fields: Vec<Line> = body.lines().filter(|line| !line.contains("id: ID!")).map(line).collect();
                interfaces.push((name, fields));
                continue;
            }
            let plural = argument(head, "plural");
            let roots = plural.map(|plural| (name.to_lowercase(), plural));
            let names = |list: &str| list.split(", ").map(|name| name.trim_matches('"').to_owned()).collect();
            let mut keys: Vec<Vec<String>> =
                head.split("@unique(fields: [").skip(1).map(|rest| names(between(rest, "", "]").0)).collect();
            let of_block: Vec<Line> = body.lines().filter(|line| !line.contains("id: ID!")).map(line).collect();
            let single = |mark: &str| -> Vec<Vec<String>> {
                let marked = body.lines().filter(|line| line.contains(mark));
                marked.map(|line| vec![line.trim().split(':').next().unwrap().to_owned()]).collect()
            };
            keys.extend(single("@unique"));
            let mut indexes: Vec<Vec<String>> =
                head.split("@index(fields: [").skip(1).map(|rest| names(between(rest, "", "]").0)).collect();
            indexes.extend(single("@index"));
            indexes.extend(keys.iter().cloned());
            lines.push(of_block);
            objects.push(Object { name, roots, fields: Vec::new(), keys, indexes, members: Vec::new() });
        }
        let resolved: Vec<Vec<Field>> = (0..objects.len())
            .map(|at| lines[at].iter().map(|line| resolve(&objects, &enums, &lines, at, line)).collect())
            .collect();
        for (object, fields) in objects.iter_mut().zip(resolved) {
            object.fields = fields;
        }
        let mut abstract_types: Vec<Object> = Vec::new();
        for (name, lines) in interfaces {
            let has = |object: &&Object| SDL.contains(&format!("type {} implements {name} ", object.name));
            let members: Vec<&Object> = objects.iter().filter(has).collect();
            let fields = lines.iter().map(|line| members[0].field(&line.field.name).clone()).collect();
            abstract_types.push(abstract_type(name, &members, fields));
        }
        for (name, members) in unions {
            let members: Vec<&Object> = objects.iter().filter(|object| members.contains(&object.name)).collect();
            abstract_types.push(abstract_type(name, &members, Vec::new()));
        }
        Schema { objects, abstract_types, enums }
    }

    /// The interfaces and unions that a collection belongs to.
    pub fn abstract_types_of(&self, name: &str) -> Vec<&str> {
        let of = self
            .abstract_types
            .iter()
            .filter(|abstract_type| abstract_type.members.iter().any(|member| member == name));
        of.map(|abstract_type| abstract_type.name.as_str()).collect()
    }

    pub fn object(&self, name: &str) -> &Object {
        let mut all = self.objects.iter().chain(&self.abstract_types);
        all.find(|object| object.name == name).unwrap_or_else(|| panic!("no type {name}"))
    }

    pub fn collections(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().filter(|object| object.roots.is_some())
    }

    pub fn values(&self, name: &str) -> &[String] {
        &self.enums.iter().find(|(each, _)| each == name).unwrap().1
    }

    /// Whether an optional relation targets the collection, whose Where then has `isNull`.
    pub fn is_optional_target(&self, name: &str) -> bool {
        let fields = self.objects.iter().flat_map(|object| &object.fields);
        fields.into_iter().any(|field| field.of == name && field.is_to_one() && !field.required)
    }
}

/// An interface or union, with those indexes of its first member that use only shared fields.
fn abstract_type(name: String, members: &[&Object], fields: Vec<Field>) -> Object {
    let roots = (name.to_lowercase(), name.to_lowercase() + "s");
    let shared = |path: &String| fields.iter().any(|field| Some(field.name.as_str()) == path.split('.').next());
    let indexes = members[0].indexes.iter().filter(|index| index.iter().all(shared)).cloned().collect();
    let members = members.iter().map(|member| member.name.clone()).collect();
    Object { name, roots: Some(roots), fields, keys: Vec::new(), indexes, members }
}

fn line(text: &str) -> Line {
    let (name, rest) = text.trim().split_once(": ").unwrap();
    let of = rest.split_whitespace().next().unwrap();
    let on_delete = argument(rest, "onDelete").map(|word| match word.as_str() {
        "CASCADE" => OnDelete::Cascade,
        "SET_NULL" => OnDelete::SetNull,
        _ => OnDelete::Restrict,
    });
    let field = Field {
        name: name.to_owned(),
        of: of.trim_matches(['[', ']', '!']).to_owned(),
        list: of.starts_with('['),
        required: of.ends_with('!'),
        element_required: of.contains("!]"),
        computed: rest.contains("@computed"),
        scale: argument(rest, "scale").map(|scale| scale.parse().unwrap()),
        kind: Kind::Scalar,
    };
    Line { field, inverse: argument(rest, "inverse"), on_delete }
}

fn resolve(objects: &[Object], enums: &[(String, Vec<String>)], lines: &[Vec<Line>], at: usize, line: &Line) -> Field {
    let field = &line.field;
    let target = objects.iter().position(|object| object.name == field.of);
    let owner = &objects[at].name;
    let kind = match target {
        None if enums.iter().any(|(name, _)| *name == field.of) => Kind::Enum,
        None => Kind::Scalar,
        Some(target) if objects[target].roots.is_none() => Kind::Embedded,
        Some(target) => {
            let other = line
                .inverse
                .as_ref()
                .map(|inverse| lines[target].iter().find(|other| other.field.name == *inverse).unwrap());
            let on_delete = line.on_delete.or(other.and_then(|other| other.on_delete)).unwrap_or(OnDelete::Restrict);
            match (field.list, other) {
                (true, Some(other)) if !other.field.list => Kind::InverseToMany { field: other.field.name.clone() },
                (true, other) => {
                    let own = format!("{owner}.{}", field.name);
                    let others = other.map(|other| format!("{}.{}", field.of, other.field.name));
                    match others {
                        Some(others) if others < own => Kind::Links { name: others, forward: false },
                        _ => Kind::Links { name: own, forward: true },
                    }
                }
                (false, Some(other)) if !other.field.list => {
                    let place = |line: &Line| lines.iter().flatten().position(|each| std::ptr::eq(each, line));
                    let holds = match (field.required, other.field.required) {
                        (true, false) => true,
                        (false, true) => false,
                        _ => place(line) < place(other),
                    };
                    if holds {
                        Kind::Reference { unique: true, on_delete }
                    } else {
                        Kind::InverseToOne { field: other.field.name.clone() }
                    }
                }
                (false, _) => Kind::Reference { unique: false, on_delete },
            }
        }
    };
    Field { kind, ..field.clone() }
}

/// The GraphQL type of a field's aggregates, if it has any.
pub fn aggregate_type(object: &Object, name: &str) -> Option<&'static str> {
    if name == "id" {
        return Some("CountAggregate");
    }
    let declared = object.field(name);
    if declared.list || name == "count" || declared.of == "JSON" {
        return None;
    }
    match declared.kind {
        Kind::Scalar => Some(match declared.of.as_str() {
            "Int" => "IntAggregate",
            "BigInt" => "BigIntAggregate",
            "Float" => "FloatAggregate",
            "Decimal" => "DecimalAggregate",
            "Date" => "DateAggregate",
            "DateTime" => "DateTimeAggregate",
            "Duration" => "DurationAggregate",
            _ => "CountAggregate",
        }),
        Kind::Enum | Kind::Reference { .. } => Some("CountAggregate"),
        _ => None,
    }
}
