//! The values of a request as a form or as JSON, and the places where the sender puts secrets into them.
//!
//! Invariant: a secret has a place only where the call has put a `tx.secret`. No value or name is read as syntax.

use crate::percent_encode::percent_encode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use vivarium_storage::runtime::mutant;

/// A form repeats its keys, so it can be far larger than its values. No request may be this large.
const FORM_BYTES_MAX: usize = super::JSON_BYTES_MAX;

/// A `tx.secret` in the options of a request. The string at its place is its prefix.
#[derive(Deserialize)]
pub(super) struct GivenSecret {
    pub(super) name: String,
    /// The names of members and the indexes of items, from the options down.
    pub(super) at: Vec<String>,
}

/// Headers, a query or a form, in order: an object, or a list of pairs in which a name may repeat.
#[derive(Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Fields(pub(super) Vec<Field>);

pub(super) struct Field {
    /// Its step in the place of a secret: the name of a member, or the index of a pair.
    pub(super) step: String,
    pub(super) name: String,
    pub(super) value: Value,
}

impl TryFrom<Value> for Fields {
    type Error = &'static str;

    fn try_from(given: Value) -> Result<Fields, Self::Error> {
        const EXPECTED: &str = "headers, query and form are objects, or lists of pairs";
        let member = |(name, value): (String, Value)| Field { step: name.clone(), name, value };
        let pair = |(index, pair): (usize, Value)| match pair.as_array().map(Vec::as_slice) {
            Some([Value::String(name), value]) => {
                Ok(Field { step: index.to_string(), name: name.clone(), value: value.clone() })
            }
            _ => Err(EXPECTED),
        };
        match given {
            Value::Object(members) => Ok(Fields(members.into_iter().map(member).collect())),
            Value::Array(pairs) => pairs.into_iter().enumerate().map(pair).collect::<Result<Vec<_>, _>>().map(Fields),
            _ => Err(EXPECTED),
        }
    }
}

/// Where the sender inserts a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretSlot {
    /// The secret's name.
    pub name: String,
    pub(super) part: Part,
    /// In the text of that part. Those of one part ascend.
    pub(super) offset: usize,
}

/// A text of a request, with its syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Part {
    Query,
    /// By its index.
    Header(usize),
    Form,
    Json,
    /// Only in the request of an action, which is never stored.
    Multipart,
}

/// How a form names the items of an array.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Arrays {
    /// `a[0]=x&a[1]=y`, as Stripe takes them.
    Indexed,
    /// `a=x&a=y`, as a browser sends them.
    Repeated,
}

/// Writes one part of a request.
pub(super) struct Encoder<'a> {
    secrets: &'a [GivenSecret],
    slots: &'a mut Vec<SecretSlot>,
    part: Part,
    /// The place of the current value in the options.
    at: Vec<String>,
    text: String,
}

impl Part {
    /// A secret, as it stands in this part.
    pub(super) fn escape(self, secret: &str) -> String {
        match self {
            Part::Query | Part::Form => percent_encode(secret.as_bytes()),
            Part::Header(_) | Part::Multipart => secret.to_owned(),
            Part::Json => {
                let quoted = json!(secret).to_string();
                quoted[1..quoted.len() - 1].to_owned()
            }
        }
    }
}

