//! The module of `--functions`, and what its text tells about a run.
//!
//! The simulator does not parse JavaScript. It looks for words, and so errs towards "may".

use super::file::{self, Source};
use std::collections::BTreeSet;
use vivarium_schema::Catalog;
use vivarium_schema::database::{Endpoints, ModuleSource};
use vivarium_schema::javascript::{Place, SourceMap};

/// The root fields of buckets.
const BUCKET_FIELDS: [&str; 5] = ["kv", "kvs", "putKv", "incrementKv", "deleteKv"];

const QUOTES: [char; 3] = ['"', '\'', '`'];

/// A module with its schema.
#[cfg_attr(not(madsim), allow(dead_code, reason = "only runs apply a module"))]
pub struct Module {
    /// As it is applied.
    pub source: ModuleSource,
    /// The destinations and the secrets that it names. The value of a secret is its name.
    pub endpoints: Endpoints,
    /// Functions may commit beside the steps' own transactions: jobs, schedules, `then`, hooks, and the calls of actions.
    pub has_jobs: bool,
    /// Functions may read or write buckets.
    pub uses_buckets: bool,
    has_computed_destination: bool,
    /// The root fields that are functions.
    roots: BTreeSet<String>,
    /// Those of them that are actions.
    actions: BTreeSet<String>,
    /// Those that are queries with a clock.
    clocked: BTreeSet<String>,
}

impl Module {
    /// With the destinations that the workload declares. One that records requests commits as a job does.
    pub fn of(source: &Source, workload: &file::Application) -> Module {
        let mut module = Module::new(source, &workload.catalog);
        module.has_jobs |= workload.routes.iter().any(|route| route.collection.is_some()) || workload.has_webhooks();
        if module.has_computed_destination {
            let declared = workload.routes.iter().map(|route| (route.destination.clone(), Default::default()));
            module.endpoints.destinations.extend(declared);
        }
        let Endpoints { destinations, secrets, env, .. } = &mut module.endpoints;
        destinations.values_mut().for_each(|limits| limits.secrets = secrets.keys().cloned().collect());
        secrets.values_mut().for_each(|secret| secret.is_readable = true);
        env.clone_from(&workload.env);
        module
    }

    /// Looks at a module, which may be invalid.
    fn new(Source { name, text }: &Source, catalog: &Catalog) -> Module {
        let logic = &catalog.logic;
        let words = BTreeSet::from_iter(text.split(|letter: char| !letter.is_ascii_alphanumeric()));
        let used = [".secret(", ".sign(", "secret:"].into_iter().flat_map(|start| text.split(start).skip(1));
        let used = used.filter_map(|arguments| destination(text, arguments));
        let secrets = logic.hooks.iter().map(|hook| hook.secret.as_str()).chain(used);
        let actions = logic.functions.iter().filter(|function| function.is_action);
        let actions = BTreeSet::from_iter(actions.map(|action| action.field.name.clone()));
        let sends = text.split(".send(").skip(1);
        let fetches = text.split(".fetch(").skip(1).filter(|_| !actions.is_empty());
        let named = Vec::from_iter(sends.chain(fetches).map(|arguments| destination(text, arguments)));
        let clocked = logic.functions.iter().filter(|function| function.clock_micros.is_some());
        Module {
            source: ModuleSource { name: name.clone(), text: text.clone() },
            endpoints: Endpoints::new(named.iter().flatten().copied(), secrets.map(|name| (name, name.as_bytes()))),
            has_jobs: !logic.schedules.is_empty()
                || !actions.is_empty()
                || words.contains("later")
                || words.contains("send") && (words.contains("then") || words.contains("onGiveUp")),
            uses_buckets: BUCKET_FIELDS.iter().any(|field| words.contains(field)),
            has_computed_destination: named.contains(&None),
            roots: logic.functions.iter().map(|function| function.field.name.clone()).collect(),
            clocked: clocked.map(|function| function.field.name.clone()).collect(),
            actions,
        }
    }

    /// True if a query cannot be asked again at an earlier version, because it is an action or its functions may read
    /// buckets or the clock.
    #[cfg(madsim)]
    pub fn hides_past_of(&self, query: &file::Operation) -> bool {
        let has_clock = query.selected.iter().any(|root| self.clocked.contains(&root.field));
        self.uses_buckets && self.is_called_by(query) || self.is_action(query) || has_clock
    }

    /// True if the operation's root field is an action.
    #[cfg(madsim)]
    pub fn is_action(&self, operation: &file::Operation) -> bool {
        operation.selected.iter().any(|root| self.actions.contains(&root.field))
    }

