//! Tells the refusal of a mutation's selection from that of its write. Both undo the write, but only the second shows a rule
//! for writes at work.

use super::record::ALWAYS_ALLOWED;
use serde_json::Value;

/// Whether the first error in the body of a mutation's answer is about what it selects, and no fault explains it.
pub fn is_refused(body: &Value) -> bool {
    let error = &body["errors"][0];
    let code = error["extensions"]["code"].as_str().unwrap_or_default();
    let message = error["message"].as_str().unwrap_or_default();

    // The server reports a hidden record at the root field, with the code of a refused write, so only its words differ.
    let is_hidden = message.strip_prefix("You may not read ").is_some_and(|rest| {
        rest.ends_with("select commit instead.") || (rest.starts_with("the ") && rest.ends_with(" returns."))
    });
    let is_below_root = error["path"].as_array().is_some_and(|path| path.len() > 1);

    (code == "FORBIDDEN" && is_hidden) || (is_below_root && !ALWAYS_ALLOWED.contains(&code))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_refused_selection_differs_from_a_refused_write() {
        let refuses = |code: &str, path: &[&str], message: &str| {
            is_refused(&json!({ "errors": [{ "message": message, "path": path, "extensions": { "code": code } }] }))
        };

        let as_written = "You may not read this Member as written, so nothing was written: select commit instead.";
        assert!(refuses("FORBIDDEN", &["createMember"], as_written));
        assert!(refuses("FORBIDDEN", &["join"], "You may not read the Member that join returns."));
        assert!(refuses("BAD_USER_INPUT", &["createMember", "member", "rank"], "It overflows."));

        let of_part = "You may not read notes of this Member, so you may not change a part of it.";
        assert!(!refuses("FORBIDDEN", &["updateMember"], of_part));
        assert!(!refuses("FORBIDDEN", &["createMember"], "You may not create this Member."));
        assert!(!refuses("DEADLINE_EXCEEDED", &["createMember", "member"], "It took too long."));
        assert!(!is_refused(&json!({ "data": {} })));
    }
}
