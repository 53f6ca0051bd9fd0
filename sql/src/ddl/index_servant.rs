//! What does the work of an index that is only declared: an index of trigrams or places, or an approximate vector.
//!
//! Invariant: it stays for as long as some index of SQL needs it. An index that the SDL declares itself is never removed.

use super::index_method::{TRIGRAM_CLASS, is_of_vectors};
use super::schema::{Schema, list, named_type, texts};
use crate::tables::deparse::parse_expression;
use sqlparser::ast::Expr;
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::identifier;

/// Each has the dotted path of its field.
#[derive(PartialEq)]
enum Servant {
    /// An `@index` of this kind.
    Index(&'static str, String),
    Approximation(String),
}

impl Schema {
    /// Adds what serves a new index, unless it is there.
    pub(super) fn add_servants(&mut self, table: &str, index: &Directive) {
        for servant in self.servants(table, index) {
            match servant {
                Servant::Approximation(field) => {
                    self.member(table, &field).set_argument("vector", "approximate", Some(Input::Bool(true)));
                }
                Servant::Index(kind, path) => self.add_serving_index(table, kind, path),
            }
        }
    }

    /// Removes what has served only an index that is gone.
    pub(super) fn remove_servants(&mut self, table: &str, index: &Directive) {
        let mut idle = self.servants(table, index);
        if idle.is_empty() {
            return;
        }
        for other in self.item(table).directives.clone() {
            let needed = self.servants(table, &other);
            idle.retain(|servant| !needed.contains(servant));
        }
        for servant in idle {
            match servant {
                Servant::Approximation(field) => self.member(table, &field).set_argument("vector", "approximate", None),
                Servant::Index(kind, path) => _ = self.remove_serving_index(table, kind, &path),
            }
        }
    }

    /// Removes the trigrams of a field that becomes a reference, which holds no text.
    pub(super) fn forget_trigrams(&mut self, table: &str, field: &str) {
        if self.remove_serving_index(table, "TRIGRAM", field) {
            self.notices.push("an index of trigrams speeds up no query on a foreign key".to_owned());
        }
    }

    /// False if there is none.
    fn remove_serving_index(&mut self, table: &str, kind: &str, path: &str) -> bool {
        let (name, directives) = (serving_name(kind, path), &mut self.item(table).directives);
        let at = directives.iter().position(|it| it.name == "index" && it.argument("name") == Some(&name));
        at.map(|at| directives.remove(at)).is_some()
    }

    fn add_serving_index(&mut self, table: &str, kind: &str, path: String) {
        let (name, kind, fields) = (serving_name(kind, &path), Input::Enum(kind.to_owned()), [path]);
        let has_kind = |it: &&Directive| it.argument("kind") == Some(&kind);
        let item = self.item(table);
        let mut own = item.members.iter().filter(|member| member.name == fields[0]).flat_map(|it| &it.directives);
        let is_there = own.any(|it| has_kind(&it))
            || item.directives.iter().filter(has_kind).any(|it| texts(it.argument("fields")) == fields);
        if !is_there {
            item.directives
                .push(Directive::new("index").with("fields", list(&fields)).with("kind", kind).with("name", name));
        }
    }

    /// One for each element that is a plain column of a suitable field.
    fn servants(&self, table: &str, index: &Directive) -> Vec<Servant> {
        let Some(method) = texts(index.argument("using")).pop() else { return Vec::new() };
        let (classes, item) = (texts(index.argument("options")), self.definition(&self.tables[table].type_name));
        let servant = |(at, source): (usize, &String)| {
            let Expr::Identifier(column) = parse_expression(source)? else { return None };
            let path = self.column(table, &identifier(&column)).ok()?.path.join(".");
            if matches!(method.as_str(), "gist" | "spgist") {
                return Some(Servant::Index("GEO", path));
            }
            let member = item?.members.iter().find(|it| it.name == path && it.directive("encrypted").is_none())?;
            if is_of_vectors(&method) {
                return member.directive("vector").map(|_| Servant::Approximation(path));
            }
            let is_text = matches!(named_type(member), "String" | "Email");
            (is_text && classes.get(at)? == TRIGRAM_CLASS).then_some(Servant::Index("TRIGRAM", path))
        };
        texts(index.argument("expressions")).iter().enumerate().filter_map(servant).collect()
    }
}

/// The name tells it from an index that the SDL declares itself.
fn serving_name(kind: &str, path: &str) -> Input {
    Input::String(format!("{}_{}_for_sql", path.replace('.', "_"), kind.to_ascii_lowercase()))
}
