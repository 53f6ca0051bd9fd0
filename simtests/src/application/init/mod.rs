//! The workload that a schema implies, as a file to edit: the basic operations of each collection and caller, and a
//! call of each function.

mod calls;
mod shape;
mod traffic;
mod writer;

pub use traffic::{Sent, Traffic, Written, from_traffic};

use super::file::{Api, Caller, Claim, Definitions, Errors, OPERATIONS_MAX, Source};
use std::collections::BTreeSet;
use vivarium_schema::catalog::{Collection, Default as FieldDefault, Field, FieldKind, RootFunction, capitalize};
use vivarium_schema::{Catalog, Input, counted};
use vivarium_storage::CollectionId;
use writer::{Draft, Writer};

/// How many records of each collection the setup creates: as many as are hot.
const SETUP_RECORDS: usize = 3;
/// The most collections that the setup fills, so that operations are left for steps.
const SETUP_MAX: usize = OPERATIONS_MAX / 4;
/// The most users, and records of a collection, that are looked up after the setup.
const SURVEYED_MAX: usize = 100;
/// The rank of the first tentative step of a collection and caller. It is above that of all other steps.
const TENTATIVE_RANK: usize = OPERATIONS_MAX;
/// The name under which [`newest_users`] selects the roles of a user.
pub(super) const ROLES_ALIAS: &str = "_roles";

const HEADER: &str = "\
# A workload generated from the schema. Edit it: join operations into flows, and add invariants.
#
#   query Look @step(flow: \"buy\") { product(by: { sku: \"mug\" }) { stock @export(as: \"seen\") } }
#   query NeverOversold @invariant(expr: \"product.stock >= 0\") { product(by: { sku: \"mug\" }) { stock } }
#
# A variable without @draw gets a value that suits the field where it is used.
";

const GUESSES: &str = "
# The schema does not say what functions need, so this workload guesses. Until you remove the next line, it is no failure
# if a function rejects every call, if another export never runs, or if code throws after a request while no
# @destination is declared.
extend schema @guessed
";

/// A generated workload.
pub(super) struct Generated {
    pub(super) text: String,
    /// The names of the steps that write the remaining fields, which an application may rightly always refuse.
    pub(super) tentative_steps: Vec<String>,
}

/// Which steps a collection gets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// One of each kind.
    Basic,
    /// Also those that write the remaining fields, and those that list what a caller can read.
    Full,
}

/// The workload for the schema in these files. Their own operations are ignored.
///
/// # Errors
/// The files or the schema are invalid.
pub fn generate(sources: &[Source]) -> Result<String, Errors> {
    Ok(workload(&Definitions::parse(sources)?.catalog(None)?, 0).text)
}

/// Only the basic steps of collections, for a workload that has its own for the functions and the other fields.
pub(super) fn of_collections(sources: &[Source]) -> Result<String, Errors> {
    let catalog = Definitions::parse(sources)?.catalog(None)?;
    Ok(HEADER.to_owned() + &operations(&catalog, &[], Extent::Basic, OPERATIONS_MAX).text)
}

/// `others` is the number of operations that the files already have.
pub(super) fn workload(catalog: &Catalog, others: usize) -> Generated {
    let logic = &catalog.logic;
    let guesses = if logic.is_empty() { "" } else { GUESSES };
    let generated = operations(catalog, &logic.functions, Extent::Full, OPERATIONS_MAX - others);
    let mut text = format!("{HEADER}{guesses}{}", generated.text);
    for hook in &logic.hooks {
        text += &format!(
            "\n# To call the hook {name}, fill in the body and the signature's header of its sender:\n\
             # mutation {operation} @webhook(name: \"{name}\", json: {{}}, \
             headers: [{{ name: \"signature\", value: \"$signature\" }}]) {{ __typename }}\n",
            name = hook.name,
            operation = capitalize(&hook.run),
        );
    }
    Generated { text, ..generated }
}

