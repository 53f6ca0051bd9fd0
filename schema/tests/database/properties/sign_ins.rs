//! Only who has proved an address, was linked or holds a key has a session.
//!
//! Drawn callers use mails, identities and passkeys, old ones too, while admins rename, block, delete and erase users,
//! time passes, a backup is restored and an export is imported. A model says who gets in, which sessions and ways in
//! remain, and which links to pictures work. `addresses` has what an address grants, without a model.

use crate::auth::exports::{export, import};
use crate::auth::fixture::*;
use crate::auth::ways::*;
use crate::fixtures::rng::Rng;
use crate::fixtures::server::{json, request};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::auth::{Flow, Mail, MailKind, ProvedIdentity, SignedIn, SignedUp};
use vivarium_schema::bulk::BulkReadOptions;
use vivarium_schema::control::{ProviderOutcome, Users};
use vivarium_schema::file::FileAddress;
use vivarium_schema::{Code, GlobalId, Session, TransactionError};
use vivarium_storage::runtime::mutation_testing::law_seeds;

const STEPS: u64 = 200;
const ADDRESSES: [&str; 3] = ["ann@x.io", "bob@x.io", "cy@x.io"];
/// Of identities, and of passkeys.
const NAMES: [&str; 4] = ["1", "2", "3", "4"];
/// Minutes that pass between two days, which leaves the test's own time room within the ten of a code.
const MINUTES_MAX: u32 = 4;
/// No session is idle for so long that it expires.
const DAYS_MAX: u32 = 20;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::sign_ins::";
        code_is_redeemed_twice: "only_who_has_proved_an_address_was_linked_or_holds_a_key_has_a_session",
        flow_is_finished_twice: "only_who_has_proved_an_address_was_linked_or_holds_a_key_has_a_session",
    }
}

#[derive(Debug, Default)]
struct Person {
    address: String,
    is_verified: bool,
    is_blocked: bool,
    has_password: bool,
    identities: BTreeSet<String>,
    passkeys: BTreeSet<String>,
}

struct Visit {
    user: GlobalId,
    session: Session,
    is_live: bool,
    is_fresh: bool,
}

struct Letter {
    mail: Mail,
    /// A sign-in has none.
    user: Option<GlobalId>,
    is_live: bool,
}

/// The URL of a picture, with a file token of the session that uploaded it.
struct Link {
    visit: usize,
    url: String,
    token: String,
    /// The picture was not replaced, and the token has not expired.
    is_current: bool,
}

struct World {
    host: Host,
    schema: String,
    rng: Rng,
    /// For uploads, so that they shift no other draw.
    file_rng: Rng,
    links: Vec<Link>,
    people: Vec<(GlobalId, Person)>,
    visits: Vec<Visit>,
    letters: Vec<Letter>,
    wrong_codes: BTreeMap<String, usize>,
    /// A flow that was finished.
    spent: Option<Flow>,
    days: u32,
    minutes: u32,
}

/// Asserts that a call has the outcome of the model, and returns its value.
#[track_caller]
fn agree<T>(actual: Result<T, TransactionError>, refusal: Option<Code>) -> Option<T> {
    let actual = actual.map_err(TransactionError::into_failure);
    assert_eq!(actual.as_ref().err().map(|failure| failure.code), refusal, "{:?}", actual.as_ref().err());
    actual.ok()
}

impl World {
    fn person(&mut self, user: GlobalId) -> &mut Person {
        &mut self.people.iter_mut().find(|(id, _)| *id == user).unwrap().1
    }

    fn find(&self, test: impl Fn(&Person) -> bool) -> Option<GlobalId> {
        self.people.iter().find(|(_, person)| test(person)).map(|(id, _)| *id)
    }

    fn owner(&self, address: &str) -> Option<GlobalId> {
        self.find(|person| person.address == address)
    }

    /// One of the newest of so many.
    fn recent(&mut self, count: usize) -> Option<usize> {
        (count > 0).then(|| count - 1 - self.rng.below(count.min(3)))
    }

    /// A session, its user, and the refusal of what needs a fresh one.
    fn draw_visit(&mut self) -> Option<(usize, GlobalId, Session, Option<Code>)> {
        let at = self.recent(self.visits.len())?;
        let Visit { user, session, is_live, is_fresh } = &self.visits[at];
        let refusal = if *is_live { (!is_fresh).then_some(Code::Forbidden) } else { Some(Code::Unauthenticated) };
        Some((at, *user, session.clone(), refusal))
    }

