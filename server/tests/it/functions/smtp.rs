//! Mail servers as destinations. `server/tests/mail/` has the tests with real ones.

use super::mail_server::{MailServer, Security};
use crate::app::{ADA, App, UNLIMITED, data, refused, token};
use crate::harness::cluster::until;
use crate::harness::{TestDir, stored_bytes};
use crate::instance::{Invocation, cli};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const SCHEMA: &str = r#"
type User @collection @account(login: "email", verified: "verifiedAt", methods: [CODE], mail: "sendMail")
  @access(to: [CREATE], role: "user") { id: ID! email: Email! @unique verifiedAt: DateTime @access(to: [READ]) }
type Mutation {
  send(options: String!): Boolean @function(role: "public")
  fetch(options: String!): String @action(role: "public")
}"#;
const MODULE: &str = r#"
export function sendMail({ to, code }, tx) {
  tx.send('mail', { json: { from: 'hello@example.com', to, subject: 'Your code', text: `Enter ${code}` } });
}
export function send({ options }, tx) {
  tx.send('mail', JSON.parse(options));
  return true;
}
export async function fetch({ options }, ctx) {
  const response = await ctx.fetch('mail', JSON.parse(options));
  return `${response.status} ${await response.text()}`;
}"#;

/// A server whose destination `mail` has these settings.
fn start(settings: &str) -> App {
    start_in(TestDir::new(), settings)
}

fn start_in(dir: TestDir, settings: &str) -> App {
    let module = dir.write("app.js", MODULE);
    let config = format!("{UNLIMITED}[functions]\nmodule = {module:?}\n[functions.destinations.mail]\n{settings}");
    App::start_in(dir, SCHEMA, &config)
}

fn start_plain() -> (App, MailServer) {
    let server = MailServer::start(Security::None);
    (start(&format!("url = 'smtp://{}'", server.address)), server)
}

fn command(app: &App, line: &str) -> Invocation {
    cli(&app.dir, line).env("VIVARIUM_URL", &app.url).key(&app.admin)
}

/// The options of a valid mail, with these members in its `json`.
fn mail(members: &Value) -> Value {
    let mut json = json!({ "from": "Shop <hello@example.com>", "to": ADA, "subject": "Hello", "text": "Welcome" });
    json.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
    json!({ "json": json })
}

fn call(app: &App, field: &str, options: &Value) -> String {
    let query = format!("mutation ($options: String!) {{ {field}(options: $options) }}");
    let request = json!({ "query": query, "variables": { "options": options.to_string() } });
    data(&app.post("/graphql", None, &request))[field].as_str().unwrap_or_default().to_owned()
}

fn header<'s>(session: &'s str, name: &str) -> &'s str {
    session.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).unwrap()
}

#[test]
fn the_test_mail_goes_through_both_kinds_of_tls_and_never_without_the_one_that_is_required() {
    let tls = MailServer::start(Security::Tls);
    let start_tls = MailServer::start(Security::StartTls);
    let plain = MailServer::start(Security::None);
    let dir = TestDir::new();
    let password = dir.write("password", "marked password\n");
    let settings = |scheme: &str, server: &MailServer, trusted: &MailServer| {
        let address = &server.address;
        let authority = &trusted.authority;
        format!("url = '{scheme}://{address}'\nca_file = {authority:?}\nuser = 'shop'\npassword_file = {password:?}\n")
    };
    let app = start(&format!(
        "{}[functions.destinations.upgraded]\n{}[functions.destinations.stripped]\n{}[functions.destinations.forged]\n{}",
        settings("smtps", &tls, &tls),
        settings("smtp", &start_tls, &start_tls),
        settings("smtp", &plain, &plain),
        settings("smtp", &start_tls, &tls),
    ));
    let test = |options: &str| command(&app, &format!("mail test --from hello@example.com {options}"));

    for (server, options) in [(&tls, "--destination mail"), (&start_tls, "--destination upgraded")] {
        assert!(test(&format!("--to {ADA} {options}")).succeed().contains("SMTP 250: 2.0.0 queued as 7"));
        let session = server.receive();
        assert!(session.contains(&format!("AUTH PLAIN {}\r\n", BASE64_STANDARD.encode("\0shop\0marked password"))));
        assert_eq!(header(&session, "To"), ADA);
    }

    assert!(test("--destination mail").succeed().contains("has accepted the connection"));
    assert!(tls.is_idle());
    test("--destination stripped").fail(4, "use smtps://");
    test(&format!("--to {ADA} --destination stripped")).fail(4, "does not offer STARTTLS");
    test(&format!("--to {ADA} --destination forged")).fail(4, "certificate");
    assert!(plain.is_idle() && start_tls.is_idle());
    test("--to unknown@example.com").fail(4, "SMTP 550: 5.1.1 no such user");
    test(&format!("--to {ADA} --destination other")).fail(4, "set functions.destinations.other");
}