fn operations(catalog: &Catalog, functions: &[RootFunction], extent: Extent, operations_max: usize) -> Generated {
    let callers: Vec<_> = Caller::all(catalog).into_iter().map(|caller| (caller.api(catalog), caller)).collect();
    // The operations of each flow with its section, and its rank: the lowest are kept if there are too many.
    let mut all: Vec<(String, usize, Vec<String>)> = Vec::new();
    let order = creation_order(catalog);
    all.extend(setups(catalog, &callers[0].0).into_iter().map(|text| ("Setup".to_owned(), 0, vec![text])));
    let mut names = BTreeSet::new();
    for (draft, caller) in functions.iter().flat_map(|function| calls::steps(catalog, function, &callers)) {
        all.push(("Functions".to_owned(), 0, flow(draft, caller, &mut names)));
    }
    let mut tentative_steps = Vec::new();
    for collection in &catalog.collections {
        let has_records = order.iter().any(|each| each.id == collection.id);
        for (api, caller) in &callers {
            let writer = Writer::new(catalog, collection, caller, api);
            let section = format!("{}, as {caller}", collection.name);
            let drafts = writer.steps().into_iter().filter(|draft| has_records || draft.kind != "mutation");
            for (rank, draft) in drafts.enumerate() {
                let draft = if extent == Extent::Full { writer.with_lookup(draft) } else { draft };
                all.push((section.clone(), rank, flow(draft, caller, &mut names)));
            }

            if has_records && extent == Extent::Full {
                let earlier = names.clone();
                for (rank, draft) in (TENTATIVE_RANK..).zip(writer.remaining_writes()) {
                    all.push((section.clone(), rank, flow(writer.with_lookup(draft), caller, &mut names)));
                }
                tentative_steps.extend(names.difference(&earlier).cloned());
            }
        }
    }
    let mut kept: Vec<usize> = (0..all.len()).collect();
    kept.sort_by_key(|at| all[*at].1);
    let mut operations = 0;
    kept.retain(|at| {
        operations += all[*at].2.len();
        operations <= operations_max
    });
    kept.sort_unstable();
    let mut text = String::new();
    if kept.len() < all.len() {
        let more = counted(operations - kept.iter().map(|at| all[*at].2.len()).sum::<usize>(), "more operation");
        text += &format!("# A workload has at most {OPERATIONS_MAX} operations, which leaves out {more}.\n");
    }
    let mut current = "";
    for (section, _, texts) in kept.into_iter().map(|at| &all[at]) {
        if section != current {
            text += &format!("\n# --- {section} ---\n");
            current = section;
        }
        text += &format!("\n{}", texts.join("\n"));
    }
    Generated { text, tentative_steps }
}

/// The mutations that fill the collections. `api` is that of an admin.
fn setups(catalog: &Catalog, api: &Api) -> Vec<String> {
    let mut single = Vec::new();
    let mut texts = Vec::new();
    for collection in creation_order(catalog).into_iter().take(SETUP_MAX) {
        let writer = Writer::new(catalog, collection, &Caller::Admin, api);
        let is_single =
            writer.has_few_keys() || needed_targets(catalog, collection).iter().any(|id| single.contains(id));
        single.extend(is_single.then_some(collection.id));
        let setup = if is_single { " @setup".to_owned() } else { format!(" @setup(times: {SETUP_RECORDS})") };
        let draft = Draft { name: format!("SetUp{}", collection.name), ..writer.creation(&[]) };
        texts.push(draft.text(&setup));
        texts.extend(second_members(catalog, collection, draft).filter(|_| !is_single).map(|it| it.text(&setup)));
        let named = default_keys(catalog, collection).into_iter().filter_map(|key| writer.named_creation(key));
        for (number, draft) in (1..).zip(named) {
            texts.push(Draft { name: format!("SetUpDefault{}_{number}", collection.name), ..draft }.text(" @setup"));
        }
    }
    texts
}

/// The keys of the records of a collection that the defaults of references name.
fn default_keys<'c>(catalog: &'c Catalog, collection: &Collection) -> Vec<&'c Input> {
    let mut keys = Vec::new();
    let embedded = catalog.embedded.iter().flat_map(|each| &each.fields);
    for field in catalog.collections.iter().flat_map(|each| &each.fields).chain(embedded) {
        if let Some(FieldDefault::Key(key)) = &field.default
            && field.relation().is_some_and(|(target, _)| target == collection.id)
            && !keys.contains(&key)
        {
            keys.push(key);
        }
    }
    keys
}

