//! Requests from outside.

use super::fixture::*;
use vivarium_schema::database::HookRequest;
use vivarium_schema::{ApiError, Code};

const BODY: &str = "The quick brown fox jumps over the lazy dog";
/// Its HMAC-SHA256 under [`SECRET`].
const HEX: &str = "f7bc83f430538424b13298e6aa6fb143ef4d59a14946175997479dbc2d1a3cd8";
const BASE64: &str = "97yD9DBThCSxMpjmqm+xQ+9NWaFJRhdZl0edvC0aPNg=";

async fn post(database: &Database, name: &str, code: &str, signature: &str) -> Result<String, ApiError> {
    let headers = [("Code", code), ("Signature", signature), ("Authorization", "Bearer x")]
        .map(|(name, value)| (name.into(), value.into()));
    database
        .call_hook(HookRequest {
            name: name.into(),
            headers: headers.into(),
            body: BODY.into(),
            ..HookRequest::default()
        })
        .await
        .map(|response| response.body)
}

#[test]
fn nothing_happens_before_a_signature_is_verified() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let verify = "tx.verify(argument.body, argument.headers.signature);";
        let rests = [
            "return 1",
            "await log(tx, 'forged')",
            "try { tx.send('out') } catch {}",
            "tx.later('echo')",
            "tx.fail('NO')",
            "null.a",
            "for (;;);",
        ];
        for (rest, signature) in
            rests.into_iter().zip([&HEX.replace('f', "e"), "", &HEX[..32], &BASE64[..24], &"ä".repeat(32), "=", "x"])
        {
            assert_eq!(
                post(db, "in", &format!("{verify} {rest}"), signature).await.unwrap_err().code,
                Code::Unauthenticated,
                "{rest}"
            );
        }
        let too_late = format!("try {{ tx.send('out') }} catch {{}} {verify}");
        assert_eq!(post(db, "in", &too_late, HEX).await.unwrap_err().code, Code::Unauthenticated);
        assert_eq!((logged(db).await.len(), db.job_status().await.unwrap().waiting), (0, 0));
        let accept = format!("{verify} await log(tx, 'signed'); return [Object.keys(argument.headers), tx.user]");
        for signature in [HEX, &HEX.to_uppercase(), BASE64, &BASE64.replace('+', "-").replace('=', "")] {
            assert_eq!(post(db, "in", &accept, signature).await.unwrap(), r#"[["code","signature"],null]"#);
        }
        let rejected = post(db, "in", &format!("{verify} await log(tx, 'lost'); tx.fail('REPEATED')"), HEX).await;
        assert_eq!((rejected.unwrap_err().code, logged(db).await.len()), (Code::Rejected, 4));
        assert_eq!(post(db, "other", "", HEX).await.unwrap_err().code, Code::NotFound);
    });
}
