//! The root fields and the payloads of mutations.

use super::collection::page_arguments;
use super::definition::{Definition, Form, Member, TypeNames};
use super::{abstract_type, change, function, input, kv, shared};
use crate::catalog::{Catalog, Collection, ME};

/// The API description of a database without collections.
const EMPTY: &str = "This database declares no collections yet. Write a schema, for example \
    `type Note @collection { id: ID! text: String! }`, save it as schema.graphql, \
    and apply it: `vivarium schema apply schema.graphql`.";

/// The default of `maxAffected` in bulk updates and deletes.
const AFFECTED_DEFAULT: usize = 1_000;

/// `Query`, plus `Mutation` and `Subscription` if they have fields.
pub(super) fn definitions(catalog: &Catalog, names: &TypeNames) -> Vec<Definition> {
    let mut definitions = vec![query(catalog, names)];
    let writes = catalog
        .collections
        .iter()
        .flat_map(|each| mutations(each).into_iter().chain(restore(each)).chain(erase(catalog, each)));
    let members: Vec<Member> =
        writes.chain(kv::mutations(catalog, names)).chain(function::mutations(catalog)).collect();
    if !members.is_empty() {
        let all_or_nothing =
            "All root fields of one mutation operation commit in one serializable transaction, or none does.";
        definitions.push(Definition::new(Form::Object(&[]), "Mutation", members).described(all_or_nothing));
    }
    if !shared::is_closed(catalog) {
        definitions.push(change::subscription(catalog, &definitions[0], names));
    }
    definitions
}

fn query(catalog: &Catalog, names: &TypeNames) -> Definition {
    let mut members = vec![
        Member::new("node", "Node")
            .with(vec![Member::new("id", "ID!").described("The record's own `id`.")])
            .described("Any record by its id; null where there is none."),
        Member::new("nodes", "[Node]!")
            .with(vec![Member::new("ids", "[ID!]!").described("As many as a page may hold.")])
            .described("Records by their ids, in this order, with null for what is not there."),
    ];
    for collection in &catalog.collections {
        if collection.operations.get {
            let one = Member::new(&collection.singular, &collection.name).with(vec![by(collection)]);
            let description =
                format!("One {} by its id or another unique key; null where there is none.", collection.name);
            members.push(one.described(description).by(&collection.name));
        }
        if collection.operations.list {
            let of = format!("{}!", collection.connection_type());
            let many = Member::new(&collection.plural, of).with(page_arguments(catalog, collection));
            let description = format!("Records of {}, page by page.", collection.name);
            members.push(many.described(description).by(&collection.name));
        }
        if collection.has_history_field() {
            members.push(change::history(collection, by(collection), names));
        }
    }
    if let Some(users) = catalog.me() {
        let description = "The caller's own record; null where there is none, or the rules hide it.";
        members.push(Member::new(ME, &users.name).described(description).by(&users.name));
    }
    members.extend(catalog.abstract_types.iter().map(|each| abstract_type::root(catalog, each)));
    members.extend(kv::queries(catalog, names));
    members.extend(function::queries(catalog));
    let query = Definition::new(Form::Object(&[]), "Query", members);
    if catalog.collections.is_empty() && !catalog.is_restricted { query.described(EMPTY) } else { query }
}

/// The argument that identifies one record.
fn by(collection: &Collection) -> Member {
    Member::new("by", format!("{}!", collection.key_type())).described("Its id or another unique key.")
}