/// If the only key of a collection pairs a user with a group, the setup that gives each group a second member. Many rules
/// let a member act only on others.
fn second_members(catalog: &Catalog, collection: &Collection, mut first: Draft) -> Option<Draft> {
    let [key] = Vec::from_iter(collection.keys())[..] else { return None };
    let [one, other] = &key.elements[..] else { return None };
    let one = collection.field_at(catalog, &one.path)?;
    let other = collection.field_at(catalog, &other.path)?;
    let targets = [one.relation()?.0, other.relation()?.0];
    let place = |field: &Field| first.variables.iter().position(|it| it.starts_with(&format!("${}:", field.name)));
    // Each variable is one record ahead of the variable before it, so the reverse order makes other pairs.
    let distance = place(one)?.abs_diff(place(other)?);
    if !targets.contains(&catalog.users()?.id) || (2 * distance).is_multiple_of(SETUP_RECORDS) {
        return None;
    }
    first.variables.reverse();
    Some(Draft { name: format!("SetUpSecond{}", collection.name), ..first })
}

/// The texts of a step and of its preparation. `names` are those of the steps so far.
fn flow(mut draft: Draft, caller: &Caller, names: &mut BTreeSet<String>) -> Vec<String> {
    let (mut arguments, mut suffix) = (Vec::new(), String::new());
    if *caller != Caller::Admin {
        let words = caller.role().split(|letter: char| !letter.is_ascii_alphanumeric());
        suffix = format!("As{}", words.map(|word| capitalize(&word.to_lowercase())).collect::<String>());
        arguments.push(format!("as: {}", serde_json::Value::from(caller.role())));
    }
    // Creates must outweigh deletes, which cascade. And rules refuse most of the writes that they apply to.
    let weight = match (draft.kind, caller) {
        ("mutation", Caller::Admin) => draft.name.starts_with("Create").then_some(4),
        ("mutation", _) => Some(if draft.name.starts_with("Create") { 4 } else { 3 }),
        _ => None,
    };
    arguments.extend(weight.map(|weight| format!("weight: {weight}")));
    let mut name = |draft: &mut Draft| {
        draft.name += &suffix;
        while !names.insert(draft.name.clone()) {
            draft.name.push('_');
        }
    };
    let step = |arguments: &[String]| {
        if arguments.is_empty() { String::new() } else { format!(" @step({})", arguments.join(", ")) }
    };
    name(&mut draft);
    let Some(mut first) = draft.preparation.take() else { return vec![draft.text(&step(&arguments))] };
    name(&mut first);
    arguments.insert(0, format!("flow: \"{}\"", draft.name));
    vec![first.text(&step(&arguments)), draft.text(&step(&arguments[..1]))]
}

/// The query that lists the users with a role and the fields of their claims, and the mutation that creates one.
pub(super) fn users(catalog: &Catalog, api: &Api, role: Option<&str>) -> [String; 2] {
    let users = catalog.users().expect("a user has an account");
    let writer = Writer::new(catalog, users, &Caller::Admin, api);
    let creation = writer.creation(role_literal(catalog, role).as_slice());
    [users_query(catalog, api, role, "first", ""), creation.text(" @setup")]
}

/// The query that lists the newest users with a role, and also selects all their roles. `None` if the API hides those.
pub(super) fn newest_users(catalog: &Catalog, api: &Api, role: Option<&str>) -> Option<String> {
    let Some(field) = role_field(catalog) else { return Some(users_query(catalog, api, role, "last", "")) };
    api.0.type_field(&catalog.users()?.name, &field.name).ok()?;
    Some(users_query(catalog, api, role, "last", &format!(" {ROLES_ALIAS}: {}", field.name)))
}

/// `end` is `first` or `last`, and `more` are further selections.
fn users_query(catalog: &Catalog, api: &Api, role: Option<&str>, end: &str, more: &str) -> String {
    let users = catalog.users().expect("a user has an account");
    let filter = role_literal(catalog, role).map_or_else(String::new, |(field, role)| {
        format!("where: {{ {}: {{ {}: {role} }} }}, ", field.name, if field.list.is_some() { "has" } else { "eq" })
    });
    let claims = Claim::all(catalog);
    let claimed = claims.iter().filter_map(|claim| claim.account_field(catalog));
    let claimed = claimed.filter(|field| api.0.type_field(&users.name, field).is_ok());
    let fields: String = claimed.map(|field| format!(" {field}")).collect();
    let plural = &users.plural;
    format!("query Users {{ users: {plural}({filter}{end}: {SURVEYED_MAX}) {{ nodes {{ id{fields}{more} }} }} }}")
}

