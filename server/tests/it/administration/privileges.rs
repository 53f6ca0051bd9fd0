//! Walks every root field of the control plane with every kind of key.

use crate::instance::{Instance, column};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The keys that may use a selection. The arguments are chosen so that no call affects another.
const FIELDS: [(&[&str], &[&str]); 4] = [
    (&["root", "tenant", "monitor"], &["caller { name }"]),
    (&["root", "monitor"], &["status { node }", "cluster { id }", "shards { settled }", "backup { target }"]),
    (
        &["root", "tenant"],
        &[
            "schema { version }",
            "schemaHistory { version }",
            "diffSchema(sdl: '') { __typename }",
            "pendingMigrations(names: [])",
            "schemaProgress { step }",
            "api { version }",
            "collections { name }",
            "buckets",
            "indexes { name }",
            "costliestOperations { calls }",
            "runningOperations { id }",
            "sqlSessions { id }",
            "endSqlSession(id: 'x')",
            "cancelOperation(id: 'x')",
            "explain(query: '') { __typename }",
            "verify { documents }",
            "keys { name }",
            "users { next }",
            "user(user: 'x') { id }",
            "grants { role }",
            "audit { hash }",
            "verifyAudit { rows }",
            "database { name }",
            "expiry { deleted }",
            "confirmClock",
            "jobStatus { waiting }",
            "jobs { id }",
            "functionLog { text }",
            "retryJobs",
            "dropJobs",
            "pauseJobs",
            "resumeJobs",
            "dropped { name }",
            "unfinishedRestore { names }",
            "copies { name }",
            "erasurePreview(collection: 'X', ids: []) { records }",
            "undrop(names: ['X']) { names }",
            "detachRecord(id: 'x')",
            "cancelRestore",
            "purgeRemovedFields { records }",
            "applySchema(sdl: '{') { __typename }",
            "createKey(name: 'new', roles: ['reader']) { first }",
            "rotateKey(name: 'x') { first }",
            "revokeKey(name: 'x')",
            "blockUser(user: 'x')",
            "unblockUser(user: 'x')",
            "signOutUser(user: 'x')",
            "unlinkCredential(user: 'x', id: 'x')",
            "signOutSubject(subject: 'x')",
            "setPasswordHash(user: 'x', hash: '$argon2i$v=19$m=256,t=2,p=1$c29tZXNhbHQ$iekCn0Y3spW+sCcFanM2xA')",
        ],
    ),
    (
        &["root"],
        &[
            "databases { name }",
            "databasePage { next }",
            "sendTestMail(destination: 'x', from: 'x', to: 'x') { accepted }",
            "runningOperations(cluster: true) { id }",
            "sqlSessions(cluster: true) { id }",
            "audit(cluster: true) { hash }",
            "verifyAudit(cluster: true) { rows }",
            "createKey(name: 'new', roles: ['admin'], cluster: true) { first }",
            "rotateKey(name: 'x', cluster: true) { first }",
            "revokeKey(name: 'x', cluster: true)",
            "createDatabase(name: 'new') { name }",
            "setQuotas(name: 'main', quotas: {}) { name }",
            "dropDatabase(name: 'x') { name }",
            "undropDatabase(name: 'x') { name }",
            "purgeDatabase(name: 'x') { name }",
            "copyDatabase(name: 'x', from: { database: 'y' }) { name }",
            "openDatabase(name: 'x') { name }",
            "databaseCopy(name: 'x') { name }",
            "setReplicas(replicas: 3) { __typename }",
            "compact { complete }",
            "encryption { generation }",
            "rotateEncryption { generation }",
            "abandonMasterKey(fingerprint: 'x') { generation }",
            "pauseShardMoves { __typename }",
            "resumeShardMoves { __typename }",
            "preferRegions(regions: ['x']) { __typename }",
            "cancelRemoval(node: 9) { __typename }",
            "removeMember(node: 9) { __typename }",
            "transferLeadership(to: 9) { __typename }",
        ],
    ),
];

#[test]
fn every_field_requires_its_privilege() {
    let instance = Instance::open();
    let keys = [("root", "admin"), ("tenant", "admin --database main"), ("monitor", "monitor"), ("reader", "reader")]
        .map(|(name, role)| (name, instance.cli(&format!("key create {name} --role {role}")).succeed()));
    let ask = |token, query: &str| instance.server.post("/admin/graphql", token, &json!({ "query": query }));
    let fields = |root: &str| -> Value {
        let query = format!("{{ __type(name: \"{root}\") {{ fields {{ name }} }} }}");
        ask(Some(keys[0].1.as_str()), &query).json()["data"]["__type"]["fields"].take()
    };
    let (queries, mutations) = (fields("Query"), fields("Mutation"));
    let (queries, mutations) = (column(&queries, "name"), column(&mutations, "name"));
    let mut walked = BTreeSet::new();
    for (allowed, selections) in FIELDS {
        for selection in selections {
            let field = selection.split([' ', '(']).next().unwrap();
            walked.insert(field);
            let (kind, root) = if queries.contains(&field) { ("query", "Query") } else { ("mutation", "Mutation") };
            let selection = selection.replace('\'', "\"");
            let disguised = format!("{kind} {{ ...F }} fragment F on {root} {{ ... {{ caller: {selection} }} }}");
            for query in [format!("{kind} {{ {selection} }}"), disguised] {
                assert_eq!(ask(None, &query).status, 401, "{query}");
                for (name, token) in &keys {
                    let reply = ask(Some(token), &query);
                    if allowed.contains(name) {
                        let codes = ["", "NOT_FOUND", "UNIQUE_VIOLATION", "PRECONDITION_FAILED"];
                        assert!(codes.contains(&reply.code().as_str()), "{name}: {query}: {}", reply.text());
                    } else {
                        assert_eq!(reply.code(), "FORBIDDEN", "{name}: {query}: {}", reply.text());
                        assert!(reply.json()["data"].is_null(), "{name}: {query}: {}", reply.text());
                    }
                }
            }
        }
    }
    assert_eq!(walked, queries.into_iter().chain(mutations).collect());
}
