//! `restore --database NAME --as NEW`: one tenant goes back to an earlier moment, in the running cluster.

use super::continuous::{Follower, await_coverage, put};
use super::object_store::{await_restorable, configure, create_bucket, with_store};
use crate::app::{ADA, PASSWORD, data, login, query, refused, token};
use crate::files::Sample;
use crate::files::s3::Minio;
use crate::harness::cluster::until;
use crate::harness::{Server, TestDir};
use crate::instance::{Instance, Invocation, READ_NOTES, cli, column};
use jiff::Timestamp;
use serde_json::{Value, json};

const SHOP: &str = r#"
type User @collection @account(login: "email") @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID! email: Email! @unique }
type Doc @collection { id: ID! name: String! @unique note: String @encrypted file: File tags: [Tag!]! }
type Tag @collection { id: ID! name: String! @unique }"#;
const STATE: &str = r#"{ docs(where: { name: { eq: "kept" } }) { nodes { id note file { sha256 } tags { nodes { name } } } }
  kv(bucket: "b", key: "k") { value } }"#;

/// The tenant `shop` of a server whose folder has the keys, with a backup that follows it.
struct Tenant<'a> {
    server: &'a Server,
    dir: &'a TestDir,
    /// Gives a command what it needs to read the backup.
    with_backup: &'a dyn Fn(Invocation) -> Invocation,
}

impl Tenant<'_> {
    fn cli(&self, line: &str) -> Invocation {
        (self.with_backup)(cli(self.dir, line)).env("VIVARIUM_URL", &self.server.url)
    }

    fn ask(&self, database: &str, operation: &str) -> Value {
        data(&self.server.post_as_admin(&format!("/db/{database}/graphql"), &query(operation)))
    }

    /// Fills the tenant, changes it, and erases a record. Returns a time before the change, and the state then.
    fn live(&self) -> (Timestamp, Value) {
        self.dir.write("shop.graphql", SHOP);
        self.cli("database create shop --cost 90000").succeed();
        self.cli("schema apply shop.graphql --database shop").succeed();
        token(&self.server.post("/db/shop/auth/sign-up", None, &login(ADA, PASSWORD)));
        let file = Sample::large().literal();
        let created = self.ask(
            "shop",
            &format!(
                r#"mutation {{ putKv(bucket: "b", key: "k", value: 1) {{ __typename }}
                  kept: createDoc(data: {{ name: "kept", note: "n", file: {file}, tags: {{ create: [{{ name: "t" }}] }} }}) {{ __typename }}
                  erased: createDoc(data: {{ name: "erased" }}) {{ doc {{ id }} }} }}"#
            ),
        );
        let before = (put(self.server, "before"), self.ask("shop", STATE));
        self.ask(
            "shop",
            r#"mutation { putKv(bucket: "b", key: "k", value: 2) { __typename } deleteDoc(by: { name: "kept" }) { deletedId } }"#,
        );
        self.cli(&format!("erase Doc {} --database shop", created["erased"]["doc"]["id"].as_str().unwrap())).succeed();
        before
    }

    fn purge(&self) {
        self.cli("database drop shop").succeed();
        self.cli("database purge shop").succeed();
        until("the tenant is purged", || (self.cli("database list shop").json() == json!([])).then_some(()));
    }

    /// Checks a closed copy against the state of its moment, and opens it.
    fn check(&self, name: &str, state: &Value) {
        let sign_in = || self.server.post(&format!("/db/{name}/auth/sign-in"), None, &login(ADA, PASSWORD));
        assert_eq!(&self.ask(name, STATE), state);
        let docs = self.ask(name, "{ docs { nodes { name file { url } } } }")["docs"]["nodes"].take();
        assert_eq!(column(&docs, "name"), ["kept"]);
        let url = format!("/db/{name}{}", docs[0]["file"]["url"].as_str().unwrap());
        let download = self.server.get(&url, self.server.admin_key().as_deref());
        assert!(download.body == Sample::large().bytes);
        let listed = self.cli(&format!("database list {name}")).json()[0].take();
        assert_eq!((&listed["copy"]["closed"], &listed["quotas"]["cost"]), (&json!(true), &json!("90000")));
        assert!(self.cli(&format!("audit --database {name}")).succeed().contains("from a backup of shop"));
        self.cli(&format!("database open {name}")).succeed();
        token(&sign_in());
    }
}

