//! What a change of `@account`, or of the roles that its users hold, means for those users.

use super::Safety;
use super::effect::Effect;
use crate::access::grants;
use crate::api::literal;
use crate::catalog::{Account, Catalog, Collection, Default, EnumType, Field, FieldKind, Owner, SignInMethod};
use std::collections::BTreeSet;
use vivarium_storage::FieldId;

/// One line of a plan.
pub(super) struct Consequence {
    pub coordinate: String,
    pub safety: Safety,
    pub sentence: String,
    /// The records that it concerns.
    pub effect: Effect,
}

impl Consequence {
    /// A change of who has access is not breaking, so that revoking access never needs `--force`.
    fn access(coordinate: &str, sentence: String, effect: Effect) -> Consequence {
        Consequence { coordinate: coordinate.to_owned(), safety: Safety::Access, sentence, effect }
    }
}

/// The collection of users in two catalogs.
#[derive(Clone, Copy)]
struct Users<'a> {
    previous: &'a Catalog,
    next: &'a Catalog,
    known: &'a Collection,
    collection: &'a Collection,
}

/// What happens to one argument of `@account`.
enum Argument<'a> {
    Absent,
    Removed,
    /// It names the same field as before, which may have been renamed or converted.
    Kept(&'a Field, &'a Field),
    /// It is new, or names another field.
    Set(&'a Field),
}

pub(super) fn changes(previous: &Catalog, next: &Catalog) -> Vec<Consequence> {
    match (previous.users(), next.users()) {
        (Some(known), Some(collection)) if known.id == collection.id => {
            let users = Users { previous, next, known, collection };
            let all = [users.login(), users.verified(), users.subject(), users.role(), users.default_role()];
            let all = all.into_iter().flatten().chain(users.methods());
            let all = all.map(|(sentence, effect)| Consequence::access(&collection.name, sentence, effect));
            all.chain(users.broken_requests()).chain(users.renamed_roles()).collect()
        }
        (known, collection) => {
            let removed = known.map(|known| {
                let sentence = "Removes @account: its users can no longer sign in, and their sessions are revoked.";
                Consequence::access(&known.name, sentence.to_owned(), Effect::ConcernsAll(known.id))
            });
            let added = collection.map(|collection| {
                Consequence::access(
                    &collection.name,
                    "Adds @account: its records are the users.".to_owned(),
                    Effect::None,
                )
            });
            removed.into_iter().chain(added).collect()
        }
    }
}

impl<'a> Users<'a> {
    fn login(self) -> Option<(String, Effect)> {
        match self.argument(|account| account.login) {
            Argument::Absent | Argument::Kept(..) => None,
            Argument::Removed => self.for_all(
                "Removes login from @account: nobody can sign in with a password, and all sessions are revoked.",
            ),
            Argument::Set(field) => self.for_nulls(
                field,
                format!("Users sign in with their {} from now on. Those without one cannot sign in.", field.name),
            ),
        }
    }

    fn verified(self) -> Option<(String, Effect)> {
        match self.argument(|account| account.verified) {
            Argument::Absent | Argument::Kept(..) => None,
            Argument::Removed => {
                let sentence = "Removes verified from @account: logins need no verification. /auth/sign-up returns a \
                                session, and /auth/email needs the password.";
                Some((sentence.to_owned(), Effect::None))
            }
            Argument::Set(field) => self.for_nulls(
                field,
                format!("Users without {} cannot sign in until they have verified their address.", field.name),
            ),
        }
    }

    fn methods(self) -> Vec<(String, Effect)> {
        let of = |catalog: &Catalog| catalog.account.filter(|it| it.login.is_some()).map(|it| it.methods);
        let Some((old, new)) = of(self.previous).zip(of(self.next)) else { return Vec::new() };
        let change = |method: SignInMethod| {
            let way = match method {
                SignInMethod::Password => "with a password",
                SignInMethod::Code => "with a code that is emailed to them",
                SignInMethod::Provider => "through a provider",
                SignInMethod::Passkey => "with a passkey",
            };
            let name = method.name();
            match (old.has(method), new.has(method)) {
                (false, true) => Some((format!("Adds the method {name}: users can sign in {way}."), Effect::None)),
                (true, false) => self.for_all(&format!("Removes the method {name}: nobody can sign in {way}.")),
                _ => None,
            }
        };
        SignInMethod::ALL.into_iter().filter_map(change).collect()
    }

    /// The change of `/auth` that the sign-up pages of an existing app cannot follow, if there is one.
    fn broken_requests(self) -> Option<Consequence> {
        let (old, new) = self.previous.account.zip(self.next.account)?;
        let has_passwords = |account: Account| account.login.is_some() && account.methods.has(SignInMethod::Password);
        if !has_passwords(old) || !has_passwords(new) || old.verified.is_some() || new.verified.is_none() {
            return None;
        }
        let sentence = "/auth/sign-up responds with 202 and no session from now on. The app needs a page that posts the \
                        emailed token and the password to /auth/verify. /auth/email takes such a token in place of the \
                        password.";
        let coordinate = self.collection.name.clone();
        Some(Consequence { coordinate, safety: Safety::Breaking, sentence: sentence.to_owned(), effect: Effect::None })
    }

