//! Filter types for scalars, enums and lists of them.

use super::definition::{Definition, Form, Member};
use crate::catalog::{EnumType, Scalar};
use crate::scalar::Operators;

/// The filters of all scalars and of lists of them, except positions.
pub(super) fn definitions() -> Vec<Definition> {
    let mut filters = Vec::new();
    for scalar in Scalar::ALL {
        if scalar.filtered_as() == scalar && !scalar.is_spatial() {
            let (mut single, mut list) = (single(scalar), list(scalar.name()));
            if scalar == Scalar::Json {
                single.push(Member::new("text", single_type(Scalar::String)).described("False for other JSON types."));
            } else {
                list.push(Member::new("some", single_type(scalar)));
            }
            filters.push(Definition::new(Form::Input, single_type(scalar), single));
            filters.push(Definition::new(Form::Input, list_type(scalar), list));
        }
    }
    filters
}

/// The names of the operators that filter a scalar, without the `text` of JSON. An enum has those of `ID`.
pub fn operators(scalar: Scalar) -> Vec<String> {
    single(scalar).into_iter().map(|member| member.name).collect()
}

/// The names of the operators that filter a list of scalars or enums, without `some`.
pub fn list_operators() -> Vec<String> {
    list("").into_iter().map(|member| member.name).collect()
}

pub(super) fn single(scalar: Scalar) -> Vec<Member> {
    let name = scalar.name();
    let mut members = match scalar.info().operators {
        Operators::Equality => equality(name),
        Operators::Binary => [equality(name), vec![length("The number of bytes.")]].concat(),
        Operators::Ordered => [equality(name), comparison(name)].concat(),
        Operators::Text => [equality(name), comparison(name), patterns()].concat(),
        Operators::Json => json(),
        Operators::Place => vec![Member::new("near", "GeoNear"), Member::new("within", "GeoShape")],
        Operators::Presence => Vec::new(),
        Operators::SameAs(other) => return single(other),
    };
    members.push(is_null());
    members
}

/// `StringFilter`: the filter type for a field of this scalar.
pub(super) fn single_type(scalar: Scalar) -> String {
    format!("{}Filter", scalar.filtered_as().name())
}

/// `StringListFilter`: the filter type for a list of this scalar.
pub(super) fn list_type(scalar: Scalar) -> String {
    format!("{}ListFilter", scalar.filtered_as().name())
}

/// The filters of an enum and of a list of it.
pub(super) fn of_enum(each: &EnumType) -> [Definition; 2] {
    let mut members = equality(&each.name);
    members.push(is_null());
    let mut list = list(&each.name);
    list.push(Member::new("some", each.filter_type()));
    [
        Definition::new(Form::Input, each.filter_type(), members).by(&each.name),
        Definition::new(Form::Input, each.list_filter_type(), list).by(&each.name),
    ]
}

pub(super) fn is_null() -> Member {
    Member::new("isNull", "Boolean")
}

fn equality(of: &str) -> Vec<Member> {
    let many = format!("[{of}!]");
    vec![Member::new("eq", of), Member::new("ne", of), Member::new("in", &many), Member::new("notIn", &many)]
}

fn comparison(of: &str) -> Vec<Member> {
    ["gt", "gte", "lt", "lte"].map(|name| Member::new(name, of)).to_vec()
}

fn length(description: &str) -> Member {
    Member::new("length", "IntFilter").described(description)
}

fn patterns() -> Vec<Member> {
    let mut members = ["contains", "startsWith", "endsWith", "regex"].map(|name| Member::new(name, "String")).to_vec();
    members.push(length("The number of Unicode code points."));
    members.push(Member::new("ignoreCase", "Boolean").or("false"));
    members
}

fn json() -> Vec<Member> {
    let mut members = vec![Member::new("path", "[String!]").described("The keys that lead to what is compared.")];
    members.extend(["eq", "ne", "contains"].map(|name| Member::new(name, "JSON")));
    members.push(Member::new("hasKey", "String"));
    members.extend(comparison("JSON"));
    members
}

pub(super) fn list(of: &str) -> Vec<Member> {
    let many = format!("[{of}!]");
    vec![
        Member::new("has", of),
        Member::new("hasAny", &many),
        Member::new("hasAll", &many),
        Member::new("containedIn", &many),
        Member::new("isEmpty", "Boolean"),
        Member::new("length", "IntFilter"),
        is_null(),
    ]
}

#[cfg(test)]
mod tests;
