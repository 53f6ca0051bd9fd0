//! Compiles the printed draft, and mends what the compiler refuses: it renames a type, or turns a directive into a
//! comment with the compiler's reason. Only the compiler therefore knows the limits and the generated names.
//!
//! Invariant: no `@access`, `@relation` or `@foreignKey` is ever removed.

use super::Converted;
use super::draft::{Draft, Kind};
use super::notes::Notes;
use super::print::{Part, Printed};
use crate::sdl::{self, SchemaError};
use std::collections::BTreeMap;

/// The compiler reports in a few stages, and a repair seldom causes another error.
const ROUNDS_MAX: usize = 12;

pub(super) fn finish(mut draft: Draft<'_>) -> Converted {
    introduce(&mut draft);
    let mut round = 0;
    let (printed, errors) = loop {
        let printed = Printed::of(&draft);
        let errors = sdl::declare(&printed.sdl, None).err().unwrap_or_default();
        let parts: BTreeMap<Part, &SchemaError> =
            errors.iter().filter_map(|it| Some((printed.part(it)?, it))).collect();
        let mut has_changed = false;
        for (part, error) in parts.iter().filter(|(part, _)| part.field.is_none() && part.directive.is_none()) {
            has_changed |= round < ROUNDS_MAX && mend_type(&mut draft, part.owner, error);
        }
        // A wrong name causes other errors, so these wait for the next round.
        if !has_changed && round < ROUNDS_MAX {
            // From the end, so that removing a directive moves none that is still to be removed.
            for (part, error) in parts.into_iter().rev() {
                has_changed |= remove_directive(&mut draft, part, error);
            }
        }
        if !has_changed {
            break (printed, errors);
        }
        round += 1;
    };
    // At the end, where they move no line.
    let mut rest = Notes::default();
    for error in &errors {
        rest.task(&format!("line {} does not compile. {}", error.line, error.message));
    }
    let sdl = rest.lines().iter().fold(printed.sdl, |sdl, line| format!("{sdl}# {line}\n"));
    let heads = draft.types.iter().flat_map(|each| each.fields.iter().map(|field| &field.head).chain([&each.head]));
    let tasks = heads.map(|head| &head.notes).chain([&draft.notes, &draft.end, &rest]).map(Notes::tasks).sum();
    Converted { product: draft.product, sdl, tasks, errors }
}

fn introduce(draft: &mut Draft<'_>) {
    let product = draft.product.name();
    let mut notes = Notes::default();
    notes.say(&format!(
        "Converted from {product}. No rule was carried over: once the server has an API key, only admins can use a \
         collection that has no @access."
    ));
    let mut fields = draft.types.iter().filter(|each| each.is_collection()).flat_map(|each| &each.fields);
    if let Some(key) = fields.find(|field| field.is_source_id) {
        notes.task(&format!(
            "{} keeps the id that a record had in {product}, so that an import can follow references. After the \
             import, make it optional or remove it.",
            key.head.printed_name()
        ));
    }
    notes.append(std::mem::take(&mut draft.notes));
    draft.notes = notes;
}

/// Returns false if the error is for the user to mend.
fn mend_type(draft: &mut Draft<'_>, at: usize, error: &SchemaError) -> bool {
    match error.rule {
        "generated-name" | "reserved-name" | "not-supported-yet" => rename(draft, at),
        "sql-name" => {
            let each = &mut draft.types[at];
            let Some(table) = each.table.take() else { return false };
            each.head.notes.task(&format!("the collection's name {table:?} was left out. {}", error.message));
            true
        }
        _ => false,
    }
}

/// Returns false if the error is not about a directive that may go.
fn remove_directive(draft: &mut Draft<'_>, part: Part, error: &SchemaError) -> bool {
    let Some(at) = part.directive else { return false };
    let each = &mut draft.types[part.owner];
    let head = match part.field {
        Some(field) => &mut each.fields[field].head,
        None => &mut each.head,
    };
    if ["@access", "@relation", "@foreignKey"].iter().any(|kept| head.ours[at].starts_with(kept))
        || error.rule == "syntax"
    {
        return false;
    }
    let directive = head.ours.remove(at);
    if error.rule != "index-redundant" {
        head.notes.task(&format!("{directive} was left out. {}", error.message));
    }
    true
}

fn rename(draft: &mut Draft<'_>, at: usize) -> bool {
    let each = &draft.types[at];
    if each.head.renamed.is_some() {
        return false;
    }
    let suffix = match each.kind {
        Kind::Enum => "Choice",
        Kind::Embedded => "Value",
        _ => "Record",
    };
    let stem = each.head.name.trim_start_matches(|first: char| !first.is_ascii_alphabetic());
    let mut name = format!("{stem}{suffix}");
    while draft.types.iter().any(|other| other.head.printed_name() == name) {
        name.push_str(suffix);
    }
    let head = &mut draft.types[at].head;
    head.notes.say(&format!("This was {}, which collides with a reserved or generated name.", head.name));
    head.renamed = Some(name);
    true
}