    fn subject(self) -> Option<(String, Effect)> {
        match self.argument(|account| account.subject) {
            Argument::Absent | Argument::Kept(..) => None,
            Argument::Removed => self.for_all(
                "Removes subject from @account: callers with a JWT lose their record, its roles and its $user values.",
            ),
            Argument::Set(field) => self.for_nulls(
                field,
                format!("A JWT belongs to the user whose {} is its sub. Users without one match no JWT.", field.name),
            ),
        }
    }

    fn role(self) -> Option<(String, Effect)> {
        match self.argument(|account| account.role) {
            Argument::Kept(old, field) if field.fills_nulls_of(old) => Some((
                format!("Users without {} gain the access of its default.", old.name),
                Effect::ConcernsNulls(self.known.id, old.id),
            )),
            Argument::Absent | Argument::Kept(..) => None,
            Argument::Removed => {
                self.for_all("Removes role from @account: users lose the roles in their records, and that access.")
            }
            Argument::Set(field) => self.for_all(&format!(
                "Users have the roles in their {} from now on, and no other stored role.",
                field.name
            )),
        }
    }

    fn default_role(self) -> Option<(String, Effect)> {
        let Argument::Kept(old, field) = self.argument(|account| account.role) else { return None };
        let sentence = match &field.default {
            Some(Default::Value(role)) => {
                format!("New users get the role {} by default, and its access.", literal(role))
            }
            Some(_) => format!("New users get the role in the default of {}, and its access.", field.name),
            None => "New users no longer get a role by default.".to_owned(),
        };
        (old.default != field.default).then_some((sentence, Effect::None))
    }

    /// Rules name roles as text, so they do not follow a renamed value of the enum.
    fn renamed_roles(self) -> Vec<Consequence> {
        let Argument::Kept(old, field) = self.argument(|account| account.role) else { return Vec::new() };
        let (Some(known), Some(roles)) = (enum_of(self.previous, old), enum_of(self.next, field)) else {
            return Vec::new();
        };
        let mut consequences = Vec::new();
        for value in roles.values.iter().filter(|_| known.id == roles.id) {
            let Some(old) = known.value(value.number).filter(|old| old.name != value.name) else { continue };
            let (old, new) = (&old.name, &value.name);
            for coordinate in rules_for(self.next, old) {
                let sentence = format!(
                    "A rule still references role: \"{old}\". Users whose role becomes {new} lose that access."
                );
                consequences.push(Consequence::access(&coordinate, sentence, Effect::None));
            }
            for coordinate in rules_for(self.next, new).intersection(&rules_for(self.previous, new)) {
                let sentence =
                    format!("A rule already references role: \"{new}\". Users whose role was {old} gain that access.");
                consequences.push(Consequence::access(coordinate, sentence, Effect::None));
            }
        }
        consequences
    }

    fn argument(self, of: fn(Account) -> Option<FieldId>) -> Argument<'a> {
        let old = self.previous.account.and_then(of).and_then(|id| self.known.field(id));
        match (old, self.next.account.and_then(of).and_then(|id| self.collection.field(id))) {
            (None, None) => Argument::Absent,
            (Some(_), None) => Argument::Removed,
            (Some(old), Some(field)) if self.source(field) == Some(old.id) => Argument::Kept(old, field),
            (_, Some(field)) => Argument::Set(field),
        }
    }

    /// The old field that holds the values of `field`.
    fn source(self, field: &Field) -> Option<FieldId> {
        let converted = || self.next.converted_from(Owner::Collection(self.known.id), field.id);
        self.known.field(field.id).map(|old| old.id).or_else(converted)
    }

    fn for_all(self, sentence: &str) -> Option<(String, Effect)> {
        Some((sentence.to_owned(), Effect::ConcernsAll(self.known.id)))
    }

    fn for_nulls(self, field: &Field, sentence: String) -> Option<(String, Effect)> {
        let id = self.known.id;
        Some((sentence, self.source(field).map_or(Effect::ConcernsAll(id), |old| Effect::ConcernsNulls(id, old))))
    }
}

fn enum_of<'c>(catalog: &'c Catalog, field: &Field) -> Option<&'c EnumType> {
    if let FieldKind::Enum(id) = field.kind { catalog.enum_type(id) } else { None }
}

/// The coordinates of the rules that name a role.
fn rules_for(catalog: &Catalog, role: &str) -> BTreeSet<String> {
    let of_role = grants(catalog).into_iter().filter(|grant| grant.role == role);
    of_role
        .map(|grant| match grant.field {
            Some(field) => format!("{}.{field}", grant.collection),
            None => grant.collection,
        })
        .collect()
}
