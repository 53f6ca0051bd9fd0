//! Fits a draft to what our SDL allows, whichever product it came from: types of fields, relations, names, interfaces.

use super::advice;
use super::draft::{Draft, Field, FieldAt, Head, Index, Kind, Type, quoted};
use crate::catalog::{List, Scalar};
use crate::sdl::root_fields;
use std::collections::BTreeSet;

pub(super) fn apply(draft: &mut Draft<'_>) {
    leave_out_empty_types(draft);
    for at in draft.places() {
        field_type(draft, at);
    }
    leave_out_empty_types(draft);
    leave_out_unused_values(draft);
    draft.types.iter_mut().for_each(names);
    for at in draft.places() {
        relation(draft, at);
    }
    draft.types.iter_mut().filter(|each| each.is_collection()).for_each(keys);
    for at in 0..draft.types.len() {
        abstract_type(draft, at);
    }
}

/// A field that refers to such a type becomes `JSON`.
fn leave_out_empty_types(draft: &mut Draft<'_>) {
    for at in 0..draft.types.len() {
        let each = &mut draft.types[at];
        if matches!(each.kind, Kind::Embedded | Kind::Enum) && each.fields.iter().all(|field| field.is_left_out) {
            leave_out(each, "nothing in it is stored");
            let name = each.head.name.clone();
            for holder in draft.places() {
                if draft.field(holder).of == name {
                    as_json(draft.field_mut(holder), &format!("{name} was left out"));
                }
            }
        }
    }
}

fn field_type(draft: &mut Draft<'_>, at: FieldAt) {
    let of = draft.field(at).of.clone();
    let in_collection = draft.types[at.0].is_collection();
    let declared = draft.find(&of);
    let is_recursive = !in_collection && declared.is_some_and(|held| holds(draft, held).contains(&at.0));
    let kind = declared.map(|declared| draft.types[declared].kind);
    let field = draft.field_mut(at);
    match kind {
        _ if field.is_list_of_lists => as_json(field, "there are no lists of lists"),
        Some(Kind::Interface | Kind::Union) => {
            field.is_left_out = true;
            let written = format!("{}: {}", field.head.name, field.type_text(&of));
            let advice = "a relation leads to one collection. Declare a field for each type.";
            field.head.notes.task(&format!("{written} was left out, because {advice}"));
        }
        Some(Kind::Embedded) if is_recursive => as_json(field, &format!("{of} cannot hold itself")),
        Some(Kind::Collection) if !in_collection && field.list.is_some() => {
            as_json(field, "an embedded value cannot list records");
        }
        Some(Kind::Collection) if !in_collection => field.head.notes.task(&format!(
            "an import does not look up this reference by a key. Import {of} first, and put its new ids into the file."
        )),
        Some(_) => {}
        // The prefix keeps a scalar apart from a declared type of the same name.
        None if field.list.is_some() && Scalar::named(&of).is_some_and(Scalar::is_spatial) => {
            as_json(field, &format!("there are no lists of {of}"));
        }
        None => match advice::scalar(&of).or(Scalar::named(&of).map(Scalar::name)) {
            Some(scalar) => field.of = format!("{SCALAR}{scalar}"),
            None => as_json(field, &format!("there is no type {of}")),
        },
    }
}

/// Begins the type of a field that is one of our scalars.
pub(super) const SCALAR: char = '.';

fn as_json(field: &mut Field, reason: &str) {
    field.head.notes.task(&format!("{} is JSON, because {reason}.", field.head.name));
    (field.of, field.list, field.is_list_of_lists) = (format!("{SCALAR}JSON"), None, false);
}

/// The type `outer`, if it is embedded, and the embedded types in it at any depth.
fn holds(draft: &Draft<'_>, outer: usize) -> BTreeSet<usize> {
    let (mut found, mut ahead) = (BTreeSet::new(), vec![outer]);
    while let Some(at) = ahead.pop() {
        if draft.types[at].kind == Kind::Embedded && found.insert(at) {
            let fields = draft.types[at].fields.iter().filter(|field| !field.is_left_out);
            ahead.extend(fields.filter_map(|field| draft.find(&field.of)));
        }
    }
    found
}

/// Such types are the results of custom queries and mutations.
fn leave_out_unused_values(draft: &mut Draft<'_>) {
    let holders = draft.places().into_iter().filter(|at| draft.types[at.0].is_collection());
    let held = holders.filter_map(|at| draft.find(&draft.field(at).of));
    let used: BTreeSet<usize> = held.flat_map(|held| holds(draft, held)).collect();
    for (at, each) in draft.types.iter_mut().enumerate() {
        if each.kind == Kind::Embedded && !used.contains(&at) {
            leave_out(each, "no collection holds it");
        }
    }
}

