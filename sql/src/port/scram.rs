//! The messages of SCRAM-SHA-256 (RFC 5802), with or without channel binding. The database checks the proof.

use super::message::{Fields, utf8};
use super::wire::{SessionError, Wire, violation};
use base64::prelude::{BASE64_STANDARD, Engine};
use vivarium_schema::auth::Token;
use vivarium_schema::auth::scram::{Challenge, ITERATIONS};
use vivarium_storage::runtime::{Instant, Runtime};

const MECHANISM: &str = "SCRAM-SHA-256";
const BOUND_MECHANISM: &str = "SCRAM-SHA-256-PLUS";
/// How the first message of a client that binds the channel begins.
const BOUND_HEADER: &str = "p=tls-server-end-point,,";
const SASL: u32 = 10;
const SASL_CONTINUE: u32 = 11;
const SASL_FINAL: u32 = 12;

/// What a client has proved.
pub(super) enum Proof {
    /// That it holds this token.
    Of(Token),
    /// That the holder of a token sees another certificate. Whoever is in between has relayed the proof.
    Relayed,
    None,
}

/// Runs the exchange.
///
/// `end_point` is the hash of the certificate, if the connection can be bound to it.
pub(super) fn exchange(
    wire: &mut Wire,
    challenge: &Challenge,
    end_point: Option<&[u8]>,
    runtime: &Runtime,
    deadline: Instant,
) -> Result<Proof, SessionError> {
    let malformed = || violation("malformed SCRAM message");
    let bound = end_point.map(|_| format!("{BOUND_MECHANISM}\0")).unwrap_or_default();
    wire.output.authentication(SASL, format!("{bound}{MECHANISM}\0\0").as_bytes());
    wire.flush(deadline)?;
    let initial = wire.read_password(deadline)?;
    let mut fields = Fields(&initial);
    let (mechanism, first) = (fields.text()?, utf8(fields.value()?.ok_or_else(malformed)?)?);
    let (header, binding) = match (mechanism, end_point) {
        (BOUND_MECHANISM, Some(end_point)) => (BOUND_HEADER, end_point),
        // `y` means that the client supports channel binding but has not seen it offered.
        (MECHANISM, None) if first.starts_with('y') => ("y,,", &[][..]),
        (MECHANISM, Some(_)) if first.starts_with('y') => {
            return Err(violation("the offer of channel binding has not reached the client"));
        }
        (MECHANISM, _) => ("n,,", &[][..]),
        _ => return Err(violation("the client has chosen a mechanism that was not offered")),
    };
    let first = first.strip_prefix(header).ok_or_else(malformed)?;
    let client_nonce = first.split(',').nth(1).and_then(|part| part.strip_prefix("r=")).ok_or_else(malformed)?;

    let random: Vec<u8> = (0..3).flat_map(|_| runtime.random().to_be_bytes()).collect();
    let nonce = format!("{client_nonce}{}", BASE64_STANDARD.encode(random));
    let answer = format!("r={nonce},s={},i={ITERATIONS}", BASE64_STANDARD.encode(challenge.salt()));
    wire.output.authentication(SASL_CONTINUE, answer.as_bytes());
    wire.flush(deadline)?;

    let last = wire.read_password(deadline)?;
    let (last, proof) = utf8(&last)?.rsplit_once(",p=").ok_or_else(malformed)?;
    let proof = BASE64_STANDARD.decode(proof).ok().and_then(|proof| proof.try_into().ok()).ok_or_else(malformed)?;
    let mut parts = last.split(',');
    let channel = parts.next().and_then(|part| BASE64_STANDARD.decode(part.strip_prefix("c=")?).ok());
    let seen = channel.as_deref().and_then(|channel| channel.strip_prefix(header.as_bytes())).ok_or_else(malformed)?;
    if parts.next() != Some(&format!("r={nonce}")) || binding.is_empty() && !seen.is_empty() {
        return Err(malformed());
    }
    let Some(proven) = challenge.verify_proof(format!("{first},{answer},{last}").as_bytes(), proof) else {
        return Ok(Proof::None);
    };
    if seen != binding {
        return Ok(Proof::Relayed);
    }
    wire.output.authentication(SASL_FINAL, format!("v={}", BASE64_STANDARD.encode(proven.signature)).as_bytes());
    Ok(Proof::Of(proven.token))
}