fn serve(dir: &TestDir, options: &[&str]) -> Server {
    let keys = dir.write("keys", &"a".repeat(64));
    Server::start(&[&["--data", &dir.text("data"), "--encryption-key-file", &keys], options].concat())
}

#[test]
fn a_tenant_goes_back_beside_itself_and_after_its_purge() {
    let dir = TestDir::new();
    let server = serve(&dir, &[]);
    let mut follower = Follower::start(&dir, &server.url, "");
    follower.await_message("Appending");
    let tenant = Tenant { server: &server, dir: &dir, with_backup: &|command| command };
    let (time, state) = tenant.live();
    await_coverage(&dir, put(&server, "after"), &[]);

    let keyless = format!("restore copy --at {time} --database shop");
    let restore = format!("{keyless} --encryption-key-file keys");
    tenant.cli(&format!("{keyless} --as past")).fail(8, "--encryption-key-file");
    tenant.cli(&format!("{restore} --as shop")).fail(4, "exists already");
    tenant.cli(&format!("{restore} --as past --bytes 100")).fail(4, "its quota is 100");
    tenant.cli(&format!("{restore} --as past --without-erasures")).fail(2, "cannot be used with");
    tenant.cli("restore copy --database other --as past").fail(2, "no database other, only main, shop");
    tenant.cli(&format!("{restore} --as past")).fail(0, "The copy is closed");
    tenant.check("past", &state);
    assert_eq!(tenant.ask("shop", STATE)["kv"]["value"], 2);

    tenant.purge();
    await_coverage(&dir, put(&server, "purged"), &[]);
    tenant.cli(&format!("{restore} --as shop")).fail(0, "erased after");
    tenant.check("shop", &state);
    drop(follower);
    assert!(server.stop().0.success());
    cli(&dir, "check --data data --encryption-key-file keys").succeed();
}

#[test]
fn a_backup_of_one_database_needs_no_name_and_only_a_cluster_admin_restores_it() {
    let instance = Instance::closed();
    instance.add_notes("shop");
    let owner = instance.cli("key create owner --role admin --database shop").succeed();
    instance.cli("backup --database shop --out shop.backup").succeed();
    instance.cli("restore shop.backup --database shop --as past").key(&owner).exit(4);
    refused(&instance.server.post("/db/shop/admin/restore/database", Some(&owner), &json!({})), 403, "FORBIDDEN");
    assert_eq!(instance.cli("restore shop.backup --as past --quiet").exit(0), Default::default());
    assert!(instance.cli(&format!("{READ_NOTES} --database past")).succeed().contains("in-shop"));
    assert!(instance.cli("audit --database shop").succeed().contains("past from a backup of shop"));
}

