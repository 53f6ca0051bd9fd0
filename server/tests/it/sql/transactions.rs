//! Blocks, conflicts, savepoints, and the server's own retries.

use super::client::{Client, statement};
use super::fixture::{ACCOUNTS, SqlServer, sql_address};
use crate::harness::cluster::{Cluster, Deployment};
use std::collections::BTreeSet;
use std::thread::scope;

const BALANCES: &str = "SELECT balance FROM accounts ORDER BY id";

#[test]
fn a_block_reads_one_snapshot_and_its_own_writes() {
    let server = SqlServer::start();
    let (mut one, mut other) = (server.session(ACCOUNTS), server.session(""));
    assert_eq!(
        one.rows("BEGIN; UPDATE accounts SET balance = 1 WHERE id = 1; SELECT sum(balance) FROM accounts"),
        "201"
    );
    assert_eq!(other.rows(BALANCES), "100 100 100");
    other.run("INSERT INTO accounts VALUES (4, 4)");
    assert_eq!(one.rows(BALANCES), "1 100 100");
    // Its sum missed the new row.
    let commit = one.query("COMMIT");
    assert_eq!((commit.code().as_str(), commit.status().as_str()), ("40001", "I"));
    assert_eq!(one.rows(BALANCES), "100 100 100 4");

    one.run("BEGIN; UPDATE accounts SET balance = 1 WHERE id = 1");
    other.run("UPDATE accounts SET balance = 2 WHERE id = 2");
    assert_eq!(one.run("COMMIT"), "COMMIT", "writes of different rows do not conflict");
    one.run("BEGIN; DELETE FROM accounts");
    drop(one);
    assert_eq!(other.rows(BALANCES), "1 2 100 4");
}

#[test]
fn write_skew_aborts_the_second_commit() {
    let server = SqlServer::start();
    let mut sessions = [server.session(ACCOUNTS), server.session("")];
    for (session, id) in sessions.iter_mut().zip([1, 2]) {
        session.run("BEGIN ISOLATION LEVEL READ COMMITTED");
        assert_eq!(session.rows("SELECT sum(balance) FROM accounts WHERE id IN (1, 2)"), "200");
        session.run(&format!("UPDATE accounts SET balance = 0 WHERE id = {id}"));
    }
    assert_eq!(sessions.each_mut().map(|session| session.query("COMMIT").code()), ["", "40001"]);
    assert_eq!(sessions[1].rows(BALANCES), "0 100 100");
}

/// Moves money in blocks that compute the balances in the client, and checks the sum after each.
fn transfer(mut session: Client, worker: usize) {
    let mut committed = 0;
    while committed < 10 {
        let (from, to) = ((worker + committed) % 3 + 1, (worker + committed + 1) % 3 + 1);
        session.run("BEGIN");
        let mut code = String::new();
        for (id, change) in [(from, -1), (to, 1)] {
            let read = session.query(&format!("SELECT balance FROM accounts WHERE id = {id}"));
            code = read.rows().parse::<i32>().map_or(read.code(), |balance| {
                session.query(&format!("UPDATE accounts SET balance = {} WHERE id = {id}", balance + change)).code()
            });
            if !code.is_empty() {
                break;
            }
        }
        code += &session.query("COMMIT").code();
        assert!(["", "40001", "40P01"].contains(&code.as_str()), "{code}");
        committed += usize::from(code.is_empty());
        assert_eq!(session.rows("SELECT sum(balance) FROM accounts"), "300");
    }
}

#[test]
fn concurrent_transfers_through_three_nodes_keep_their_sum() {
    let mut deployment = Deployment::new(3, "type Note @collection { id: ID! text: String }");
    deployment.arguments.extend(["--sql-listen", "127.0.0.1:0"].map(str::to_owned));
    let cluster = Cluster::bootstrap(deployment);
    let connect = |node| Client::without_key(&cluster.with(node, sql_address));
    let mut sessions = [1, 2, 3].map(connect);
    sessions[0].run(ACCOUNTS);
    scope(|scope| {
        for (worker, session) in sessions.into_iter().enumerate() {
            scope.spawn(move || transfer(session, worker));
        }
    });
    let balances = cluster.with(1, |server| server.data("{ accounts { nodes { balance } } }", serde_json::json!({})));
    assert_eq!(balances["accounts"]["nodes"], serde_json::json!(vec![serde_json::json!({ "balance": 100 }); 3]));
}