    /// True if one of the operation's root fields is a function.
    #[cfg(madsim)]
    pub fn is_called_by(&self, operation: &file::Operation) -> bool {
        operation.selected.iter().any(|root| self.roots.contains(&root.field))
    }

    /// The checks that runs with this module leave out.
    pub(super) fn notes(&self, workload: &file::Application) -> Vec<String> {
        let mut notes = Vec::new();
        if self.has_computed_destination {
            notes.push(
                "a destination is computed, and exists only if a @destination or another tx.send references it".into(),
            );
        }
        if !self.actions.is_empty() {
            notes.push("an action may commit several times, so the checker `replay` is skipped".to_owned());
        } else if workload.has_webhooks() {
            notes.push("a webhook may commit several times, so the checker `replay` is skipped".to_owned());
        } else if self.has_jobs {
            notes.push("jobs may commit between the steps, so the checker `replay` is skipped".to_owned());
        }
        if self.uses_buckets {
            let unchecked = "reads of buckets and results of functions are not compared with the past";
            notes.push(format!("the module uses buckets, so {unchecked}"));
        }
        let unchecked = |name| format!("{name} has a clock, so its results are not compared with the past");
        notes.extend(self.clocked.iter().map(unchecked));
        notes.into_iter().map(|note| format!("note: {note}.")).collect()
    }
}

/// Where a line and a column of a module come from, with the file's path as the user would give it.
#[cfg_attr(not(madsim), allow(dead_code, reason = "only runs apply a module"))]
pub fn locate(module: &Source, line: u32, column: u32) -> Place {
    let Some(map) = SourceMap::inline(&module.text) else { return Place { file: module.name.clone(), line, column } };
    beside(module, map.locate(&module.text, line, column))
}

/// The innermost frame of a stack that is in the application's own files.
#[cfg_attr(not(madsim), allow(dead_code, reason = "only runs apply a module"))]
pub fn own_frame(module: &Source, stack: &[String]) -> Option<Place> {
    // A frame is `at file:line:column` or `at function (file:line:column)`.
    let place = |frame: &String| {
        let place = match frame.strip_suffix(')') {
            Some(named) => named.split_once(" (")?.1,
            None => frame.strip_prefix("at ")?,
        };
        let mut parts = place.rsplitn(3, ':');
        let (column, line) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        Some(Place { file: parts.next()?.to_owned(), line, column })
    };
    stack.iter().filter_map(place).find(Place::is_own).map(|place| beside(module, place))
}

/// The files of stacks and source maps are relative to the module's folder.
fn beside(module: &Source, place: Place) -> Place {
    match module.name.rsplit_once('/').filter(|_| place.is_own()) {
        Some((folder, _)) => Place { file: format!("{folder}/{}", place.file), ..place },
        None => place,
    }
}

/// The first of these arguments, if it is a text in quotes or the name of a constant with one.
fn destination<'t>(module: &'t str, arguments: &'t str) -> Option<&'t str> {
    let quoted = |text: &'t str| {
        let (inside, _) = text.trim_start().strip_prefix(QUOTES)?.split_once(QUOTES)?;
        (!inside.is_empty() && !inside.contains('$')).then_some(inside)
    };
    let first = arguments.split([',', ')']).next()?.trim();
    quoted(first).or_else(|| module.split(&format!(" {first} =")).skip(1).find_map(quoted))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn module(text: &str) -> Module {
        let catalog = vivarium_schema::sdl::declare("type A @collection { id: ID! n: Int }", None).unwrap();
        Module::new(&Source { name: "app.js".into(), text: text.into() }, &catalog)
    }

    #[test]
    fn an_exception_is_placed_in_the_innermost_file_of_the_application() {
        let module = Source { name: "shop/app.ts".into(), text: String::new() };
        let stack = ["at parse (node_modules/zod/parse.js:4:1)", "at lib/cart.ts:7:3", "at buy (app.ts:2:9)"];
        assert_eq!(own_frame(&module, &stack.map(str::to_owned)).unwrap().to_string(), "shop/lib/cart.ts:7:3");
        assert_eq!(locate(&module, 2, 9).to_string(), "shop/app.ts:2:9");
    }

    #[test]
    fn words_tell_of_jobs_buckets_and_destinations() {
        let sends = module("const TO = 'mail-2'; tx.send(TO, { json: collateral })");
        assert!(sends.endpoints.destinations.contains_key("mail-2") && !sends.has_jobs && !sends.uses_buckets);
        assert!(!sends.has_computed_destination && module("tx.send(`to-${n}`)").has_computed_destination);
        assert!(module("const { later } = tx").has_jobs && module("tx.send(`a`, { then: 'b' })").has_jobs);
        assert!(module("tx.admin(`{kv(bucket: $b, key: $k) { value }}`)").uses_buckets);
    }
}
