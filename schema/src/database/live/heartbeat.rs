//! The empty message of an idle change stream, which needs no transaction while the stream's watches are quiet.

use super::continuity::Position;
use super::message::Message;
use crate::database::access::authorize::Authorization;
use crate::database::request::response::{self, Extensions};
use crate::execute::ResponseData;
use crate::{Request, ResumeToken};

/// What a batch leaves for the empty messages after it. It holds while neither the schema nor the caller is written.
pub(super) struct Heartbeat {
    /// The data, with an empty list.
    data: Vec<u8>,
    extensions: Extensions,
    has_claims: bool,
    /// When the credential has to be verified again, in microseconds.
    fresh_until: Option<u64>,
}

impl Heartbeat {
    /// `None` if the caller's record can expire, which needs no write.
    pub(super) fn new(caller: &Authorization, data: Vec<u8>, extensions: Extensions) -> Option<Box<Heartbeat>> {
        if caller.user().is_some_and(|user| caller.schema.catalog.may_expire(user.collection)) {
            return None;
        }
        let has_claims = caller.principal.claims.is_some();
        Some(Box::new(Heartbeat { data, extensions, has_claims, fresh_until: caller.fresh_until }))
    }

    /// The message at a position; `None` if the credential has to be verified first.
    pub(super) fn message(&self, request: &Request, position: Position, now_micros: u64) -> Option<Message> {
        if self.fresh_until.is_some_and(|until| now_micros >= until) {
            return None;
        }
        let token = position.issued();
        let data = ResponseData { data: self.data.clone(), ..ResponseData::default() };
        let extensions = Extensions { token: Some(token), ..self.extensions.clone() };
        let body = response::executed(request, data, &extensions, token.version, false).body;
        Some(Message { body: body.into(), version: token.version, event_id: event_id(token, self.has_claims) })
    }
}

/// The id of a server-sent event. Programs take it for a version, unless the caller has a JWT.
pub(super) fn event_id(token: ResumeToken, has_claims: bool) -> ResumeToken {
    if has_claims { token } else { token.version.into() }
}
