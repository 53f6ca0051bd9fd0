//! Signs in by each method. The test plays the mailbox, the provider and the authenticator.

use super::fixture::*;
use serde_json::{Value, json};
use std::time::Duration;
use vivarium_schema::auth::{
    Entered, Flow, FlowPurpose, Mail, MailKind, MailOrder, Origin, Passkey, ProvedIdentity, Sending, SignedIn,
};
use vivarium_schema::control::{Accounts, ProviderOutcome, Users};
use vivarium_schema::database::JobState;
use vivarium_schema::{GlobalId, Session, TransactionError};
use vivarium_storage::Space;

pub const MINUTE: Duration = Duration::from_secs(60);
pub const ALL_METHODS: &str = r#"
    type User @collection @history
      @account(login: "email", verified: "verifiedAt", subject: "subject", methods: [PASSWORD, CODE, PROVIDER, PASSKEY])
      @access(to: [CREATE, READ, UPDATE], role: "user", where: { id: { eq: "$user.id" } }) {
      id: ID!
      email: Email! @unique @access(to: [READ])
      name: String
      subject: String @unique @access(to: [READ])
      verifiedAt: DateTime @access(to: [READ])
      changedAt: DateTime @updatedAt
    }"#;

pub fn visitor() -> Session {
    Session::anonymous(Origin::Remote)
}

pub fn identity(subject: &str, address: Option<&str>) -> ProvedIdentity {
    ProvedIdentity {
        provider: "sso".into(),
        issuer: "https://sso.example".into(),
        subject: subject.into(),
        address: address.map(str::to_owned),
        links_by_address: false,
    }
}

pub fn passkey(id: &str, counter: u32) -> Passkey {
    Passkey {
        id: id.into(),
        public_key: format!("key of {id}"),
        counter,
        created_at: 0,
        name: None,
        last_used_at: None,
    }
}

impl Host {
    pub fn accounts(&self) -> Accounts<'_> {
        Accounts::of(&self.main)
    }

    pub async fn mail(&self, address: &str, kind: MailKind) -> Option<Mail> {
        self.issue(&self.accounts().order_mail(address, kind).await.unwrap()).await
    }

    /// Does what the server does when an email is first due.
    pub async fn issue(&self, order: &MailOrder) -> Option<Mail> {
        self.accounts().issue_mail(order, Sending::First).await.unwrap()
    }

    /// The kind and the recipient of each email in the queue.
    pub async fn queued_mails(&self) -> Vec<String> {
        let jobs = self.main.jobs(&Session::admin(), JobState::Waiting, 100).await.unwrap();
        jobs.into_iter().map(|job| job.detail).collect()
    }

    pub async fn by_code(&self, mail: &Mail) -> Result<Entered, TransactionError> {
        self.accounts().sign_in_by_code(&mail.to, mail.code.as_ref().unwrap(), None).await
    }

    pub async fn by_link(&self, mail: &Mail) -> Result<Entered, TransactionError> {
        self.accounts().sign_in_by_link(&mail.token, None).await
    }

    /// Signs in or up as the owner of an address.
    pub async fn enter(&self, address: &str) -> (GlobalId, Session) {
        let session = self.by_link(&self.mail(address, MailKind::SignIn).await.unwrap()).await.unwrap().session;
        (session.user, bearer(&session.token))
    }

    pub async fn flow(&self, session: &Session, purpose: FlowPurpose) -> Result<Flow, TransactionError> {
        let (flow, _) = self.accounts().start_flow(session, purpose).await?;
        self.accounts().open_flow(session, flow.text()).await
    }

    pub async fn provider_flow(&self, session: &Session) -> Result<Flow, TransactionError> {
        self.flow(session, FlowPurpose::Provider { name: "sso".into(), redirect: None }).await
    }

    pub async fn by_provider(&self, proved: &ProvedIdentity) -> Result<Entered, TransactionError> {
        let flow = self.provider_flow(&visitor()).await?;
        match self.accounts().finish_provider(&visitor(), &flow, proved, None).await? {
            ProviderOutcome::Entered(entered) => Ok(entered),
            ProviderOutcome::Linked(_) => panic!("a visitor has no account"),
        }
    }

    pub async fn link(&self, session: &Session, proved: &ProvedIdentity) -> Result<GlobalId, TransactionError> {
        let flow = self.provider_flow(session).await?;
        match self.accounts().finish_provider(session, &flow, proved, None).await? {
            ProviderOutcome::Linked(user) => Ok(user),
            ProviderOutcome::Entered(_) => panic!("a link starts no session"),
        }
    }

    pub async fn add_passkey(&self, session: &Session, id: &str) -> Result<GlobalId, TransactionError> {
        let flow = self.flow(session, FlowPurpose::CreatePasskey).await?;
        self.accounts().add_passkey(session, &flow, &passkey(id, 0)).await
    }

    pub async fn by_passkey(&self, user: GlobalId, signed: Passkey) -> Result<SignedIn, TransactionError> {
        let flow = self.flow(&visitor(), FlowPurpose::GetPasskey).await?;
        self.accounts().sign_in_by_passkey(&flow, user, &signed).await
    }

    /// Stores what a sign-up of 0.5.0 left without `pendingSignUps`: a record with these fields, and an account that is
    /// marked as unproved.
    pub async fn early_sign_up(&self, address: &str, password: &str, fields: &str) -> GlobalId {
        mutate(&self.main, &format!(r#"createUser(data: {{ email: "{address}" {fields} }})"#)).await;
        let users = Users::of(&self.main);
        let user = users.get(&Session::admin(), address).await.unwrap().id;
        // This stores an empty account.
        users.sign_out(&Session::admin(), address).await.unwrap();

        let mut cells = self.cells(Space::Meta, &[0x0b]).into_iter();
        let (key, value) = cells.find(|(key, _)| key.ends_with(user.to_string().as_bytes())).unwrap();
        let mut account: Value = serde_json::from_slice(&value).unwrap();
        account["password"] = json!(password);
        account["unproved"] = json!({ "sign_up": [] });
        account["contested"] = json!(true);

        let (mut transaction, _) = begin(&self.main).await;
        transaction.put(Space::Meta, key, account.to_string().into_bytes());
        assert!(commits(transaction).await);
        user
    }

    /// As an admin, which leaves the new address unverified.
    pub async fn rename(&self, user: GlobalId, address: &str) {
        mutate(&self.main, &format!(r#"updateUser(by: {{ id: "{user}" }}, data: {{ email: "{address}" }})"#)).await;
    }
}