fn leave_out(each: &mut Type, reason: &str) {
    each.kind = Kind::LeftOut;
    each.head.notes.say(&format!("{} was left out, because {reason}.", each.head.name));
}

/// Renames the fields and enum values whose names are reserved.
fn names(each: &mut Type) {
    for at in 0..each.fields.len() {
        let field = &each.fields[at];
        let name = field.head.name.clone();
        let wanted = match (each.kind, name.as_str()) {
            _ if field.is_left_out || field.head.renamed.is_some() => continue,
            (Kind::Interface | Kind::LeftOut, _) => continue,
            (Kind::Enum, _) if name.starts_with('_') => format!("VALUE{name}"),
            (Kind::Enum, "true" | "false" | "null") => name.to_ascii_uppercase(),
            (Kind::Enum, _) => continue,
            (Kind::Collection, "id") => format!("{}Id", root_fields(each.head.name.trim_start_matches('_')).0),
            (_, "and" | "or" | "not") | (Kind::Embedded, "isNull") => format!("{name}Value"),
            _ if name.starts_with('_') => match name.trim_start_matches('_') {
                rest if rest.starts_with(|first: char| first.is_ascii_alphabetic()) => format!("{rest}Value"),
                rest => format!("value{rest}"),
            },
            _ => continue,
        };
        let renamed = each.free_name(&wanted);
        let field = &mut each.fields[at];
        field.head.notes.say(&format!("This was {name}, which is a reserved name."));
        field.head.renamed = Some(renamed);
        match each.kind {
            Kind::Enum => field.head.ours.push(format!("@sql(name: {})", quoted(&name))),
            _ => drop(field.column.get_or_insert(name)),
        }
    }
}

fn relation(draft: &mut Draft<'_>, at: FieldAt) {
    let Some(target) = draft.target(at).map(|target| &draft.types[target]) else { return };
    let key = draft.field(at).references.iter().map(|name| printed_name(target, name)).collect();
    let inverse = draft.field(at).inverse.filter(|other| !draft.field(*other).is_left_out);
    let other = inverse.map(|other| (other < at, draft.field(other).clone()));
    let has_counterpart = other.is_none() && has_later_counterpart(draft, at);
    let field = draft.field_mut(at);
    field.references = key;
    if field.list.is_some() {
        (field.list, field.required, field.column) = (Some(List { element_required: true }), true, None);
    }
    let mut arguments = Vec::from_iter(has_counterpart.then(|| "inverse: null".to_owned()));
    match other {
        None if field.list.is_some() => {
            field.head.notes.say("This list has no other side. It keeps neither an order nor duplicates.");
        }
        None => {}
        Some((is_earlier, other)) => {
            if is_earlier && [&*field, &other].iter().all(|side| side.required && side.list.is_none()) {
                field.required = false;
                field.head.notes.say("This is optional now, because only one side of a relation can be required.");
            }
            arguments.push(format!("inverse: {}", quoted(other.head.printed_name())));
            let either_could_hold = [&*field, &other].iter().all(|side| !side.required && side.list.is_none());
            let is_first = !is_earlier;
            let holds = if field.holds_reference == other.holds_reference { is_first } else { field.holds_reference };
            if either_could_hold && holds {
                arguments.push("holdsReference: true".to_owned());
            }
        }
    }
    arguments.extend(field.on_delete.map(|action| format!("onDelete: {action}")));
    if !arguments.is_empty() {
        field.head.ours.insert(0, format!("@relation({})", arguments.join(", ")));
    }
}

/// Whether a later field without another side leads back, so that the compiler would ask whether the two are one relation.
fn has_later_counterpart(draft: &Draft<'_>, at: FieldAt) -> bool {
    let Some(target) = draft.target(at) else { return false };
    let is_counterpart = |other: FieldAt| {
        let field = draft.field(other);
        other > at
            && draft.target(other) == Some(at.0)
            && field.inverse.is_none_or(|inverse| draft.field(inverse).is_left_out)
    };
    (0..draft.types[target].fields.len()).any(|place| is_counterpart((target, place)))
}

