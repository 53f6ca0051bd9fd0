//! Columns beyond the cache, as an operator meets them: their folder, their metrics, and the commands that empty it.

use crate::harness::cluster::until;
use crate::harness::disk::SmallDisk;
use crate::harness::{TestDir, files, succeed};
use crate::sql::fixture::SqlServer;
use serde_json::json;

const SCHEMA: &str = "type Note @collection { id: ID! n: Int! text: String }";
const CONFIG: &str = "[storage]\nsegment_bytes = 1048576\ncache_bytes = 262144\n";
const FILL: &str = "INSERT INTO notes (n, text) SELECT n, rpad('<' || n || '>', 500) FROM generate_series(1, 200) n";
const BYTES: &str = "vivarium_node_column_file_bytes";

fn scan(server: &SqlServer) -> u64 {
    let query = r#"{ notes(where: { text: { contains: "0>" } }) { aggregate { n { count } } } }"#;
    server.data(query, json!({}))["notes"]["aggregate"]["n"]["count"].as_u64().unwrap()
}

fn has_files(server: &SqlServer) -> bool {
    let folder = server.dir.path("data/store.columns");
    folder.exists() && !files(&folder).is_empty()
}

#[test]
fn scans_read_files_until_a_command_or_the_reserve_deletes_them() {
    let server = SqlServer::with(SCHEMA, CONFIG);
    server.session(FILL);
    assert_eq!([scan(&server), scan(&server)], [20, 20]);
    assert!(server.metric(BYTES) > 0.0 && server.metric("vivarium_node_column_file_reads_total") > 0.0);
    succeed(&["compact", "--scrub", "--url", &server.url]);
    assert!(!has_files(&server) && server.metric(BYTES) == 0.0);

    assert!(scan(&server) == 20 && has_files(&server));
    let reserve = 2 * server.metric("vivarium_disk_free_bytes") as u64;
    let SqlServer { server, dir, .. } = server;
    server.kill();
    let server = SqlServer::start_in(dir, SCHEMA, &format!("{CONFIG}reserve_bytes = {reserve}"), &[]);
    assert!(scan(&server) == 20 && !has_files(&server));
}

#[test]
fn a_dropped_collection_and_a_purged_database_leave_no_file() {
    let server = SqlServer::with(SCHEMA, CONFIG);
    let mut session = server.session(FILL);
    assert!(scan(&server) == 20 && has_files(&server));
    session.run("DROP TABLE notes");
    until("the files of the collection are deleted", || (!has_files(&server)).then_some(()));

    let database = |verb| succeed(&["database", verb, "other", "--url", &server.url]);
    database("create");
    let mut other = server.sign_in("someone", "other", "").unwrap();
    for statement in
        ["CREATE TABLE notes (n int, text text)", FILL, "SELECT count(*) FROM notes WHERE text LIKE '%0>%'"]
    {
        other.run(statement);
    }
    assert!(has_files(&server));
    database("drop");
    database("purge");
    until("the files of the database are deleted", || (!has_files(&server)).then_some(()));
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_files_give_way_while_the_disk_is_full() {
    let dir = TestDir::new();
    let disk = SmallDisk::mount(&dir.path("disk"), "48m");
    std::fs::create_dir(dir.path("disk/data")).unwrap();
    std::os::unix::fs::symlink(dir.path("disk/data"), dir.path("data")).unwrap();
    let server = SqlServer::start_in(dir, SCHEMA, CONFIG, &[]);
    server.session(FILL);
    assert!(scan(&server) == 20 && has_files(&server));
    disk.fill_up_to(16 << 20);
    until("the node is below its reserve", || (server.metric("vivarium_disk_full_nodes") == 1.0).then_some(()));
    assert!(scan(&server) == 20 && server.metric(BYTES) == 0.0);
    until("the files are deleted", || (!has_files(&server)).then_some(()));
    disk.empty();
    until("files are written again", || (scan(&server) == 20 && has_files(&server)).then_some(()));
    // The folder cannot be deleted while the disk is mounted in it.
    drop(disk);
}