#[test]
#[ignore = "make long"]
fn long_an_idle_block_does_not_keep_its_node_from_installing_a_checkpoint() {
    let mut deployment = Deployment::new(3, "type Note @collection { id: ID! text: String }");
    // Only the checkpoint may end the block, however long the inserts take.
    let settings = "storage = { segment_bytes = 8192, log_segments_kept = 0 }\nsql.idle_in_transaction_ms_max = 600000";
    let config = deployment.test_dir.write("config.toml", settings);
    deployment.arguments.extend(["--sql-listen", "127.0.0.1:0", "--config", &config].map(str::to_owned));
    let cluster = Cluster::bootstrap(deployment);
    // The founder retains its log for the nodes that have just joined, so another one has to lead.
    let behind = 1;
    let addresses = [1, 2, 3].map(|node| cluster.with(node, sql_address));
    let connect = |node: usize| Client::without_key(&addresses[node - 1]);
    let mut idle = connect(behind);
    idle.run("BEGIN; SELECT count(*) FROM notes");
    cluster.pause(behind);
    let mut writer = connect(cluster.leader(&[2, 3]));
    // More than Raft has in flight, so the leader purges entries that it never sent.
    for _ in 0..1_000 {
        writer.run("INSERT INTO notes (text) VALUES (repeat('x', 20000))");
    }
    cluster.resume(behind);
    assert_eq!(idle.answer().code(), "40001");
    cluster.ready(behind);
    cluster.caught_up(behind, cluster.leader(&[1, 2, 3]));
    assert_eq!(connect(behind).rows("SELECT count(*) FROM notes"), "1000");
}

#[test]
fn statements_outside_a_block_are_retried_and_answered_once() {
    const INCREMENT: &str = "UPDATE accounts SET balance = balance + 1 WHERE id = 1 RETURNING balance";
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    let increment = |worker: usize| {
        let mut session = server.session("");
        // The pause keeps each transaction open while the others commit.
        let mut once = || match worker % 2 {
            0 => (session.query(&format!("{INCREMENT}; SELECT pg_sleep(0.01)")), "TDCTDCZ"),
            _ => (session.extended(&[statement(INCREMENT, &[]), statement("SELECT pg_sleep(0.01)", &[])]), "12DC12DCZ"),
        };
        let seen = |_| {
            let (answer, kinds) = once();
            assert_eq!(answer.kinds(), kinds, "{}", answer.code());
            answer.rows().trim().parse::<u32>().unwrap()
        };
        (0..10).map(seen).collect::<Vec<_>>()
    };
    let seen: BTreeSet<u32> = scope(|scope| {
        [0, 1, 2, 3]
            .map(|worker| scope.spawn(move || increment(worker)))
            .into_iter()
            .flat_map(|each| each.join().unwrap())
            .collect()
    });
    assert_eq!(seen, (101..=140).collect());
    assert_eq!(session.rows(BALANCES), "140 100 100");
}

#[test]
fn a_conflict_after_rows_were_sent_is_the_clients_to_retry() {
    let server = SqlServer::start();
    let (mut one, mut other) = (server.session(ACCOUNTS), server.session(""));
    let increment = statement("UPDATE accounts SET balance = balance + 1 WHERE id = 1 RETURNING balance", &[]);
    one.send_raw(&[increment, super::client::message(b'H', &[])].concat());
    assert_eq!([(); 4].map(|()| one.receive().unwrap().0), *b"12DC");
    other.run("UPDATE accounts SET balance = 7 WHERE id = 1");
    let answer = one.extended(&[]);
    assert_eq!((answer.kinds().as_str(), answer.code().as_str()), ("EZ", "40001"));
    assert_eq!(one.rows(BALANCES), "7 100 100");
}