/// Turns a collection's indexes and the names in its files into directives.
fn keys(each: &mut Type) {
    // Of two indexes over the same fields, the compiler keeps the first.
    each.indexes.sort_by_key(|index| !index.unique);
    let mut seen = BTreeSet::new();
    for Index { fields, unique, .. } in std::mem::take(&mut each.indexes) {
        let directive = if unique { "@unique" } else { "@index" };
        match &fields[..] {
            _ if !seen.insert(fields.clone()) => {}
            [only] if each.find(only).is_some() => {
                let at = each.find(only).expect("it was just found");
                each.fields[at].head.ours.push(directive.to_owned());
            }
            _ => {
                let names = Vec::from_iter(fields.iter().map(|name| quoted(&printed_name(each, name)))).join(", ");
                each.head.ours.push(format!("{directive}(fields: [{names}])"));
            }
        }
    }

    for at in 0..each.fields.len() {
        let directives = [column_directive(&each.fields[at]), foreign_key_directive(each, &each.fields[at])];
        each.fields[at].head.ours.extend(directives.into_iter().flatten());
    }
}

fn printed_name(owner: &Type, name: &str) -> String {
    owner.find(name).map_or(name, |at| owner.fields[at].head.printed_name()).to_owned()
}

fn column_directive(field: &Field) -> Option<String> {
    let columns = field.column.iter().chain(&field.further_columns).filter(|_| field.sources.is_empty());
    let columns = Vec::from_iter(columns.cloned());
    let arguments =
        [("name", &columns[..]), ("type", field.column_type.as_slice()), ("references", &field.references[..])];

    let mut given = Vec::new();
    for (name, texts) in arguments {
        match &Vec::from_iter(texts.iter().map(|text| quoted(text)))[..] {
            [] => {}
            [only] => given.push(format!("{name}: {only}")),
            several => given.push(format!("{name}: [{}]", several.join(", "))),
        }
    }
    (!given.is_empty()).then(|| format!("@column({})", given.join(", ")))
}

fn foreign_key_directive(owner: &Type, field: &Field) -> Option<String> {
    let fields = Vec::from_iter(field.sources.iter().map(|(name, _)| quoted(&printed_name(owner, name))));
    let parts = Vec::from_iter(field.sources.iter().map(|(_, part)| *part));
    let parts = if parts.iter().any(|part| *part > 1) { format!(", parts: {parts:?}") } else { String::new() };
    (!fields.is_empty()).then(|| format!("@foreignKey(fields: [{}]{parts})", fields.join(", ")))
}

/// Keeps the members that are collections, and the fields that these still have in common.
fn abstract_type(draft: &mut Draft<'_>, at: usize) {
    let Type { kind, head: Head { name, .. }, .. } = draft.types[at].clone();
    let members: Vec<usize> = match kind {
        Kind::Union => draft.types[at].types.iter().filter_map(|member| draft.find(member)).collect(),
        Kind::Interface => (0..draft.types.len()).filter(|it| draft.types[*it].types.contains(&name)).collect(),
        _ => return,
    };
    let members = Vec::from_iter(members.into_iter().map(|at| draft.types[at].clone()).filter(Type::is_collection));
    let each = &mut draft.types[at];
    if members.is_empty() {
        return leave_out(each, "no collection belongs to it");
    }
    if kind == Kind::Union {
        let (kept, others): (Vec<_>, Vec<_>) =
            each.types.drain(..).partition(|name| members.iter().any(|member| member.head.name == *name));
        each.types = kept;
        if !others.is_empty() {
            each.head
                .notes
                .say(&format!("A union has only collections, so these were left out: {}.", others.join(", ")));
        }
    }
    let deprecation =
        |field: &Field| Vec::from_iter(field.head.ours.iter().filter(|it| it.starts_with("@deprecated")).cloned());
    let form = |field: &Field| (field.head.printed_name().to_owned(), field.type_text(&field.of), deprecation(field));
    for field in &mut each.fields {
        let own = members.iter().map(|member| Some(&member.fields[member.find(&field.head.name)?]));
        let own: Vec<&Field> = own.collect::<Option<_>>().unwrap_or_default();
        match own.first() {
            Some(first) if own.iter().all(|other| form(other) == form(first)) => {
                let head = Head { renamed: first.head.renamed.clone(), ours: deprecation(first), ..field.head.clone() };
                *field = Field { head, ..(*first).clone() };
            }
            _ => {
                field.is_left_out = true;
                field
                    .head
                    .notes
                    .say(&format!("{} was left out, because not all types have it alike.", field.head.name));
            }
        }
    }
}
