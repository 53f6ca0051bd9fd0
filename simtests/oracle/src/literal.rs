//! Input values as a client writes them: GraphQL literals, or JSON in a variable.

use serde_json::{Map, Number, Value as Json};

/// An input value.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "the kinds of value in GraphQL's grammar")]
pub enum Literal {
    Null,
    Bool(bool),
    /// By its digits.
    Number(String),
    Text(String),
    Enum(String),
    List(Vec<Literal>),
    Object(Vec<(String, Literal)>),
    /// A value with its input type, which allows passing it as a variable.
    Typed(String, Box<Literal>),
}

impl Literal {
    /// A string.
    pub fn text(text: impl Into<String>) -> Literal {
        Literal::Text(text.into())
    }

    /// A number, with exactly these digits.
    pub fn number(number: impl ToString) -> Literal {
        Literal::Number(number.to_string())
    }

    /// Annotates a value with its input type.
    pub fn typed(of: impl Into<String>, value: Literal) -> Literal {
        Literal::Typed(of.into(), Box::new(value))
    }

    /// An input object.
    pub fn object<const N: usize>(fields: [(&str, Literal); N]) -> Literal {
        Literal::Object(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    }

    /// True if it contains an empty text, list or object.
    pub fn has_empty(&self) -> bool {
        match self {
            Literal::Text(text) => text.is_empty(),
            Literal::List(items) => items.is_empty() || items.iter().any(Literal::has_empty),
            Literal::Object(fields) => fields.is_empty() || fields.iter().any(|(_, value)| value.has_empty()),
            Literal::Typed(_, value) => value.has_empty(),
            _ => false,
        }
    }

    /// The value as JSON, for the variables of a request.
    pub fn json(&self) -> Json {
        match self {
            Literal::Null => Json::Null,
            Literal::Bool(value) => Json::Bool(*value),
            Literal::Number(digits) => Json::Number(digits.parse::<Number>().expect("digits are a number")),
            Literal::Text(text) | Literal::Enum(text) => Json::String(text.clone()),
            Literal::List(items) => Json::Array(items.iter().map(Literal::json).collect()),
            Literal::Object(fields) => {
                Json::Object(fields.iter().map(|(name, value)| (name.clone(), value.json())).collect::<Map<_, _>>())
            }
            Literal::Typed(_, value) => value.json(),
        }
    }

    /// The value as a GraphQL literal, without variables.
    pub fn graphql(&self) -> String {
        match self {
            Literal::Null => "null".to_owned(),
            Literal::Bool(value) => value.to_string(),
            Literal::Number(digits) => digits.clone(),
            // GraphQL's escapes are those of JSON.
            Literal::Text(_) => self.json().to_string(),
            Literal::Enum(name) => name.clone(),
            Literal::List(items) => {
                format!("[{}]", items.iter().map(Literal::graphql).collect::<Vec<_>>().join(", "))
            }
            Literal::Object(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|(name, value)| format!("{name}: {}", value.graphql())).collect();
                format!("{{ {} }}", fields.join(", "))
            }
            Literal::Typed(_, value) => value.graphql(),
        }
    }
}

impl From<&Json> for Literal {
    fn from(json: &Json) -> Literal {
        match json {
            Json::Null => Literal::Null,
            Json::Bool(value) => Literal::Bool(*value),
            Json::Number(number) => Literal::number(number),
            Json::String(text) => Literal::text(text),
            Json::Array(items) => Literal::List(items.iter().map(Literal::from).collect()),
            Json::Object(fields) => {
                Literal::Object(fields.iter().map(|(name, value)| (name.clone(), Literal::from(value))).collect())
            }
        }
    }
}
