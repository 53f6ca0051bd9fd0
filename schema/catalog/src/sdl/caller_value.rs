//! Texts that begin with `$` outside of rules: `$$` in a default, and `$user` or `$jwt` where they would be plain text.

use super::report::Report;
use super::shape::Shapes;
use super::{Origin, compile, default, document, outline, without_extensions};
use crate::Input;
use crate::access::Parameter;
use crate::catalog::{Catalog, Default, Field};
use apollo_compiler::ast::Definition;

const RULE: &str = "caller-value";

/// The value that a written default stands for: a string that begins with `$$` loses one `$`.
pub fn unescaped(written: &Input) -> Input {
    map_strings(written, &|text| if text.starts_with("$$") { text[1..].to_owned() } else { text.to_owned() })
}

/// The inverse of [`unescaped`]: how a value is written as a default.
pub fn escaped(value: &Input) -> Input {
    let needs_escape = |text: &str| text.starts_with("$$") || names_caller(text);
    map_strings(value, &|text| if needs_escape(text) { format!("${text}") } else { text.to_owned() })
}

/// Whether a check or a default has a text that begins with `$`.
pub(super) fn has_dollar_text(catalog: &Catalog) -> bool {
    let is_suspect = |input: &Input| find_string(input, &|text| text.starts_with('$')).is_some();
    let checks = catalog.collections.iter().flat_map(|each| &each.checks);
    let mut checks = checks.chain(catalog.embedded.iter().flat_map(|each| &each.checks));
    checks.any(|check| is_suspect(&check.predicate)) || defaults(catalog).any(|(_, value)| is_suspect(value))
}

/// One warning for each default that an earlier release stored differently from what its text means `today`.
pub(super) fn misread_warnings(stored: &Catalog, today: &Catalog) -> Vec<String> {
    let warning = |coordinate| {
        format!(
            "The default of {coordinate} begins with $$, which means one $ in the next schema that you apply. To keep \
             both, write $$$."
        )
    };
    misread_defaults(stored, today).into_iter().map(warning).collect()
}

/// One warning for each default that has lost a `$` of its text. Earlier releases stored it as it is written.
pub fn escape_warnings(catalog: &Catalog) -> Vec<String> {
    let has_dollar = |value: &Input| find_string(value, &|text| text.starts_with('$')).is_some();
    let stored = Vec::from_iter(defaults(catalog).filter(|(_, value)| has_dollar(value)));
    if stored.is_empty() {
        return Vec::new();
    }
    let outline = outline::Outline::parse(&without_extensions(&catalog.sdl)).unwrap_or_default();
    let warning = |(coordinate, value): (String, &Input)| {
        let (owner, field) = coordinate.split_once('.')?;
        let members = &outline.definitions.iter().find(|item| item.name == owner)?.members;
        let written = members.iter().find(|member| member.name == field)?.argument("default", "value")?;
        let text = find_string(written, &|text| text.starts_with("$$")).filter(|_| written != value)?;
        Some(format!(
            "Warning: \"{text}\" in the default of {coordinate} is stored as \"{}\", because a text that begins with \
             $$ loses one $. To store \"{text}\", write \"${text}\".",
            &text[1..]
        ))
    };
    stored.into_iter().filter_map(warning).collect()
}

/// The text from which an edit of a stored catalog begins. Defaults that an earlier release took literally are escaped,
/// so that they keep their values.
pub fn editable_text(catalog: &Catalog) -> String {
    let mut text = catalog.sdl.clone();
    if !defaults(catalog).any(|(_, value)| find_string(value, &|text| text.starts_with("$$")).is_some()) {
        return text;
    }
    let (Ok(today), Ok(parsed)) = (compile(&text, None, Origin::Stored), document::parse(&text)) else {
        return text;
    };
    let misread = misread_defaults(catalog, &today.catalog);
    // From the end, so that the spans stay valid. Those releases had no type extensions.
    for definition in parsed.definitions.iter().rev() {
        let Definition::ObjectTypeDefinition(object) = definition else { continue };
        for field in
            object.fields.iter().rev().filter(|field| misread.contains(&format!("{}.{}", object.name, field.name)))
        {
            let Some(directive) = field.directives.get("default") else { continue };
            let Some(written) = directive.arguments.iter().find(|each| each.name == "value") else { continue };
            let Some(span) = written.value.location() else { continue };
            let value = crate::api::literal(&escaped(&default::input(&written.value)));
            text.replace_range(span.offset()..span.end_offset(), &value);
        }
    }
    text
}

