//! What real stores demand of a backup, as a stub imitates it, and what a restore asks of a store.

use super::continuous::put;
use super::object_store::{await_restorable, configure, with_store};
use super::stub_store::{ACCESS_KEY, Fault, Request, StubStore};
use crate::files::s3::SECRET;
use crate::harness::cluster::free_address;
use crate::harness::{Server, TestDir};
use crate::instance::{Instance, cli};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::collections::BTreeMap;
use vivarium_storage::runtime::Runtime;

const DENIED: Option<Fault> = Some(Fault::Refuse(403, "AccessDenied"));

fn serve(dir: &TestDir, config: &str) -> Server {
    Server::start(&["--data", &dir.text("data"), "--config", config])
}

/// A value that is too large for a bundle, and for the first range of a snapshot.
fn incompressible() -> String {
    let random = Runtime::seeded(1);
    BASE64_STANDARD.encode(Vec::from_iter((0..40_000).flat_map(|_| random.random().to_le_bytes())))
}

/// A policy for the prefixes `shop/` and `nightly/`, which demands encryption, in the region `eu-west-1`.
fn strict_policy(request: &Request) -> Option<Fault> {
    let has = |name: &str, value: &str| request.headers.get(name).is_some_and(|found| found.contains(value));
    let is_allowed = ["/backups/shop/", "/backups/nightly/", "list-type=2"].iter().any(|it| request.line.contains(it));
    let is_encrypted =
        has("x-amz-server-side-encryption", "aws:kms") && has("x-amz-server-side-encryption-aws-kms-key-id", "alias/a");
    if !has("authorization", "/eu-west-1/s3/") {
        Some(Fault::OtherRegion("eu-west-1"))
    } else if !is_allowed || (request.line.starts_with("PUT") && !is_encrypted) {
        DENIED
    } else {
        None
    }
}

#[test]
fn a_key_for_one_prefix_is_enough_in_a_bucket_that_is_elsewhere_and_demands_encryption() {
    let dir = TestDir::new();
    let store = StubStore::start();
    store.state().rule = Some(Box::new(strict_policy));
    let server =
        serve(&dir, &configure(&dir, &store.url, "server_side_encryption = \"aws:kms\"\nkms_key_id = \"alias/a\""));
    await_restorable(&server, put(&server, "first"));
    let run = |line: &str| with_store(cli(&dir, line), &store.url).env("VIVARIUM_URL", &server.url);
    run("backup verify s3://backups/shop").succeed();
    run("restore s3://backups/shop --data restored").succeed();
    run("restore s3://backups/other --data refused").fail(4, "AccessDenied");

    let series = || run("backup --out s3://backups/nightly --keep 2").env("VIVARIUM_BACKUP_KMS_KEY_ID", "alias/a");
    run("backup --out s3://backups/nightly --keep 2").fail(4, "set backup.server_side_encryption");
    series().fail(2, "backup.kms_key_id");
    series().env("VIVARIUM_BACKUP_SERVER_SIDE_ENCRYPTION", "kms").fail(2, "must be AES256");
    series().env("VIVARIUM_BACKUP_SERVER_SIDE_ENCRYPTION", "aws:kms").succeed();

    // With an endpoint, only the signature follows the bucket.
    store.state().rule = Some(Box::new(|_| Some(Fault::OtherRegion("eu-west-2"))));
    run("backup verify s3://backups/shop").fail(4, "The bucket is in the region eu-west-2.");
}

#[test]
fn a_series_needs_no_conditional_writes() {
    let source = Instance::open();
    let store = StubStore::start();
    let is_conditional = |request: &Request| request.headers.contains_key("if-none-match");
    store.state().rule = Some(Box::new(move |it| is_conditional(it).then_some(Fault::Refuse(501, "NotImplemented"))));
    let series = "backup --out s3://backups/nightly --keep 2";
    with_store(source.cli(series), &store.url).succeed();
    with_store(Instance::open().cli(series), &store.url).fail(4, "has the backups of another cluster");
    let follow = source.cli("backup --out s3://backups/shop --follow");
    with_store(follow, &store.url).fail(4, "needs a store with conditional writes");
}

#[test]
fn a_snapshot_is_read_in_ranges_however_a_store_answers_them() {
    let source = Instance::open();
    let store = StubStore::start();
    put(&source.server, &incompressible());
    with_store(source.cli("backup --out s3://backups/one"), &store.url).succeed();
    for (data, fault) in [("ignored", Fault::IgnoreRange), ("ok", Fault::RangeAsOk)] {
        store.fail("GET", fault);
        // The erasures are read from the beginning, and the restore continues after it.
        let restore = source.cli(&format!("restore s3://backups/one --erasures-from s3://backups/one --data {data}"));
        with_store(restore, &store.url).succeed();
    }
}

