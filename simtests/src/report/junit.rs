//! The results of a command as JUnit XML, which CI systems display.

use super::story::printable;
use std::time::Duration;

/// An invariant or a checker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Case {
    /// Its group.
    pub class: &'static str,
    /// Its name.
    pub name: String,
    /// How it ended.
    pub end: CaseEnd,
}

/// How a case ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CaseEnd {
    /// It held in all seeds.
    Passed,
    /// Another case ended the search.
    Skipped,
    /// A bug of the application. The first line of the text is its summary.
    Failure(String),
    /// A fault of Vivarium, with such a text.
    Error(String),
}

/// The whole document.
pub fn junit(cases: &[Case], took: Duration) -> String {
    let count = |is_meant: fn(&CaseEnd) -> bool| cases.iter().filter(|case| is_meant(&case.end)).count();
    let totals = format!(
        r#"name="vivarium sim" tests="{}" failures="{}" errors="{}" skipped="{}" time="{:.3}""#,
        cases.len(),
        count(|end| matches!(end, CaseEnd::Failure(_))),
        count(|end| matches!(end, CaseEnd::Error(_))),
        count(|end| matches!(end, CaseEnd::Skipped)),
        took.as_secs_f64()
    );
    let cases: String = cases.iter().map(case).collect();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite {totals}>\n{cases}  </testsuite>\n</testsuites>\n"
    )
}

/// Whether [`junit`] wrote this text.
pub fn is_junit(text: &str) -> bool {
    text.starts_with("<?xml") && text.contains(r#"<testsuite name="vivarium sim" "#)
}

fn case(case: &Case) -> String {
    let element = |name: &str, text: &str| {
        let lines: Vec<String> = text.lines().map(escaped).collect();
        let message = lines.first().map_or("", String::as_str);
        format!(r#"<{name} message="{message}">{}</{name}>"#, lines.join("\n"))
    };
    let inner = match &case.end {
        CaseEnd::Passed => String::new(),
        CaseEnd::Skipped => r#"<skipped message="the search stopped at the first failure"/>"#.to_owned(),
        CaseEnd::Failure(text) => element("failure", text),
        CaseEnd::Error(text) => element("error", text),
    };
    format!("    <testcase classname=\"{}\" name=\"{}\">{inner}</testcase>\n", case.class, escaped(&case.name))
}

fn escaped(text: &str) -> String {
    printable(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_run_stays_text() {
        let end = CaseEnd::Failure("a \"<b>\" & \u{1b}[2J\n]]></failure>\u{ffff}".into());
        let xml = junit(&[Case { class: "invariant", name: "a<b".into(), end }], Duration::ZERO);
        let first = r"a &quot;&lt;b&gt;&quot; &amp; \u{1b}[2J";
        let wanted = format!(
            "name=\"a&lt;b\"><failure message=\"{first}\">{first}\n]]&gt;&lt;/failure&gt;\\u{{ffff}}</failure>"
        );
        assert!(xml.contains(&wanted) && xml.contains(r#"tests="1" failures="1" errors="0""#), "{xml}");
    }
}
