//! `@trigger`, `@hook`, `@schedule` and `@account(mail:)`, and the check that the module has every export that is named.

use super::directive::DirectiveUse;
use super::ids::Ids;
use super::report::Report;
use super::shape::Shapes;
use super::{SchemaError, document, extension, schedule};
use crate::catalog::{Catalog, ChangeKind, Collection, Hook, Schedule, Trigger};
use crate::suggest::did_you_mean;
use std::collections::BTreeSet;

/// The kinds of change that a trigger can watch.
const KINDS: [ChangeKind; 3] = [ChangeKind::Created, ChangeKind::Updated, ChangeKind::Deleted];
/// For the name of a hook, a secret or a destination.
const NAME_BYTES_MAX: usize = 64;

/// Adds them to a catalog that has its collections.
pub(super) fn resolve(catalog: &mut Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    for (at, shape) in shapes.objects.iter().enumerate() {
        for each in shape.object.uses.all("trigger") {
            if shape.collection.is_none() {
                let message =
                    format!("{} is an embedded value: put @trigger on the collection that holds it.", shape.name);
                report.add(each.place(""), "trigger", message);
                continue;
            }
            let named = each.names("on");
            let on = KINDS.into_iter().filter(|kind| named.as_ref().is_none_or(|named| named.contains(&kind.name())));
            let trigger = Trigger { collection: ids.collection(at), run: run(each), on: on.collect() };
            if let Err(reason) = check_trigger(catalog, &trigger) {
                report.add(
                    each.place("on"),
                    "trigger",
                    format!("This @trigger of {} cannot be used: {reason}", shape.name),
                );
            }
            catalog.logic.triggers.push(trigger);
        }
        if let Some(account) = shape.object.uses.one("account").filter(|account| account.value("mail").is_some()) {
            if account.value("login").is_none() {
                report.add(
                    account.place("mail"),
                    "account",
                    "mail sends emails to a user's login: add login: \"FIELD\".",
                );
            }
            catalog.logic.mail = account.text("mail").map(str::to_owned);
        }
    }
    for each in shapes.hooks {
        let hook = hook(catalog, *each, report);
        catalog.logic.hooks.push(hook);
    }
    for each in shapes.schedules {
        let schedule = schedule::times(*each, report).map(|times| Schedule { run: run(*each), times });
        if schedule.as_ref().is_some_and(|schedule| catalog.logic.schedules.contains(schedule)) {
            report.add(each.place(""), "schedule", "This @schedule is declared twice: remove one of them.");
        }
        catalog.logic.schedules.extend(schedule);
    }
}

/// Checks that the module of a catalog exports every function that its SDL names.
///
/// # Errors
/// One for each place that names another.
pub fn check_exports(catalog: &Catalog) -> Result<(), Vec<SchemaError>> {
    let logic = &catalog.logic;
    let has_actions = logic.functions.iter().any(|function| function.is_action);
    if !has_actions && logic.named_exports().all(|name| logic.exports(name)) {
        return Ok(());
    }
    let mut parsed = document::parse(&catalog.sdl)?;
    let sources = parsed.sources.clone();
    let mut report = Report::new(&sources);
    extension::merge(&mut parsed);
    let document = document::sort(&parsed, &mut Report::new(&sources));
    let functions = document.roots.iter().flat_map(|root| root.fields).map(|each| (&*each.name, each.name.location()));
    let triggers = document.objects.iter().flat_map(|object| object.uses.all("trigger"));
    let runs = triggers.chain(document.hooks.iter().chain(&document.schedules).copied()).map(|each| (each, "run"));
    let mails = document.objects.iter().filter_map(|object| Some((object.uses.one("account")?, "mail")));
    let others = runs.chain(mails).filter_map(|(each, argument)| Some((each.text(argument)?, each.place(argument))));
    let others = Vec::from_iter(others);
    for (name, place) in others.iter().filter(|(name, _)| logic.is_action(name)) {
        let message = format!("\"{name}\" is an action, which only a client can call: name another export.");
        report.add(*place, "function", message);
    }
    for (name, place) in functions.chain(others).filter(|(name, _)| !logic.exports(name)) {
        let message = match &logic.module {
            Some(module) => {
                let meant = did_you_mean(name, module.exports.iter().map(String::as_str));
                let advice =
                    if meant.is_empty() { format!(" Add `export function {name}` to that file.") } else { meant };
                format!("{} exports no function \"{name}\".{advice}", module.name)
            }
            None => format!("\"{name}\" needs a JavaScript module that exports it: add --functions FILE."),
        };
        report.add(place, "missing-export", message);
    }
    report.stop_on_errors()
}

