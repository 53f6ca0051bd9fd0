//! What a scheduled backup uses: a key that can do nothing else, `--keep`, and the metrics.

use super::continuous::Follower;
use crate::app::first_key;
use crate::harness::cluster::until;
use crate::harness::files;
use crate::instance::{NOTES, cli, column};
use crate::live::clients::Socket;
use crate::sql::fixture::SqlServer;
use serde_json::json;

#[test]
fn a_backup_key_keeps_a_series_of_backups_and_can_do_nothing_else() {
    let server = SqlServer::with(NOTES, "");
    let (dir, admin) = (&server.dir, first_key(&server));
    let run = |key: &str, line: &str| cli(dir, line).env("VIVARIUM_URL", &server.url).key(key);
    let metric = |name: &str| -> f64 {
        server.get("/metrics", Some(&admin)).metric(&format!("vivarium_backup_{name}_seconds")).unwrap()
    };
    run(&admin, "database create blog").succeed();
    let (key, created) = run(&admin, "key create nightly --role @backup").exit(0);
    assert!(created.contains("expires: never"), "{created}");
    let blog_key = run(&admin, "key create nightly --role @backup --database blog").succeed();

    let gets = "/graphql?query=%7B__typename%7D /schema.graphql /openapi.json /rest/notes /kv/b/k /collections /db \
                /auth/session /metrics /admin/export?collection=Note /db/blog/schema.graphql";
    for path in gets.split(' ') {
        assert_eq!(server.get(path, Some(&key)).status, 403, "{path}");
    }
    for path in ["/graphql", "/admin/graphql", "/admin/import", "/admin/import/file", "/auth/sign-up", "/auth/mail"] {
        let reply = server.post(path, Some(&key), &json!({ "query": "{ __typename }" }));
        assert!(reply.status == 403 && reply.text().contains("nothing but `vivarium backup`"), "{path}");
    }
    let init = json!({ "authorization": format!("Bearer {key}") });
    assert_eq!(Socket::connect(&server).init(init).close_code(), 4403);
    assert_eq!(server.sign_in("nightly", "main", &key).err().unwrap(), "42501");

    std::fs::create_dir(dir.path("series")).unwrap();
    let old = ["20200101T000000Z.backup", "20200102T000000Z.backup.age", "20200103T000000Z.backup.unfinished"];
    for name in old.into_iter().chain(["mine.backup"]) {
        dir.write(&format!("series/vivarium-{name}"), "");
    }
    let names = || {
        let mut paths = files(&dir.path("series"));
        paths.sort();
        Vec::from_iter(paths.iter().map(|path| path.file_name().unwrap().to_str().unwrap().to_owned()))
    };
    run(&blog_key, "backup --out series --keep 1").fail(4, "--database");
    let main_key = run(&admin, "key create nightly --role @backup --database main").succeed();
    run(&main_key, "backup --out series --keep 1").fail(4, "add --database main");
    dir.write("series/vivarium-blog--20200101T000000Z.backup", "");
    run(&blog_key, "backup --out series --keep 1 --database blog").succeed();
    std::fs::remove_file(dir.path("series/vivarium-blog--20200101T000000Z.backup")).expect("it is of `blog-`");
    assert_eq!((names().len(), metric("last_success_timestamp")), (4, 0.0), "{:?}", names());
    run(&key, "backup --out series --keep 0").fail(2, "at least 1");
    assert!(run(&key, "backup --out series --keep 2").exit(0).1.ends_with("Kept 2 backups, and deleted 1."));
    let [older, newest, blog, mine] = <[String; 4]>::try_from(names()).unwrap();
    assert!(older.ends_with(old[1]) && blog.starts_with("vivarium-blog-") && mine == "vivarium-mine.backup");
    let keys = |name: &str| column(&cli(dir, &format!("backup verify series/{name}")).json()["keys"], "name").len();
    assert_eq!((keys(&newest), keys(&blog)), (5, 1));
    assert!(metric("last_success_timestamp") > 0.0 && metric("follow_lag").is_nan());

    // Backups of this second and the next are not replaced.
    std::fs::create_dir(dir.path("busy")).unwrap();
    let now = jiff::Timestamp::now();
    for time in [now, now + std::time::Duration::from_secs(1)] {
        dir.write(&format!("busy/vivarium-{}.backup", time.strftime("%Y%m%dT%H%M%SZ")), "");
    }
    assert!(run(&key, "backup --out busy --keep 9").exit(0).1.ends_with("Kept 3 backups, and deleted 0."));

    dir.write("key", &key);
    let mut follower = Follower::start(dir, &server.url, "--key-file key");
    follower.await_message("Appending");
    let lag = until("it follows", || Some(metric("follow_lag")).filter(|lag| !lag.is_nan()));
    drop(follower);
    until("the lag grows", || (metric("follow_lag") > lag).then_some(()));
}