    fn end_visits(&mut self, user: GlobalId, except: Option<usize>) {
        for (at, visit) in self.visits.iter_mut().enumerate() {
            visit.is_live &= visit.user != user || Some(at) == except;
        }
    }

    fn void(&mut self, test: impl Fn(&Letter) -> bool) {
        for letter in &mut self.letters {
            letter.is_live &= !test(letter);
        }
    }

    fn void_codes(&mut self, address: &str) {
        self.void(|letter| letter.user.is_none() && letter.mail.to == address);
    }

    fn post(&mut self, mail: Option<Mail>, user: Option<GlobalId>) {
        self.letters.extend(mail.map(|mail| Letter { mail, user, is_live: true }));
    }

    fn welcome(&mut self, session: SignedIn, expected: GlobalId) {
        assert_eq!(session.user, expected);
        self.visits.push(Visit { user: expected, session: bearer(&session.token), is_live: true, is_fresh: true });
    }

    /// The owner of an address has proved it, and got this user.
    fn prove(&mut self, address: &str, user: GlobalId) {
        let proved = Person { address: address.to_owned(), is_verified: true, ..Person::default() };
        match self.owner(address) {
            None => self.people.push((user, proved)),
            Some(owner) if !self.person(owner).is_verified => {
                *self.person(owner) = proved;
                self.end_visits(owner, None);
                self.void(|letter| letter.user == Some(owner));
                self.void_codes(address);
            }
            Some(_) => {}
        }
        assert_eq!(self.owner(address), Some(user));
    }

    fn blocked(&mut self, user: Option<GlobalId>) -> Option<Code> {
        self.person(user?).is_blocked.then_some(Code::Forbidden)
    }

    fn may_reset(&mut self, user: GlobalId) -> bool {
        let person = self.person(user);
        !person.is_blocked && (person.has_password || person.identities.is_empty() || !person.is_verified)
    }

    /// Too frequent requests get no mail, which the model leaves open.
    async fn request_mail(&mut self, address: &str) {
        let (kind, owner) =
            (*self.rng.pick(&[MailKind::SignIn, MailKind::SignIn, MailKind::Reset]), self.owner(address));
        let mail = self.host.mail(&address.to_uppercase(), kind).await;
        let user = owner.filter(|_| kind == MailKind::Reset);
        let is_allowed =
            self.blocked(owner).is_none() && (kind == MailKind::SignIn || user.is_some_and(|it| self.may_reset(it)));
        assert!(is_allowed || mail.is_none());
        self.post(mail, user);
    }

    async fn sign_up(&mut self, address: &str) {
        let signed_up = self.host.accounts().sign_up(address, &hash("stranger"), None).await.unwrap();
        let SignedUp::Pending(order) = signed_up else { panic!("an unverified user has a session") };
        let mail = self.host.issue(&order).await;
        // The sign-up of a free address stays pending, which changes nothing that the model has.
        if let Some(owner) = self.owner(address) {
            self.post(mail, Some(owner));
        }
    }

    async fn guess(&mut self, address: &str) {
        if self.letters.iter().any(|letter| letter.is_live && letter.user.is_none() && letter.mail.to == address) {
            for _ in 0..5 {
                agree(
                    self.host.accounts().sign_in_by_code(address, &hash("x"), None).await,
                    Some(Code::Unauthenticated),
                );
            }
            *self.wrong_codes.entry(address.to_owned()).or_default() += 5;
        }
    }

    async fn redeem(&mut self) -> Option<()> {
        let at = self.recent(self.letters.len())?;
        match self.letters[at].mail.kind {
            MailKind::SignIn => self.redeem_code(at).await,
            MailKind::Reset => self.reset(at).await,
            _ => self.change_address(at).await,
        }
    }

