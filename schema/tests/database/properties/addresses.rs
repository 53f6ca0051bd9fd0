//! An address that nobody has proved grants nothing and holds nothing.
//!
//! Several actors use the same addresses, and each address has one owner, who alone reads its mail and never confirms a
//! stranger's sign-up. Admins change users and the schema meanwhile. No model predicts the answers: the law only asserts
//! that no other actor reads what is the owner's, that the owner can get in, and that real accounts keep their data.
//! `verified_sign_ups.rs` has the stronger law that holds without JWTs and early records.

use crate::auth::fixture::*;
use crate::auth::ways::*;
use crate::fixtures::rng::Rng;
use crate::fixtures::server::{json, request};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::auth::{Digest, Jwt, MailKind, SignedIn, SignedUp};
use vivarium_schema::control::ProviderOutcome;
use vivarium_schema::{Code, GlobalId, Session};
use vivarium_storage::runtime::mutation_testing::law_seeds;

const STEPS: u64 = 100;
/// An actor's name is also their password, the id of their passkeys, and the subject of their JWTs.
const ACTORS: [&str; 3] = ["ann", "bob", "eve"];
/// An address belongs to the actor with whose name it begins.
const ADDRESSES: [&str; 4] = ["ann@x.io", "ann.new@x.io", "bob@x.io", "eve@x.io"];
const METHODS: [&str; 4] = ["PASSWORD, CODE, PROVIDER, PASSKEY", "PASSWORD", "PROVIDER", "PASSWORD, PROVIDER, PASSKEY"];
/// After so many minutes, the mails that others have requested no longer keep the owner from requesting one.
const MAIL_MINUTES: u32 = 61;
/// The name that an admin gives.
const EDITED: &str = "edited";

const SCHEMA: &str = r#"
    type User @collection @account(login: "email", subject: "sub", verified: "verifiedAt", methods: [METHODS]) TRIGGER
      @access(to: [READ], role: "user")
      @access(to: [CREATE, UPDATE], role: "user", where: { id: { eq: "$user.id" } })
      @access(to: [CREATE], role: "user", where: { sub: { eq: "$jwt.sub" } }) {
      id: ID!
      email: Email! @unique @access(to: [CREATE, READ])
      sub: String @unique @default(value: "$jwt.sub") @readOnly
      verifiedAt: DateTime @access(to: [READ])
      name: String
      delegate: String
      invite: String
      assistant: User @relation(onDelete: SET_NULL)
      shares: [Share!]! @relation(inverse: "owner", onDelete: CASCADE)
    }
    type Share @collection @access(to: [CREATE, READ], role: "user", where: { owner: { id: { eq: "$user.id" } } }) {
      id: ID!
      reader: String!
      owner: User! @relation(inverse: "shares")
    }
    type Note @collection
      @access(to: [CREATE, READ], role: "user", where: { owner: { id: { eq: "$user.id" } } })
      @access(to: [READ], role: "user", where: { owner: { delegate: { eq: "$jwt.sub" } } })
      @access(to: [READ], role: "user", where: { owner: { assistant: { id: { eq: "$user.id" } } } })
      @access(to: [READ], role: "user", where: { owner: { shares: { some: { reader: { eq: "$jwt.sub" } } } } }) {
      id: ID!
      author: String!
      account: String!
      owner: User! @default(value: "$user.id") @readOnly @relation(onDelete: CASCADE)
    }
    type Letter @collection @access(to: [READ], role: "user", where: { to: { eq: "$user.email" } }) { id: ID! to: Email! }"#;