#[test]
fn an_erasure_follows_a_tenant_that_was_put_back() {
    let dir = TestDir::new();
    let server = serve(&dir, &[]);
    let mut follower = Follower::start(&dir, &server.url, "");
    follower.await_message("Appending");
    let tenant = Tenant { server: &server, dir: &dir, with_backup: &|command| command };
    dir.write("shop.graphql", "type Row @collection { id: ID! name: String! }");
    tenant.cli("database create shop").succeed();
    tenant.cli("schema apply shop.graphql --database shop").succeed();
    let rows = r#"mutation { createRows(data: [{ name: "erased" }, { name: "kept" }]) { rows { id } } }"#;
    let id = tenant.ask("shop", rows)["createRows"]["rows"][0]["id"].take();
    let (names, only_kept) = ("{ rows { nodes { name } } }", json!({ "rows": { "nodes": [{ "name": "kept" }] } }));
    let served = put(&server, "served");
    tenant.cli("backup --out all.backup").succeed();
    tenant.cli("database create trial --from shop").succeed();
    tenant.cli("database drop shop").succeed();
    let dropped = put(&server, "dropped");
    tenant.cli("restore all.backup --database shop --as shop").succeed();
    let erase = format!("erase Row {} --database shop", id.as_str().unwrap());
    tenant.cli(&erase).fail(0, "may have these records too: shop (dropped), trial.");
    await_coverage(&dir, put(&server, "erased"), &[]);

    // Only the cluster knows the erasure.
    tenant.cli("restore all.backup --database shop --as from-file").succeed();
    assert_eq!(tenant.ask("from-file", names), only_kept);

    // Only the backup knows it.
    tenant.cli(&format!("restore copy --at {dropped} --data while-dropped")).fail(0, "the dropped database shop may");
    let other = super::continuous::restore(&dir, &format!("copy --at {served}"));
    let elsewhere = Tenant { server: &other.server, ..tenant };
    assert_eq!(elsewhere.ask("shop", names), only_kept);
    elsewhere.cli("database drop shop").succeed();
    elsewhere.cli("database purge shop").succeed();
    elsewhere.cli(&format!("restore copy --at {dropped} --database shop --as past")).succeed();
    assert_eq!(elsewhere.ask("past", names), only_kept);

    tenant.cli("database purge shop").succeed();
    tenant.cli(&erase).fail(0, "may have these records too: trial, from-file.");
    tenant.cli("restore all.backup --database shop --as after-purge").succeed();
    assert_eq!(tenant.ask("after-purge", names), only_kept);
}

#[test]
fn a_copy_of_the_original_is_guarded_by_the_schema_of_the_tenant_that_was_put_back() {
    let dir = TestDir::new();
    let server = serve(&dir, &[]);
    let tenant = Tenant { server: &server, dir: &dir, with_backup: &|command| command };
    dir.write("open.graphql", "type Row @collection { id: ID! card: String }");
    dir.write(
        "guarded.graphql",
        r#"type Row @collection @access(to: [READ], role: "staff") { id: ID! card: String @encrypted }"#,
    );
    tenant.cli("database create shop").succeed();
    tenant.cli("schema apply open.graphql --database shop").succeed();
    tenant.cli("backup --out all.backup").succeed();
    tenant.cli("database drop shop").succeed();
    let restore = "restore all.backup --database shop --encryption-key-file keys";
    let (_, said) = tenant.cli(&format!("{restore} --as shop")).exit(0);
    assert!(said.contains("The copy is closed") && !said.contains("in plaintext"), "{said}");

    tenant.cli("schema apply guarded.graphql --force --database shop").succeed();
    let (_, said) = tenant.cli(&format!("{restore} --as past")).exit(0);
    assert!(said.contains("The copy is closed") && said.contains("now encrypts: Row.card."), "{said}");
}

#[test]
fn a_record_that_only_an_earlier_moment_loses_by_a_cascade_returns_with_a_later_one() {
    let dir = TestDir::new();
    let server = serve(&dir, &[]);
    let tenant = Tenant { server: &server, dir: &dir, with_backup: &|command| command };
    dir.write(
        "shop.graphql",
        "type Owner @collection { id: ID! name: String! @unique }
         type Doc @collection { id: ID! name: String! @unique owner: Owner! @relation(onDelete: CASCADE) }",
    );
    tenant.cli("database create shop").succeed();
    tenant.cli("schema apply shop.graphql --database shop").succeed();
    let create =
        r#"mutation { createDoc(data: { name: "d", owner: { create: { name: "ann" } } }) { doc { owner { id } } } }"#;
    let ann = tenant.ask("shop", create)["createDoc"]["doc"]["owner"]["id"].take();
    tenant.cli("backup --out monday.backup").succeed();
    let transfer =
        r#"mutation { updateDoc(by: { name: "d" }, data: { owner: { create: { name: "bob" } } }) { __typename } }"#;
    tenant.ask("shop", transfer);
    tenant.cli("backup --out tuesday.backup").succeed();
    tenant.cli(&format!("erase Owner {} --database shop", ann.as_str().unwrap())).succeed();
    let counts = "{ owners { totalCount } docs { totalCount } }";
    let restore = "--database shop --as shop --encryption-key-file keys";

    tenant.cli("database drop shop").succeed();
    tenant.cli(&format!("restore monday.backup {restore}")).fail(0, "- 1 record that belonged at that moment to");
    assert_eq!(tenant.ask("shop", counts), json!({ "owners": { "totalCount": 0 }, "docs": { "totalCount": 0 } }));
    tenant.cli("backup --out friday.backup").succeed();
    let beside =
        "restore monday.backup --erasures-from friday.backup --database shop --as past --encryption-key-file keys";
    tenant.cli(beside).fail(0, "is erased too");

    tenant.cli("database drop shop").succeed();
    tenant.cli(&format!("restore tuesday.backup --erasures-from friday.backup {restore}")).succeed();
    assert_eq!(tenant.ask("shop", counts), json!({ "owners": { "totalCount": 1 }, "docs": { "totalCount": 1 } }));
    assert!(server.stop().0.success());
    cli(&dir, "check --data data --encryption-key-file keys").succeed();
}

