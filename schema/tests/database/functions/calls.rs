//! Functions that clients call.

use super::fixture::*;
use crate::fixtures::server::{json, request};
use crate::live::fixture::{subscribe_as, with_claims};
use serde_json::json;
use vivarium_schema::Request;

const CREATE: &str = "const create = (name, count = 0) => tx.admin(`mutation ($name: String!, $count: Int!) {
    createNote(data: { name: $name, count: $count }) { note { id } } }`, { name, count }).then((data) => data.createNote.note);";

#[test]
fn arguments_arrive_in_the_form_that_the_api_shows() {
    run(async {
        let host = open().await;
        let query = r#"query ($item: ItemInput!) { echo(items: [{ name: "a", price: 1.50, mood: BAD }, $item], at: "2026-01-01T01:00:00+01:00") }"#;
        let echoed = host
            .main
            .execute(request(query, json!({ "item": { "name": "b", "count": 2, "price": null } })).into(), &public());
        let items = json!([{ "name": "a", "count": 1, "price": "1.50", "mood": "BAD" }, { "name": "b", "count": 2, "price": null }]);
        assert_eq!(
            json(&echoed.await)["data"]["echo"],
            json!({ "items": items, "at": "2026-01-01T00:00:00Z", "path": "p" })
        );
        let wrong = ask(&host.main, &public(), r#"{ echo(items: { name: "a", price: "cheap" }) }"#).await;
        assert_eq!(assert_error(&wrong, "BAD_USER_INPUT", "Decimal")["inputPath"], json!(["items", 0, "price"]));
    });
}

#[test]
fn a_function_is_in_the_api_of_its_roles_alone() {
    run(async {
        let host = open().await;
        assert_error(&ask(&host.main, &public(), "mutation { staff }").await, "GRAPHQL_VALIDATION_FAILED", "staff");
        assert!(!host.main.api_for(&public()).await.unwrap().0.contains("staff"));
        assert!(host.main.api_for(&role("staff")).await.unwrap().0.contains("staff: Int!"));
        let ann = user(&host.main, "ann", "a").await;
        let code = "return [tx.user.roles, tx.user.id === (await tx.run('{ me { id } }')).me.id, (await tx.admin('{ me { name } }')).me]";
        assert_eq!(values(&call(&host.main, &ann, code).await), "public user true ann");
        assert_eq!(result(&host.main, "return tx.user").await, "null");
    });
}

#[test]
fn a_result_is_read_under_the_callers_rules() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let mutate = async |name: &str, code: &str, selection: &str| {
            ask(db, &public(), &format!("mutation {{ {} {selection} }}", field(name, &format!("{CREATE} {code}"))))
                .await
        };
        assert_eq!(values(&mutate("one", "return create('a', 1)", "{ name count }").await), "a 1");
        let list = "const [b, c] = [await create('b'), await create('c')]; return [c.id, null, b, c]";
        assert_eq!(values(&mutate("several", list, "{ name }").await), "c null b c");
        assert_error(&mutate("one", "return create('hidden', 100)", "{ name }").await, "FORBIDDEN", "Note");
        for wrong in ["return 1", "return 'x'", "return", "await create('d'); return [1]"] {
            assert_error(&mutate("one", wrong, "{ name }").await, "FUNCTION_FAILED", "The function failed");
        }
        assert_eq!(notes(db).await, "a 1 b 0 c 0");
        let code = "return { total: 2.5, moods: ['GOOD'], first: (await tx.run('{ note_: notes { nodes { id } } }')).note_.nodes[0], more: 1 }";
        let summary = format!("{{ {} {{ total moods first {{ name }} }} }}", field("summary", code));
        assert_eq!(values(&ask(db, &public(), &summary).await), "2.5 GOOD a");
        let misfit = ask(
            db,
            &Session::admin(),
            &format!("{{ {} {{ total }} }}", field("summary", "return { total: 1, moods: ['SAD'] }")),
        )
        .await;
        assert_error(&misfit, "FUNCTION_FAILED", "the result.moods[0] does not fit");
    });
}

#[test]
fn a_client_sees_only_the_errors_that_are_meant_for_it() {
    run(async {
        let host = open().await;
        let db = &host.main;
        create(db, "Note", "secret", "count: 100").await;
        let cases = [
            ("try { tx.fail('EMPTY', 'Add an item.') } catch {} return 1", "REJECTED", "Add an item."),
            ("tx.fail('LONG', 'é'.repeat(5000))", "REJECTED", "éé"),
            ("await create('a', -1)", "CHECK_VIOLATION", "Sold out."),
            ("await create('secret')", "FUNCTION_FAILED", "See the server log for request test."),
            (
                "await tx.run('mutation { createNote(data: { name: \"a\", count: 100 }) { __typename } }')",
                "FORBIDDEN",
                "",
            ),
            ("await tx.run('{ logs { totalCount } }')", "FORBIDDEN", "No access rule"),
            (
                "new Date().toLocaleString('de', { timeZone: 'Europe/Nowhere' })",
                "FUNCTION_FAILED",
                "The function failed.",
            ),
            ("throw new Error('secret')", "FUNCTION_FAILED", "The function failed."),
            ("try { tx.fail() } catch {}", "FUNCTION_FAILED", "The function failed."),
        ];
        for (code, error, words) in cases {
            let response =
                call(db, &public(), &format!("{CREATE} await create('b'); console.log('secret'); {code}")).await;
            assert_error(&response, error, words);
            assert_eq!(response["errors"][0]["path"], json!(["write"]));
            assert!(!response.to_string().contains("secret"), "{response}");
        }
        assert_eq!(notes(db).await, "secret 100");
    });
}

#[test]
fn the_cause_of_a_violation_names_only_the_fields_of_the_callers_api() {
    const TEAMS: &str = r#"
        type Team @collection @access(to: [READ], role: "public") @unique(fields: ["city", "secretRank"])
          @check(expr: { or: [{ size: { lt: 50 } }, { secretRank: { gt: 1 } }] }) {
          id: ID! slug: String! @unique city: String size: Int! @default(value: 1) @check(expr: { gt: 0 })
          secretRank: Int! @default(value: 0) @access(to: [READ], role: "staff")
          fee: Decimal @precision(digits: 3, scale: 2) @default(value: "1") tag: String @column(type: "varchar(2)")
          secretFee: Decimal @precision(digits: 3, scale: 2) @access(to: [READ], role: "staff")
          secretPrize: Prize @access(to: [READ], role: "staff")
        }
        type Prize { fee: Decimal @precision(digits: 3, scale: 2) }
        type Pass @collection { id: ID! secretCode: String! @unique secretTeam: Team! }"#;
    run(async {
        let host = open_with(TEAMS, "").await;
        let db = &host.main;
        let team = r#"secretTeam: { create: { slug: "taken", city: "Bern" } }"#;
        write(db, &format!(r#"createPass(data: {{ secretCode: "taken", {team} }})"#)).await;
        let admin = |field: &str| format!("await tx.admin('mutation {{ {field} {{ __typename }} }}')");
        let taken = admin(r#"createTeam(data: { slug: "taken" })"#);
        let long_slug = format!(r#"createTeam(data: {{ slug: "{}" }})"#, "a".repeat(5_000));
        for (field, code, fields) in [
            (r#"createTeam(data: { slug: "taken" })"#, "UNIQUE_VIOLATION", &["slug"][..]),
            (r#"createTeam(data: { slug: "b", city: "Bern" })"#, "UNIQUE_VIOLATION", &["city"]),
            (r#"createTeam(data: { slug: "b", size: 0 })"#, "CHECK_VIOLATION", &["size"]),
            (r#"createTeam(data: { slug: "b", size: 50 })"#, "CHECK_VIOLATION", &[]),
            (
                r#"createPass(data: { secretCode: "taken", secretTeam: { create: { slug: "b" } } })"#,
                "UNIQUE_VIOLATION",
                &[],
            ),
            (r#"deleteTeam(by: { slug: "taken" })"#, "REFERENCE_VIOLATION", &[]),
            (r#"createTeam(data: { slug: "b", tag: "long" })"#, "CHECK_VIOLATION", &["tag"]),
            (r#"createTeam(data: { slug: "b", fee: "1.234", secretFee: "10" })"#, "BAD_USER_INPUT", &["fee"]),
            (r#"createTeam(data: { slug: "b", secretPrize: { fee: "1.234" } })"#, "BAD_USER_INPUT", &[]),
            (r#"updateTeam(by: { slug: "taken" }, increment: { fee: "9" })"#, "BAD_USER_INPUT", &["fee"]),
            (r#"updateTeam(by: { slug: "taken" }, data: { size: null })"#, "BAD_USER_INPUT", &["size"]),
            (long_slug.as_str(), "BAD_USER_INPUT", &["slug"]),
        ] {
            let response = call(db, &public(), &admin(field)).await;
            let extensions = assert_error(&response, "FUNCTION_FAILED", "See the server log");
            assert_eq!(extensions["cause"], json!({ "code": code, "fields": fields }), "{field}");
            let text = response.to_string();
            assert!(["taken", "Bern", "secret", "Pass", "1.234"].iter().all(|hidden| !text.contains(hidden)), "{text}");
        }
        // An error that the function has caught, or that is no violation, is no cause.
        for code in [
            format!("try {{ {taken} }} catch {{}} throw new Error()"),
            admin(r#"deleteTeam(by: { slug: "b" })"#),
            admin("deleteTeams(where: {})"),
        ] {
            assert!(assert_error(&call(db, &public(), &code).await, "FUNCTION_FAILED", "")["cause"].is_null());
        }
    });
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_cause_is_detected() {
    let test = "functions::calls::the_cause_of_a_violation_names_only_the_fields_of_the_callers_api";
    vivarium_storage::runtime::mutation_testing::assert_killed("cause-names-hidden-fields", test);
}

#[test]
fn admins_and_the_log_get_the_stack_and_the_console() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let failed = ask(db, &Session::admin(), "mutation { staff }").await;
        assert_eq!(assert_error(&failed, "FUNCTION_FAILED", "TypeError")["stack"], json!(["at staff (app.js:12:10)"]));
        assert_eq!(db.function_log().pop().unwrap().stack, ["at staff (app.js:12:10)"]);
        let logs = call(db, &Session::admin(), "for (let n = 0; n < 500; n++) console.log('n', { n })").await;
        assert_eq!(logs["extensions"]["logs"][0], r#"n {"n":0}"#);
        assert_eq!(logs["extensions"]["logs"].as_array().unwrap().len(), 101);
        let rejected = call(db, &Session::admin(), "console.warn('before'); tx.fail('NO')").await;
        assert_eq!(assert_error(&rejected, "REJECTED", "NO")["logs"], json!(["before"]));

        let fallback = r#"Functions do not support the locale "de-LU" here, so "de" is used."#;
        let code = "for (const tag of ['de-LU', 'de-LU', 'de', ['ko', 'en']]) new Date(0).toLocaleDateString(tag)";
        for _ in 0..2 {
            assert_eq!(call(db, &Session::admin(), code).await["extensions"]["logs"], json!([fallback]));
        }
        assert_eq!(db.function_log().iter().filter(|line| line.text == fallback).count(), 1);
    });
}

#[test]
fn a_caught_failure_undoes_only_its_operation() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let code = format!(
            "{CREATE} await create('a');
            const two = 'mutation {{ createNotes(data: [{{ name: \"b\" }}, {{ name: \"a\" }}]) {{ affectedCount }} }}';
            const code = await tx.admin(two).catch((error) => error.code);
            await create('c');
            return [code, (await tx.run('{{ notes {{ totalCount }} }}')).notes.totalCount]"
        );
        assert_eq!(result(db, &code).await, "UNIQUE_VIOLATION 2");
        assert_eq!(notes(db).await, "a 0 c 0");
        assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
    });
}

#[test]
fn a_function_shares_its_transaction_with_the_other_root_fields() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let count = field("write", "return (await tx.run('{ notes { totalCount } }')).notes.totalCount");
        let create =
            |alias: &str, name: &str| format!(r#"{alias}: createNote(data: {{ name: "{name}" }}) {{ __typename }}"#);
        let both = ask(db, &public(), &format!("mutation {{ {} {count} }}", create("one", "a"))).await;
        assert_eq!(both["data"]["write"], 1);
        let open_key =
            ask(db, &public(), &format!("mutation {{ {} {} {count} }}", create("one", "b"), create("two", "b"))).await;
        assert_error(&open_key, "UNIQUE_VIOLATION", "");
        let in_payload =
            format!(r#"mutation {{ createNote(data: {{ name: "c" }}) {{ query {{ {} }} }} }}"#, field("read", ""));
        assert_error(&ask(db, &public(), &in_payload).await, "GRAPHQL_VALIDATION_FAILED", "in a payload");
        assert_eq!(notes(db).await, "a 0");
    });
}

#[test]
fn what_has_no_meaning_inside_a_transaction_fails_the_call() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let misuses = [
            ("subscription { notes { totalCount } }", "cannot subscribe"),
            ("{ echo(items: []) }", "cannot select a function"),
            ("query @consistency(level: STALE) { __typename }", "@consistency"),
            ("query @asOf(version: \"1\") { __typename }", "@asOf"),
            ("mutation @idempotent(key: \"k\") { __typename }", "@idempotent"),
            ("mutation { createNote(data: { name: \"a\" }) { commit { version } } }", "not known yet"),
            ("{ noets { totalCount } }", "noets"),
        ];
        for (document, words) in misuses {
            let code = format!("try {{ await tx.admin({}) }} catch {{}}", json!(document));
            assert_error(&call(db, &Session::admin(), &code).await, "FUNCTION_FAILED", words);
        }
        let in_query = [
            ("Date.now()", "no clock"),
            ("Math.random()", "no random numbers"),
            ("tx.later('echo')", "cannot add a job"),
            ("await log(tx, '')", "cannot write"),
        ];
        for (code, words) in in_query {
            let response =
                ask(db, &Session::admin(), &format!("{{ {} notes {{ totalCount }} }}", field("read", code))).await;
            assert_error(&response, "FUNCTION_FAILED", words);
            assert_eq!(response["data"], json!({ "read": null, "notes": { "totalCount": 0 } }));
        }
        let past = format!("query @asOf(version: \"{}\") {{ {} }}", db.node().status().version, field("read", ""));
        assert_error(&ask(db, &Session::admin(), &past).await, "BAD_USER_INPUT", "@asOf");
    });
}

#[test]
fn concurrent_calls_are_serializable() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let code = format!(
            "{CREATE} const {{ notes }} = await tx.admin('{{ notes {{ totalCount }} }}'); await create(tx.token(), notes.totalCount)"
        );
        let calls = Vec::from_iter(
            (0..8)
                .map(|_| (db.clone(), code.clone()))
                .map(|(db, code)| tokio::spawn(async move { result(&db, &code).await })),
        );
        for call in calls {
            call.await.unwrap();
        }
        assert_eq!(
            values(&ask(db, &public(), "{ notes(orderBy: { count: ASC }) { nodes { count } } }").await),
            "0 1 2 3 4 5 6 7"
        );
    });
}

#[test]
fn no_global_outlives_a_call() {
    run(async {
        let host = open().await;
        let db = &host.main;
        assert_eq!([result(db, "return calls").await, result(db, "return calls").await], ["1", "1"]);
    });
}

#[test]
fn a_repeated_key_runs_nothing() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let mutation = request(
            &format!(
                "mutation {{ {} }}",
                field("write", "await log(tx, 'once'); console.log('ran'); return tx.token()")
            ),
            Json::Null,
        );
        let send = async || {
            json(
                &db.execute(
                    Request { idempotency_key: Some("k".into()), ..mutation.clone() }.into(),
                    &Session::admin(),
                )
                .await,
            )
        };
        let (first, second) = (send().await, send().await);
        assert_eq!(first["data"], second["data"]);
        assert_eq!((&first["extensions"]["logs"], &second["extensions"]["logs"]), (&json!(["ran"]), &Json::Null));
        assert_eq!(logged(db).await, ["once"]);
    });
}

#[test]
fn time_and_chance_come_from_the_runtime() {
    let draw = || {
        run(async {
            let host = open().await;
            let db = &host.main;
            db.node().runtime().skew(1_000 * 86_400_000_000);
            let now: i64 = result(db, "return Date.now() === Date.parse(tx.now) && Date.now()").await.parse().unwrap();
            assert!((now * 1_000).abs_diff(db.node().runtime().now_micros() as i64) < 60_000_000);
            result(db, "return [Math.random(), tx.token()]").await
        })
    };
    assert_eq!(draw(), draw());
}

#[test]
fn a_live_function_follows_its_reads_for_each_user() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let code = "const { note } = await tx.admin('query ($name: String!) { note(by: { name: $name }) { count } }', { name: tx.user.jwt.sub });
            return note?.count ?? 'none'";
        create(db, "Note", "bob", "count: 7").await;
        let [ann, bob] = ["ann", "bob"].map(|name| with_claims(None, json!({ "sub": name })));
        let mut of_ann = subscribe_as(db, &ann, &field("read", code), "none").await;
        let mut of_bob = subscribe_as(db, &bob, &field("read", code), "7").await;
        create(db, "Note", "ann", "count: 1").await;
        update(db, "Note", "bob", "count: 8").await;
        assert_eq!([of_ann.next().await, of_bob.next().await], ["1", "8"]);
    });
}

#[test]
fn operations_that_a_combinator_has_outrun_still_run() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let failing = r#"tx.admin('mutation { deleteNote(by: { name: "none" }) { deletedId } }')"#;
        let chained = "(async () => { await log(tx, 'one'); await log(tx, 'two') })()";
        let all = format!("try {{ await Promise.all([{failing}, {chained}]) }} catch (error) {{ return error.code }}");
        assert_eq!(result(db, &all).await, "NOT_FOUND");
        for name in ["race", "any", "allSettled"] {
            let code = format!("await Promise.{name}([log(tx, '{name}'), {failing}]); return 1");
            assert_eq!(result(db, &code).await, "1");
        }
        let late = "await Promise.race([1, log(tx, 'lost').then(() => tx.fail('LATE'))])";
        assert_error(&call(db, &public(), late).await, "REJECTED", "LATE");
        assert_error(&call(db, &public(), "log(tx, 'lost')").await, "FUNCTION_FAILED", "");
        let mut lines = logged(db).await;
        lines.sort();
        assert_eq!(lines, ["allSettled", "any", "one", "race", "two"]);
    });
}

#[test]
fn a_combinator_excuses_only_what_it_has_outrun() {
    run(async {
        let host = open().await;
        let db = &host.main;
        for before in [
            "await Promise.all([1])",
            "await Promise.race([1, log(tx, 'outrun')])",
            "const slow = log(tx, 'outrun'); await Promise.any([1, slow]); await slow",
        ] {
            let response = call(db, &Session::admin(), &format!("{before}; log(tx, 'forgotten')")).await;
            assert_error(&response, "FUNCTION_FAILED", "await it");
        }
        let chained = "(async () => { for (const text of 'abc') await log(tx, text) })()";
        assert_eq!(
            result(db, &format!("await Promise.race([1, {chained}]); await log(tx, 'own'); return 1")).await,
            "1"
        );
        let mut lines = logged(db).await;
        lines.sort();
        assert_eq!(lines, ["a", "b", "c", "own"]);
    });
}
