//! `pg_stat_activity`, `pg_locks`, and the signals of one session to another.

use super::fixture::SqlServer;
use crate::app::{create_key, data, first_key, query};
use crate::harness::cluster::until;

#[test]
fn the_holder_of_a_lock_is_found_and_ended() {
    let server = SqlServer::start();
    let mut holder = server.session("SET application_name = 'migrate'");
    let pid = holder.rows("SELECT pg_backend_pid()");
    holder.run("BEGIN; SELECT pg_advisory_lock(-2), pg_advisory_xact_lock_shared(3, 4)");
    let (mut waiter, mut operator) = (server.session("SELECT 1"), server.session("SELECT 1"));
    let locks = "SELECT locktype, classid, objid, objsubid, mode, granted FROM pg_locks ORDER BY objid";
    assert_eq!(operator.rows(locks), "advisory|3|4|2|ShareLock|t advisory|4294967295|4294967294|1|ExclusiveLock|t");
    let holders = "SELECT DISTINCT pid, application_name, state, query, xact_start > backend_start
        FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE granted";
    let shown = "migrate|idle in transaction|SELECT pg_advisory_lock(-?), pg_advisory_xact_lock_shared(?, ?)|t";
    until("the holder is idle", || (operator.rows(holders) == format!("{pid}|{shown}")).then_some(()));

    let waiters = "FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE NOT granted AND wait_event = 'advisory'";
    waiter.start("SELECT pg_advisory_lock(-2)");
    let cancel = format!("SELECT pg_cancel_backend(pid) {waiters}");
    until("the waiter is listed", || (operator.rows(&cancel) == "t").then_some(()));
    assert_eq!(waiter.answer().code(), "57014");
    assert_eq!(operator.rows(&format!("SELECT count(*) {waiters}")), "0");

    assert_eq!(operator.rows(&format!("SELECT pg_terminate_backend({pid}), pg_terminate_backend(0)")), "t|f");
    assert_eq!(holder.answer().code(), "57P01");
    waiter.run("SELECT pg_advisory_lock(-2)");
    operator.fails("SELECT pg_cancel_backend(pg_backend_pid())", "57014");
}

#[test]
fn a_session_sees_and_signals_only_those_of_its_key_unless_it_is_an_admins() {
    let server = SqlServer::start();
    let root = first_key(&server);
    data(&server.post("/admin/graphql", Some(&root), &query(r#"mutation { createDatabase(name: "other") { name } }"#)));
    let pair = |name: &str, role: &str, database: &str| {
        let arguments = format!(r#"name: "{name}", roles: ["{role}"]"#);
        let token = create_key(&server, &format!("/db/{database}"), Some(&root), &arguments);
        [(); 2].map(|()| server.sign_in(name, database, &token).unwrap())
    };
    let ([mut app, mut twin], [mut site, mut stranger]) =
        (pair("app", "staff", "main"), pair("site", "public", "main"));
    let ([mut owner, _], [mut tenant, _]) = (pair("owner", "admin", "main"), pair("app2", "admin", "other"));
    let users = "SELECT usename FROM pg_stat_activity WHERE usename IN ('app', 'site') ORDER BY 1";
    let [end_twin, end_stranger] = [&mut twin, &mut stranger]
        .map(|each| format!("SELECT pg_terminate_backend({})", each.rows("SELECT pg_backend_pid()")));
    let seen = [&mut app, &mut site, &mut owner, &mut tenant].map(|each| each.rows(users));
    assert_eq!(seen, ["app app", "site", "app app site site", ""]);

    app.fails(&end_stranger, "42501");
    site.fails(&end_stranger, "42501");
    assert_eq!(tenant.rows(&end_stranger), "f");
    assert_eq!([app.rows(&end_twin), owner.rows(&end_stranger)], ["t", "t"]);
    assert_eq!([twin.answer().code(), stranger.answer().code()], ["57P01", "57P01"]);
}
