//! Prints access rules into the schema.

use super::input::where_literal;
use crate::rule::{ACCOUNT, LIST_CLAIM, ROLE_FIELD, Rule};
use crate::schema::SCHEMA;

/// Adds `@access` and `@account` to the types of `sdl`, if there are rules.
pub fn with_rules(sdl: &str, rules: &[Rule]) -> String {
    let mut owner = "";
    let lines = sdl.lines().map(|line| match line.strip_suffix(" {") {
        Some(head) => {
            owner = head.split(' ').nth(1).unwrap();
            let account = format!(r#" @account(login: "code", role: "{ROLE_FIELD}")"#);
            let account = if owner == ACCOUNT && !rules.is_empty() { account.as_str() } else { "" };
            format!("{head}{account}{} {{\n", directives(rules, owner, None))
        }
        None => format!("{line}{}\n", directives(rules, owner, line.trim().split(':').next())),
    });
    lines.collect()
}

fn directives(rules: &[Rule], owner: &str, field: Option<&str>) -> String {
    let own = rules.iter().filter(|rule| rule.collection == owner && rule.field == field);
    own.map(|rule| format!("\n    {}", directive(rule))).collect()
}

pub fn directive(rule: &Rule) -> String {
    let mut arguments = format!("to: {}", format!("{:?}", rule.to).to_uppercase());
    if !rule.roles.is_empty() {
        arguments += &format!(", role: {:?}", rule.roles);
    }
    for (name, condition) in [("where", &rule.filter), ("check", &rule.check)] {
        if let Some(condition) = condition {
            arguments += &format!(", {name}: {}", where_literal(SCHEMA.object(rule.collection), condition).graphql());
        }
    }
    // The list claim stands for a whole list. The regex "$" is the only constant that begins with a dollar.
    let arguments = arguments.replace(&format!("[{LIST_CLAIM:?}]"), &format!("{LIST_CLAIM:?}"));
    format!("@access({})", arguments.replace(r#"regex: "$""#, r#"regex: "$$""#))
}
