//! Amplify's `@auth`: the fields that it adds, and similar `@access` rules, which are only ever printed in comments.

use super::draft::{Type, member, quoted, words};
use apollo_compiler::Node;
use apollo_compiler::ast::{Directive, Value};

/// The fields that owner rules read. Amplify adds those that are not declared.
pub(super) fn owner_fields(each: &Type) -> Vec<String> {
    let directives = each.head.theirs.iter().chain(each.fields.iter().flat_map(|field| &field.head.theirs));
    let fields = directives.flat_map(|directive| rules(directive)).filter_map(|rule| owner_field(rule));
    fields.filter(|name| apollo_compiler::Name::new(name).is_ok()).collect()
}

/// A rule of ours for each rule of a type's `@auth` that has a counterpart.
pub(super) fn similar(each: &Type, directive: &Directive) -> Vec<String> {
    rules(directive).iter().filter_map(|rule| similar_rule(each, rule)).collect()
}

fn rules(directive: &Directive) -> &[Node<Value>] {
    let rules = directive.specified_argument_by_name("rules").filter(|_| directive.name == "auth");
    rules.map_or(&[], |rules| rules.as_list().unwrap_or(std::slice::from_ref(rules)))
}

fn owner_field(rule: &Value) -> Option<String> {
    let is_owner = words(member(rule, "allow")) == ["owner"];
    is_owner.then(|| words(member(rule, "ownerField")).pop().unwrap_or_else(|| "owner".to_owned()))
}

fn similar_rule(each: &Type, rule: &Value) -> Option<String> {
    const UNDERSTOOD: [&str; 6] = ["allow", "operations", "provider", "ownerField", "identityClaim", "groups"];
    let is_understood = rule.as_object()?.iter().all(|(name, _)| UNDERSTOOD.contains(&name.as_str()));
    let provider = words(member(rule, "provider"));
    if !is_understood || provider.iter().any(|name| !["apiKey", "userPools", "oidc"].contains(&name.as_str())) {
        return None;
    }
    let given = member(rule, "operations").map(|operations| words(Some(operations)));
    // `get` or `list` alone is less than READ.
    let is_given = |name: &&str| given.as_ref().is_none_or(|given| given.contains(&name.to_ascii_lowercase()));
    let operations = Vec::from_iter(["CREATE", "READ", "UPDATE", "DELETE"].into_iter().filter(is_given));
    let callers = match words(member(rule, "allow")).pop()?.as_str() {
        "public" => "role: \"public\"".to_owned(),
        "private" => "role: \"user\"".to_owned(),
        "groups" => {
            let groups = words(member(rule, "groups"));
            // These names mean more here.
            let is_plain = |group: &String| !["public", "user", "admin", "monitor"].contains(&group.as_str());
            let groups = Some(groups).filter(|groups| !groups.is_empty() && groups.iter().all(is_plain))?;
            format!("role: [{}]", Vec::from_iter(groups.iter().map(|group| quoted(group))).join(", "))
        }
        _ => {
            let field = &each.fields[each.find(&owner_field(rule)?)?];
            let operator = if field.list.is_some() { "has" } else { "eq" };
            let claim = words(member(rule, "identityClaim")).pop().unwrap_or_else(|| "sub".to_owned());
            let value = quoted(&format!("$jwt.{claim}"));
            format!("where: {{ {}: {{ {operator}: {value} }} }}", field.head.printed_name())
        }
    };
    (!operations.is_empty()).then(|| format!("@access(to: [{}], {callers})", operations.join(", ")))
}
