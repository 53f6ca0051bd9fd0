//! The provider that sends an application's webhooks. It signs each delivery, and repeats one that is not accepted.
//!
//! Invariant: unless its step has `retry: NEVER`, a webhook that was not accepted is sent once more on the healed cluster.

use super::Run;
use super::client::Client;
use crate::application::file::{Retry, Variables, Webhook};
use crate::application::plan::WebhookFaultKind;
use crate::client::Shared;
use crate::trace;
use hmac::{Hmac, KeyInit, Mac};
use madsim::time::sleep;
use serde_json::{Map, Value, json};
use sha2::Sha256;
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_schema::database::HookRequest;
use vivarium_schema::{ApiError, Code, Database, Request, Response};
use vivarium_storage::Version;
use vivarium_storage::runtime::Runtime;

/// The pause before a provider sends a webhook again that was refused.
const RETRY_DELAY: Duration = Duration::from_secs(2);

impl Client {
    /// Returns after the first delivery of a logged step, or at once if that is late. The provider goes on by itself.
    pub(super) async fn begin_webhook(&self, logged: usize) {
        let step = self.run.log().steps[logged].clone();
        let fault = self.run.plan.flows[step.record.flow].webhook_fault.filter(|fault| fault.step == step.place.1);
        let delay = move |kind| fault.filter(|fault| fault.kind == kind).map(|fault| Duration::from_millis(fault.ms));
        let (delivered, first_delivery) = oneshot::channel();
        let provider = self.clone();
        self.shared.detach(async move {
            if let Some(delay) = delay(WebhookFaultKind::Late) {
                provider.shared.pause(delay).await;
            }
            provider.send_webhook(logged).await;
            // A flow does not wait for a late webhook.
            let _ = delivered.send(());
            if provider.run.owes_webhook(logged) {
                sleep(RETRY_DELAY).await;
                provider.send_webhook(logged).await;
            }
            if let Some(delay) = delay(WebhookFaultKind::Repeated) {
                provider.shared.pause(delay).await;
                provider.send_webhook(logged).await;
            }
        });
        if delay(WebhookFaultKind::Late).is_none() {
            first_delivery.await.expect("the provider's task runs to its end");
        }
    }

    /// The outcome of the step is its first success, or else its last refusal.
    async fn send_webhook(&self, logged: usize) {
        let (outcome, body) = self.send_again(logged).await;
        let mut log = self.run.log();
        let step = &mut log.steps[logged];
        if step.record.outcome.version().is_none() {
            step.record.outcome = outcome;
            step.record.ended_micros = trace::micros();
            step.note_reason(&body);
        }
    }
}

impl Run {
    /// Sends the webhooks that are still not accepted, since a provider tries for days. Returns true if one is accepted now.
    pub(super) async fn finish_webhooks(&self, shared: &Shared, machines: u64) -> bool {
        let steps = self.log().steps.len();
        let mut is_accepted = false;
        for logged in (0..steps).filter(|logged| self.owes_webhook(*logged)) {
            let number = self.log().steps[logged].record.client;
            Client::new(self.clone(), shared.clone(), number, machines).send_webhook(logged).await;
            is_accepted |= !self.owes_webhook(logged);
        }
        is_accepted
    }

    fn owes_webhook(&self, logged: usize) -> bool {
        let log = self.log();
        let declared = log.declared(logged);
        let record = &log.steps[logged].record;
        let is_open = !record.attempts.is_empty() && record.outcome.version().is_none();
        declared.webhook.is_some() && declared.retry != Retry::Never && is_open
    }
}

/// One delivery, signed now. The value of a secret is its name.
pub(super) fn signed_request(webhook: &Webhook, variables: &Variables, sent: &Request) -> HookRequest {
    let Webhook { hook, headers, signed, .. } = webhook;
    let body = webhook.body(variables);
    let time = (Runtime::seeded(0).now_micros() / 1_000_000).to_string();
    let mac = Hmac::<Sha256>::new_from_slice(hook.secret.as_bytes()).expect("a key may have any length");
    let tag = mac.chain_update(signed.replace("$time", &time).replace("$body", &body)).finalize();
    let signature = vivarium_storage::hex(&tag.into_bytes());
    let filled =
        |value: &str| value.replace("$signature", &signature).replace("$time", &time).replace("$secret", &hook.secret);
    HookRequest {
        name: hook.name.clone(),
        url: format!("/hooks/{}", hook.name),
        headers: headers.iter().map(|(name, value)| (name.clone(), filled(value))).collect(),
        body,
        has_diagnostics: true,
        witness: sent.witness.clone(),
        ..HookRequest::default()
    }
}

/// The answer of a hook as that of a mutation. A provider learns no version, so it is 0.
pub(super) async fn call(database: &Database, request: HookRequest) -> Response {
    let failure = match database.call_hook(request).await {
        Ok(answer) if answer.status < 300 => None,
        Ok(answer) => {
            let message = format!("The hook returned {}.", answer.status);
            Some(ApiError::new(Code::Rejected, message))
        }
        Err(failure) => Some(failure),
    };
    let errors = failure.iter().map(|failure| {
        let mut extensions = Map::from_iter(failure.extra.iter().map(|(name, it)| ((*name).to_owned(), it.clone())));
        extensions.insert("code".to_owned(), json!(failure.code));
        json!({ "message": failure.message, "extensions": extensions })
    });
    Response {
        body: json!({ "errors": Value::from_iter(errors) }).to_string().into_bytes(),
        refused: None,
        errors: Vec::from_iter(failure.map(|failure| failure.code)),
        version: Some(Version(0)),
        mutation: true,
        retry_after: None,
        timing: None,
        pending_action: None,
    }
}
