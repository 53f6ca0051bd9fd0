//! Input values as GraphQL text.

use super::definition::write_text;
use crate::Input;

/// An input as a GraphQL literal.
pub fn literal(input: &Input) -> String {
    literal_with(input, "{}")
}

/// As [`literal`], in the spelling that resume tokens hash. It must never change, or stored tokens would be refused.
pub fn literal_for_tokens(input: &Input) -> String {
    literal_with(input, "{ }")
}

fn literal_with(input: &Input, empty_object: &str) -> String {
    match input {
        Input::Coerced(coerced) => literal_with(&coerced.source, empty_object),
        Input::Null => "null".to_owned(),
        Input::Bool(value) => value.to_string(),
        Input::Int(value) => value.to_string(),
        Input::Number(text) | Input::Enum(text) => text.clone(),
        Input::String(text) => {
            let mut quoted = String::new();
            write_text(text, &mut quoted);
            quoted
        }
        Input::List(items) => {
            let items: Vec<String> = items.iter().map(|item| literal_with(item, empty_object)).collect();
            format!("[{}]", items.join(", "))
        }
        Input::Object(fields) if fields.is_empty() => empty_object.to_owned(),
        Input::Object(fields) => {
            let fields: Vec<String> =
                fields.iter().map(|(name, value)| format!("{name}: {}", literal_with(value, empty_object))).collect();
            format!("{{ {} }}", fields.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_keep_their_spelling_of_an_empty_object() {
        let input = Input::from_json(&mut serde_json::json!({ "a": [{}, "\u{8}\"{}", 1.5, null], "b": true }));
        assert_eq!(literal(&input), r#"{ a: [{}, "\u0008\"{}", 1.5, null], b: true }"#);
        assert_eq!(literal_for_tokens(&input), r#"{ a: [{ }, "\u0008\"{}", 1.5, null], b: true }"#);
    }
}