impl<'a> Encoder<'a> {
    pub(super) fn new(part: Part, secrets: &'a [GivenSecret], slots: &'a mut Vec<SecretSlot>) -> Encoder<'a> {
        let option = match part {
            Part::Query => "query",
            Part::Header(_) => "headers",
            Part::Form => "form",
            Part::Json => "json",
            Part::Multipart => "multipart",
        };
        Encoder { secrets, slots, part, at: vec![option.to_owned()], text: String::new() }
    }

    /// The value of a header, by its step in the options.
    pub(super) fn header(mut self, step: &str, value: String) -> String {
        self.at.push(step.to_owned());
        self.text = value;
        self.note_secret();
        self.text
    }

    pub(super) fn json(mut self, value: &Value) -> String {
        self.write_json(value);
        self.text
    }

    /// Appends a form to `start`. A flat form repeats names unless `arrays` says otherwise, and a nested one has indexes.
    /// The error is a message fragment.
    pub(super) fn form(mut self, start: String, form: &Fields, arrays: Option<Arrays>) -> Result<String, String> {
        let is_nested = |value: &Value| match value {
            Value::Array(items) => items.iter().any(|item| item.is_object() || item.is_array()),
            value => value.is_object(),
        };
        let usual = if form.0.iter().any(|field| is_nested(&field.value)) { Arrays::Indexed } else { Arrays::Repeated };
        self.text = start;
        for Field { step, name, value } in &form.0 {
            self.below(step, |it| {
                it.write_pairs(&mut percent_encode(name.as_bytes()), value, arrays.unwrap_or(usual))
            })?;
        }
        Ok(self.text)
    }

    fn write_json(&mut self, value: &Value) {
        match value {
            Value::Array(items) => {
                self.text.push('[');
                for (index, item) in items.iter().enumerate() {
                    self.text.push_str(if index == 0 { "" } else { "," });
                    self.below(&index.to_string(), |it| it.write_json(item));
                }
                self.text.push(']');
            }
            Value::Object(members) => {
                self.text.push('{');
                for (index, (name, member)) in members.iter().enumerate() {
                    self.text.push_str(if index == 0 { "" } else { "," });
                    self.text.push_str(&format!("{}:", json!(name)));
                    self.below(name, |it| it.write_json(member));
                }
                self.text.push('}');
            }
            Value::String(text) => {
                self.text.extend(["\"", &Part::Json.escape(text)]);
                self.note_secret();
                self.text.push('"');
            }
            scalar => self.text.push_str(&scalar.to_string()),
        }
    }

    /// `key` is encoded. It is extended in place and restored, so only a pair that is written costs a copy of it.
    fn write_pairs(&mut self, key: &mut String, value: &Value, arrays: Arrays) -> Result<(), String> {
        let length = key.len();
        match value {
            Value::Array(items) => items.iter().enumerate().try_for_each(|(index, item)| {
                if matches!(arrays, Arrays::Indexed) {
                    key.push_str(&format!("[{index}]"));
                }
                let written = self.below(&index.to_string(), |it| it.write_pairs(key, item, arrays));
                key.truncate(length);
                written
            }),
            Value::Object(members) if members.contains_key("secret") && mutant("data-names-a-secret") => {
                self.write_pairs(key, &Value::Null, arrays)?;
                let name = members["secret"].as_str().unwrap_or_default().to_owned();
                self.slots.push(SecretSlot { name, part: self.part, offset: self.text.len() });
                Ok(())
            }
            Value::Object(members) => members.iter().try_for_each(|(name, member)| {
                // The receiver decodes a key before it splits it, so no escape would help.
                if name.is_empty() || name.contains(['[', ']']) {
                    return Err(format!(
                        "a name in {} is empty or has a bracket, which a form cannot express",
                        self.at.join(".")
                    ));
                }
                key.push_str(&format!("[{}]", percent_encode(name.as_bytes())));
                let written = self.below(name, |it| it.write_pairs(key, member, arrays));
                key.truncate(length);
                written
            }),
            scalar => {
                let separator = if self.text.is_empty() || self.text.ends_with(['?', '&']) { "" } else { "&" };
                self.text.extend([
                    separator,
                    key.as_str(),
                    "=",
                    &percent_encode(text(scalar).unwrap_or_default().as_bytes()),
                ]);
                self.note_secret();
                if self.text.len() > FORM_BYTES_MAX {
                    return Err(format!("{} has more than {FORM_BYTES_MAX} bytes", self.at[0]));
                }
                Ok(())
            }
        }
    }

    fn below<T>(&mut self, step: &str, write: impl FnOnce(&mut Self) -> T) -> T {
        self.at.push(step.to_owned());
        let written = write(self);
        self.at.pop();
        written
    }

    /// Gives the secret of the current value, if it has one, its place at the end of the text.
    fn note_secret(&mut self) {
        if let Some(secret) = self.secrets.iter().find(|secret| secret.at == self.at) {
            self.slots.push(SecretSlot { name: secret.name.clone(), part: self.part, offset: self.text.len() });
        }
    }
}

/// A string, a number or a boolean as text.
pub(super) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}
