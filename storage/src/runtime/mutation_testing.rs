//! Planted bugs in ordinary tests: a test runs another test in a child process, with one bug enabled, and requires it to fail.
//!
//! Only builds with debug assertions obey the variable, and the server ignores it unless it was built for tests.

use std::ops::Range;
use std::process::Command;
use std::sync::OnceLock;

/// The environment variable that names the bug. Servers that a test starts inherit it.
const VARIABLE: &str = "PLANTED_BUG";

static PLANTED: OnceLock<Option<String>> = OnceLock::new();

/// The bug that `PLANTED_BUG` names, unless this process ignores the variable.
#[allow(clippy::disallowed_methods, reason = "the test harness passes no arguments to a test")]
pub fn planted_bug() -> Option<&'static str> {
    PLANTED.get_or_init(|| std::env::var(VARIABLE).ok()).as_deref()
}

/// Makes this process ignore `PLANTED_BUG`.
///
/// # Panics
/// If the variable was already read.
pub fn ignore_planted_bug() {
    PLANTED.set(None).expect("a program decides this before it runs other code");
}

/// Runs `test`, the full name of a test of the current executable, with the planted bug `id`. `make mutants` selects
/// the callers whose full names contain `planted_bug`, and those callers must be marked `#[ignore]`.
///
/// # Panics
/// Unless that test exists and fails. Only builds with debug assertions can plant a bug.
pub fn assert_killed(id: &str, test: &str) {
    if std::thread::current().name().is_some_and(|caller| caller.contains("planted_bug")) {
        let is_ignored = std::env::args().any(|argument| argument == "--ignored" || argument == "--include-ignored");
        assert!(is_ignored, "a test of a planted bug needs the attribute #[ignore = \"make mutants\"]");
    }
    let output = Command::new(std::env::current_exe().expect("a test has an executable"))
        .args(["--exact", test, "--color", "never"])
        .env(VARIABLE, id)
        // The expected failure must not rewrite snapshots or spend time on a backtrace.
        .env("INSTA_UPDATE", "no")
        .env("INSTA_FORCE_PASS", "0")
        .env("RUST_BACKTRACE", "0")
        .output()
        .expect("the test executable can be started");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(
        report.contains("test result: FAILED. 0 passed; 1 failed"),
        "{test} does not detect the mutant {id}:\n{report}{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// The seeds of a law, a seeded property test. `make check` runs `quick` seeds. With `VIVARIUM_LAW_CASES` there are
/// enough for that many cases, if each seed checks `cases_per_seed`. `VIVARIUM_LAW_SEED` is the first seed, default 1.
///
/// # Panics
/// If a variable is not a number.
#[allow(clippy::disallowed_methods, reason = "the test harness passes no arguments to a test")]
pub fn law_seeds(quick: u64, cases_per_seed: u64) -> Range<u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().expect(name));
    let first = number("VIVARIUM_LAW_SEED").unwrap_or(1);
    first..first + number("VIVARIUM_LAW_CASES").map_or(quick, |cases| cases.div_ceil(cases_per_seed))
}
