//! Finds the destinations, secrets and public values that a module names in its text. One whose name is computed is
//! not found.

use super::bindings::Bindings;
use super::literals::{Flow, place_after};
use super::source_map::{Place, SourceMap};
use super::string;
use super::tokens::Tokens;
use std::collections::BTreeSet;

/// The methods of `tx` and `ctx` whose first argument names a setting.
const METHODS: [(&str, SettingKind); 5] = [
    ("send", SettingKind::Destination),
    ("fetch", SettingKind::Destination),
    ("signUrl", SettingKind::Destination),
    ("sign", SettingKind::Secret),
    ("secret", SettingKind::Secret),
];
/// Those whose last argument may have the member `secret`.
const VERIFIERS: [&str; 4] = ["verify", "verifyToken", "verifyAuthorization", "verifyWith"];

/// A table of `[functions]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SettingKind {
    /// `destinations`.
    Destination,
    /// `secret_files`.
    Secret,
    /// `env`.
    Value,
}

/// A setting that a module names.
pub struct Setting {
    /// Its table.
    pub kind: SettingKind,
    /// Its name there.
    pub name: String,
    /// Where the module names it first.
    pub place: Place,
}

/// The settings that the module `file` names outside of its packages, and for which `is_set` is false. Each is listed
/// once.
pub fn missing_settings(file: &str, source: &str, is_set: &dyn Fn(SettingKind, &str) -> bool) -> Vec<Setting> {
    let tokens = Tokens::of(source);
    let bindings = Bindings::of(&tokens);
    let mut flow = Flow::new(&tokens, &bindings);
    let mut uses = Vec::from_iter((0..tokens.len()).flat_map(|at| uses(&tokens, &mut flow, at)));
    uses.sort_unstable();
    let map = if uses.is_empty() { None } else { SourceMap::inline(source) };
    let mut missing = Vec::new();
    let mut seen = BTreeSet::new();
    let mut scanned = 0;
    let mut start = (1, 1);
    for (at, kind) in uses {
        let text = tokens.text(at);
        let name = if tokens.is_string(at) { string::value(text).unwrap_or_default() } else { text.to_owned() };
        start = place_after(start, &source[scanned..tokens.offset(at)]);
        scanned = tokens.offset(at);
        let (line, column) = start;
        let is_own = map.as_ref().is_none_or(|map| map.is_own(line, column));
        if is_own && seen.insert((kind, name.clone())) && !is_set(kind, &name) {
            let unmapped = || Place { file: file.to_owned(), line, column };
            let place = map.as_ref().map_or_else(unmapped, |map| map.locate(source, line, column));
            missing.push(Setting { kind, name, place });
        }
    }
    missing
}

/// The tokens that name settings, if this one is a member of `tx`.
fn uses(tokens: &Tokens<'_>, flow: &mut Flow<'_, '_>, at: usize) -> Vec<(usize, SettingKind)> {
    if !tokens.is_name(at) {
        return Vec::new();
    }
    if flow.is_member_of_tx(at, "env") {
        return values(tokens, at, flow.chain_start(at)).into_iter().map(|at| (at, SettingKind::Value)).collect();
    }
    if tokens.text(at + 1) != "(" {
        return Vec::new();
    }
    let is_literal = |at: &usize| tokens.is_string(*at) && tokens.expression_end(*at) == at + 1;
    if let Some((_, kind)) = METHODS.into_iter().find(|(name, _)| flow.is_member_of_tx(at, name)) {
        return Vec::from_iter(Some(at + 2).filter(is_literal).map(|at| (at, kind)));
    }
    if !VERIFIERS.into_iter().any(|name| flow.is_member_of_tx(at, name)) {
        return Vec::new();
    }
    let options = tokens.elements(at + 1).last().filter(|last| tokens.text(*last) == "{");
    let keys = options.into_iter().flat_map(|options| tokens.elements(options));
    let secrets = keys.filter(|key| tokens.text(*key) == "secret" && tokens.text(key + 1) == ":");
    secrets.map(|key| key + 2).filter(is_literal).map(|at| (at, SettingKind::Secret)).collect()
}

/// The names in `env.NAME`, `env["NAME"]` and `{ NAME } = env`. The expression that ends with `env` begins at `start`.
fn values(tokens: &Tokens<'_>, env: usize, start: usize) -> Vec<usize> {
    let is_destructured = start > 1 && tokens.before(start) == "=" && tokens.text(start - 2) == "}";
    match tokens.text(env + 1) {
        "." if tokens.is_name(env + 2) && tokens.text(env + 3) != "(" => vec![env + 2],
        "[" if tokens.is_string(env + 2) && tokens.text(env + 3) == "]" => vec![env + 2],
        "." | "[" => Vec::new(),
        _ if is_destructured => tokens.elements(tokens.partner(start - 2)).filter(|key| tokens.is_name(*key)).collect(),
        _ => Vec::new(),
    }
}
