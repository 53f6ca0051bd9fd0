//! What the text of a JavaScript module tells without running it: its imports, its operations, the settings that
//! it names and its source map.
//!
//! Invariant: any text is read in time that is about linear in its length, and none causes an error.

mod bindings;
mod documents;
mod literals;
mod settings;
mod source_map;
mod string;
mod tokens;

pub use documents::{computed_documents, documents, file_definitions, possible_documents};
pub use literals::{Literal, literals};
pub use settings::{Setting, SettingKind, missing_settings};
pub use source_map::{LazySourceMap, Place, SourceMap, split_map_url};

/// Whether a module has an `import` declaration, or an `export` from another module.
pub fn has_imports(source: &str) -> bool {
    let tokens = tokens::Tokens::of(source);
    (0..tokens.len()).any(|at| matches!(tokens.text(at), "import" | "from") && tokens.is_quoted_on_same_line(at + 1))
}
