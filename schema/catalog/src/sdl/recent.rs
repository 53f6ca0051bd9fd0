//! The recent rules: those that an earlier release did not have, so that a stored schema may break them.
//!
//! Invariant: they change no catalog. A stored text therefore keeps its meaning, and its errors are only logged. They
//! reject the next text that a person writes, but no edit that we make ourselves, unless that edit causes the error.

use super::access::unusable;
use super::ids::Ids;
use super::report::{self, Report};
use super::shape::Shapes;
use super::{Origin, SchemaError, caller_value, compile, holder, link_rule, login_rule, repeated_records, unpaired};
use crate::Catalog;
use std::collections::BTreeSet;

const PENDING_SIGN_UPS: &str = "pendingSignUps";

/// The errors of recent rules that a text may have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Exemption {
    /// A person has written the text.
    #[default]
    None,
    /// Those that the previous text has. The text is that one with an edit, such as a statement of DDL.
    Inherited,
    /// The text consists of declarations that were accepted before.
    All,
}

/// An error of a recent rule.
pub(super) struct RecentError {
    /// The declarations that cause it. Unlike the message and the location, it stays the same when others are edited.
    pub(super) subject: String,
    pub(super) error: SchemaError,
}

/// A catalog whose text has no other errors than these.
pub(super) struct Compiled {
    pub(super) catalog: Catalog,
    pub(super) recent: Vec<RecentError>,
}

impl Compiled {
    /// The catalog, if all its errors are exempt. `previous_sdl` is the text that was edited.
    pub(super) fn accept(self, exemption: Exemption, previous_sdl: &str) -> Result<Catalog, Vec<SchemaError>> {
        let Compiled { catalog, mut recent } = self;
        if recent.is_empty() || exemption == Exemption::All {
            return Ok(catalog);
        }

        if exemption == Exemption::Inherited
            && let Ok(previous) = compile(previous_sdl, None, Origin::Stored)
        {
            let inherited = BTreeSet::from_iter(previous.recent.iter().map(RecentError::identity));
            recent.retain(|each| !inherited.contains(&each.identity()));
        }
        if recent.is_empty() { Ok(catalog) } else { Err(listed(recent)) }
    }
}

impl RecentError {
    fn identity(&self) -> (&str, &str) {
        (self.error.rule, &self.subject)
    }
}

/// The errors in source order.
pub(super) fn listed(mut recent: Vec<RecentError>) -> Vec<SchemaError> {
    recent.truncate(report::ERRORS_MAX + 1);
    report::listed(recent.into_iter().map(|each| each.error).collect())
}

/// What the next change of a stored schema must fix. One message each.
pub fn stored_warnings(catalog: &Catalog) -> Vec<String> {
    if !may_break_a_rule(catalog) {
        return Vec::new();
    }
    let Ok(today) = compile(&catalog.sdl, Some(catalog), Origin::Stored) else { return Vec::new() };

    let mut warnings = Vec::from_iter(listed(today.recent).into_iter().map(|error| error.message));
    warnings.extend(caller_value::misread_warnings(catalog, &today.catalog));
    warnings
}

/// Applies the recent rules to a catalog that has no other errors.
pub(super) fn check(
    catalog: &Catalog,
    shapes: &Shapes<'_>,
    ids: &Ids,
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    caller_value::check(catalog, shapes, report);
    holder::check_named(catalog, shapes, ids, previous, report);
    unpaired::check(catalog, shapes, ids, report);
    repeated_records::check(catalog, shapes, ids, report);
    link_rule::check(catalog, shapes, report);
    login_rule::check(catalog, shapes, report);
    unusable::check(catalog, shapes, previous, report);
    check_pending_sign_ups(shapes, report);
}

/// False if [`check`] finds nothing, whatever the text says. This saves compiling most schemas when they are opened.
fn may_break_a_rule(catalog: &Catalog) -> bool {
    caller_value::has_dollar_text(catalog)
        || holder::may_need_name(catalog)
        || unpaired::has_counterparts(catalog)
        || repeated_records::is_in(catalog)
        || link_rule::is_on_a_type(catalog)
        || login_rule::exposed_login(catalog).is_some()
        || !unusable::all(catalog).is_empty()
        || catalog.sdl.contains(PENDING_SIGN_UPS)
}

fn check_pending_sign_ups(shapes: &Shapes<'_>, report: &mut Report<'_>) {
    for account in shapes.objects.iter().filter_map(|shape| shape.object.uses.one("account")) {
        if account.value(PENDING_SIGN_UPS).is_some() && !account.is_true(PENDING_SIGN_UPS) {
            let message = "With verified, a sign-up always waits until its email address is verified: remove \
                           pendingSignUps: false.";
            report.add_recent(account.place(PENDING_SIGN_UPS), "account", PENDING_SIGN_UPS, message);
        }
    }
}