#[test]
fn a_key_is_replaced_at_a_reload_and_after_a_refusal() {
    let dir = TestDir::new();
    let store = StubStore::start();
    let config = configure(&dir, &store.url, "");
    let server = serve(&dir, &config);
    await_restorable(&server, put(&server, "first"));
    let reload = |key: &str| {
        dir.write(
            "vivarium.toml",
            &format!("[backup]\ntarget = \"s3://backups/shop\"\nendpoint = {:?}\n{key}", store.url),
        );
        server.signal("HUP");
        server.await_log("vivarium::reload")
    };
    let accept_only = |id: &'static str, token: Option<&'static str>, code: &'static str| {
        let mut state = store.state();
        state.access_key = Some(id);
        state.rule = Some(Box::new(move |request| {
            let is_valid = request.headers.get("x-amz-security-token").map(String::as_str) == token;
            (!is_valid).then_some(Fault::Refuse(400, code))
        }));
    };
    let from_file = format!("credentials_file = {:?}", dir.text("credentials"));
    dir.write("credentials", &format!("[default]\naws_secret_access_key = {SECRET}"));
    let refusal = reload(&from_file);
    assert!(refusal.contains("nothing was reloaded") && !refusal.contains(SECRET), "{refusal}");
    await_restorable(&server, put(&server, ACCESS_KEY));

    assert!(
        reload(&format!("access_key_id = \"second\"\nsecret_file = {:?}", dir.text("store-secret"))).contains("INFO")
    );
    accept_only("second", None, "InvalidToken");
    await_restorable(&server, put(&server, "second"));

    let profile =
        format!("[default]\naws_access_key_id = third\naws_secret_access_key = {SECRET}\naws_session_token = t3");
    dir.write("credentials", &profile);
    assert!(reload(&from_file).contains("INFO"));
    accept_only("third", Some("t3"), "InvalidToken");
    await_restorable(&server, put(&server, "third"));

    // An agent renews the file, and sends no signal.
    dir.write(
        "credentials",
        &format!(r#"{{"AccessKeyId": "fourth", "SecretAccessKey": "{SECRET}", "SessionToken": "t4"}}"#),
    );
    accept_only("fourth", Some("t4"), "ExpiredToken");
    await_restorable(&server, put(&server, "fourth"));

    // The key of another store is not sent to this one.
    let elsewhere = StubStore::start();
    configure(&dir, &elsewhere.url, "");
    server.signal("HUP");
    server.await_log("the backup keeps its key");
    await_restorable(&server, put(&server, "last"));
    let (_, log) = server.stop();
    assert!(!log.contains("ExpiredToken"), "the refused request was repeated at once: {log}");
}

#[test]
fn a_restore_fetches_each_object_once_waits_for_a_busy_store_and_skips_a_damaged_bundle() {
    let dir = TestDir::new();
    let store = StubStore::start();
    let server = serve(&dir, &configure(&dir, &store.url, ""));
    // A large frame ends the bundle of the small ones before it.
    for value in ["first", "second", "third", &incompressible()] {
        await_restorable(&server, put(&server, value));
    }
    let then = put(&server, "chosen");
    put(&server, "last");
    server.stop();
    let restore = |data: &str| cli(&dir, &format!("restore s3://backups/shop --at {then} --data {data}"));

    store.state().downloads.clear();
    with_store(restore("once"), &store.url).succeed();
    let mut state = store.state();
    let mut downloaded = BTreeMap::<&str, usize>::new();
    // A request for one byte asks whether an object exists.
    for (key, bytes) in state.downloads.iter().filter(|(_, bytes)| *bytes > 1) {
        *downloaded.entry(key).or_default() += bytes;
    }
    assert!(downloaded.keys().any(|key| key.contains(".bundles/")), "{downloaded:?}");
    assert!(downloaded.iter().all(|(key, bytes)| *bytes == state.objects[*key].len()), "{downloaded:?}");

    for (_, bundle) in state.objects.iter_mut().filter(|(key, _)| key.contains(".bundles/")) {
        *bundle.last_mut().unwrap() ^= 1;
    }
    let mut refusals = 0..3;
    state.rule = Some(Box::new(move |request| {
        (request.line.contains(".backup") && refusals.next().is_some()).then_some(Fault::Refuse(503, "SlowDown"))
    }));
    drop(state);
    let (_, report) = with_store(restore("patient"), &store.url).exit(0);
    assert!(!report.contains("Warning"), "{report}");
    assert_eq!(Server::start(&["--data", &dir.text("patient")]).get("/kv/b/k", None).json(), "chosen");

    // An address at which no store has answered is not waited for, however long the setting allows.
    let unanswered = with_store(restore("refused"), &format!("http://{}", free_address()));
    unanswered.env("VIVARIUM_BACKUP_RETRY_MS", "86400000").fail(3, "did not send a complete response");
}
