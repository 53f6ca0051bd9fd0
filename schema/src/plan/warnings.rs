//! Warnings about rules that cannot apply, and about full scans, which become errors with `limits.refuse_scans`.

use super::bind::Binder;
use crate::catalog::{Catalog, Collection};
use crate::query::planner::access_path::AccessPath;
use crate::query::planner::index_advice::{missing_per, obstacle, suggestion};
use crate::query::{Order, SelectPlan};
use crate::{ApiError, Code};
use vivarium_storage::CollectionId;

/// Says once that the search of a list has exceeded a limit on its text, if it has.
pub(super) fn warn_of_cut(name: &str, limit: Option<String>, warnings: &mut Vec<String>) {
    let Some(limit) = limit else { return };
    let message = format!("The search of \"{name}\" has only the beginning of its text: {limit}.");
    if !warnings.contains(&message) {
        warnings.push(message);
    }
}

impl Binder<'_> {
    /// Explains to a developer why a collection of the caller's API looks empty.
    pub(super) fn warn_of_hidden(&self, collection: CollectionId, warnings: &mut Vec<String>) {
        if self.planner.policy.is_some_and(|policy| policy.diagnostics && policy.hides_all(collection)) {
            let name = &self.collection(collection).name;
            let message = format!(
                "No rule lets this caller read {name}: a $user or $jwt value is missing. Is the user signed in?"
            );
            if !warnings.contains(&message) {
                warnings.push(message);
            }
        }
    }

    /// Warns of, or refuses, a full scan that is due to a missing index.
    pub(crate) fn warn_of_scans(
        &self,
        plan: &SelectPlan,
        name: &str,
        warnings: &mut Vec<String>,
    ) -> Result<(), ApiError> {
        let access_path = &plan.access_path;
        if access_path.scans {
            let what = match access_path.residual {
                Some(_) if access_path.leaves_only_read_rule() => "access rule",
                Some(_) => "filter",
                None => "order",
            };
            let what = format!("The {what} of \"{name}\"");
            self.report_scan(&what, access_path, Some(&plan.order), warnings)?;
        }
        self.warn_of_parts(access_path, name, warnings)?;
        plan.further_paths().try_for_each(|path| self.warn_of_parts(path, name, warnings))
    }

    /// The same for a search, which scans without an equality on the `per` of its fields.
    pub(crate) fn warn_of_search(
        &self,
        access_path: &AccessPath,
        name: &str,
        warnings: &mut Vec<String>,
    ) -> Result<(), ApiError> {
        if access_path.scans {
            let per = |catalog: &Catalog, collection: &Collection| missing_per(catalog, collection, None);
            self.report(&format!("The search of \"{name}\""), access_path, per, warnings)?;
        }
        self.warn_of_parts(access_path, name, warnings)
    }

    /// The same for subqueries.
    pub(super) fn warn_of_parts(
        &self,
        access_path: &AccessPath,
        name: &str,
        warnings: &mut Vec<String>,
    ) -> Result<(), ApiError> {
        for part in access_path.parts() {
            if part.scans {
                let what = format!("A relation's filter within \"{name}\"");
                self.report_scan(&what, part, None, warnings)?;
            }
            self.warn_of_parts(part, name, warnings)?;
        }
        Ok(())
    }

    pub(super) fn report_scan(
        &self,
        what: &str,
        access_path: &AccessPath,
        order: Option<&Order>,
        warnings: &mut Vec<String>,
    ) -> Result<(), ApiError> {
        let advice =
            |catalog: &Catalog, collection: &Collection| match suggestion(catalog, collection, access_path, order) {
                Some(indexes) => Some(format!("An index avoids that: {}.", indexes.join(" and "))),
                None => obstacle(catalog, collection, access_path, order),
            };
        self.report(what, access_path, advice, warnings)
    }

    fn report(
        &self,
        what: &str,
        access_path: &AccessPath,
        advice: impl FnOnce(&Catalog, &Collection) -> Option<String>,
        warnings: &mut Vec<String>,
    ) -> Result<(), ApiError> {
        if self.limits.refuse_scans && self.planner.policy.is_some_and(|policy| !policy.diagnostics) {
            // The advice could reveal names that the caller may not see.
            return Err(ApiError::new(Code::QueryTooComplex, format!("{what} is not served by an index.")));
        }
        let catalog = self.planner.catalog;
        let collection = catalog.collection(access_path.collection).expect("a plan is used with its own catalog");
        let mut message = format!("{what} reads all {}.", collection.plural);
        let advice = advice(catalog, collection);
        if let Some(advice) = &advice {
            message.push_str(&format!(" {advice}"));
        }
        if self.limits.refuse_scans {
            if advice.is_none() {
                message.push_str(" Declare an index with @index, or filter by a field that has one.");
            }
            return Err(ApiError::new(Code::QueryTooComplex, message));
        }
        if !warnings.contains(&message) {
            warnings.push(message);
        }
        Ok(())
    }
}
