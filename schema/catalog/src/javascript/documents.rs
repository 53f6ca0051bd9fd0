//! Finds the documents that a file of an app passes to its function `graphql`, and its other texts that look like one.
//!
//! Only neighbouring tokens count, so that types, JSX and the markup of a component do not matter.

use super::literals::{Literal, is_plainly_graphql, place_after};
use super::string;
use super::tokens::Tokens;
use apollo_compiler::ast::{self, Definition};
use std::collections::BTreeSet;

/// How the imports of an app's own files begin: as paths, or as the usual aliases.
const OWN_PREFIXES: [&str; 7] = [".", "/", "@/", "~", "$", "#", "src/"];

/// The literals that are the whole first argument of `graphql(…)`, in the order of the text.
pub fn documents(source: &str) -> Vec<Literal<'_>> {
    let tokens = Tokens::of(source);
    literals_at(source, &tokens, arguments(&tokens))
}

/// The other literals that begin as a document does, such as those of `gql`. They may be for any API.
pub fn possible_documents(source: &str) -> Vec<Literal<'_>> {
    let tokens = Tokens::of(source);
    let passed = arguments(&tokens);
    let is_other = |at: &usize| tokens.is_string(*at) && tokens.text(*at).contains('{') && !passed.contains(at);
    let mut found = literals_at(source, &tokens, (0..tokens.len()).filter(is_other));
    found
        .retain(|literal| is_plainly_graphql(&literal.value) || literal.value.trim_start().starts_with("subscription"));
    found
}

/// The lines of the templates with `${}` that are passed to `graphql`, or begin as a document does.
pub fn computed_documents(source: &str) -> Vec<u32> {
    let tokens = Tokens::of(source);
    let mut lines = Vec::new();
    // The text before a substitution is an empty token.
    for at in (0..tokens.len()).filter(|at| tokens.text(*at).is_empty() && tokens.text(at + 1) == "${") {
        let Some(head) = source[tokens.offset(at)..tokens.offset(at + 1)].strip_prefix('`') else { continue };
        let is_tagged = matches!(tokens.before(at), "gql" | "graphql");
        let is_passed = tokens.before(at) == "(" && matches!(tokens.before(at - 1), "gql" | "graphql");
        let is_subscription = head.trim_start().starts_with("subscription") && head.contains('{');
        if is_tagged || is_passed || is_subscription || is_plainly_graphql(head) {
            lines.push(place_after((1, 1), &source[..tokens.offset(at)]).0);
        }
    }
    lines
}

/// Each operation and each fragment of a GraphQL file.
pub fn file_definitions(text: &str) -> Vec<Literal<'_>> {
    let parsed = ast::Document::parse(text, "operations").unwrap_or_else(|invalid| invalid.partial);
    let mut found = Vec::new();
    let mut scanned = 0;
    let mut start = (1, 1);
    for definition in &parsed.definitions {
        if matches!(definition, Definition::OperationDefinition(_) | Definition::FragmentDefinition(_))
            && let Some(span) = definition.location()
            && let Some(before) = text.get(scanned..span.offset())
            && let Some(written) = text.get(span.offset()..span.end_offset())
        {
            (scanned, start) = (span.offset(), place_after(start, before));
            found.push(Literal::unquoted(written, start));
        }
    }
    found
}

/// The tokens of the literals that are passed to `graphql`.
fn arguments(tokens: &Tokens<'_>) -> BTreeSet<usize> {
    let names = (0..tokens.len()).filter(|at| tokens.text(*at) == "graphql" && !tokens.is_member(*at));
    if names.clone().any(|at| is_of_other_package(tokens, at)) {
        return BTreeSet::new();
    }
    let is_call =
        |at: &usize| tokens.text(at + 1) == "(" && tokens.is_string(at + 2) && matches!(tokens.text(at + 3), "," | ")");
    names.filter(is_call).map(|name| name + 2).collect()
}

/// `strings` are tokens, ascending.
fn literals_at<'s>(source: &str, tokens: &Tokens<'s>, strings: impl IntoIterator<Item = usize>) -> Vec<Literal<'s>> {
    let mut found = Vec::new();
    let mut scanned = 0;
    let mut start = (1, 1);
    for at in strings {
        let offset = tokens.offset(at);
        (scanned, start) = (offset, place_after(start, &source[scanned..offset]));
        found.extend(Literal::operation(tokens.text(at), start));
    }
    found
}

/// Whether this name is imported from a package that has an API of its own, as `@octokit/graphql` has.
fn is_of_other_package(tokens: &Tokens<'_>, name: usize) -> bool {
    /// An import of more names than this is not read to its end.
    const LIST_TOKENS_MAX: usize = 100;
    let is_listed = |at: &usize| tokens.text(*at) != "from" && (tokens.is_name(*at) || ",}".contains(tokens.text(*at)));
    let from = (name..).take(LIST_TOKENS_MAX).find(|at| !is_listed(at)).filter(|at| tokens.text(*at) == "from");
    let path = from.filter(|from| tokens.is_string(from + 1)).and_then(|from| string::value(tokens.text(from + 1)));
    let is_own = |path: &str| {
        path == "gql.tada" || path.contains("vivarium") || OWN_PREFIXES.iter().any(|prefix| path.starts_with(prefix))
    };
    tokens.text(name + 1) != "as" && path.is_some_and(|path| !is_own(&path))
}
