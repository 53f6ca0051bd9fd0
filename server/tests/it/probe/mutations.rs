//! Removes each conjunct of the examples' rules in turn, and the rules of each field. The probe must print a new finding,
//! unless `mutations.txt` says why it does not.

use super::{in_repository, new_findings, read, try_report};
use std::collections::BTreeSet;
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::{Item, Outline};

const EXAMPLES: [(&str, &str, Option<&str>); 6] = [
    ("blog", "examples/blog/schema.graphql", Some("examples/blog/app.js")),
    ("chat", "examples/chat/vivarium/schema.graphql", Some("examples/chat/vivarium/functions.js")),
    ("checkout", "examples/checkout/schema.graphql", Some("examples/checkout/app.js")),
    ("teams", "examples/teams/schema.graphql", None),
    ("todos", "examples/todos/schema.graphql", None),
    ("tracker", "examples/tracker/schema.graphql", None),
];

#[test]
#[ignore = "make long"]
fn long_nine_in_ten_mutations_that_widen_a_right_are_reported() {
    let mut reported = 0;
    let mut silent = BTreeSet::new();
    for (example, schema, module) in EXAMPLES {
        let module = module.map(in_repository);
        let outline = prepared(&read(schema), module.is_some());
        let original = try_report(&outline.to_string(), module.as_deref()).unwrap();
        for (name, mutated) in mutations(&outline) {
            let changed = try_report(&mutated.to_string(), module.as_deref());
            if changed.is_none_or(|changed| new_findings(&original, &changed).is_empty()) {
                silent.insert(format!("{example} {name}"));
            } else {
                reported += 1;
            }
        }
    }

    let table = read("server/tests/it/probe/mutations.txt");
    let rows = Vec::from_iter(
        table.lines().filter(|row| !row.is_empty() && !row.starts_with('#')).map(|row| row.split_once(' ').unwrap()),
    );
    let missed = rows.iter().filter(|(verdict, _)| *verdict == "missed").count();
    println!("{reported} are reported, and these are not:\n{}", Vec::from_iter(silent.iter().cloned()).join("\n"));
    assert_eq!(silent, BTreeSet::from_iter(rows.iter().map(|(_, name)| name.trim().to_owned())));
    assert!(reported >= 9 * missed, "{reported} are reported, and {missed} are missed");
}

/// Each rule names its role, so that it stays valid without a condition. A schema without its module has no logic.
fn prepared(sdl: &str, has_module: bool) -> Outline {
    let mut outline = Outline::parse(sdl).unwrap();
    if !has_module {
        outline
            .definitions
            .retain(|each| each.keyword != "extend" && !["Query", "Mutation"].contains(&each.name.as_str()));
    }
    for definition in &mut outline.definitions {
        definition.directives.retain(|each| has_module || each.name != "trigger");
        for directive in &mut definition.directives {
            if directive.name == "access" && directive.argument("role").is_none() {
                directive.set("role", Some(Input::String("user".to_owned())));
            }
            if directive.name == "account" && !has_module {
                directive.set("mail", None);
            }
        }
    }
    outline
}

fn mutations(outline: &Outline) -> Vec<(String, Outline)> {
    let mut all = Vec::new();
    for (at, definition) in outline.definitions.iter().enumerate() {
        let items = [(None, &**definition)].into_iter().chain((0..).map(Some).zip(&definition.members));
        for (member, item) in items {
            let owner = member.map_or(definition.name.clone(), |_| format!("{}.{}", definition.name, item.name));
            let mut mutate = |name: String, edit: &dyn Fn(&mut Item)| {
                let mut mutated = outline.clone();
                let definition = &mut *mutated.definitions[at];
                match member {
                    Some(member) => edit(&mut definition.members[member]),
                    None => edit(definition),
                }
                all.push((format!("{owner} {name}"), mutated));
            };
            if member.is_some() && item.directive("access").is_some() {
                mutate("without its rules".to_owned(), &|item| item.remove_directive("access"));
            }
            let directives = item.directives.iter().enumerate();
            let rules = directives.filter(|(_, each)| each.name == "access" || each.name == "condition");
            for (number, (index, directive)) in (1..).zip(rules) {
                for argument in ["where", "check"] {
                    for (path, weaker) in directive.argument(argument).map(|it| weakened(it, true)).unwrap_or_default()
                    {
                        let name = format!("@{} {number} without {argument}{path}", directive.name);
                        mutate(name, &|item| item.directives[index].set(argument, Some(weaker.clone())));
                    }
                }
            }
        }
    }
    all
}

/// The filter without each of its conjuncts, with the path of that conjunct. Only the top may lose its last
/// conjunct, and is then true of every record.
fn weakened(filter: &Input, is_top: bool) -> Vec<(String, Input)> {
    let mut all = Vec::new();
    match filter {
        Input::List(parts) => {
            for (at, part) in parts.iter().enumerate() {
                for (path, weaker) in weakened(part, false) {
                    let mut parts = parts.clone();
                    parts[at] = weaker;
                    all.push((format!(".{at}{path}"), Input::List(parts)));
                }
            }
        }
        Input::Object(members) if filter.field("ignoreCase").is_none() => {
            for (at, (name, member)) in members.iter().enumerate() {
                if is_top || members.len() > 1 {
                    let mut fewer = members.clone();
                    fewer.remove(at);
                    if fewer.is_empty() {
                        fewer.push(("id".to_owned(), Input::Object(vec![("isNull".to_owned(), Input::Bool(false))])));
                    }
                    all.push((format!(".{name}"), Input::Object(fewer)));
                }
                for (path, weaker) in weakened(member, false).into_iter().filter(|_| name != "not" && name != "none") {
                    let mut members = members.clone();
                    members[at].1 = weaker;
                    all.push((format!(".{name}{path}"), Input::Object(members)));
                }
            }
        }
        _ => {}
    }
    all
}
