//! The claims that a schema reads, and the fields that tell which values they can have.

use super::Variables;
use serde_json::Value as Json;
use vivarium_schema::access::{Parameter, parameters};
use vivarium_schema::catalog::{Default as FieldDefault, Field, FieldKind, Rule, Scalar};
use vivarium_schema::{Catalog, Input, did_you_mean};

/// The claim that every JWT has.
const SUBJECT: &str = "sub";

/// `$jwt.PATH`.
#[derive(Clone, Debug)]
pub struct Claim {
    /// What follows `$jwt.`.
    pub path: String,
    /// The type of its first field, without list and `!`.
    pub(crate) of: String,
    /// The types and fields that it is compared with, or is the default of.
    pub(crate) fields: Vec<(String, String)>,
}

/// Collects the claims of a catalog.
struct Finder<'c> {
    catalog: &'c Catalog,
    claims: Vec<Claim>,
}

/// A collection or an embedded type, with its fields.
type Owner<'c> = (&'c str, &'c [Field]);

impl Claim {
    /// `sub`, and those of the rules and defaults.
    pub(crate) fn all(catalog: &Catalog) -> Vec<Claim> {
        let mut finder = Finder { catalog, claims: Vec::new() };
        finder.claim(SUBJECT);
        if let Some((users, account)) = catalog.users().zip(catalog.account)
            && let Some(field) = account.subject.and_then(|id| users.field(id))
        {
            finder.add(SUBJECT, (&users.name, &users.fields), &field.name);
        }
        for collection in &catalog.collections {
            let owner = (collection.name.as_str(), collection.fields.as_slice());
            let rules = collection.rules.iter().chain(collection.fields.iter().flat_map(|field| &field.rules));
            rules.flat_map(Rule::conditions).for_each(|condition| finder.walk(condition, owner, "id"));
            for (field, path) in collection.fields.iter().filter_map(|field| Some((field, default_of(field)?))) {
                let target = finder.inside(field);
                finder.add(path, target.unwrap_or(owner), if target.is_some() { "id" } else { &field.name });
            }
        }
        for path in catalog.buckets.iter().filter_map(|bucket| path_of(bucket.owner.as_deref()?)) {
            finder.claim(path);
        }
        finder.claims
    }

    /// Whether a rule for this role reads a claim. Without a role: whether anything does.
    pub(super) fn is_read(catalog: &Catalog, role: Option<&str>) -> bool {
        let applies = |rule: &Rule| role.is_none_or(|role| rule.roles.iter().any(|own| own == role));
        let conditions = catalog.rules().filter(|rule| applies(rule)).flat_map(Rule::conditions).flat_map(parameters);
        let owners = catalog.buckets.iter().filter(|bucket| applies(&bucket.rule)).filter_map(|it| it.owner.clone());
        let mut fields = catalog.collections.iter().flat_map(|collection| &collection.fields);
        conditions.chain(owners).any(|text| path_of(&text).is_some())
            || role.is_none() && fields.any(|field| default_of(field).is_some())
    }

