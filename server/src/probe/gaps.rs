//! The parts of a schema that the search cannot reach, as `untried` lines.

use super::candidates::Candidates;
use super::findings::Findings;
use super::model::{KnownRule, Model, referred};
use super::rights::{Rights, guarded};
use super::scene::Scene;
use super::wording::list;
use super::write::{Standing, Write};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use vivarium_schema::access::{ADMIN, MONITOR, PUBLIC, Parameter, Roles, USER, parameters};
use vivarium_schema::api::literal;
use vivarium_schema::catalog::{AccessOperation, ChangeKind, Collection, Field, FieldKind, Rule};
use vivarium_schema::database::Writer;
use vivarium_schema::{ApiError, Catalog};

/// Embedded values that are nested deeper contain their own type.
const DEPTH_MAX: usize = 16;
/// Enough of a rule to recognize it.
const RULE_CHARS_MAX: usize = 100;

pub fn note(worlds: &Scene<'_>, findings: &mut Findings<'_>) -> Result<(), ApiError> {
    let model = worlds.model;
    for bucket in &model.catalog.buckets {
        let owner = bucket.owner.as_ref().map(|owner| format!(", owner: {owner:?}")).unwrap_or_default();
        let rule = arguments(&bucket.rule);
        findings
            .untried(format!("The bucket {:?} has a rule that was not tried: ({rule}{owner}).", bucket.bucket), None);
    }
    for collection in model.collections.iter().filter(|each| worlds.find(Standing::Anns, each.id).is_some()) {
        note_rules(model, collection, None, findings);
        for field in collection.all_fields() {
            note_rules(model, collection, Some(field), findings);
            note_field(model, collection, field, findings);
        }
    }
    note_triggers(model, findings);
    note_sign_up(worlds, findings)
}

/// The search makes no sign-up. Bob's updates of his own record stand for one, as far as the rules allow them.
fn note_sign_up(worlds: &Scene<'_>, findings: &mut Findings<'_>) -> Result<(), ApiError> {
    let model = worlds.model;
    let Some(bob) = worlds.user(Standing::Bobs) else { return Ok(()) };
    let users = model.collection(bob.id.collection);
    let roles = plain_roles(model);
    let is_for_sign_up = |rule: &&Rule| roles.applies(rule) && rule.operations.contains(&AccessOperation::Create);
    if !users.rules.iter().any(|rule| is_for_sign_up(&rule)) {
        return Ok(());
    }

    let mut scene = worlds.fork();
    scene.sign_in(Some(bob))?;
    let rights = Rights::measure(&mut scene)?;
    let candidates = Candidates { scene: &scene, rights: &rights };

    for field in users.fields.iter().filter(|field| roles.sets(model.catalog, users, field, AccessOperation::Create)) {
        let is_login = model.catalog.login_of(users.id) == Some(field.id);
        let is_own = field.is_stored() || matches!(field.kind, FieldKind::ManyToMany { .. });
        let matters = model.is_read(users, field) || model.is_role(users, field) || referred(field).is_some();
        if is_login || !is_own || !matters {
            continue;
        }

        let is_allowed = |given| scene.after(Writer::Caller, &Write::update(model, bob, vec![(field, given)])).is_ok();
        let changes = candidates.changes(bob, field);
        if changes.is_empty() || !changes.into_iter().all(is_allowed) {
            // With its rules, so that a change of them gives a new line.
            let rules = users.rules.iter().chain(&field.rules).filter(is_for_sign_up);
            let rules = Vec::from_iter(BTreeSet::from_iter(rules.map(|rule| format!("({})", arguments(rule)))));
            let text = format!("A sign-up that sets {}.{} was not tried: {}.", users.name, field.name, list(&rules));
            findings.untried(text, None);
        }
    }
    Ok(())
}

/// A trigger may grant rights for a value that no rule tells apart. The line names the closed fields, so that it
/// changes when one of them is opened, and not when a field is added.
fn note_triggers(model: &Model<'_>, findings: &mut Findings<'_>) {
    let roles = plain_roles(model);
    for trigger in &model.catalog.logic.triggers {
        let collection = model.collection(trigger.collection);
        for (change, operation) in
            [(ChangeKind::Created, AccessOperation::Create), (ChangeKind::Updated, AccessOperation::Update)]
        {
            let is_allowed =
                collection.rules.iter().any(|rule| roles.applies(rule) && rule.operations.contains(&operation));
            if !trigger.on.contains(&change) || !is_allowed {
                continue;
            }

            let is_unvaried = |field: &&Field| field.relation().is_none() && !model.is_read(collection, field);
            let mut unvaried = collection.fields.iter().filter(is_unvaried);
            let is_written = |field: &Field| roles.sets(model.catalog, collection, field, operation);
            if !unvaried.any(is_written) {
                continue;
            }

            let closed = guarded(collection, operation).filter(|field| is_unvaried(field) && !is_written(field));
            let closed = Vec::from_iter(BTreeSet::from_iter(closed.map(|field| field.name.as_str()))).join(", ");
            let except = if closed.is_empty() { closed } else { format!(" (except {closed})") };
            let write = format!("{} of {}{except}", operation.name(), collection.name);
            findings.untried(format!("The trigger {} was not tried with all values in {write}.", trigger.run), None);
        }
    }
}

