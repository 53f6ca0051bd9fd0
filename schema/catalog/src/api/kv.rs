//! The root fields and types of key-value buckets. A field is omitted if a declared type uses its name.

use super::definition::{Definition, Form, Member, TypeNames};
use crate::Catalog;
use crate::catalog::AccessOperation::{self, Create, Delete, Read, Update};
use crate::catalog::limits::{BUCKET_PAGE_DEFAULT, BUCKET_PAGE_MAX};

/// The names of all root fields.
pub(super) const FIELDS: [&str; 5] = ["kv", "kvs", "putKv", "incrementKv", "deleteKv"];

/// The fields of `Query`.
pub(super) fn queries(catalog: &Catalog, names: &TypeNames) -> Vec<Member> {
    let get = Member::new("kv", names.unused("KvEntry"))
        .with(vec![bucket(), key()])
        .described("The entry under a key; null where there is none.");
    let arguments = vec![
        bucket(),
        Member::new("prefix", "String").described("Only keys that begin with this."),
        Member::new("after", "String").described("The last key of the previous page."),
        Member::new("first", "Int").described(format!(
            "At most {BUCKET_PAGE_MAX}. Default: {BUCKET_PAGE_DEFAULT} with `hasMore`, and otherwise all."
        )),
    ];
    let list = Member::new("kvs", format!("{}!", names.unused("KvPage")))
        .with(arguments)
        .described("The entries of a bucket in the byte order of their keys, page by page.");
    let reads = allows(catalog, Read);
    offered(catalog, [(get, reads), (list, reads)])
}

/// The fields of `Mutation`.
pub(super) fn mutations(catalog: &Catalog, names: &TypeNames) -> Vec<Member> {
    let write = |name: &str, own: Vec<Member>, description: &str| {
        let version =
            Member::new("ifVersion", "CommitVersion").described("Only if the entry's `version` is still this.");
        let arguments = [vec![bucket(), key()], own, vec![version]].concat();
        Member::new(name, format!("{}!", names.unused("KvPayload"))).with(arguments).described(description)
    };
    let put = vec![
        Member::new("value", "JSON!").described("At most 1 MiB."),
        Member::new("ttl", "Duration").described("The entry's lifetime from now; unlimited by default."),
        Member::new("ifAbsent", "Boolean").described("Only if the key has no entry."),
    ];
    let increment = vec![
        Member::new("by", "BigInt").or("1").described("May be negative."),
        Member::new("ttl", "Duration").described("The lifetime of a new entry. An existing one keeps its expiry."),
    ];
    let writes = allows(catalog, Create) || allows(catalog, Update);
    let put = write("putKv", put, "Creates or replaces an entry.");
    let increment = write("incrementKv", increment, "Adds to a 64-bit integer. A missing entry counts as 0.");
    let delete = write("deleteKv", Vec::new(), "Deletes an entry, if there is one.");
    offered(catalog, [(put, writes), (increment, writes && allows(catalog, Read)), (delete, allows(catalog, Delete))])
}

/// The types of the results.
pub(super) fn types(names: &TypeNames) -> [Definition; 3] {
    let entry = vec![
        Member::new("key", "String!"),
        Member::new("value", "JSON"),
        Member::new("version", "CommitVersion!").described("The commit that last wrote the entry."),
        Member::new("expiresAt", "DateTime"),
    ];
    let page = vec![
        Member::new("entries", format!("[{}!]!", names.unused("KvEntry")))
            .described("Fewer than `first` if the values are large."),
        Member::new("hasMore", "Boolean!"),
    ];
    let payload = vec![
        Member::new("entry", names.unused("KvEntry")).described("The entry as written; null after a delete."),
        Member::new("existed", "Boolean!").described("Whether the key had an entry before."),
        Member::new("commit", "Commit!"),
    ];
    [("KvEntry", entry), ("KvPage", page), ("KvPayload", payload)]
        .map(|(name, members)| Definition::new(Form::Object(&[]), names.unused(name), members))
}

fn bucket() -> Member {
    Member::new("bucket", "String!").described("The bucket's name.")
}

fn key() -> Member {
    Member::new("key", "String!").described("The entry's key.")
}

/// Whether the API's callers may do this in some bucket. A restricted catalog has only their own rules.
fn allows(catalog: &Catalog, operation: AccessOperation) -> bool {
    !catalog.is_restricted || catalog.buckets.iter().any(|each| each.rule.operations.contains(&operation))
}

fn offered(catalog: &Catalog, fields: impl IntoIterator<Item = (Member, bool)>) -> Vec<Member> {
    let is_offered =
        |(field, is_allowed): &(Member, bool)| *is_allowed && catalog.root_field_owner(&field.name).is_none();
    fields.into_iter().filter(is_offered).map(|(field, _)| field).collect()
}