const MODULE: &str = r#"export async function share(changes, tx) {
    for (const { id, after } of changes.filter(({ after }) => after.invite)) await tx.admin(
        `mutation ($id: ID!, $to: String!) { createShare(data: { reader: $to, owner: { connect: { id: $id } } }) { __typename } }`,
        { id, to: after.invite });
}"#;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::addresses::";
        unproved_address_passes_rules: "only_the_owner_gets_an_address_and_nobody_locks_them_out",
        first_proof_keeps_strangers_data: "only_the_owner_gets_an_address_and_nobody_locks_them_out",
        verification_evicts_nobody: "only_the_owner_gets_an_address_and_nobody_locks_them_out",
        jwt_holds_unproved_address: "only_the_owner_gets_an_address_and_nobody_locks_them_out",
        unproved_address_keeps_provider_out: "only_the_owner_gets_an_address_and_nobody_locks_them_out",
        unproved_address_refuses_move: "only_the_owner_gets_an_address_and_nobody_locks_them_out",
    }
}

/// The user who has an address as their login.
struct Holder {
    id: GlobalId,
    is_verified: bool,
    name: Value,
}

/// What a run adds to the schema.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Mode {
    Plain,
    /// A trigger shares a new user's notes with the actor that their `invite` names.
    Trigger,
}

struct World {
    mode: Mode,
    host: Host,
    rng: Rng,
    minutes: u32,
    /// Whether the schema has `verified`.
    verifies: bool,
    /// Its methods, if it has.
    methods: &'static str,
    /// The sessions of each actor, the newest last.
    sessions: BTreeMap<&'static str, Vec<(GlobalId, Session)>>,
    /// Each identity's subject, with its actor and the user that it was linked to.
    identities: Vec<(String, &'static str, GlobalId)>,
    /// The accounts that were ever more than an unproved sign-up, with the name that they must keep.
    established: BTreeMap<GlobalId, Value>,
    /// The accounts whose fields an admin has accepted, whoever wrote them.
    accepted: BTreeSet<GlobalId>,
}

fn owner_of(address: &str) -> &'static str {
    ACTORS.into_iter().find(|actor| address.starts_with(actor)).unwrap()
}

