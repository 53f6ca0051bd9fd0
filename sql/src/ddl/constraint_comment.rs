//! `COMMENT ON CONSTRAINT`, as `@sqlComment` on the table's type.
//!
//! Invariant: a comment follows its constraint's name, and ends with the constraint.

use super::constraint::constraint_names;
use super::schema::{Schema, texts};
use sqlparser::ast::{Ident, ObjectName};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Result, identifier};

const DIRECTIVE: &str = "sqlComment";

impl Schema {
    pub(super) fn comment_on_constraint(&mut self, table: &ObjectName, name: &Ident, text: Option<&str>) -> Result<()> {
        let (table, name) = (self.relation_key(table)?, identifier(name));
        self.records(&table)?;
        self.find_constraint(&table, &name)?;
        let directives = &mut self.item(&table).directives;
        directives.retain(|directive| commented(directive).as_ref() != Some(&name));
        if let Some(text) = text.filter(|text| !text.is_empty()) {
            let comment = Directive::new(DIRECTIVE).with("constraint", Input::String(name));
            directives.push(comment.with("text", Input::String(text.to_owned())));
        }
        Ok(())
    }

    /// For a constraint that is renamed.
    pub(super) fn move_comment(&mut self, table: &str, old: &str, new: &str) {
        for directive in &mut self.item(table).directives {
            if commented(directive).as_deref() == Some(old) {
                directive.set("constraint", Some(Input::String(new.to_owned())));
            }
        }
    }

    /// Removes the comments whose constraints no longer exist.
    pub(super) fn forget_comments_of_dropped(&mut self) {
        for item in self.outline.definitions.iter_mut().filter(|item| item.has_constraint_comments()) {
            let table = self.tables.values().find(|entry| entry.type_name == item.name && entry.links.is_none());
            let exists = |name: String| table.is_none_or(|entry| constraint_names(entry).any(|each| each == name));
            item.directives.retain(|directive| commented(directive).is_none_or(exists));
        }
    }
}

/// The constraint that a directive comments on.
fn commented(directive: &Directive) -> Option<String> {
    texts(directive.argument("constraint")).pop().filter(|_| directive.name == DIRECTIVE)
}
