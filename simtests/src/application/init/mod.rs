//! The workload that a schema implies, as a file to edit: the basic operations of each collection and caller, and a
//! call of each function.

mod calls;
mod shape;
mod traffic;
mod writer;

pub use traffic::{Sent, Traffic, Written, from_traffic};

use super::file::{Api, Caller, Claim, Definitions, Errors, OPERATIONS_MAX, Source};
use std::collections::BTreeSet;
use vivarium_schema::catalog::{Collection, Field, FieldKind, RootFunction, capitalize};
use vivarium_schema::{Catalog, counted};
use vivarium_storage::CollectionId;
use writer::{Draft, Writer};

/// How many records of each collection the setup creates: as many as are hot.
const SETUP_RECORDS: usize = 3;
/// The most collections that the setup fills, so that operations are left for steps.
const SETUP_MAX: usize = OPERATIONS_MAX / 4;
/// The most users, and records of a collection, that are looked up after the setup.
const SURVEYED_MAX: usize = 100;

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
# if a function refuses every call, if another export never runs, or if code throws after a request while no @destination
# is declared.
extend schema @guessed
";

/// The workload for the schema in these files. Their own operations are ignored.
///
/// # Errors
/// The files or the schema are invalid.
pub fn generate(sources: &[Source]) -> Result<String, Errors> {
    Ok(workload(&Definitions::parse(sources)?.catalog(None)?))
}

/// Only the steps of collections, for a workload that has its own for the functions.
pub(super) fn of_collections(sources: &[Source]) -> Result<String, Errors> {
    Ok(HEADER.to_owned() + &operations(&Definitions::parse(sources)?.catalog(None)?, &[]))
}

pub(super) fn workload(catalog: &Catalog) -> String {
    let logic = &catalog.logic;
    let guesses = if logic.is_empty() { "" } else { GUESSES };
    let mut text = format!("{HEADER}{guesses}{}", operations(catalog, &logic.functions));
    for hook in &logic.hooks {
        text += &format!(
            "\n# To call the hook {name}, fill in the body and the signature's header of its sender:\n\
             # mutation {operation} @webhook(name: \"{name}\", json: {{}}, \
             headers: [{{ name: \"signature\", value: \"$signature\" }}]) {{ __typename }}\n",
            name = hook.name,
            operation = capitalize(&hook.run),
        );
    }
    text
}

fn operations(catalog: &Catalog, functions: &[RootFunction]) -> String {
    let callers: Vec<_> = Caller::all(catalog).into_iter().map(|caller| (caller.api(catalog), caller)).collect();
    // The operations of each flow with its section, and its rank: the lowest are kept if there are too many.
    let mut all: Vec<(String, usize, Vec<String>)> = Vec::new();
    let order = creation_order(catalog);
    all.extend(setups(catalog, &callers[0].0).into_iter().map(|text| ("Setup".to_owned(), 0, vec![text])));
    let mut names = BTreeSet::new();
    for (draft, caller) in functions.iter().flat_map(|function| calls::steps(catalog, function, &callers)) {
        all.push(("Functions".to_owned(), 0, flow(draft, caller, &mut names)));
    }
    for collection in &catalog.collections {
        let has_records = order.iter().any(|each| each.id == collection.id);
        for (api, caller) in &callers {
            let drafts = Writer::new(catalog, collection, caller, api).steps().into_iter();
            for (rank, draft) in drafts.filter(|draft| has_records || draft.kind != "mutation").enumerate() {
                all.push((format!("{}, as {caller}", collection.name), rank, flow(draft, caller, &mut names)));
            }
        }
    }
    let mut kept: Vec<usize> = (0..all.len()).collect();
    kept.sort_by_key(|at| all[*at].1);
    let mut operations = 0;
    kept.retain(|at| {
        operations += all[*at].2.len();
        operations <= OPERATIONS_MAX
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
    text
}

/// The mutations that fill the collections. `api` is that of an admin.
fn setups(catalog: &Catalog, api: &Api) -> Vec<String> {
    let mut single = Vec::new();
    let mut texts = Vec::new();
    for collection in creation_order(catalog).into_iter().take(SETUP_MAX) {
        let writer = Writer::new(catalog, collection, &Caller::Admin, api);
        let is_single =
            writer.has_few_keys() || targets(catalog, &collection.fields, 0).iter().any(|id| single.contains(id));
        single.extend(is_single.then_some(collection.id));
        let setup = if is_single { " @setup".to_owned() } else { format!(" @setup(times: {SETUP_RECORDS})") };
        let draft = Draft { name: format!("SetUp{}", collection.name), ..writer.creation(None) };
        texts.push(draft.text(&setup));
        texts.extend(second_members(catalog, collection, draft).filter(|_| !is_single).map(|it| it.text(&setup)));
    }
    texts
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
    let (users, account) = catalog.users().zip(catalog.account).expect("a user has an account");
    let writer = Writer::new(catalog, users, &Caller::Admin, api);
    let given = role.zip(account.role.and_then(|id| users.field(id))).map(|(role, field)| match field.kind {
        FieldKind::Enum(_) => (field, role.to_owned()),
        _ => (field, serde_json::Value::from(role).to_string()),
    });
    let filter = given.as_ref().map_or_else(String::new, |(field, role)| {
        format!("where: {{ {}: {{ {}: {role} }} }}, ", field.name, if field.list.is_some() { "has" } else { "eq" })
    });
    let claims = Claim::all(catalog);
    let claimed = claims.iter().filter_map(|claim| claim.account_field(catalog));
    let claimed = claimed.filter(|field| api.0.type_field(&users.name, field).is_ok());
    let fields: String = claimed.map(|field| format!(" {field}")).collect();
    let list = format!(
        "query Users {{ users: {}({filter}first: {SURVEYED_MAX}) {{ nodes {{ id{fields} }} }} }}",
        users.plural
    );
    [list, writer.creation(given).text(" @setup")]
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
            each.operations.create && !has(each.id) && targets(catalog, &each.fields, 0).into_iter().all(has)
        };
        let Some(next) = catalog.collections.iter().find(is_ready) else { return order };
        order.push(next);
    }
}

/// The collections of the required references, also of those in embedded values.
fn targets(catalog: &Catalog, fields: &[Field], depth: usize) -> Vec<CollectionId> {
    let of = |field: &Field| match field.kind {
        FieldKind::ToOne { target, .. } => vec![target],
        FieldKind::Embedded(id) if depth < catalog.embedded.len() => {
            catalog.embedded(id).map_or_else(Vec::new, |embedded| targets(catalog, &embedded.fields, depth + 1))
        }
        _ => Vec::new(),
    };
    fields.iter().filter(|field| field.required).flat_map(of).collect()
}

#[cfg(test)]
mod init_test;
