//! The text of the place where a change stream resumes.

use vivarium_schema::ResumeToken;
use vivarium_storage::Version;

#[test]
fn a_token_keeps_its_text() {
    for (rights, text) in [(None, "0000000000000007"), (Some(255), "0000000000000007-00000000000000ff")] {
        let token = ResumeToken::parse(text).unwrap();
        assert_eq!((token.to_string().as_str(), token.version), (text, Version(7)));
        assert!(format!("{token:?}").contains(&format!("rights: {rights:?}")), "{token:?}");
    }
    for text in ["", "-7", "7-", "7-ff", "7-00000000000000fg", "-00000000000000ff"] {
        assert_eq!(ResumeToken::parse(text), None, "{text}");
    }
}
