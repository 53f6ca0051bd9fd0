//! Finds the documents that a file of an app passes to its function `graphql`.
//!
//! Only neighbouring tokens count, so that types, JSX and the markup of a component do not matter.

use super::literals::{Literal, place_after};
use super::string;
use super::tokens::Tokens;

/// How the imports of an app's own files begin: as paths, or as the usual aliases.
const OWN_PREFIXES: [&str; 7] = [".", "/", "@/", "~", "$", "#", "src/"];

/// The literals that are the whole first argument of `graphql(…)`, in the order of the text.
pub fn documents(source: &str) -> Vec<Literal<'_>> {
    let tokens = Tokens::of(source);
    let mut names = (0..tokens.len()).filter(|at| tokens.text(*at) == "graphql" && !tokens.is_member(*at));
    if names.clone().any(|at| is_of_other_package(&tokens, at)) {
        return Vec::new();
    }
    let is_call =
        |at: &usize| tokens.text(at + 1) == "(" && tokens.is_string(at + 2) && matches!(tokens.text(at + 3), "," | ")");
    let mut documents = Vec::new();
    let mut scanned = 0;
    let mut start = (1, 1);
    while let Some(name) = names.find(is_call) {
        let offset = tokens.offset(name + 2);
        start = place_after(start, &source[scanned..offset]);
        scanned = offset;
        documents.extend(Literal::operation(tokens.text(name + 2), start));
    }
    documents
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
