//! The setting `search_path`: the schemas in which a name without a schema is looked up.

use super::SCHEMA;

/// The schema of the system catalogs.
pub const PG_CATALOG: &str = "pg_catalog";
/// The schema of the standard's views.
pub const INFORMATION_SCHEMA: &str = "information_schema";
/// The schemas that every database has.
pub const BUILT_IN_SCHEMAS: [&str; 3] = [PG_CATALOG, SCHEMA, INFORMATION_SCHEMA];

/// Names of schemas in order, each once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchPath(Vec<String>);

impl Default for SearchPath {
    fn default() -> SearchPath {
        SearchPath(vec![SCHEMA.to_owned()])
    }
}

impl SearchPath {
    /// Reads the setting's value: names between commas, folded to lower case unless they are quoted.
    pub fn parse(setting: &str, user: &str) -> SearchPath {
        let (mut names, mut is_quoted) = (Vec::new(), false);
        let separates = |letter: char| {
            is_quoted ^= letter == '"';
            letter == ',' && !is_quoted
        };
        for written in setting.split(separates).map(str::trim) {
            let name = match written.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
                Some(inner) => inner.replace("\"\"", "\""),
                None => written.to_ascii_lowercase(),
            };
            let name = if name == "$user" { user.to_owned() } else { name };
            if !name.is_empty() && !names.contains(&name) {
                names.push(name);
            }
        }
        SearchPath(names)
    }

    /// Without the schemas that are neither built in nor `declared`.
    #[must_use]
    pub fn existing(mut self, declared: &[String]) -> SearchPath {
        self.0.retain(|name| BUILT_IN_SCHEMAS.contains(&name.as_str()) || declared.contains(name));
        self
    }

    /// The schemas that the setting names. New objects go into the first.
    pub fn listed(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// The schemas to search. `pg_catalog` comes first, unless the setting gives it a place.
    pub fn searched(&self) -> impl Iterator<Item = &str> {
        let is_implicit = self.listed().all(|name| name != PG_CATALOG);
        is_implicit.then_some(PG_CATALOG).into_iter().chain(self.listed())
    }

    /// Looks in `schema`, or without one in each schema of the path.
    pub fn find<T>(&self, schema: Option<&str>, mut look: impl FnMut(&str) -> Option<T>) -> Option<T> {
        match schema {
            Some(schema) => look(schema),
            None => self.searched().find_map(look),
        }
    }
}