    /// The name of the flow's value for the claim at `path`: `jwt_app_org` for `app.org`.
    pub fn variable(path: &str) -> String {
        format!("jwt_{}", path.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_"))
    }

    /// Whether each caller has a value of its own. The others are those of its tenant.
    pub fn is_personal(&self) -> bool {
        self.path == SUBJECT || self.path == "email"
    }

    /// Its field in the `@account` collection, whose value a user has.
    pub fn account_field(&self, catalog: &Catalog) -> Option<&str> {
        let users = catalog.users()?;
        self.fields.iter().find(|(owner, _)| *owner == users.name).map(|(_, field)| field.as_str())
    }

    /// The value that the record of a user has for it.
    pub fn value_in<'r>(&self, catalog: &Catalog, record: &'r Json) -> Option<&'r Json> {
        let value = &record[self.account_field(catalog)?];
        (!value.is_null() && !value.is_array()).then_some(value)
    }

    /// Parses the words after the role in `as`, such as `org=acme`. Returns the values by their paths.
    pub(super) fn named<'w>(claims: &[Claim], words: impl Iterator<Item = &'w str>) -> Result<Variables, String> {
        let parse = |word: &str| {
            let Some((path, text)) = word.split_once('=').filter(|(path, _)| !path.is_empty()) else {
                return Err(format!(
                    "\"{word}\" is not a claim: write a role, and then claims as in \"user org=acme\"."
                ));
            };
            let known = claims.iter().find(|claim| claim.path == path);
            // A function or the next schema may read a claim that this schema does not.
            let meant = did_you_mean(path, claims.iter().filter(|it| !it.is_personal()).map(|it| it.path.as_str()));
            if known.is_none() && !meant.is_empty() {
                return Err(format!("The schema reads no claim {path}.{meant}"));
            }
            let is_text =
                known.is_some_and(|claim| matches!(claim.of.as_str(), "String" | "ID")) && !text.starts_with('[');
            let value = serde_json::from_str(text).ok().filter(|_| !is_text);
            Ok((path.to_owned(), value.unwrap_or_else(|| Json::from(text))))
        };
        words.map(parse).collect()
    }
}

impl<'c> Finder<'c> {
    /// Walks a condition on `owner`. Operators keep the `field` that they are below.
    fn walk(&mut self, condition: &'c Input, owner: Owner<'c>, field: &'c str) {
        match condition {
            Input::String(text) => path_of(text).into_iter().for_each(|path| self.add(path, owner, field)),
            Input::List(items) => items.iter().for_each(|item| self.walk(item, owner, field)),
            Input::Object(members) => {
                for (name, member) in members {
                    // Below a scalar, a name is an operator even if a field has it too.
                    let declared = owner.1.iter().find(|each| each.name == *name).filter(|_| field == "id");
                    match declared.map(|declared| self.inside(declared)) {
                        Some(Some(inner)) => self.walk(member, inner, "id"),
                        Some(None) => self.walk(member, owner, name),
                        None => self.walk(member, owner, field),
                    }
                }
            }
            _ => {}
        }
    }

    /// The type behind a relation or an embedded value.
    fn inside(&self, field: &Field) -> Option<Owner<'c>> {
        let catalog = self.catalog;
        match field.kind {
            FieldKind::Embedded(id) => catalog.embedded(id).map(|it| (it.name.as_str(), it.fields.as_slice())),
            _ => catalog.collection(field.relation()?.0).map(|it| (it.name.as_str(), it.fields.as_slice())),
        }
    }

    fn add(&mut self, path: &str, (owner, fields): Owner<'_>, field: &str) {
        let of = match fields.iter().find(|each| each.name == field).map(|each| each.kind) {
            Some(FieldKind::Scalar(Scalar::Json)) => {
                self.claim(path);
                return;
            }
            Some(FieldKind::Scalar(scalar)) => scalar.name().to_owned(),
            Some(FieldKind::Enum(id)) => self.catalog.enum_type(id).expect("a catalog resolves its types").name.clone(),
            _ => "ID".to_owned(),
        };
        let claim = self.claim(path);
        if claim.fields.is_empty() {
            claim.of = of;
        }
        claim.fields.push((owner.to_owned(), field.to_owned()));
    }

    fn claim(&mut self, path: &str) -> &mut Claim {
        let at = self.claims.iter().position(|claim| claim.path == path).unwrap_or(self.claims.len());
        if at == self.claims.len() {
            self.claims.push(Claim { path: path.to_owned(), of: "String".to_owned(), fields: Vec::new() });
        }
        &mut self.claims[at]
    }
}

/// The path of the claim that is a field's default.
pub(in crate::application) fn default_of(field: &Field) -> Option<&str> {
    if let Some(FieldDefault::Caller(parameter)) = &field.default { path_of(parameter) } else { None }
}

/// The path of a parameter that is a claim.
pub(in crate::application) fn path_of(parameter: &str) -> Option<&str> {
    if let Some(Parameter::Claim(path)) = Parameter::parse(parameter) { Some(path) } else { None }
}