    async fn redeem_code(&mut self, at: usize) -> Option<()> {
        let Letter { mail, is_live, .. } = &self.letters[at];
        // A code that is no longer valid could count as a wrong one.
        let (address, is_typed) = (mail.to.clone(), *is_live && self.rng.percent(50));
        let actual = if is_typed { self.host.by_code(mail).await } else { self.host.by_link(mail).await };
        let is_valid = *is_live && !(is_typed && self.wrong_codes.get(&address) >= Some(&10));
        let owner = self.owner(&address);
        let entered = agree(actual, if is_valid { self.blocked(owner) } else { Some(Code::Unauthenticated) })?;
        assert_eq!(entered.is_created, owner.is_none());
        let user = entered.session.user;
        self.void_codes(&address);
        self.prove(&address, user);
        self.welcome(entered.session, user);
        Some(())
    }

    async fn reset(&mut self, at: usize) -> Option<()> {
        let Letter { mail, user, is_live } = &self.letters[at];
        let (address, user) = (mail.to.clone(), (*user)?);
        let actual = self.host.accounts().reset_password(token(&mail.token), &hash("owner")).await;
        let is_valid = *is_live && self.owner(&address) == Some(user) && self.may_reset(user);
        let session = agree(actual, (!is_valid).then_some(Code::Unauthenticated))?;
        self.prove(&address, user);
        self.person(user).has_password = true;
        self.end_visits(user, None);
        self.void(|letter| letter.user == Some(user));
        self.welcome(session, user);
        Some(())
    }

    async fn request_address(&mut self, address: &str) -> Option<()> {
        let (_, user, session, refusal) = self.draw_visit()?;
        let order = agree(self.host.accounts().request_address(&session, address).await, refusal)?;
        let mail = self.host.issue(&order).await;
        self.post(mail, Some(user));
        Some(())
    }

    async fn change_address(&mut self, at: usize) -> Option<()> {
        let (visit, user, session, _) = self.draw_visit()?;
        let letter = &self.letters[at];
        let address = letter.mail.to.clone();
        let refusal = if !(self.visits[visit].is_live && letter.is_live && letter.user == Some(user)) {
            Some(Code::Unauthenticated)
        } else {
            self.owner(&address).filter(|owner| *owner != user).map(|_| Code::UniqueViolation)
        };
        agree(self.host.accounts().change_address(&session, token(&letter.mail.token)).await, refusal)?;
        let old = std::mem::replace(&mut self.person(user).address, address.clone());
        if !self.person(user).is_verified {
            *self.person(user) = Person { address: address.clone(), is_verified: true, ..Person::default() };
        }
        self.end_visits(user, Some(visit));
        self.void(|letter| letter.user.map_or(letter.mail.to == old || letter.mail.to == address, |it| it == user));
        Some(())
    }

    async fn by_provider(&mut self, subject: &str, address: &str) -> Option<()> {
        let proved = identity(subject, self.rng.percent(80).then_some(address));
        let proved = ProvedIdentity { links_by_address: self.rng.percent(50), ..proved };
        let holder = self.find(|person| person.identities.contains(subject));
        let owner = self.owner(address).filter(|_| proved.address.is_some());
        let is_verified = owner.is_some_and(|owner| self.person(owner).is_verified);
        let refusal = match holder {
            Some(holder) if self.person(holder).is_verified || owner == Some(holder) => self.blocked(Some(holder)),
            Some(_) => Some(Code::Forbidden),
            None if proved.address.is_none() => Some(Code::Forbidden),
            None if is_verified && !proved.links_by_address => Some(Code::UniqueViolation),
            None => self.blocked(owner),
        };
        let flow = self.host.provider_flow(&visitor()).await.unwrap();
        let outcome = agree(self.host.accounts().finish_provider(&visitor(), &flow, &proved, None).await, refusal)?;
        let ProviderOutcome::Entered(entered) = outcome else { panic!("a visitor has linked") };
        let user = holder.unwrap_or(entered.session.user);
        if holder.is_none() || holder == owner {
            self.prove(address, user);
        }
        self.person(user).identities.insert(subject.to_owned());
        self.welcome(entered.session, user);
        self.spent = Some(flow);
        Some(())
    }

    async fn replay(&mut self, subject: &str, address: &str) -> Option<()> {
        let (flow, proved) = (self.spent.as_ref()?, identity(subject, Some(address)));
        let replayed = self.host.accounts().finish_provider(&visitor(), flow, &proved, None).await;
        agree(replayed, Some(Code::Unauthenticated)).map(drop)
    }

