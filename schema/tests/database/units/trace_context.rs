//! The headers of W3C Trace Context.

use vivarium_schema::database::TraceContext;

const IDS: &str = "0123456789abcdef0123456789abcdef-00000000000000a1";
/// The least that the specification asks to pass on.
const STATE_BYTES_MAX: usize = 512;

fn parse_parent(text: &str) -> Option<String> {
    TraceContext::parse(text, "").map(|trace| trace.parent().to_owned())
}

/// The state that is kept beside a valid parent, if any.
fn parse_state(text: &str) -> Option<String> {
    let trace = TraceContext::parse(&format!("00-{IDS}-01"), text).unwrap();
    serde_json::json!(trace)["state"].as_str().map(str::to_owned)
}

#[test]
fn a_parent_is_kept_downgraded_or_ignored() {
    let parsed = |version: &str, end: &str| parse_parent(&format!("{version}-{IDS}-{end}"));
    assert_eq!(parsed("00", "03"), Some(format!("00-{IDS}-03")));
    assert_eq!(parsed("07", "0b-more"), Some(format!("00-{IDS}-01")));
    assert_eq!(parsed("07", "02"), Some(format!("00-{IDS}-00")));
    for (version, end) in [("ff", "01"), ("00", "01-"), ("07", "01x"), ("00", "0A"), ("0", "001"), ("00", "0é")] {
        assert_eq!(parsed(version, end), None, "{version} {end}");
    }
    for ids in [IDS.replace("a1", "00"), format!("{:032}-{:016}", 0, 1), IDS.to_uppercase(), String::new()] {
        assert_eq!(parse_parent(&format!("00-{ids}-01")), None, "{ids}");
    }
}

#[test]
fn a_state_loses_whole_members_or_all() {
    assert_eq!(parse_state(" a=1 ,,\tb@c= x y").as_deref(), Some("a=1,b@c= x y"));
    for bad in ["a", "a=", "A=1", "_a=1", "a=b=c", "a=é", "a=1\n", &"a=1,".repeat(33)] {
        assert_eq!(parse_state(bad), None, "{bad}");
    }
    let member = |key: char, bytes: usize| format!("{key}={}", "x".repeat(bytes - 2));
    let all = [('a', 100), ('b', 200), ('c', 102), ('d', 102), ('e', 102), ('f', 102), ('g', 3)];
    let state = parse_state(&all.map(|(key, bytes)| member(key, bytes)).join(",")).unwrap();
    assert_eq!((state.len(), state.replace(['x', '='], "").as_str()), (STATE_BYTES_MAX, "a,c,d,e,f"));
}