/// The fields, as `Type.field`, whose stored default is not what its text means today.
fn misread_defaults(stored: &Catalog, today: &Catalog) -> Vec<String> {
    let differs = |coordinate: &str, value: &Input| defaults(today).any(|(at, now)| at == coordinate && now != value);
    defaults(stored)
        .filter(|(coordinate, value)| differs(coordinate, value))
        .map(|(coordinate, _)| coordinate)
        .collect()
}

/// In a schema with rules, reports the values of the caller that nothing would replace.
pub(super) fn check(catalog: &Catalog, shapes: &Shapes<'_>, report: &mut Report<'_>) {
    if !catalog.has_rules() && catalog.account.is_none() {
        return;
    }
    for shape in &shapes.objects {
        let of_fields = shape.fields.iter().flat_map(|field| field.uses.all("check"));
        for each in shape.object.uses.all("check").chain(of_fields) {
            let Some(filter) = each.value("expr").map(|value| default::input(value)) else { continue };
            let Some(text) = find_string(&filter, &names_caller) else { continue };
            let message = format!(
                "A @check of {} does not know the caller, so \"{text}\" is plain text in it: put the condition into \
                 @access(check:).",
                shape.name
            );
            report.add_recent(each.place("expr"), RULE, format!("{} {text}", shape.name), message);
        }
    }
    for at in shapes.places() {
        let Some(written) = shapes.field(at).uses.one("default").and_then(|each| each.value("value")) else { continue };
        let value = default::input(written);
        let Some(text) = find_string(&value, &names_caller) else { continue };
        let advice = match &value {
            _ if default::caller_default(shapes, at).is_some() => continue,
            Input::String(_) if Parameter::parse(text).is_some() => "Such a default needs a type with @access.",
            Input::String(_) => "Name a field or a claim, as in \"$user.id\" or \"$jwt.sub\".",
            _ => "A value of the caller must be the whole default.",
        };
        let message = format!(
            "\"{text}\" is plain text in the default of {}. {advice} For the text itself, write \"${text}\".",
            shapes.coordinate(at)
        );
        report.add_recent(written.location(), RULE, shapes.coordinate(at), message);
    }
}

/// The first text in a value that stands for a value of the caller.
pub(super) fn first_of_caller(input: &Input) -> Option<&str> {
    find_string(input, &names_caller)
}

fn names_caller(text: &str) -> bool {
    matches!(text.split('.').next(), Some("$user" | "$jwt"))
}

/// The fixed defaults, each with its field as `Type.field`.
fn defaults(catalog: &Catalog) -> impl Iterator<Item = (String, &Input)> {
    let types = catalog.collections.iter().map(|each| (&each.name, &each.fields));
    let types = types.chain(catalog.embedded.iter().map(|each| (&each.name, &each.fields)));
    types.flat_map(|(owner, fields)| {
        fields.iter().filter_map(move |Field { name, default, .. }| match default {
            Some(Default::Value(value)) => Some((format!("{owner}.{name}"), value)),
            _ => None,
        })
    })
}

fn find_string<'a>(input: &'a Input, test: &dyn Fn(&str) -> bool) -> Option<&'a str> {
    match input {
        Input::String(text) => test(text).then_some(text.as_str()),
        Input::List(items) => items.iter().find_map(|item| find_string(item, test)),
        Input::Object(members) => members.iter().find_map(|(_, member)| find_string(member, test)),
        _ => None,
    }
}

fn map_strings(input: &Input, map: &dyn Fn(&str) -> String) -> Input {
    match input {
        Input::String(text) => Input::String(map(text)),
        Input::List(items) => Input::List(items.iter().map(|item| map_strings(item, map)).collect()),
        Input::Object(members) => {
            Input::Object(members.iter().map(|(name, member)| (name.clone(), map_strings(member, map))).collect())
        }
        other => other.clone(),
    }
}