const REMINDERS: &str = r#"
type Mutation { book: Int! @function(role: "public") cancel: Int! @function(role: "public") }
type Row @collection @history(retain: "P90D") { id: ID! text: String! secret: String @encrypted }
extend schema @schedule(run: "remind", every: "P1D")"#;
const REMINDERS_MODULE: &str = r#"
export function book(_, tx) {
  tx.later("remind", "plain", "P3D");
  tx.later("remind", "keyed", { key: "k", delay: "P4D" });
  return 1;
}
export function cancel(_, tx) { tx.cancel("k"); return 1; }
export function remind() {}"#;

#[test]
fn a_tenant_that_is_put_back_has_its_queue_and_a_copy_beside_it_counts_the_jobs() {
    let dir = TestDir::new();
    let server = serve(&dir, &[]);
    let tenant = Tenant { server: &server, dir: &dir, with_backup: &|command| command };
    dir.write("shop.graphql", REMINDERS);
    dir.write("shop.js", REMINDERS_MODULE);
    tenant.cli("database create shop").succeed();
    tenant.cli("schema apply shop.graphql --functions shop.js --database shop").succeed();
    tenant.ask("shop", "mutation { book }");
    let jobs = |name: &str| tenant.cli(&format!("jobs list --database {name}")).json().as_array().unwrap().clone();
    let before = jobs("shop");
    tenant.cli("backup --out all.backup").succeed();

    let restore = "restore all.backup --database shop --encryption-key-file keys";
    let (_, said) = tenant.cli(&format!("{restore} --as past")).exit(0);
    assert!(said.contains("- 2 waiting jobs\n") && said.contains("- the history of Row"), "{said}");
    assert_eq!(jobs("past").len(), 1);

    tenant.cli("database drop shop").succeed();
    let (_, said) = tenant.cli(&format!("{restore} --as shop")).exit(0);
    assert!(!said.contains("waiting job") && said.contains("- the history of Row"), "{said}");
    // The schedule comes first, and is planned anew.
    assert_eq!(jobs("shop")[1..], before[1..]);
    assert!(tenant.cli("jobs --database shop").json()["paused"].is_string());
    tenant.ask("shop", "mutation { cancel }");
    assert_eq!(jobs("shop")[1..], before[1..2]);
    assert!(server.stop().0.success());
    cli(&dir, "check --data data --encryption-key-file keys").succeed();
}

#[test]
#[ignore = "make long"]
fn long_a_purged_tenant_comes_back_from_minio() {
    let minio = Minio::start();
    let url = format!("http://{}", minio.address);
    create_bucket(&minio);
    let dir = TestDir::new();
    let server = serve(&dir, &["--config", &configure(&dir, &url, "")]);
    await_restorable(&server, put(&server, "first"));
    let tenant = Tenant { server: &server, dir: &dir, with_backup: &|command| with_store(command, &url) };
    let (time, state) = tenant.live();
    tenant.purge();
    await_restorable(&server, put(&server, "purged"));
    let restore = format!("restore s3://backups/shop --at {time} --database shop --as past --encryption-key-file keys");
    tenant.cli(&restore).succeed();
    tenant.check("past", &state);
}