/// The roles of a user who has no special one.
fn plain_roles(model: &Model<'_>) -> Roles {
    Roles::new(model.catalog, BTreeSet::from([PUBLIC.to_owned(), USER.to_owned()]))
}

/// A rule or a branch that has held in no scene may hold in one that the probe cannot build.
fn note_rules(model: &Model<'_>, collection: &Collection, field: Option<&Field>, findings: &mut Findings<'_>) {
    let owner = field.map_or_else(|| collection.name.clone(), |field| format!("{}.{}", collection.name, field.name));
    let id = field.map(|field| field.id);
    for index in 0..field.map_or(&collection.rules, |field| &field.rules).len() {
        let KnownRule { rule, line, .. } = model.rule(collection.id, id, index);
        let has_held =
            findings.held_rules.contains(&(collection.id, id, index)) || findings.allowing_lines.contains(line);
        let is_of_keys = |role: &String| model.roles().contains(role) && model.role_value(role).is_none();
        let is_for_users = rule.roles.is_empty() || rule.roles.iter().any(|role| role != ADMIN && role != MONITOR);
        let text = |gap: &str, rule: &Rule| format!("{owner} has a rule {gap}: ({}).", arguments(rule));
        let texts = if reads_claim(rule) {
            vec![text("that reads a JWT", rule)]
        } else if rule.roles.iter().any(is_of_keys) {
            vec![text("for a role that no user's record can have", rule)]
        } else if !is_for_users {
            continue;
        } else if needs_upsert(collection, rule) {
            vec![text("that an upsert can use", rule)]
        } else if !has_held {
            vec![text("that never matched", rule)]
        } else {
            let branches = findings.unheld_branches.of((collection.id, id, index));
            let of_history =
                rule.operations.contains(&AccessOperation::History).then(|| text("for old versions", rule));
            branches.map(|branch| text("with a branch that never matched", branch)).chain(of_history).collect()
        };

        for text in texts {
            findings.untried(text, Some(format!("It is in line {line}.")));
        }
    }
}

/// The search makes no upsert, because an update has the same effect wherever the type offers one.
fn needs_upsert(collection: &Collection, rule: &Rule) -> bool {
    collection.operations.upsert && !collection.operations.update && rule.operations.contains(&AccessOperation::Update)
}

/// A rule as it is written, but without named conditions. A long one ends with a hash, so that each change of an untried rule
/// gives a new line.
fn arguments(rule: &Rule) -> String {
    let operations = Vec::from_iter(rule.operations.iter().map(|operation| operation.name()));
    let mut arguments = vec![format!("to: [{}]", operations.join(", "))];
    arguments.extend((!rule.roles.is_empty()).then(|| format!("role: {:?}", rule.roles)));
    arguments.extend(rule.filter.iter().map(|filter| format!("where: {}", literal(filter))));
    arguments.extend(rule.check.iter().map(|check| format!("check: {}", literal(check))));

    let text = arguments.join(", ");
    match text.char_indices().nth(RULE_CHARS_MAX) {
        Some((end, _)) => {
            let hash = u32::from_be_bytes(*Sha256::digest(&text).first_chunk().expect("a digest has 32 bytes"));
            format!("{}… #{hash:08x}", &text[..end])
        }
        None => text,
    }
}

fn note_field(model: &Model<'_>, collection: &Collection, field: &Field, findings: &mut Findings<'_>) {
    let name = format!("{}.{}", collection.name, field.name);
    let tests = model.reads.tests(collection, field);
    if tests.is_some_and(|tests| tests.is_indirect) {
        findings.untried(format!("A rule tests a pattern, a size or a part of {name}, which was not varied."), None);
    }
    let is_written = |rule: &Rule| rule.operations.iter().any(|operation| operation.has_check());
    if field.relation().is_none() && collection.rules.iter().any(is_written) && has_reference(model.catalog, field, 0) {
        findings.untried(format!("The references inside of {name} were not written."), None);
    }
}

fn reads_claim(rule: &Rule) -> bool {
    rule.conditions().flat_map(parameters).any(|text| matches!(Parameter::parse(&text), Some(Parameter::Claim(_))))
}

fn has_reference(catalog: &Catalog, field: &Field, depth: usize) -> bool {
    let FieldKind::Embedded(id) = field.kind else { return referred(field).is_some() };
    let mut members =
        catalog.embedded(id).filter(|_| depth < DEPTH_MAX).into_iter().flat_map(|embedded| &embedded.fields);
    members.any(|member| member.kind != field.kind && has_reference(catalog, member, depth + 1))
}