/// Checks the name of a hook, a secret or a destination.
///
/// # Errors
/// What such a name must be, as a sentence.
pub fn check_endpoint_name(name: &str) -> Result<(), String> {
    let is_allowed = |letter: u8| letter.is_ascii_alphanumeric() || b"_-".contains(&letter);
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(format!("A name has 1 to {NAME_BYTES_MAX} ASCII letters, digits, \"_\" or \"-\"."))
}

fn run(each: DirectiveUse<'_>) -> String {
    each.text("run").expect("a use without \"run\" was refused").to_owned()
}

fn check_trigger(catalog: &Catalog, trigger: &Trigger) -> Result<(), &'static str> {
    let is_same = |other: &Trigger| (other.collection, &other.run) == (trigger.collection, &trigger.run);
    let watches_deletes = trigger.on.contains(&ChangeKind::Deleted);
    let watches_updates = trigger.on.contains(&ChangeKind::Updated);
    let has_ttl = |collection: &Collection| collection.ttl.is_some();
    let has_large_cascade = |collection: &Collection| collection.has_large_cascade;

    if trigger.on.is_empty() {
        Err("it watches nothing. Leave out \"on\" to watch all changes.")
    } else if catalog.logic.triggers.iter().any(is_same) {
        Err("another one runs the same function. List all kinds of change in one of them.")
    } else if watches_deletes && catalog.cascades_from(trigger.collection, has_ttl) {
        Err("its records can expire, which fires no trigger. Write on: [CREATED, UPDATED], or delete them in a job.")
    } else if watches_updates && catalog.loses_reference_by(trigger.collection, has_ttl) {
        Err(
            "an expiry can set a reference of its records to null, which fires no trigger. Delete those in a job instead.",
        )
    } else if watches_deletes && catalog.cascades_from(trigger.collection, has_large_cascade) {
        Err(
            "a @largeCascade can delete its records in the background, which fires no trigger. Write on: [CREATED, UPDATED], \
             or remove that directive.",
        )
    } else if watches_updates && catalog.loses_reference_by(trigger.collection, has_large_cascade) {
        Err(
            "a @largeCascade can set a reference of its records to null in the background, which fires no trigger. Write \
             on: [CREATED, DELETED], or remove that directive.",
        )
    } else {
        Ok(())
    }
}

fn hook(catalog: &Catalog, each: DirectiveUse<'_>, report: &mut Report<'_>) -> Hook {
    let [name, secret] = ["name", "secret"].map(|argument| {
        let text = each.text(argument).expect("a @hook without it was refused");
        if let Err(reason) = check_endpoint_name(text) {
            report.add(each.place(argument), "hook", format!("\"{argument}\" of @hook cannot be used. {reason}"));
        }
        text.to_owned()
    });
    if catalog.logic.hooks.iter().any(|other| other.name == name) {
        report.add(each.place("name"), "hook", format!("Two hooks are named \"{name}\": rename one of them."));
    }
    let named = each.names("methods");
    if named.as_ref().is_some_and(Vec::is_empty) {
        report.add(each.place("methods"), "hook", "This @hook accepts no method. Leave out \"methods\" for POST.");
    }
    let methods = BTreeSet::from_iter(named.into_iter().flatten().map(str::to_owned));
    Hook { name, run: run(each), secret, methods: methods.into_iter().collect() }
}
