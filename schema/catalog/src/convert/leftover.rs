//! Quotes what the product's module has not carried over, and closes every field that the source protects.
//!
//! A collection needs no closing, because it has no rule. A field does: it would open with its collection's first rule.

use super::draft::{Draft, Head, Kind};
use super::{advice, amplify_rule};
use vivarium_storage::runtime::mutant;

pub(super) fn explain(draft: &mut Draft<'_>) {
    for at in 0..draft.types.len() {
        let mut each = draft.types[at].clone();
        let directives = each.head.theirs.iter().filter(|_| each.is_collection());
        let similar = Vec::from_iter(directives.flat_map(|directive| amplify_rule::similar(&each, directive)));
        if each.head.theirs.iter().any(|directive| advice::is_resolved(directive)) {
            each.kind = Kind::LeftOut;
            each.head.notes.say(&format!("{} stores nothing, and was left out.", each.head.name));
        }
        quote(draft, &mut each.head);
        if !similar.is_empty() {
            let owners = similar.iter().any(|rule| rule.contains("$jwt.sub"));
            let caveat =
                if owners { " Amplify may have stored an owner as sub::username, or as the username." } else { "" };
            each.head.notes.say(&format!("These rules are similar. Check them before you use them.{caveat}"));
            similar.iter().for_each(|rule| each.head.notes.quote(rule));
        }
        for field in &mut each.fields {
            if field.head.theirs.iter().any(|directive| advice::is_resolved(directive)) {
                field.is_left_out = true;
                field.head.notes.say(&format!("{} stores nothing, and was left out.", field.head.name));
            }
            quote(draft, &mut field.head);
        }
        draft.types[at] = each;
    }
    protect_holders(draft);
    for at in draft.places() {
        if draft.types[at.0].is_collection() && draft.field(at).head.is_protected {
            let head = &mut draft.field_mut(at).head;
            head.notes.say("Only admins have this field until you replace its rule.");
            head.ours.push("@access(to: [READ], role: \"admin\")".to_owned());
        }
    }
    roots(draft);
}

fn quote(draft: &Draft<'_>, head: &mut Head) {
    for directive in std::mem::take(&mut head.theirs) {
        if directive.name == "deprecated" {
            head.ours.push(directive.serialize().no_indent().to_string());
            continue;
        }
        head.is_protected |= advice::protects(&directive);
        let instead = advice::instead(&directive).unwrap_or_default();
        head.notes.task(&format!("this @{} of {} was not carried over. {instead}", directive.name, head.name));
        head.notes.quote(&draft.text(&directive));
    }
}

/// An embedded value has no rules of its own, so the field that holds a protected one is protected.
fn protect_holders(draft: &mut Draft<'_>) {
    if mutant("converted-embedded-value-is-open") {
        return;
    }
    loop {
        let holds_protected = |at: &(usize, usize)| {
            let held = draft.find(&draft.field(*at).of).map(|held| &draft.types[held]);
            let held = held.filter(|held| held.kind == Kind::Embedded && !draft.field(*at).head.is_protected);
            held.is_some_and(|held| held.head.is_protected || held.fields.iter().any(|field| field.head.is_protected))
        };
        let holders = Vec::from_iter(draft.places().into_iter().filter(holds_protected));
        if holders.is_empty() {
            return;
        }
        for at in holders {
            let field = draft.field_mut(at);
            field.head.is_protected = true;
            field.head.notes.task(&format!("{} has rules. Here they belong on the field that holds it.", field.of));
        }
    }
}

fn roots(draft: &mut Draft<'_>) {
    for (root, field) in std::mem::take(&mut draft.roots) {
        let text = draft.text(&field);
        draft
            .end
            .task(&format!("{root}.{} was left out. Use the generated API, or server code of your own.", field.name));
        draft.end.quote(&text);
    }
}
