//! Rate limits. The addresses appear only in `X-Forwarded-For`.

use crate::app::*;
use vivarium_schema::auth::TokenKind;

const PROXIED: &str = "[http]\nbehind_proxy = true\nhosts = [\"db.example\"]\n[rate_limits]";

#[test]
fn invalid_tokens_are_throttled_and_counted_while_valid_ones_pass() {
    let app = App::start("rate_limits.failures_per_minute = 2");
    let ada = sign_up(&app, ADA);
    // Without http.behind_proxy the header changes nothing.
    let replies = ["192.0.2.1", "192.0.2.2", "192.0.2.3"].map(|address| {
        app.call("/auth/session", Some(&unknown_token(TokenKind::Key)), &[("x-forwarded-for", address)], None)
    });
    assert_eq!(replies.each_ref().map(|reply| reply.status), [401, 401, 429]);
    assert!(replies[2].header("retry-after").is_some());
    assert!(refused(&replies[2], 429, "RATE_LIMITED").contains("(rate_limits.failures_per_minute)"));
    assert_eq!([&ada, &app.admin].map(|token| app.get("/auth/session", Some(token)).status), [200, 200]);
    let (_, log) = app.server.stop();
    let lines: Vec<_> = log.lines().filter(|line| line.contains("token.refused")).collect();
    assert!(
        lines.len() == 2
            && lines[0].contains(replies[0].header("x-request-id").unwrap())
            && lines[1].contains("count=2"),
        "{log}"
    );
}

#[test]
fn guessing_and_spraying_lock_out_one_address_only() {
    let app = App::start(&format!("{PROXIED}\naccount_sign_ins_per_minute = 1\nsign_ins_per_minute = 3"));
    sign_up(&app, ADA);
    let sign_in = |address, email, password| {
        app.call("/auth/sign-in", None, &[("x-forwarded-for", address)], Some(&login(email, password))).status
    };
    assert_eq!(sign_in("2001:db8::1", ADA, "a guess"), 401);
    assert_eq!(sign_in("192.0.2.7, 2001:db8::2", "ADA+1@example.com", PASSWORD), 429);
    assert_eq!(sign_in("2001:db8:0:1::1", ADA, PASSWORD), 200);
    let sprayed =
        ["a@example.com", "b@example.com", "c@example.com", ADA].map(|email| sign_in("192.0.2.1", email, PASSWORD));
    assert_eq!(sprayed, [401, 401, 401, 429]);
}

#[test]
fn requests_are_limited_by_address_or_user_and_admins_are_not() {
    let app = App::start(&format!(
        "{PROXIED}\npublic_requests_per_second = 1\nuser_requests_per_second = 1\npublic_cost_max = 1"
    ));
    let ada = sign_up(&app, ADA);
    let ask = |token, address, text| app.call("/graphql", token, &[("x-forwarded-for", address)], Some(&query(text)));
    for _ in 0..2 {
        data(&ask(
            Some(&app.admin),
            "192.0.2.1",
            r#"mutation { createNotice(data: { text: "a" }) { notice { id } } }"#,
        ));
    }
    let is_limited = |token| (0..20).any(|_| ask(token, "192.0.2.1", "{ __typename }").status == 429);
    let costly = "{ a: notices(first: 1) { nodes { id } } b: notices(first: 1) { nodes { id } } }";
    assert!(is_limited(None));
    let message = refused(&ask(None, "192.0.2.2", costly), 200, "QUERY_TOO_COMPLEX");
    assert!(message.contains("(rate_limits.public_cost_max)"), "{message}");
    data(&ask(Some(&ada), "192.0.2.1", costly));
    assert!(is_limited(Some(&ada)) && !is_limited(Some(&app.admin)));
}