fn role_field(catalog: &Catalog) -> Option<&Field> {
    catalog.users()?.field(catalog.account?.role?)
}

/// The field of the users' roles, with a role as its literal.
fn role_literal<'c>(catalog: &'c Catalog, role: Option<&str>) -> Option<(&'c Field, String)> {
    let role = role?;
    let field = role_field(catalog)?;
    let is_enum = matches!(field.kind, FieldKind::Enum(_));
    Some((field, if is_enum { role.to_owned() } else { serde_json::Value::from(role).to_string() }))
}

/// Queries for the ids and keys of the records that exist.
pub(super) fn surveys(catalog: &Catalog, api: &Api) -> Vec<String> {
    let survey = |collection: &Collection| {
        let fields = Writer::new(catalog, collection, &Caller::Admin, api).selection();
        format!(
            "query Survey{} {{ {}(first: {SURVEYED_MAX}) {{ nodes {fields} }} }}",
            collection.name, collection.plural
        )
    };
    catalog.collections.iter().filter(|collection| collection.operations.list).map(survey).collect()
}

/// The collections that can be created, each after those that it must refer to.
fn creation_order(catalog: &Catalog) -> Vec<&Collection> {
    let mut order: Vec<&Collection> = Vec::new();
    loop {
        let is_ready = |each: &&Collection| {
            let has = |id| order.iter().any(|done| done.id == id);
            each.operations.create && !has(each.id) && needed_targets(catalog, each).into_iter().all(has)
        };
        let Some(next) = catalog.collections.iter().find(is_ready) else { return order };
        order.push(next);
    }
}

/// The collections that must have a record before this one can.
fn needed_targets(catalog: &Catalog, collection: &Collection) -> Vec<CollectionId> {
    let checked = checked_references(collection).into_iter().filter_map(|field| Some(field.relation()?.0));
    targets(catalog, &collection.fields, 0).into_iter().chain(checked).collect()
}

/// The optional references that a record gets to pass checks such as "an owner or a team": those of their first
/// alternatives. A check needs none if one of its alternatives does not.
fn checked_references(collection: &Collection) -> Vec<&Field> {
    let is_optional_reference = |field: &&Field| {
        !field.required && matches!(field.kind, FieldKind::ToOne { target, .. } if target != collection.id)
    };
    let demanded_by = |condition: &Input| {
        let references = collection.fields.iter().filter(is_optional_reference);
        Vec::from_iter(references.filter(|field| demands(condition, &field.name)))
    };

    let mut references = Vec::new();
    for check in collection.checks.iter().filter(|check| check.field.is_none()) {
        let alternatives = match check.predicate.field("or") {
            Some(Input::List(alternatives)) => Vec::from_iter(alternatives.iter().map(demanded_by)),
            _ => vec![demanded_by(&check.predicate)],
        };
        if alternatives.iter().all(|demanded| !demanded.is_empty()) {
            references.extend(alternatives.into_iter().next().unwrap_or_default());
        }
    }
    references
}

/// Whether a condition holds only if the field with this name is not null.
fn demands(condition: &Input, name: &str) -> bool {
    let is_null = condition.field(name).and_then(|test| test.field("isNull"));
    let parts = match condition.field("and") {
        Some(Input::List(parts)) => parts.as_slice(),
        _ => &[],
    };
    is_null == Some(&Input::Bool(false)) || parts.iter().any(|part| demands(part, name))
}

/// The collections of the references that are required or name their default, also of those in embedded values.
fn targets(catalog: &Catalog, fields: &[Field], depth: usize) -> Vec<CollectionId> {
    let of = |field: &Field| match field.kind {
        FieldKind::ToOne { target, .. } => vec![target],
        FieldKind::Embedded(id) if depth < catalog.embedded.len() => {
            catalog.embedded(id).map_or_else(Vec::new, |embedded| targets(catalog, &embedded.fields, depth + 1))
        }
        _ => Vec::new(),
    };
    let is_needed = |field: &&Field| field.required || matches!(field.default, Some(FieldDefault::Key(_)));
    fields.iter().filter(is_needed).flat_map(of).collect()
}

#[cfg(test)]
mod init_test;
