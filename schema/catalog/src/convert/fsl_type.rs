//! The fields of FSL with their types and defaults. An object becomes an embedded type, and a union of words an enum.

use super::draft::{Draft, Field, Head, Kind, Type, quoted};
use super::tokens::{Statement, Token, written};
use crate::catalog::{List, capitalize};

/// Adds `name: Type = default` to a collection or an embedded type.
pub(super) fn add_field(draft: &mut Draft<'_>, owner: usize, line: &Statement) {
    let text = written(draft.source, &line.tokens);
    let name = line.tokens[0].word().or(line.tokens[0].text()).filter(|name| is_name(name));
    let Some(name) = name.filter(|name| draft.types[owner].find(name).is_none()) else {
        let notes = &mut draft.types[owner].head.notes;
        notes.task(if line.tokens[0].is('*') {
            "documents may have fields that are not declared. An import stops at each, until it has a field."
        } else {
            "this field was left out, because its name is taken or is not a valid GraphQL name."
        });
        return notes.quote(text);
    };
    let rest = &line.tokens[2..];
    let (declared, default) = rest.split_at(rest.iter().position(|token| token.is('=')).unwrap_or(rest.len()));
    let mut field = Field { head: Head::named(name), ..Field::default() };
    line.comments.iter().for_each(|comment| field.head.notes.comment(comment));
    let wanted = format!("{}{}", draft.types[owner].head.name, capitalize(name));
    field.required = read(draft, &mut field, &wanted, declared);
    if let Some(value) = default.get(1..).filter(|value| !add_default(draft.source, &mut field, value)) {
        field.head.notes.task(&format!("the default of {name} was not carried over."));
        field.head.notes.quote(written(draft.source, value));
    }
    draft.types[owner].fields.push(field);
}

/// Gives a field the type in `tokens`, for which it may declare the type `wanted`. Returns whether it excludes null.
fn read(draft: &mut Draft<'_>, field: &mut Field, wanted: &str, tokens: &[Token]) -> bool {
    let mut choices = choices(tokens);
    let count = choices.len();
    choices.retain(|choice| !matches!(choice, [null] if matches!(null.word(), Some("Null" | "null"))));
    let mut is_required = choices.len() == count;
    for choice in choices.iter_mut().filter(|choice| choice.last().is_some_and(|mark| mark.is('?'))) {
        *choice = &choice[..choice.len() - 1];
        is_required = false;
    }
    let labels = choices.iter().map(|choice| if let [only] = choice { only.text() } else { None });
    match (&choices[..], labels.collect::<Option<Vec<&str>>>()) {
        ([_, ..], Some(labels)) => enumeration(draft, field, wanted, &labels),
        ([only], _) => is_required &= single(draft, field, wanted, only),
        _ => json(draft.source, field, tokens),
    }
    is_required
}

/// As [`read`], for a type that is no union.
fn single(draft: &mut Draft<'_>, field: &mut Field, wanted: &str, tokens: &[Token]) -> bool {
    match (tokens.first().and_then(Token::word), tokens) {
        (Some("Any"), [_]) => {
            field.of = "JSON".to_owned();
            return false;
        }
        (Some("Double" | "Number"), [_]) => field.of = "Float".to_owned(),
        (Some("Uuid"), [_]) => field.of = "UUID".to_owned(),
        (Some(name), [_]) => field.of = name.to_owned(),
        (Some("Ref"), [_, open, target, _]) if open.is('<') => field.of = target.word().unwrap_or("JSON").to_owned(),
        (Some("Array"), [_, open, element @ .., _]) if open.is('<') => {
            field.is_list_of_lists |= field.list.is_some();
            field.list = Some(List { element_required: true });
            let element_required = read(draft, field, wanted, element);
            field.list = Some(List { element_required });
        }
        (None, [group]) => match (group.inside('{'), group.inside('(')) {
            (Some(members), _) => object(draft, field, wanted, members),
            (_, Some([inner])) => return read(draft, field, wanted, &inner.tokens),
            _ => json(draft.source, field, tokens),
        },
        _ => json(draft.source, field, tokens),
    }
    true
}

/// The parts between the `|` that are outside `<>`.
fn choices(tokens: &[Token]) -> Vec<&[Token]> {
    let mut depth = 0_i32;
    let is_between = move |token: &Token| {
        depth += i32::from(token.is('<')) - i32::from(token.is('>'));
        depth == 0 && token.is('|')
    };
    tokens.split(is_between).filter(|choice| !choice.is_empty()).collect()
}

/// An object with other members than those that it names is `JSON`.
fn object(draft: &mut Draft<'_>, field: &mut Field, wanted: &str, members: &[Statement]) {
    let is_named = |line: &Statement| match &line.tokens[..] {
        [name, colon, ..] => colon.is(':') && name.word().is_some_and(|name| !name.starts_with('_')),
        _ => false,
    };
    if members.is_empty() || !members.iter().all(is_named) {
        field.of = "JSON".to_owned();
        let declared = members.iter().filter(|line| !line.tokens[0].is('*'));
        let declared = Vec::from_iter(declared.map(|line| written(draft.source, &line.tokens)));
        if !declared.is_empty() {
            field.head.notes.say(&format!("This is JSON, which does not check {}.", declared.join(", ")));
        }
        return;
    }
    let at = declare(draft, field, wanted, Kind::Embedded);
    members.iter().for_each(|line| add_field(draft, at, line));
}

/// The values keep their spelling, because clients send it. One that is no name makes the field a checked text.
fn enumeration(draft: &mut Draft<'_>, field: &mut Field, wanted: &str, labels: &[&str]) {
    let is_value =
        |label: &&str| is_name(label) && !label.starts_with('_') && !["true", "false", "null"].contains(label);
    if labels.iter().all(is_value) {
        let at = declare(draft, field, wanted, Kind::Enum);
        for label in labels {
            if draft.types[at].find(label).is_none() {
                draft.types[at].add(label, "");
            }
        }
        return;
    }
    let operator = if field.list.is_some() { "containedIn" } else { "in" };
    let labels = Vec::from_iter(labels.iter().map(|label| quoted(label))).join(", ");
    field.of = "String".to_owned();
    field.head.ours.push(format!("@check(expr: {{ {operator}: [{labels}] }})"));
}

/// Adds the type of a field, under a name that is free.
fn declare(draft: &mut Draft<'_>, field: &mut Field, wanted: &str, kind: Kind) -> usize {
    field.of = wanted.to_owned();
    while draft.find(&field.of).is_some() {
        field.of.push_str("Value");
    }
    draft.types.push(Type { head: Head::named(&field.of), kind, ..Type::default() });
    draft.types.len() - 1
}

fn json(source: &str, field: &mut Field, tokens: &[Token]) {
    field.of = "JSON".to_owned();
    field.head.notes.task(&format!(
        "{} is JSON, because there is no type {}.",
        field.head.name,
        written(source, tokens)
    ));
}

/// Carries a default over, and returns whether it could.
fn add_default(source: &str, field: &mut Field, value: &[Token]) -> bool {
    match written(source, value) {
        "null" => true,
        "Time.now()" | "Date.today()" => field.head.carry("@default(now: true)".to_owned()),
        "{}" if field.of == "JSON" => field.head.carry("@default(json: \"{}\")".to_owned()),
        "newId().toString()" => {
            field.head.notes.say("A new record gets a random UUID here, and no newId().");
            field.head.carry("@default(uuid: true)".to_owned())
        }
        text => !text.contains("#{") && field.default_to_literal(value),
    }
}

fn is_name(text: &str) -> bool {
    apollo_compiler::Name::new(text).is_ok()
}
