//! `/auth/start` and `/auth/finish`: signing in through a provider or with a passkey, and adding either to an account.
//!
//! Invariant: a provider is called outside of any transaction, and only for a flow that is still open.

use super::account::{Accounts, user};
use super::account_form::{Ceremony, Finish, Form, Start};
use super::context::Limit;
use super::response::HttpError;
use crate::auth::oauth::{Hints, Provider, Testimony};
use crate::auth::passkey::{Credential, RelyingParty};
use poem::Response;
use serde_json::json;
use serde_json::value::RawValue;
use vivarium_schema::Code;
use vivarium_schema::auth::{Flow, FlowPurpose, Passkey, invalid_proof};
use vivarium_schema::control::ProviderOutcome;

impl Accounts<'_> {
    pub(super) async fn start(&self, form: Start) -> Result<Response, HttpError> {
        self.charge(Limit::SignIns)?;
        match form {
            Start::Provider { provider, redirect, prompt, login_hint } => {
                self.start_provider(provider, redirect, Hints { prompt, login: login_hint }).await
            }
            Start::Passkey { passkey } => self.start_passkey(passkey).await,
        }
    }

    pub(super) async fn finish(&self, form: Finish) -> Result<Response, HttpError> {
        self.charge(Limit::SignIns)?;
        match (&form.url, &form.id_token, &form.credential, &form.data) {
            (Some(_), None, None, _) | (None, Some(_), None, _) if form.name.is_none() => {}
            (None, None, Some(credential), None) if credential.has_authenticator_data() => {}
            _ => return Err(Finish::misshapen()),
        }
        self.finish_flow(&form).await.map_err(|refusal| self.proof_refused(refusal))
    }

    async fn start_provider(
        &self,
        name: String,
        redirect: Option<String>,
        hints: Hints,
    ) -> Result<Response, HttpError> {
        if redirect.is_none() && hints != Hints::default() {
            return Err(Start::misshapen());
        }
        let provider = self.provider(&name)?;
        provider.check_redirect(redirect.as_deref())?;
        let purpose = FlowPurpose::Provider { name, redirect: redirect.clone() };
        let (flow, _) = self.stored().start_flow(&self.caller.session, purpose).await?;
        let body = match redirect {
            Some(redirect) => {
                let url = provider.authorization_url(&flow, &redirect, &hints).await?;
                json!({ "url": url, "flow": flow.text().expose() })
            }
            None => json!({ "nonce": Provider::nonce(&flow), "flow": flow.text().expose() }),
        };
        Ok(self.ok(&body))
    }

    async fn start_passkey(&self, ceremony: Ceremony) -> Result<Response, HttpError> {
        let purpose = match ceremony {
            Ceremony::Create => FlowPurpose::CreatePasskey,
            Ceremony::Get => FlowPurpose::GetPasskey,
        };
        let site = self.relying_party()?;
        let (flow, owner) = self.stored().start_flow(&self.caller.session, purpose).await?;
        let options = owner.map_or_else(|| site.request_options(&flow), |owner| site.creation_options(&flow, &owner));
        Ok(self.ok(&json!({ "options": options, "flow": flow.text().expose() })))
    }

    async fn finish_flow(&self, form: &Finish) -> Result<Response, HttpError> {
        let flow = &self.stored().open_flow(&self.caller.session, &form.flow).await?;
        let now = self.database.node().runtime().now_micros();
        let testimony = match (flow.purpose(), &form.url, &form.id_token, &form.credential) {
            (FlowPurpose::Provider { name, redirect: Some(redirect) }, Some(url), ..) => {
                self.provider(name)?.redeem(flow, redirect, url.expose(), now).await?
            }
            (FlowPurpose::Provider { name, redirect: None }, _, Some(id_token), _) => {
                self.provider(name)?.verify(flow, id_token.expose(), now).await?
            }
            (FlowPurpose::CreatePasskey, .., Some(credential)) => {
                let passkey = self.relying_party()?.register(flow, credential, now)?;
                return self.add_passkey(flow, &Passkey { name: form.name.clone(), ..passkey }).await;
            }
            (FlowPurpose::GetPasskey, ..) if form.name.is_some() => return Err(Finish::misshapen()),
            (FlowPurpose::GetPasskey, .., Some(credential)) => return self.sign_in_by_passkey(flow, credential).await,
            _ => return Err(invalid_proof("the flow is for another method").into()),
        };
        self.finish_provider(flow, testimony, form.data.as_deref().map(RawValue::get)).await
    }

    async fn finish_provider(
        &self,
        flow: &Flow,
        Testimony { proved, profile, address_failure }: Testimony,
        data_json: Option<&str>,
    ) -> Result<Response, HttpError> {
        let outcome = self.stored().finish_provider(&self.caller.session, flow, &proved, data_json).await;
        let outcome = outcome.map_err(HttpError::from).map_err(|refusal| match address_failure {
            // The user would otherwise be told to verify an address that the provider has failed to name.
            Some(failure) if refusal.code == Code::Forbidden => HttpError::from(failure),
            _ => refusal,
        })?;
        let mut body = match outcome {
            ProviderOutcome::Entered(entered) => self.entered(&entered),
            ProviderOutcome::Linked(id) => {
                self.context.audit("linked", &format!("user:{id}: {}", proved.provider));
                json!({ "user": user(id), "created": false })
            }
        };
        body["profile"] = json!(profile);
        Ok(self.ok(&body))
    }

    async fn add_passkey(&self, flow: &Flow, passkey: &Passkey) -> Result<Response, HttpError> {
        let id = self.stored().add_passkey(&self.caller.session, flow, passkey).await?;
        self.context.audit("linked", &format!("user:{id}: a passkey"));
        Ok(self.ok(&json!({ "user": user(id) })))
    }

    async fn sign_in_by_passkey(&self, flow: &Flow, credential: &Credential) -> Result<Response, HttpError> {
        let id = credential.user()?;
        let stored = self.stored().passkey(id, &credential.id).await?;
        let signed = self.relying_party()?.authenticate(flow, credential, stored)?;
        Ok(self.signed_in("sign-in", &self.stored().sign_in_by_passkey(flow, id, &signed).await?))
    }

    fn provider(&self, name: &str) -> Result<Provider, HttpError> {
        let database = &self.caller.database_name;
        let auth = self.context.service.services().auth.of(database);
        auth.providers.get(name).map(|provider| provider.for_database(database)).ok_or_else(|| {
            let message = format!("There is no provider {name:?}: add it to auth.providers in the configuration.");
            HttpError::of(Code::NotFound, message)
        })
    }

    fn relying_party(&self) -> Result<RelyingParty, HttpError> {
        let service = self.context.service;
        let database = &self.caller.database_name;
        match &service.services().auth.of(database).passkeys {
            Some(settings) => Ok(RelyingParty::Configured(settings.for_database(database))),
            None if service.options().dev => Ok(RelyingParty::Localhost),
            None => Err(HttpError::of(Code::NotFound, "Passkeys need auth.passkeys in the configuration.")),
        }
    }
}