#[test]
fn the_queue_repeats_a_4xx_under_one_message_id_and_gives_up_a_5xx() {
    let (app, server) = start_plain();
    let failed_job = |list: &str| {
        until("an attempt has failed", || {
            let job = app.administer("", &format!("{{ {list} {{ id error }} }}"))["jobs"][0].clone();
            Some((job["id"].as_str()?.to_owned(), job["error"].as_str()?.to_owned()))
        })
    };

    call(&app, "send", &mail(&json!({ "to": "busy@example.com" })));
    let first = server.receive();
    let (id, error) = failed_job("jobs");
    assert_eq!(error, "The response was SMTP 451: 4.3.0 try later");
    command(&app, &format!("jobs retry {id}")).succeed();
    assert_eq!(header(&server.receive(), "Message-ID"), header(&first, "Message-ID"));
    command(&app, &format!("jobs drop {id}")).succeed();

    call(&app, "send", &mail(&json!({ "to": "unknown@example.com" })));
    assert_eq!(failed_job("jobs(failed: true)").1, "The response was SMTP 550: 5.1.1 no such user");
    let rejected = std::iter::repeat_with(|| server.receive()).find(|session| session.contains("<unknown@")).unwrap();
    assert_ne!(header(&rejected, "Message-ID"), header(&first, "Message-ID"));
}

#[test]
fn addresses_and_subjects_stay_text() {
    let (app, server) = start_plain();
    let members = json!({
        "to": "Ada <ada@bücher.example>",
        "replyTo": "help@example.com",
        "subject": "Hi\r\nBcc: eve@example.com",
        "text": "one\n.\nQUIT",
        "html": "<p>two</p>",
    });
    assert_eq!(call(&app, "fetch", &mail(&members)), "250 2.0.0 queued as 7");
    let session = server.receive();
    assert!(session.contains("MAIL FROM:<hello@example.com>\r\nRCPT TO:<ada@xn--bcher-kva.example>\r\nDATA\r\n"));
    assert!(!session.contains("\nBcc:") && session.contains("one\r\n..\r\nQUIT"), "{session}");
    assert!(session.contains("multipart/alternative") && session.contains("<p>two</p>"), "{session}");
    assert_eq!(header(&session, "Reply-To"), "help@example.com");

    for subject in ["=?utf-8?q?a?=", "Grüße  Jürgen", "ü \t ü", " indented"] {
        call(&app, "fetch", &mail(&json!({ "subject": subject })));
        assert_eq!(header(&server.receive(), "Subject"), format!("=?utf-8?b?{}?=", BASE64_STANDARD.encode(subject)));
    }

    for name in ["Acme, Inc.", "Shop (test)", "[Dev] Shop: Orders"] {
        call(&app, "fetch", &mail(&json!({ "from": format!("{name} <hello@example.com>") })));
        let encoded = BASE64_STANDARD.encode(name);
        assert_eq!(header(&server.receive(), "From"), format!("=?utf-8?b?{encoded}?= <hello@example.com>"));
    }

    for (options, reason) in [
        (mail(&json!({ "to": "ada@example.com, eve@example.com" })), "to must be one address"),
        (mail(&json!({ "to": "ada@example.com, Eve <eve@example.com>" })), "to must be one address"),
        (mail(&json!({ "to": "Ada <ada@example.com>, Eve <eve@example.com>" })), "to must be one address"),
        (mail(&json!({ "to": "ada@example.com\r\nBcc: eve@example.com" })), "to must be one address"),
        (mail(&json!({ "from": "Shop <hello@example.com\r\nBcc: b>" })), "from must be one address"),
        (mail(&json!({ "replyTo": "help" })), "replyTo must be one address"),
        (mail(&json!({ "to": "zoë@example.com" })), "SMTPUTF8"),
        (mail(&json!({ "cc": "eve@example.com" })), "only html and replyTo"),
        (json!({ "json": mail(&json!({}))["json"], "headers": { "X-Tag": "a" } }), "no header"),
    ] {
        let answer = call(&app, "fetch", &options);
        assert!(answer.starts_with("554 Vivarium did not send") && answer.contains(reason), "{options}: {answer}");
    }
    assert!(server.is_idle());
}