#[test]
fn savepoints_undo_writes_and_settings_and_revive_a_failed_block() {
    let server = SqlServer::start();
    let (mut session, mut other) = (server.session(ACCOUNTS), server.session(""));
    session.fails("SAVEPOINT outside", "25P01");
    session.run(
        "BEGIN; SAVEPOINT first; DELETE FROM accounts; ROLLBACK TO first; UPDATE accounts SET balance = 1 WHERE id = 1",
    );
    session.run("SAVEPOINT a; SET application_name = 'inner'; UPDATE accounts SET balance = 2; SAVEPOINT b");
    session.fails("INSERT INTO accounts VALUES (4, 4), (1, 1)", "23505");
    assert_eq!(session.query("SELECT 1").status(), "E");
    session.fails("RELEASE b", "25P02");
    assert_eq!(session.rows(&format!("ROLLBACK TO b; {BALANCES}")), "2 2 2");
    assert_eq!(session.rows(&format!("ROLLBACK TO a; SHOW application_name; {BALANCES}")), " 1 100 100");
    session.fails("ROLLBACK TO b", "3B001");
    session.run("ROLLBACK TO a; INSERT INTO accounts VALUES (4, 5); RELEASE a; COMMIT");
    assert_eq!(other.rows(BALANCES), "1 100 100 5");

    session.run("BEGIN; SAVEPOINT a; SELECT balance FROM accounts WHERE id = 2; ROLLBACK TO a; DELETE FROM accounts WHERE id = 4");
    other.run("UPDATE accounts SET balance = 0 WHERE id = 2");
    session.fails("COMMIT", "40001");
}

#[test]
fn an_error_rolls_back_the_whole_text_or_block() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    session.fails("DELETE FROM accounts WHERE id = 1; UPDATE accounts SET balance = -1; DELETE FROM accounts", "23514");
    session.fails("BEGIN; DELETE FROM accounts; SELECT 1 / 0", "22012");
    assert_eq!(session.run("COMMIT"), "ROLLBACK");
    session.fails("BEGIN READ ONLY; DELETE FROM accounts", "25006");
    session.run("ROLLBACK; SET default_transaction_read_only = on");
    session.fails("DROP TABLE accounts", "25006");
    assert_eq!(session.rows(BALANCES), "100 100 100");
}

#[test]
fn a_cursor_keeps_the_rows_of_its_moment() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    session.fails("DECLARE c CURSOR FOR SELECT 1", "25P01");
    session.run("INSERT INTO accounts SELECT n, 1 FROM generate_series(4, 300) n");
    session.run("BEGIN; DECLARE c CURSOR FOR SELECT id FROM accounts ORDER BY id");
    session.run("DECLARE held CURSOR WITH HOLD FOR SELECT id FROM accounts ORDER BY id DESC");
    assert_eq!(session.rows("FETCH 2 FROM c; FETCH NEXT FROM c"), "1 2 3");
    session.run("DELETE FROM accounts");
    assert_eq!(session.run("FETCH ALL FROM c"), "FETCH 297");
    session.run("COMMIT");
    session.fails("FETCH 1 FROM c", "34000");
    assert_eq!(session.rows("FETCH FORWARD 2 FROM held; CLOSE held"), "300 299");
}

#[test]
fn two_takers_get_different_jobs_and_both_commit() {
    let server = SqlServer::start();
    let mut first = server.session("CREATE TABLE jobs (id int PRIMARY KEY); INSERT INTO jobs VALUES (1), (2)");
    let mut second = server.session("SELECT id FROM jobs FOR SHARE NOWAIT");
    let take =
        "DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id";
    assert_eq!([&mut first, &mut second].map(|taker| taker.rows(&format!("BEGIN; {take}"))), ["1", "2"]);
    first.run("COMMIT");
    second.run("COMMIT");
    assert_eq!(first.rows(take), "");
}