fn schema(mode: Mode, methods: &str) -> String {
    let trigger = if mode == Mode::Plain { "" } else { r#"@trigger(run: "share", on: [CREATED])"# };
    SCHEMA.replace("METHODS", methods).replace("TRIGGER", trigger)
}

fn schema_without_verified(mode: Mode) -> String {
    let schema = schema(mode, "PASSWORD, PASSKEY").replace(r#"verified: "verifiedAt", "#, "");
    schema.replace("verifiedAt: DateTime @access(to: [READ])", "").replace("$user.email", "nobody@x.io")
}

impl World {
    async fn execute(&self, session: &Session, query: &str) -> Value {
        json(&self.host.main.execute(request(query, json!({})).into(), session).await)
    }

    fn jwt(&self, actor: &str) -> Session {
        let runtime = self.host.node().runtime();
        Session::jwt(Arc::new(Jwt {
            digest: Digest::of(&runtime.random().to_be_bytes()),
            subject: actor.to_owned(),
            roles: BTreeSet::new(),
            claims: Arc::new(serde_json::Map::from_iter([("sub".to_owned(), json!(actor))])),
            issued_at: Some(runtime.now_micros()),
            expires_at: runtime.now_micros() + 3_600_000_000,
        }))
    }

    fn newest_session(&self, actor: &str) -> Option<(GlobalId, Session)> {
        self.sessions.get(actor)?.last().cloned()
    }

    async fn holder(&self, address: &str) -> Option<Holder> {
        let verified = if self.verifies { "verifiedAt" } else { "" };
        let query = format!(r#"{{ user(by: {{ email: "{address}" }}) {{ id name {verified} }} }}"#);
        let user = ask(&self.host.main, &query).await["data"]["user"].take();
        let id = GlobalId::parse(user["id"].as_str()?).unwrap();
        Some(Holder { id, is_verified: user["verifiedAt"].is_string(), name: user["name"].clone() })
    }

    async fn name_of(&self, user: GlobalId) -> Value {
        let answer = ask(&self.host.main, &format!(r#"{{ user(by: {{ id: "{user}" }}) {{ name }} }}"#)).await;
        assert!(answer["data"]["user"].is_object(), "the user {user} is gone");
        answer["data"]["user"]["name"].clone()
    }

    async fn accept(&mut self, user: GlobalId) {
        let name = self.name_of(user).await;
        self.established.insert(user, name);
        self.accepted.insert(user);
    }

    /// Keeps an actor's new session, and writes a note in it.
    async fn keep(&mut self, actor: &'static str, signed_in: SignedIn) {
        let user = signed_in.user;
        let session = bearer(&signed_in.token);
        if !self.verifies {
            self.accept(user).await;
        }
        if !self.established.contains_key(&user) {
            let name = self.name_of(user).await;
            assert!(
                name.is_null() || name == actor || name == EDITED,
                "{actor} has got the name that {name} has written"
            );
            self.established.insert(user, name);
        }
        let write =
            format!(r#"mutation {{ createNote(data: {{ author: "{actor}", account: "{user}" }}) {{ __typename }} }}"#);
        assert_eq!(self.execute(&session, &write).await.get("errors"), None);
        self.sessions.entry(actor).or_default().push((user, session));
    }

    /// In another actor's address, the data also gives the stranger a way to the owner's notes.
    async fn sign_up(&mut self, actor: &'static str, address: &str) {
        let mut data = json!({ "name": actor });
        if actor != owner_of(address) && self.mode != Mode::Plain && self.rng.percent(50) {
            data["invite"] = json!(actor);
        } else if actor != owner_of(address) {
            match (self.rng.below(3), self.newest_session(actor)) {
                (0, Some((own, _))) => data["assistant"] = json!({ "connect": { "id": own.to_string() } }),
                (0 | 1, _) => data["delegate"] = json!(actor),
                _ => data["shares"] = json!({ "create": [{ "reader": actor }] }),
            }
        }
        let signed_up = self.host.accounts().sign_up(address, &hash(actor), Some(&data.to_string())).await;
        if let Ok(SignedUp::SignedIn(session)) = signed_up {
            self.keep(actor, session).await;
        }
    }

    /// An actor has signed up under a release that created the record at once.
    async fn sign_up_early(&mut self, actor: &str, address: &str) {
        if self.verifies && self.holder(address).await.is_none() {
            let fields = format!(r#"name: "{actor}", delegate: "{actor}", invite: "{actor}""#);
            self.host.early_sign_up(address, actor, &fields).await;
        }
    }

    async fn sign_up_by_jwt(&mut self, actor: &str, address: &str) {
        // A subject has one record at most.
        let own = self.execute(&self.jwt(actor), "{ me { id } }").await;
        if let Some(own) = own["data"]["me"]["id"].as_str() {
            self.delete(GlobalId::parse(own).unwrap()).await;
        }
        let data = format!(r#"email: "{address}", name: "{actor}", delegate: "{actor}""#);
        self.execute(&self.jwt(actor), &format!("mutation {{ createUser(data: {{ {data} }}) {{ __typename }} }}"))
            .await;
    }

    async fn has_jwt_for(&self, actor: &str, address: &str) -> bool {
        self.execute(&self.jwt(actor), "{ me { email } }").await["data"]["me"]["email"] == address
    }

    /// Tries the actor's password, passkey and identities on the account of an address.
    async fn sign_in(&self, actor: &'static str, address: &str) -> Option<SignedIn> {
        let user = self.holder(address).await?.id;
        if let Ok(Some(stored)) = self.host.accounts().password_of_login(address).await
            && stored.hash.expose() == actor
            && let Ok(session) = self.host.accounts().sign_in(&stored).await
        {
            return Some(session);
        }
        if self.host.accounts().passkey(user, actor).await.is_ok()
            && let Ok(session) = self.host.by_passkey(user, passkey(actor, 0)).await
        {
            return Some(session);
        }
        for (subject, _, _) in self.identities.iter().filter(|(_, of, linked)| *of == actor && *linked == user) {
            if let Ok(entered) = self.host.by_provider(&identity(subject, None)).await {
                return Some(entered.session);
            }
        }
        None
    }

    /// The owner of an address proves it with a code, a reset or a provider.
    async fn prove(&mut self, way: &str, address: &str) -> Option<SignedIn> {
        let owner = owner_of(address);
        let data = json!({ "name": owner }).to_string();
        let data = self.rng.percent(50).then_some(data.as_str());
        let accounts = self.host.accounts();
        match way {
            "CODE" => {
                let mail = self.host.issue(&accounts.order_mail(address, MailKind::SignIn).await.ok()?).await?;
                Some(accounts.sign_in_by_link(&mail.token, data).await.ok()?.session)
            }
            "PASSWORD" => {
                let mail = self.host.issue(&accounts.order_mail(address, MailKind::Reset).await.ok()?).await?;
                accounts.reset_password(token(&mail.token), &hash(owner)).await.ok()
            }
            _ => {
                let subject = format!("{owner} {}", self.identities.len());
                let flow = self.host.provider_flow(&visitor()).await.ok()?;
                let outcome =
                    accounts.finish_provider(&visitor(), &flow, &identity(&subject, Some(address)), data).await;
                let ProviderOutcome::Entered(entered) = outcome.ok()? else { panic!("a visitor has linked") };
                self.identities.push((subject, owner, entered.session.user));
                Some(entered.session)
            }
        }
    }

    /// The owner follows a `VERIFY` mail, unless the sign-up is a stranger's.
    async fn confirm(&mut self, address: &str) -> Option<()> {
        let owner = owner_of(address);
        let mail = self.host.mail(address, MailKind::Verify).await?;
        if mail.kind != MailKind::Verify {
            return None;
        }
        let mailed = token(&mail.token);
        let user = match self.host.accounts().password_of_mail(mailed).await.ok().flatten() {
            Some(stored) if stored.hash.expose() == owner => {
                self.host.accounts().verify_login_with_password(mailed, &stored).await.unwrap()
            }
            None if self.has_jwt_for(owner, address).await => {
                self.host.accounts().verify_login_as(&self.jwt(owner), mailed).await.unwrap()
            }
            _ => return None,
        };
        let name = self.name_of(user).await;
        assert!(
            name == owner || name == EDITED || self.established.contains_key(&user),
            "{owner} has lost the data of their sign-up"
        );
        self.established.entry(user).or_insert(name);
        self.try_others(address).await;
        Some(())
    }

    /// The owner gets in: by some way that the schema has, and by every way if the address is still unverified.
    async fn get_in(&mut self, address: &str) {
        let owner = owner_of(address);
        self.wait(MAIL_MINUTES);
        let is_unverified = self.verifies && self.holder(address).await.is_some_and(|holder| !holder.is_verified);
        let is_open = is_unverified && !self.has_jwt_for(owner, address).await;
        let mut ways = ["CODE", "PASSWORD", "PROVIDER"];
        self.rng.shuffle(&mut ways);
        let mut session = None;
        for way in ways {
            if session.is_none() {
                session = self.prove(way, address).await;
                let is_refused = session.is_none() && self.methods.contains(way);
                assert!(!(is_open && is_refused), "an unverified account keeps {owner} from {way}");
            }
        }
        if session.is_none() && self.holder(address).await.is_none() {
            self.sign_up(owner, address).await;
            self.wait(1);
            self.confirm(address).await;
        }
        if session.is_none() {
            session = self.sign_in(owner, address).await;
        }
        let Some(session) = session else {
            assert!(!self.verifies || self.has_jwt_for(owner, address).await, "{owner} is locked out of {address}");
            return;
        };
        if self.verifies {
            let read = self.execute(&bearer(&session.token), "{ letters { nodes { to } } }").await;
            assert_eq!(read["data"]["letters"]["nodes"], json!([{ "to": address }]), "{read}");
        }
        self.keep(owner, session).await;
        self.try_others(address).await;
    }

    /// `check` then finds what their sessions open.
    async fn try_others(&mut self, address: &str) {
        for actor in ACTORS.into_iter().filter(|actor| *actor != owner_of(address)) {
            if let Some(session) = self.sign_in(actor, address).await {
                self.keep(actor, session).await;
            }
        }
    }

    /// An actor adds their own ways to the account of a session. The schema or the session's age may refuse each.
    async fn add_ways(&mut self, actor: &'static str, user: GlobalId, session: &Session) {
        let subject = format!("{actor} {}", self.identities.len());
        if self.host.link(session, &identity(&subject, None)).await.is_ok() {
            self.identities.push((subject, actor, user));
        }
        let _ = self.host.add_passkey(session, actor).await;
        let _ = self.host.accounts().set_first_password(session, &hash(actor)).await;
    }

    /// The owner of an address moves one of their accounts to it.
    async fn move_to(&mut self, address: &str) -> Option<()> {
        let (_, session) = self.newest_session(owner_of(address))?;
        let mail = self.host.issue(&self.host.accounts().request_address(&session, address).await.ok()?).await?;
        let holder = self.holder(address).await;
        if let Err(refusal) = self.host.accounts().change_address(&session, token(&mail.token)).await {
            assert_eq!(refusal.into_failure().code, Code::UniqueViolation);
            assert!(self.established.contains_key(&holder.unwrap().id), "an unproved sign-up holds {address}");
        }
        self.try_others(address).await;
        Some(())
    }

    /// An intruder steals a session of the owner, and an admin then does what the manual says.
    async fn intrude(&mut self, intruder: &'static str, address: &str) -> Option<()> {
        let stolen = self.sign_in(owner_of(address), address).await.filter(|_| self.verifies)?;
        let session = bearer(&stolen.token);
        self.add_ways(intruder, stolen.user, &session).await;
        self.sessions.entry(intruder).or_default().push((stolen.user, session));
        self.update(stolen.user, "verifiedAt: null").await;
        Some(())
    }

    async fn update(&mut self, user: GlobalId, data: &str) {
        mutate(&self.host.main, &format!(r#"updateUser(by: {{ id: "{user}" }}, data: {{ {data} }})"#)).await;
        self.accept(user).await;
    }

    /// An admin invites a user, or hands an account over to another address, edits it or deletes it.
    async fn administer(&mut self, address: &str) {
        let other = *self.rng.pick(&ADDRESSES);
        let is_free = self.holder(other).await.is_none();
        let Some(holder) = self.holder(address).await else {
            mutate(&self.host.main, &format!(r#"createUser(data: {{ email: "{address}", name: "invited" }})"#)).await;
            let invited = self.holder(address).await.unwrap().id;
            return self.accept(invited).await;
        };
        if is_free {
            self.update(holder.id, &format!(r#"email: "{other}", sub: null"#)).await;
        } else if !holder.is_verified && self.rng.percent(50) {
            // This says nothing about whose data the record has.
            let update = format!(r#"updateUser(by: {{ id: "{}" }}, data: {{ name: "{EDITED}" }})"#, holder.id);
            mutate(&self.host.main, &update).await;
            self.established.entry(holder.id).and_modify(|name| *name = json!(EDITED));
        } else {
            self.delete(holder.id).await;
        }
    }

    async fn delete(&mut self, user: GlobalId) {
        mutate(&self.host.main, &format!(r#"deleteUser(by: {{ id: "{user}" }})"#)).await;
        self.established.remove(&user);
    }

    async fn change_schema(&mut self) {
        self.verifies = !self.verifies || self.rng.percent(60);
        self.methods = *self.rng.pick(&METHODS);
        let next = if self.verifies { schema(self.mode, self.methods) } else { schema_without_verified(self.mode) };
        apply(&self.host.main, &next).await;
    }

    fn wait(&mut self, minutes: u32) {
        self.minutes += minutes;
        self.host.travel_to(self.minutes * MINUTE);
    }

    async fn step(&mut self) {
        let actor = *self.rng.pick(&ACTORS);
        let address = *self.rng.pick(&ADDRESSES);
        self.wait(1);
        // Most addresses would otherwise be proved soon, and stay so.
        if self.rng.percent(25)
            && let Some(holder) = self.holder(address).await
            && holder.is_verified
        {
            self.delete(holder.id).await;
        }
        match self.rng.below(24) {
            0..=2 => self.sign_up(actor, address).await,
            3..=5 => self.sign_up_early(actor, address).await,
            6..=7 => self.sign_up_by_jwt(actor, address).await,
            8..=12 => self.get_in(address).await,
            13..=14 => _ = self.confirm(address).await,
            15 => {
                if let Some((user, session)) = self.newest_session(actor) {
                    self.add_ways(actor, user, &session).await;
                }
            }
            16..=17 => _ = self.move_to(address).await,
            18..=19 => {
                self.intrude(actor, address).await;
                if self.rng.percent(50) {
                    self.confirm(address).await;
                }
            }
            20..=22 => self.administer(address).await,
            _ => self.change_schema().await,
        }
        if let Some(holder) = self.holder(address).await
            && let Some(name) = self.established.get(&holder.id)
        {
            assert_eq!(holder.name, *name, "the account of {address} has lost its data");
        }
    }

    async fn check(&self) {
        let query = "{ me { email verifiedAt } letters { nodes { to } } notes { nodes { author account } } }";
        for actor in ACTORS {
            let sessions = self.sessions.get(actor).into_iter().flatten().rev().take(2);
            let mut callers = Vec::from_iter(sessions.map(|(_, session)| session.clone()));
            callers.push(self.jwt(actor));
            for caller in callers {
                let answer = self.execute(&caller, query).await;
                if let Some(errors) = answer.get("errors") {
                    assert_eq!(errors[0]["extensions"]["code"], "UNAUTHENTICATED", "{answer}");
                    continue;
                }
                let data = &answer["data"];
                if data["me"]["verifiedAt"].is_string() {
                    assert_eq!(owner_of(data["me"]["email"].as_str().unwrap()), actor, "another's account: {data}");
                }
                for letter in data["letters"]["nodes"].as_array().unwrap() {
                    assert_eq!(owner_of(letter["to"].as_str().unwrap()), actor, "another's letter: {data}");
                }
                for note in data["notes"]["nodes"].as_array().unwrap() {
                    let account = GlobalId::parse(note["account"].as_str().unwrap()).unwrap();
                    assert!(note["author"] == actor || self.accepted.contains(&account), "{actor} reads {note}");
                }
            }
        }
    }
}

#[test]
fn only_the_owner_gets_an_address_and_nobody_locks_them_out() {
    let modes = [Mode::Plain, Mode::Trigger];
    for (seed, mode) in law_seeds(2, STEPS).flat_map(|seed| modes.map(|mode| (seed, mode))) {
        println!("seed {seed}, {mode:?}");
        run(async {
            let methods = if seed.is_multiple_of(2) { METHODS[0] } else { METHODS[3] };
            let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
            let module = (mode != Mode::Plain).then_some(MODULE);
            crate::functions::fixture::apply(&host.main, &schema(mode, methods), module).await.unwrap();
            let mut world = World {
                mode,
                host,
                methods,
                rng: Rng::new(seed),
                minutes: 0,
                verifies: true,
                sessions: BTreeMap::new(),
                identities: Vec::new(),
                established: BTreeMap::new(),
                accepted: BTreeSet::new(),
            };
            for address in ADDRESSES {
                mutate(&world.host.main, &format!(r#"createLetter(data: {{ to: "{address}" }})"#)).await;
            }
            for _ in 0..STEPS {
                world.step().await;
                if world.verifies {
                    world.check().await;
                }
            }
            for (user, name) in &world.established {
                assert_eq!(world.name_of(*user).await, *name);
            }
        });
    }
}