#[test]
fn no_name_keeps_an_email_from_the_address_in_brackets() {
    let (app, server) = start_plain();
    let long = "a".repeat(3_000);
    let names =
        ["ada@example.com", "Ada @ Home", "Ann <3", "Eve <eve@example.com>", "a\"b\\", "\"", "a\r\nBcc: b", "", &long];
    for name in names.into_iter().chain(["Zoë\u{2028}🎉", "(", "=?x?=", "\"Eve, eve@example.com\""]) {
        let mailbox = format!("{name} <{ADA}>");
        let members = json!({ "from": mailbox, "to": mailbox, "replyTo": mailbox });
        assert_eq!(call(&app, "fetch", &mail(&members)), "250 2.0.0 queued as 7", "{name}");
        let session = server.receive();
        assert!(session.contains(&format!("MAIL FROM:<{ADA}>\r\nRCPT TO:<{ADA}>\r\nDATA\r\n")), "{session}");
        assert!(session.is_ascii() && !session.contains("\nBcc:"), "{session}");
        assert!(session.lines().all(|line| line.len() <= 998), "{session}");
    }

    call(&app, "fetch", &mail(&json!({ "to": "a..b@example.com", "replyTo": "zoë@example.com" })));
    let session = server.receive();
    assert!(session.contains("RCPT TO:<\"a..b\"@example.com>") && !session.contains("Reply-To"), "{session}");

    assert_eq!(call(&app, "fetch", &mail(&json!({ "replyTo": "" }))), "250 2.0.0 queued as 7");
    assert!(!server.receive().contains("Reply-To"));
}

#[test]
fn every_user_of_a_burst_gets_a_code_that_works_despite_a_rate_limit_and_a_crash() {
    const USERS: usize = 20;
    let server = MailServer::start(Security::None);
    server.limit_rate(4);
    let settings = format!("url = 'smtp://{}'", server.address);
    let app = start(&settings);
    std::thread::scope(|scope| {
        for number in 0..USERS {
            let form = json!({ "kind": "SIGN_IN", "email": format!("{number}@example.com") });
            let app = &app;
            scope.spawn(move || assert_eq!(app.post("/auth/mail", None, &form).status, 202));
        }
    });
    until("the service pushes back", || (server.refusals() > 0).then_some(()));
    let waiting = app.administer("", "{ jobStatus { waiting } }")["jobStatus"]["waiting"].to_string();
    let App { server: killed, dir, .. } = app;
    killed.kill();
    assert_ne!(waiting.trim_matches('"'), "0");

    let app = start_in(dir, &settings);
    let mut codes = BTreeMap::new();
    while codes.len() < USERS {
        let session = server.receive();
        let code = session.split_once("Enter ").unwrap().1[..8].to_owned();
        codes.entry(header(&session, "To").to_owned()).or_insert(code);
    }
    let stored = String::from_utf8_lossy(&stored_bytes(&app.dir.path("data"))).into_owned();
    for (email, code) in codes {
        assert!(!stored.contains(&format!("Enter {code}")), "a code is stored in plaintext");
        token(&app.post("/auth/sign-in", None, &json!({ "email": email, "code": code })));
    }
}

#[test]
fn no_address_gets_an_email_accepted_while_the_mail_function_is_paused() {
    let (app, server) = start_plain();
    let request = || app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": ADA }));
    command(&app, "jobs pause").succeed();
    assert!(refused(&request(), 503, "UNAVAILABLE").contains("vivarium jobs resume"));

    command(&app, "jobs resume").succeed();
    assert_eq!(request().status, 202);
    assert_eq!(header(&server.receive(), "To"), ADA);
}

#[test]
fn the_timeout_covers_the_whole_attempt() {
    let server = MailServer::start(Security::None);
    let app = start(&format!("url = 'smtp://{}'\ntimeout_ms = 500", server.address));
    command(&app, "mail test --from hello@example.com --to silent@example.com").fail(4, "no reply within 0.5 s");
}

#[test]
fn a_code_arrives_and_one_that_is_refused_is_counted_and_can_be_requested_again() {
    let (app, server) = start_plain();
    let request = |email: &str| app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": email }));
    let await_count = |outcome: &str, count: u64| {
        let series = format!("vivarium_account_mails_total{{database=\"main\",outcome=\"{outcome}\"}}");
        until(&series, || (app.get("/metrics", Some(&app.admin)).metric(&series) == Some(count)).then_some(()));
    };

    request(ADA);
    let code = server.receive().split_once("Enter ").unwrap().1[..8].to_owned();
    token(&app.post("/auth/sign-in", None, &json!({ "email": ADA, "code": code })));
    await_count("sent", 1);

    for count in 1..=2 {
        request("unknown@example.com");
        server.receive();
        await_count("given_up", count);
    }
    await_count("retried", 0);
    let line = app.await_log("an email was not sent");
    assert!(line.contains("status 550") && !line.contains("unknown@"), "{line}");
}
