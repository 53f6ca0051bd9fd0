//! The cache of credentials has a limit in bytes, whatever their claims are.

use crate::peak::{held_bytes, run_alone};
use crate::server::{Server, request};
use serde_json::json;
use std::sync::Arc;
use vivarium_schema::Session;
use vivarium_schema::auth::{Digest, Jwt};

const MIB: usize = 1 << 20;
const SCHEMA: &str = r#"type Note @collection @access(to: [READ], role: "user") { id: ID! }"#;

#[test]
fn cached_jwts_count_with_their_parsed_claims() {
    run_alone(async {
        let server = Server::open(SCHEMA).await;
        // Its text fits into a token, and its tree takes half a megabyte.
        let claims = json!({ "groups": vec![[1]; 3_000] });
        let before = held_bytes();
        for number in 0..100_u32 {
            let jwt = Jwt {
                digest: Digest::of(&number.to_be_bytes()),
                subject: "ann".to_owned(),
                roles: [].into(),
                claims: Arc::new(claims.as_object().unwrap().clone()),
                issued_at: None,
                expires_at: u64::MAX,
            };
            let session = Session::jwt(Arc::new(jwt));
            let response =
                server.database.execute(request("{ notes { totalCount } }", json!({})).into(), &session).await;
            assert_eq!(response.errors, []);
        }

        let held = held_bytes().saturating_sub(before);
        assert!((8 * MIB..20 * MIB).contains(&held), "{held} bytes");
    });
}