fn mutations(collection: &Collection) -> Vec<Member> {
    let name = &collection.name;
    let conditions = || {
        [
            Member::new("if", collection.where_type()).described("Only if the record is like this."),
            Member::new("ifVersion", "CommitVersion").described("Only if `_meta.version` is still this."),
        ]
    };
    let chosen = || Member::new("where", format!("{}!", collection.where_type())).described("Which records.");
    let at_most = || {
        let described = "Fails if more records match.";
        Member::new("maxAffected", "Int!").or(AFFECTED_DEFAULT.to_string()).described(described)
    };
    let mut members = Vec::new();
    let mut add = |field: String, of: String, arguments: Vec<Member>, description: String| {
        members.push(Member::new(field, format!("{of}!")).with(arguments).described(description).by(name));
    };
    if collection.operations.create {
        let create = collection.create_type();
        let one = Member::new("data", format!("{create}!")).described("Its fields.");
        add(collection.create_field(), collection.payload_type(), vec![one], format!("Makes one {name}."));
        let many = Member::new("data", format!("[{create}!]!")).described("The fields of each.");
        let conflict = Member::new("onConflict", collection.conflict_type())
            .described("What to do if a unique key is already taken. By default, the mutation is rejected.");
        let description = format!("Makes several records of {name}, or none.");
        add(collection.create_many_field(), collection.many_payload_type(), vec![many, conflict], description);
    }
    if collection.operations.update && input::can_be_updated(collection) {
        let changes = || {
            let data = Member::new("data", collection.update_type()).described("Sets these fields, and no others.");
            std::iter::once(data).chain(input::edits(collection))
        };
        let since = Member::new("ifUnchangedSince", "CommitVersion").described(
            "Only if it, and relations that `set` replaces, have not changed after this `_meta.readVersion`.",
        );
        let arguments = std::iter::once(by(collection)).chain(changes()).chain(conditions()).chain([since]).collect();
        add(collection.update_field(), collection.payload_type(), arguments, format!("Changes one {name}."));
        let arguments = std::iter::once(chosen()).chain(changes()).chain([at_most()]).collect();
        let description = format!("Changes all records of {name} that match.");
        add(collection.update_many_field(), collection.many_payload_type(), arguments, description);
    }
    if collection.operations.upsert {
        let create = Member::new("create", format!("{}!", collection.create_type())).described("If it is not there.");
        let mut arguments = vec![by(collection), create];
        if input::can_be_updated(collection) {
            arguments.push(Member::new("update", collection.update_type()).described("If it is there."));
        }
        arguments.extend(input::edits(collection).into_iter().filter(|edit| edit.of == collection.increment_type()));
        let description = format!("Makes one {name}, or changes it if it is there.");
        add(collection.upsert_field(), collection.upsert_payload_type(), arguments, description);
    }
    if collection.operations.delete {
        let arguments = std::iter::once(by(collection)).chain(conditions()).collect();
        add(collection.delete_field(), collection.delete_payload_type(), arguments, format!("Deletes one {name}."));
        let description = format!("Deletes all records of {name} that match.");
        let arguments = vec![chosen(), at_most()];
        add(collection.delete_many_field(), collection.many_delete_payload_type(), arguments, description);
    }
    members
}

fn restore(collection: &Collection) -> Option<Member> {
    if collection.history.is_none() || !(collection.operations.create || collection.operations.update) {
        return None;
    }
    let arguments = vec![
        Member::new("ids", "[ID!]!").described("Existing or deleted records, as many as a page may hold."),
        Member::new("version", "CommitVersion!").described("A version at which all of them existed."),
    ];
    let field = Member::new(collection.restore_field(), format!("{}!", collection.many_payload_type()));
    let description = format!("Writes records of {} as they were, under the current constraints.", collection.name);
    Some(field.with(arguments).described(description).by(&collection.name))
}

/// For admins, whatever the collection's operations. Of plurals that differ only in their first letter's case, the
/// first gets the field, so that it makes no schema invalid.
fn erase(catalog: &Catalog, collection: &Collection) -> Option<Member> {
    let name = collection.erase_field();
    let has_name =
        |each: &&Collection| each.plural.eq_ignore_ascii_case(&collection.plural) && each.erase_field() == name;
    if catalog.is_restricted || catalog.collections.iter().find(has_name)?.id != collection.id {
        return None;
    }
    let ids = Member::new("ids", "[ID!]!").described("Existing or deleted records, at most 1,000.");
    let field = Member::new(name, format!("{}!", collection.many_delete_payload_type()));
    let description =
        format!("Deletes records of {} and their cascades permanently, with their history.", collection.name);
    Some(field.with(vec![ids]).described(description).by(&collection.name))
}

/// The results of a collection's mutations.
pub(super) fn payloads(collection: &Collection) -> Vec<Definition> {
    let one = || Member::new(&collection.singular, format!("{}!", collection.name));
    let end = || [Member::new("commit", "Commit!"), Member::new("query", "Query!")];
    let edge = || {
        let order = Member::new("orderBy", format!("[{}!]", collection.order_type()))
            .described("That of the list that it is put into, for its cursor.");
        Member::new(collection.edge_field(), format!("{}!", collection.edge_type()))
            .with(vec![order])
            .described("For Relay @appendEdge / @prependEdge.")
    };
    let created = Member::new("created", "Boolean!").described("False when the record was there and was updated.");
    let deleted = Member::new("deletedId", "ID!").described("For Relay @deleteRecord / @deleteEdge.");
    let affected = || Member::new("affectedCount", "Int!");
    let many = Member::new(&collection.plural, format!("[{}!]!", collection.name));
    let payload = |name: String, members: Vec<Member>| {
        let members = members.into_iter().chain(end()).collect();
        Definition::new(Form::Object(&[]), name, members).by(&collection.name)
    };
    vec![
        payload(collection.payload_type(), vec![one(), edge()]),
        payload(collection.upsert_payload_type(), vec![one(), edge(), created]),
        payload(collection.delete_payload_type(), vec![deleted, one().described("The record as it was.")]),
        payload(collection.many_payload_type(), vec![many, affected()]),
        payload(collection.many_delete_payload_type(), vec![Member::new("deletedIds", "[ID!]!"), affected()]),
    ]
}
