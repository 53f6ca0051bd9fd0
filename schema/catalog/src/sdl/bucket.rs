//! `extend schema @bucket(...)`: the rules that grant roles access to key-value buckets.

use super::access;
use super::directive::DirectiveUse;
use super::report::Report;
use crate::Input;
use crate::access::Parameter;
use crate::catalog::limits::check_bucket;
use crate::catalog::{BucketRule, Catalog};

/// Reads the rules, and reports those that cannot work. `catalog` has its account.
pub(super) fn rules(catalog: &Catalog, uses: &[DirectiveUse<'_>], report: &mut Report<'_>) -> Vec<BucketRule> {
    uses.iter().map(|each| read(catalog, *each, report)).collect()
}

fn read(catalog: &Catalog, each: DirectiveUse<'_>, report: &mut Report<'_>) -> BucketRule {
    let (bucket, owner) = (each.text("name").expect("@bucket without a name was refused"), each.text("owner"));
    let rule = access::rule_with_role(each);
    let mut refuse = |argument: &str, reason: &str| {
        report.add(each.place(argument), "bucket", format!("This @bucket cannot be used: {reason}"));
    };
    if let Err(failure) = check_bucket(bucket) {
        refuse("name", &failure.message);
    }
    if rule.operations.is_empty() {
        refuse("to", "it allows nothing. A bucket without rules is for admins only.");
    }
    if let Err(reason) = access::check_roles(each) {
        refuse("role", reason);
    }
    match owner.map(|owner| check_owner(catalog, owner)) {
        Some(Err(reason)) => refuse("owner", &reason),
        None if each.value("role").is_none() => refuse("", access::NO_CALLER),
        _ => {}
    }
    BucketRule { bucket: bucket.to_owned(), rule, owner: owner.map(str::to_owned) }
}

fn check_owner(catalog: &Catalog, owner: &str) -> Result<(), String> {
    if Parameter::parse(owner).is_none() {
        return Err("owner is a value of the caller, like \"$user.id\" or \"$jwt.org\".".to_owned());
    }
    let is_key = |value: &Input| matches!(value, Input::String(_) | Input::Int(_));
    match access::sample(catalog, owner)? {
        Input::List(values) if values.iter().all(is_key) => Ok(()),
        value if is_key(&value) => Ok(()),
        _ => Err(format!("{owner} cannot begin a key. Use an id, a text or a whole number.")),
    }
}
