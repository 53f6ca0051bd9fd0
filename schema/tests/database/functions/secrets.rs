//! Settings and secrets by name, and the ways in which the sender of a hook proves who it is.

use super::fixture::*;
use super::jobs::next;
use vivarium_schema::database::{Endpoints, HookRequest, HookResponse, NamedSecret};
use vivarium_schema::{ApiError, Code};

const API_KEY: &str = "canary \"&= of the key";
/// The text that the examples of HMAC sign under [`SECRET`].
const FOX: &str = "The quick brown fox jumps over the lazy dog";
const FOX_SHA1: &str = "de7c9b85b8b78aa6bc8a7a36f70a90701c9db4d9";
const FOX_SHA256: &str = "f7bc83f430538424b13298e6aa6fb143ef4d59a14946175997479dbc2d1a3cd8";
const FOX_SHA512: &str = "tCrwkFe6weLUFwjkipAuCbX/fxKrQopP6GZTxz3SSPuC+UilSfe3kaW0GRXuTR7Dk1NX5OIxclDQNyr6Lr7rOg==";
/// The second example of RFC 8032, whose message is `r`.
const PUBLIC_KEY: &str = "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c";
const ED25519: &str = "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da\
                       085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00";

async fn open_with_secrets() -> Host {
    let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
    let schema = SCHEMA.replace(r#"secret: "in""#, r#"secret: "in", methods: [GET, POST]"#);
    apply(&host.main, &schema, Some(MODULE)).await.unwrap();
    let secrets = [("api", API_KEY.as_bytes()), ("public", PUBLIC_KEY.as_bytes()), ("signing", SECRET)];
    let mut endpoints = Endpoints::new(["out", "other"], secrets);
    let rotating = |is_readable| NamedSecret { values: vec![b"user:new".to_vec(), SECRET.to_vec()], is_readable };
    endpoints.secrets.extend([("in".to_owned(), rotating(false)), ("readable".to_owned(), rotating(true))]);
    endpoints.destinations.get_mut("out").unwrap().secrets.insert("api".to_owned());
    endpoints.env.insert("APP_URL".to_owned(), "https://app.test".to_owned());
    host.main.start_jobs([("main".to_owned(), endpoints)].into());
    host
}

async fn hook(database: &Database, code: &str, authorization: &str) -> Result<HookResponse, ApiError> {
    let headers = vec![("code".to_owned(), code.to_owned()), ("Authorization".to_owned(), authorization.to_owned())];
    database.call_hook(HookRequest { name: "in".into(), headers, body: FOX.into(), ..HookRequest::default() }).await
}

#[test]
fn a_secret_is_put_into_a_request_only_when_it_is_sent() {
    run(async {
        let host = open_with_secrets().await;
        let db = &host.main;
        let start = "const key = tx.secret('api'), headers = { a: 1, B: tx.secret('api', { prefix: 'Bearer ' }) };";
        let encoded = "canary%20%22%26%3D%20of%20the%20key";
        for (options, body) in [
            (
                "json: { ä: [key, 1.5], b: key }",
                r#"{"ä":["KEY",1.5],"b":"KEY"}"#.replace("KEY", &API_KEY.replace('"', "\\\"")),
            ),
            ("form: { a: { b: key }, c: 1 }", format!("a[b]={encoded}&c=1")),
        ] {
            result(db, &format!("{start} tx.send('out', {{ headers, query: {{ key }}, {options} }})")).await;
            let delivery = next(db).await;
            assert_eq!(delivery.request.with_secrets(|_| None).unwrap_err(), "api");
            let (sent, _) = delivery.request.with_secrets(|_| Some(API_KEY)).unwrap();
            assert_eq!((sent.path, sent.body), (format!("?key={encoded}"), Some(body)));
            assert_eq!(sent.headers[..2], [("a".into(), "1".into()), ("b".into(), format!("Bearer {API_KEY}"))]);
        }
        let has_canary = |chunk: Vec<u8>| chunk.windows(6).any(|window| window == b"canary");
        assert!(!host.node().store().unwrap().snapshot().export().any(|chunk| has_canary(chunk.unwrap())));
    });
}

#[test]
fn data_cannot_name_a_secret() {
    run(async {
        let host = open_with_secrets().await;
        let db = &host.main;
        let data = r#"const data = JSON.parse('{"secret":"api","name":"api","prefix":""}'); tx.secret('api');"#;
        for (options, body) in [
            ("json: { data }", r#"{"data":{"secret":"api","name":"api","prefix":""}}"#),
            ("form: { data }", "data[secret]=api&data[name]=api&data[prefix]="),
        ] {
            result(db, &format!("{data} tx.send('out', {{ {options} }})")).await;
            let request = next(db).await.request;
            assert_eq!((request.body.as_deref(), request.secrets.len()), (Some(body), 0));
        }
        let spread = "tx.send('out', JSON.parse('{\"json\":\"\",\"secrets\":[{\"name\":\"api\",\"at\":[\"json\"]}]}'))";
        assert_error(&call(db, &Session::admin(), spread).await, "FUNCTION_FAILED", "unknown field `secrets`");
    });
}

#[test]
fn a_secret_goes_only_where_the_configuration_allows() {
    run(async {
        let host = open_with_secrets().await;
        for (code, words) in [
            ("tx.send('other', { json: [tx.secret('api')] })", "add it to functions.destinations.other.secrets"),
            ("tx.send('out', { json: [tx.secret('in')] })", "may not go to this destination"),
            ("tx.send('out', { json: [tx.secret('apy')] })", "Did you mean api?"),
            ("tx.send('out', { body: `key ${tx.secret('api')}` })", "has no text"),
            ("tx.send('out', { context: tx.secret('api') })", "has no text"),
            ("return tx.secret('api')", "has no text"),
            ("await tx.verifyWith((secret) => secret, { secret: 'readable' })", "works only in a hook"),
        ] {
            assert_error(&call(&host.main, &Session::admin(), code).await, "FUNCTION_FAILED", words);
        }
    });
}

#[test]
fn a_query_reads_settings_and_signs() {
    run(async {
        let host = open_with_secrets().await;
        let code = format!(
            "const sign = (options) => tx.sign('signing', '{FOX}', options);
             return [tx.env.APP_URL, tx.env.PATH, sign(), sign({{ algorithm: 'SHA-1' }}),
               sign({{ algorithm: 'SHA-512', encoding: 'base64' }}), tx.verify('{FOX}', sign(), {{ secret: 'in' }})]"
        );
        let response = ask(&host.main, &public(), &format!("{{ {} }}", field("read", &code))).await;
        let expected = serde_json::json!(["https://app.test", null, FOX_SHA256, FOX_SHA1, FOX_SHA512, true]);
        assert_eq!(response["data"]["read"], expected, "{response}");
    });
}

#[test]
fn a_sender_proves_itself_by_a_signature_a_token_or_a_check() {
    run(async {
        let host = open_with_secrets().await;
        let ed25519 = |text| format!("tx.verify('{text}', '{ED25519}', {{ algorithm: 'Ed25519', secret: 'public' }})");
        let cases: [(&str, &str, bool); 19] = [
            (&format!("tx.verify(argument.body, ['{FOX_SHA1}', undefined, '{FOX_SHA256}'])"), "", true),
            (&format!("tx.verify(argument.body, '{FOX_SHA1}', {{ algorithm: 'SHA-1' }})"), "", true),
            (&format!("tx.verify(argument.body, '{FOX_SHA512}', {{ algorithm: 'SHA-512' }})"), "", true),
            (&format!("tx.verify(argument.body, '{FOX_SHA1}')"), "", false),
            (&format!("tx.verify(argument.body, '{FOX_SHA256}', {{ secret: 'api' }})"), "", false),
            (&ed25519("r"), "", true),
            (&ed25519("s"), "", false),
            ("tx.verifyToken('key')", "", true),
            ("tx.verifyToken('ke'); tx.verifyToken(''); tx.verifyToken(undefined)", "", false),
            ("tx.verifyAuthorization()", "bearer key", true),
            ("tx.verifyAuthorization()", "Basic dXNlcjpuZXc=", true),
            ("tx.verifyAuthorization()", "key", true),
            ("tx.verifyAuthorization()", "Bearer keys", false),
            ("tx.verifyAuthorization()", "", false),
            ("await tx.verifyWith((secret) => secret === 'key' || null.a, { secret: 'readable' })", "", true),
            ("await tx.verifyWith(async () => false, { secret: 'readable' }).catch(() => {})", "", false),
            ("await tx.verifyWith(() => {}, { secret: 'readable' })", "", false),
            ("tx.verifyToken(tx.sign('in', 'a') && 'key')", "", false),
            ("await tx.verifyWith((secret) => tx.verifyToken(secret)).catch(() => {})", "", false),
        ];
        for (code, authorization, is_accepted) in cases {
            let refusal = hook(&host.main, code, authorization).await.err().map(|failure| failure.code);
            assert_eq!(refusal, (!is_accepted).then_some(Code::Unauthenticated), "{code} with {authorization:?}");
        }
    });
}

#[test]
fn a_hook_chooses_its_response_and_data_does_not() {
    run(async {
        let host = open_with_secrets().await;
        let verified = async |code: &str| hook(&host.main, &format!("tx.verifyToken('key'); {code}"), "").await;
        for (code, status, content_type, body) in [
            ("return { status: 202, body: 'a' }", 200, None, r#"{"status":202,"body":"a"}"#),
            ("tx.respond({ status: 202 }); return 1", 202, None, "1"),
            ("tx.respond({ status: 204 })", 204, None, ""),
            ("tx.respond({ body: 'a' })", 200, Some("text/plain; charset=utf-8"), "a"),
            ("tx.respond({ headers: { 'Content-Type': 'text/xml' }, body: '<a/>' })", 200, Some("text/xml"), "<a/>"),
        ] {
            let headers = Vec::from_iter(content_type.map(|value| ("content-type".to_owned(), value.to_owned())));
            assert_eq!(verified(code).await.unwrap(), HookResponse { status, headers, body: body.to_owned() });
        }
        for options in [
            "status: 101",
            "status: 204, body: 'a'",
            "headers: { 'Set-Cookie': 'a' }",
            "headers: { a: '\\n' }",
            "json: 1",
        ] {
            assert_eq!(verified(&format!("tx.respond({{ {options} }})")).await.unwrap_err().code, Code::FunctionFailed);
        }
        assert_eq!(hook(&host.main, "tx.respond({ body: 'a' })", "").await.unwrap_err().code, Code::Unauthenticated);
        let refusal = format!("{:?}", apply(&host.main, SCHEMA, None).await.map(drop).unwrap_err());
        assert!(refusal.contains("No longer accepts GET"), "{refusal}");
    });
}
