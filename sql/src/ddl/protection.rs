//! `@history`, `@hidden` and `@readOnly`, which SQL can neither see nor declare. A table or a column that has one can
//! be dropped, with a notice, but not replaced by one of its name. Every schema change guards rules and encryption.
//! A column that a trigger may read can be dropped with a notice too.

use super::Draft;
use super::schema::{Entry, Schema};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::sdl::outline::Item;
use vivarium_sql_engine::{Error, Result, SqlState};

/// The protections that a schema had when a transaction began, by their names in SQL.
#[derive(Clone, Debug, Default)]
pub struct Protections(Arc<[Protection]>);

#[derive(Debug)]
struct Protection {
    directive: &'static str,
    table: String,
    /// `None` if no column shows what has the directive.
    column: Option<String>,
    type_name: String,
    /// `None` if the type has the directive.
    field: Option<String>,
}

impl Draft {
    /// The protections that its tables have before its first statement.
    pub fn protections(&self) -> Protections {
        let tables = self.schema.tables.iter().filter(|(_, entry)| entry.is_protected && entry.links.is_none());
        if tables.clone().next().is_none() {
            return Protections::default();
        }
        let items = BTreeMap::from_iter(self.schema.outline.items().map(|item| (&item.name, item)));
        let found =
            tables.filter_map(|(table, entry)| Some(protections_of(table, entry, items.get(&entry.type_name)?)));
        Protections(found.flatten().collect())
    }

    /// Refuses the statements that replace what has one of these protections.
    #[must_use]
    pub fn guarding(mut self, protections: &Protections) -> Draft {
        self.schema.protections = protections.clone();
        self
    }
}

impl Schema {
    /// Whether it has a protection or a trigger, so that a statement's result must be compared with what was before.
    pub(super) fn is_guarded(&self) -> bool {
        !self.protections.0.is_empty() || self.module.is_some()
    }

    /// Checks the statement that has led here from `before`.
    pub(super) fn check_protections(&mut self, before: &Schema) -> Result<()> {
        let Protections(all) = self.protections.clone();
        for lost in all.iter() {
            if self.has_directive(&lost.type_name, lost.field.as_deref(), lost.directive) {
                continue;
            }
            let Protection { directive, table, type_name, .. } = lost;
            let coordinate = lost.field.as_ref().map_or_else(|| type_name.clone(), |it| format!("{type_name}.{it}"));
            match self.namesake_is_protected(lost) {
                Some(false) => {
                    let column = lost.column.as_ref().map(|it| format!("column {it} of ")).unwrap_or_default();
                    let message = format!("cannot replace {column}table {table}");
                    return Err(Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
                        .with_detail(format!("{coordinate} has @{directive}, which SQL cannot declare again."))
                        .with_hint("Change it with ALTER TABLE, or in the SDL: `vivarium schema print` shows it."));
                }
                None if before.has_directive(type_name, lost.field.as_deref(), directive) => {
                    self.notices.push(format!("{coordinate} had @{directive}, which SQL cannot declare again"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Gives a notice for each field that the statement since `before` has taken from the records of a trigger.
    pub(super) fn note_fields_of_triggers(&mut self, before: &Schema) {
        let Some(module) = &before.module else { return };
        for entry in before.tables.values().filter(|entry| entry.links.is_none()) {
            let item = self.definition(&entry.type_name).filter(|item| item.directive("trigger").is_some());
            let Some(item) = item else { continue };
            let fields = BTreeSet::from_iter(entry.columns.iter().filter_map(|slot| slot.path.first()));
            let lost = fields.into_iter().filter(|field| item.members.iter().all(|member| member.name != **field));
            let notices = Vec::from_iter(lost.filter_map(|field| module.warn_of_lost_field(field)));
            self.notices.extend(notices);
        }
    }

    /// Whether the table or column that has the name now has the directive too; `None` if the name is free.
    fn namesake_is_protected(&self, lost: &Protection) -> Option<bool> {
        let entry = self.tables.get(&lost.table)?;
        let Some(column) = &lost.column else { return Some(false) };
        let field = entry.columns.iter().find(|slot| slot.sql.name == *column)?.path.first()?;
        Some(self.has_directive(&entry.type_name, Some(field), lost.directive))
    }

    fn has_directive(&self, type_name: &str, field: Option<&str>, directive: &str) -> bool {
        let item = self.definition(type_name).and_then(|item| match field {
            Some(field) => item.members.iter().find(|member| member.name == field),
            None => Some(item),
        });
        item.is_some_and(|item| item.directive(directive).is_some())
    }
}

/// Those of a table, whose type is `item`.
fn protections_of(table: &str, entry: &Entry, item: &Item) -> Vec<Protection> {
    let protection = |directive: &'static str, member: Option<&Item>, column: Option<&String>| Protection {
        directive,
        table: table.to_owned(),
        column: column.cloned(),
        type_name: item.name.clone(),
        field: member.map(|member| member.name.clone()),
    };
    let mut found = Vec::from_iter(item.directive("history").map(|_| protection("history", None, None)));
    // SQL keeps its own formulas in hidden computed fields.
    for member in item.members.iter().filter(|member| member.directive("computed").is_none()) {
        if member.directive("hidden").is_some() && member.directive("relation").is_none() {
            found.push(protection("hidden", Some(member), None));
        } else if member.directive("readOnly").is_some() {
            let slots = entry.columns.iter().filter(|slot| slot.path.first() == Some(&member.name));
            found.extend(slots.map(|slot| protection("readOnly", Some(member), Some(&slot.sql.name))));
        }
    }
    found
}
