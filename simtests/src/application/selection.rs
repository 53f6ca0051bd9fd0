//! Tells the refusal of a mutation's selection from that of its write. Both undo the write, but only the second shows a rule
//! for writes at work.

use super::record::ALWAYS_ALLOWED;
use serde_json::Value;
use vivarium_schema::ErrorKind;

/// Whether the first error in the body of a mutation's answer is about what it selects, and no fault explains it.
pub fn is_refused(body: &Value) -> bool {
    let error = &body["errors"][0];
    let code = error["extensions"]["code"].as_str().unwrap_or_default();
    let kind = error["extensions"].get(ErrorKind::MEMBER);

    // The server reports a hidden record at the root field, with the code of a refused write.
    let is_hidden = ErrorKind::HiddenPayload.matches(kind) || ErrorKind::HiddenResult.matches(kind);
    let is_below_root = error["path"].as_array().is_some_and(|path| path.len() > 1);

    is_hidden || (is_below_root && !ALWAYS_ALLOWED.contains(&code))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_refused_selection_differs_from_a_refused_write() {
        let refuses = |code: &str, path: &[&str], kind: Option<&str>| {
            is_refused(&json!({ "errors": [{ "path": path, "extensions": { "code": code, "kind": kind } }] }))
        };

        assert!(refuses("FORBIDDEN", &["createMember"], Some("HIDDEN_PAYLOAD")));
        assert!(refuses("FORBIDDEN", &["join"], Some("HIDDEN_RESULT")));
        assert!(refuses("BAD_USER_INPUT", &["createMember", "member", "rank"], None));

        assert!(!refuses("FORBIDDEN", &["updateMember"], Some("HIDDEN_MERGE")));
        assert!(!refuses("FORBIDDEN", &["createMember"], None));
        assert!(!refuses("DEADLINE_EXCEEDED", &["createMember", "member"], None));
        assert!(!is_refused(&json!({ "data": {} })));
    }
}