    async fn link(&mut self, subject: &str) -> Option<()> {
        let (_, user, session, refusal) = self.draw_visit()?;
        let other = self.find(|person| person.identities.contains(subject)).filter(|holder| *holder != user);
        agree(
            self.host.link(&session, &identity(subject, None)).await,
            refusal.or(other.map(|_| Code::UniqueViolation)),
        )?;
        self.person(user).identities.insert(subject.to_owned());
        Some(())
    }

    async fn add_passkey(&mut self, name: &str) -> Option<()> {
        let (_, user, session, refusal) = self.draw_visit()?;
        agree(self.host.add_passkey(&session, name).await, refusal)?;
        self.person(user).passkeys.insert(name.to_owned());
        Some(())
    }

    async fn by_passkey(&mut self, name: &str) -> Option<()> {
        let (_, user, ..) = self.draw_visit()?;
        let refusal = match self.people.iter().find(|(id, person)| *id == user && person.passkeys.contains(name)) {
            Some((_, person)) => (person.is_blocked || !person.is_verified).then_some(Code::Forbidden),
            None => Some(Code::Unauthenticated),
        };
        let session = agree(self.host.by_passkey(user, passkey(name, 0)).await, refusal)?;
        self.welcome(session, user);
        Some(())
    }

    async fn remove_passkey(&mut self, name: &str) -> Option<()> {
        let (visit, user, session, refusal) = self.draw_visit()?;
        let refusal = refusal.or_else(|| (!self.person(user).passkeys.remove(name)).then_some(Code::NotFound));
        agree(self.host.accounts().unlink(&session, name).await, refusal)?;
        self.end_visits(user, Some(visit));
        Some(())
    }

