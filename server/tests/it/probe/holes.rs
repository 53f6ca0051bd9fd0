//! Holes from public reports on row-level security, as schemas in `holes/`.
//!
//! The mended schema lacks the lines that end in `# hole`, and has those that follow `# mend:`. The `.txt` file beside a
//! schema has the findings that only the hole causes.

use super::replay::replay;
use super::{new_findings, read, report};

fn assert_findings(name: &str) {
    let sdl = read(&format!("server/tests/it/probe/holes/{name}.graphql"));
    let kept = Vec::from_iter(sdl.lines().filter(|line| !line.ends_with("# hole")));
    let mended = kept.join("\n").replace("# mend: ", "");
    let holed = report(&sdl);
    let expected = read(&format!("server/tests/it/probe/holes/{name}.txt"));
    let findings = new_findings(&report(&mended), &holed);
    assert_eq!(findings, Vec::from_iter(expected.lines()));
    replay(&sdl, &holed, |line| findings.iter().any(|finding| finding.ends_with(line)));
}

#[test]
fn a_viewer_promotes_himself() {
    assert_findings("self_promotion");
}

#[test]
fn a_stranger_joins_an_organization() {
    assert_findings("uninvited_member");
}

#[test]
fn a_visitor_reports_in_the_name_of_a_user() {
    assert_findings("forged_reporter");
}

#[test]
fn an_owner_moves_a_record_into_a_foreign_workspace() {
    assert_findings("moved_record");
}

#[test]
fn a_message_has_a_forged_sender() {
    assert_findings("forged_sender");
}

#[test]
fn a_stranger_reads_the_messages_of_any_session() {
    assert_findings("any_session");
}

#[test]
fn the_sender_of_a_request_accepts_it() {
    assert_findings("self_acceptance");
}

#[test]
fn an_invited_member_joins_as_an_owner() {
    assert_findings("invited_as_owner");
}

#[test]
fn a_member_reads_all_invitations() {
    assert_findings("open_ledger");
}

#[test]
fn a_user_who_writes_his_own_billing_is_not_reported() {
    assert_findings("own_billing");
}

/// A record that no other user can access is not reported, so `own_consent` has no finding.
#[test]
#[ignore = "make long"]
fn long_ten_further_holes_have_their_findings() {
    for name in [
        "former_member",
        "open_profile",
        "open_room",
        "own_consent",
        "own_points",
        "project_by_name",
        "released_payment",
        "rewritten_expense",
        "self_approval",
        "viewer_deletes",
    ] {
        assert_findings(name);
    }
}