    async fn administer(&mut self, address: &str) -> Option<()> {
        let at = self.recent(self.people.len())?;
        let (user, admin) = (self.people[at].0, Session::admin());
        let (users, name) = (Users::of(&self.host.main), user.to_string());
        if self.people[at].1.is_blocked {
            users.unblock(&admin, &name).await.unwrap();
            self.person(user).is_blocked = false;
        } else if self.rng.percent(20) {
            users.block(&admin, &name).await.unwrap();
            self.person(user).is_blocked = true;
            self.end_visits(user, None);
            self.void(|letter| letter.user == Some(user) && letter.mail.kind == MailKind::Reset);
        } else if self.owner(address).is_none() {
            self.host.rename(user, address).await;
            self.person(user).address = address.to_owned();
            self.person(user).is_verified = false;
        } else {
            let removals =
                [format!(r#"eraseUsers(ids: ["{user}"])"#), format!(r#"deleteUser(by: {{ id: "{user}" }})"#)];
            mutate(&self.host.main, self.rng.pick(&removals).as_str()).await;
            self.people.remove(at);
            self.end_visits(user, None);
            self.void(|letter| letter.user == Some(user));
        }
        Some(())
    }

    async fn wait(&mut self) {
        if self.minutes < MINUTES_MAX {
            self.minutes += 1;
        } else if self.days < DAYS_MAX {
            (self.days, self.minutes) = (self.days + 2, 0);
            self.void(|_| true);
            self.visits.iter_mut().for_each(|visit| visit.is_fresh = false);
            self.wrong_codes.clear();
            self.links.iter_mut().for_each(|link| link.is_current = false);
        }
        self.host.travel_to(self.days * DAY + self.minutes * MINUTE);
        self.host.databases.clean_up().await.unwrap();
    }

    async fn upload(&mut self) -> Option<()> {
        let visit = self.visits.iter().rposition(|visit| visit.is_live)?;
        let Visit { user, session, .. } = &self.visits[visit];
        let query = r#"mutation ($id: ID!, $picture: Upload) {
            updateUser(by: { id: $id }, data: { picture: $picture }) { user { picture { url } } }
        }"#;
        // The same file again would keep its URL.
        let picture = serde_json::json!({ "name": self.links.len().to_string(), "base64": "bWU=" });
        let upload = request(query, serde_json::json!({ "id": user.to_string(), "picture": picture }));
        let answer = json(&self.host.main.execute(upload.into(), session).await);
        let url = answer["data"]["updateUser"]["user"]["picture"]["url"].as_str().unwrap_or_else(|| panic!("{answer}"));
        let token = self.host.main.file_token(session).await.unwrap().token.expose().to_owned();
        for link in &mut self.links {
            link.is_current &= self.visits[link.visit].user != *user;
        }
        self.links.push(Link { visit, url: url.to_owned(), token, is_current: true });
        Some(())
    }

    async fn export_and_import(&mut self) {
        let lines = export(&self.host, BulkReadOptions { with_ids: true, ..BulkReadOptions::default() }).await;
        let copy = Host::in_folder(tempfile::tempdir().unwrap(), 10).await;
        apply(&copy.main, &self.schema).await;
        assert_eq!(import(&copy, &lines, "REFUSE").await.created, self.people.len() as u64);
        assert_eq!(export(&copy, BulkReadOptions { with_ids: true, ..BulkReadOptions::default() }).await, lines);
        for (_, person) in &mut self.people {
            person.has_password = false;
            person.passkeys.clear();
        }
        self.move_to(copy);
    }

    fn move_to(&mut self, copy: Host) {
        self.host = copy;
        self.host.travel_to(self.days * DAY + self.minutes * MINUTE);
        self.void(|_| true);
        self.visits.iter_mut().for_each(|visit| visit.is_live = false);
        self.wrong_codes.clear();
        self.spent = None;
    }

    /// A step that is refused, or has nothing to act on, ends early.
    async fn step(&mut self) {
        let (address, name) = (*self.rng.pick(&ADDRESSES), *self.rng.pick(&NAMES));
        match self.rng.below(26) {
            0..=3 => self.request_mail(address).await,
            4..=9 => _ = self.redeem().await,
            10 => self.guess(address).await,
            11 => self.sign_up(address).await,
            12 => _ = self.request_address(address).await,
            13..=15 => _ = self.by_provider(name, address).await,
            16 => _ = self.replay(name, address).await,
            17 => _ = self.link(name).await,
            18..=19 => _ = self.add_passkey(name).await,
            20..=21 => _ = self.by_passkey(name).await,
            22 => _ = self.remove_passkey(name).await,
            23..=24 => _ = self.administer(address).await,
            _ => self.wait().await,
        }
    }

    async fn check(&mut self) {
        for Link { visit, url, token, is_current } in self.links.iter().rev().take(2) {
            let mut is_served = false;
            if let Some(session) = self.host.main.open_file_token(token).await.unwrap() {
                is_served = self.host.main.download(&session, FileAddress::of_url(url).unwrap(), None).await.is_ok();
            }
            assert_eq!(is_served, *is_current && self.visits[*visit].is_live, "{url}");
        }
        for at in self.visits.len().saturating_sub(6)..self.visits.len() {
            let Visit { user, session, is_live, .. } = &self.visits[at];
            let (user, refusal) = (*user, (!is_live).then_some(Code::Unauthenticated));
            let Some(own) = agree(self.host.accounts().methods(session).await, refusal) else { continue };
            let person = self.person(user);
            assert_eq!((own.has_password, own.identities.len()), (person.has_password, person.identities.len()));
            assert_eq!(BTreeSet::from_iter(own.passkeys.into_iter().map(|passkey| passkey.id)), person.passkeys);
        }
    }
}

#[test]
fn only_who_has_proved_an_address_was_linked_or_holds_a_key_has_a_session() {
    for seed in law_seeds(2, STEPS) {
        println!("seed {seed}");
        run(async {
            let login = if seed.is_multiple_of(2) { "Email! @encrypted @unique" } else { "Email! @unique" };
            let schema = ALL_METHODS.replace("Email! @unique", login).replace("name: String", "picture: File");
            let mut world = World {
                host: Host::open(&schema).await,
                schema,
                rng: Rng::new(seed),
                file_rng: Rng::new(!seed),
                links: Vec::new(),
                people: Vec::new(),
                visits: Vec::new(),
                letters: Vec::new(),
                wrong_codes: BTreeMap::new(),
                spent: None,
                days: 0,
                minutes: 0,
            };
            for step in 0..STEPS {
                if step == STEPS * 3 / 4 {
                    let copy = world.host.restored(None).await;
                    world.move_to(copy);
                } else if step == STEPS * 7 / 8 {
                    world.export_and_import().await;
                }
                if world.file_rng.percent(10) {
                    world.upload().await;
                }
                world.step().await;
                world.check().await;
            }
        });
    }
}
