//! Replaces the fields of a foreign key's columns by one reference, and back.
//!
//! Invariant: where rows may have values, the replacement is a schema change of its own, in which `@convert` carries
//! them over.

use super::column_type::FieldType;
use super::schema::{ReferenceEntry, Schema, is_required, list, named_type, one_or_list, texts};
use crate::tables::IndexKind;
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::Result;

impl Schema {
    /// Prepares to replace the fields of columns. Returns whether there may be values to carry over.
    pub(super) fn begin_replacement(&mut self, table: &str, columns: &[String]) -> Result<bool> {
        let is_empty = columns.iter().all(|column| self.slot(table, column).is_empty);
        // Only a conversion tells the SDL that a foreign key by value keeps its values.
        let is_read = self.may_exist(table) && self.is_in_key_by_value(table, columns);
        if !is_read && (self.tables[table].stored.is_none() || is_empty) {
            return Ok(false);
        }
        self.end_changed_step().map(|()| true)
    }

    /// Whether the schema before the current step may have a table.
    pub(super) fn may_exist(&self, table: &str) -> bool {
        self.tables[table].stored.is_some() || !self.steps.is_empty()
    }

    /// Ends the step, unless it has no edit.
    pub(super) fn end_changed_step(&mut self) -> Result<()> {
        if **self.steps.last().unwrap_or(&self.first_text) == self.filling_text() { Ok(()) } else { self.end_step() }
    }

    /// Ends the step in which the fields `new` get their values from the fields `old`.
    pub(super) fn carry_values(&mut self, table: &str, old: &[String], new: &[String]) -> Result<()> {
        new.iter().for_each(|field| self.member(table, field).set_argument("convert", "from", Some(one_or_list(old))));
        self.end_step()?;
        new.iter().for_each(|field| self.member(table, field).remove_directive("convert"));
        Ok(())
    }

    /// Replaces `fields` with `member`, in the type and everywhere they are named.
    pub(super) fn join_fields(&mut self, table: &str, key: &ReferenceEntry, fields: &[String], mut member: Item) {
        let field = member.name.clone();
        // The SDL takes an index over a reference only with a name in SQL.
        for index in self.tables[table].indexes.clone() {
            if index.kind == IndexKind::Plain && index.columns == key.columns {
                if let Some((directives, at)) = self.index_directive(table, &index) {
                    directives[at].set("name", None);
                }
                self.pin_index(table, &index);
            }
        }
        fields.iter().for_each(|each| self.forget_trigrams(table, each));
        let old = self.member(table, &fields[0]);
        member.directives.extend(old.directives.iter().filter(|it| is_index(it)).cloned());
        let was_numbered = old.directive("autoIncrement").is_some();
        old.replace(member);
        if was_numbered {
            self.notices.push(format!("column \"{}\" is a foreign key, and does not auto-increment", key.columns[0]));
        }
        for other in &fields[1..] {
            let members = &self.item(table).members;
            // The reference may have taken the name of one of them.
            let at = members.iter().rposition(|member| member.name == *other).expect("names are in sync with the SDL");
            self.item(table).remove(at);
        }
        self.rename_in_keys(table, fields, std::slice::from_ref(&field));
        key.columns.iter().for_each(|column| self.slot(table, column).path = vec![field.clone()]);
        self.name_key_sources(table);
    }

    /// Replaces a reference with a field for each of its columns, and returns those. Its key is no longer listed.
    pub(super) fn split_reference(&mut self, table: &str, key: &ReferenceEntry, field: &str) -> Result<Vec<String>> {
        let (type_name, old) = (self.tables[table].type_name.clone(), self.member(table, field).clone());
        let mut indexes = Vec::from_iter(old.directives.iter().filter(|it| is_index(it)).cloned());
        // The key of a one-to-one relation outlives the relation.
        for index in self.tables[table].indexes.clone() {
            if index.is_key_over(&key.columns) && self.index_directive(table, &index).is_none() {
                indexes.push(Directive::new("unique").with("sql", Input::String(index.name)));
            }
        }
        self.remove_other_side(&type_name, field);
        let at = self.item(table).members.iter().position(|member| member.name == field).expect("it was found above");
        self.remove_member(&type_name, field);
        self.entry(table).foreign_keys.retain(|each| each.name != key.name);
        let mut fields = Vec::new();
        for (offset, (column, target_column)) in key.columns.iter().zip(&key.target_columns).enumerate() {
            let (sql, new) = (self.column(table, column)?.sql.clone(), self.column_field(table, column)?);
            let mut member = Item::member(&new, if is_required(&old) { "Int!" } else { "Int" });
            match self.enum_of_key(&key.target, target_column) {
                Some(name) => FieldType::of_enum(name).apply(&mut member),
                None => FieldType::of(sql.ty, sql.modifier)?.apply(&mut member),
            }
            member.directives.extend(old.directive("readOnly").cloned());
            self.item(table).insert(at + offset, member);
            self.slot(table, column).path = vec![new.clone()];
            self.name_columns(table, &new);
            fields.push(new);
        }
        self.rename_in_keys(table, &[field.to_owned()], &fields);
        self.name_key_sources(table);
        match &fields[..] {
            [only] => self.member(table, only).directives.extend(indexes),
            _ => self.item(table).directives.extend(indexes.into_iter().map(|it| it.with("fields", list(&fields)))),
        }
        Ok(fields)
    }

    /// The enum of a key's column, through the foreign keys that it is part of. They have no cycle.
    pub(super) fn enum_of_key(&self, table: &str, column: &str) -> Option<String> {
        let entry = self.tables.get(table)?;
        if let Some(key) = entry.foreign_key(column) {
            let at = key.columns.iter().position(|each| each == column)?;
            return self.enum_of_key(&key.target, &key.target_columns[at]);
        }
        let field = self.own_field(table, column).ok()?;
        let member = self.definition(&entry.type_name)?.members.iter().find(|member| member.name == field)?;
        self.definition(named_type(member)).filter(|item| item.keyword == "enum").map(|item| item.name.clone())
    }

    /// Puts `new` in the place of the fields `old` in keys, indexes, and the references to them.
    fn rename_in_keys(&mut self, table: &str, old: &[String], new: &[String]) {
        let replace = |directive: &mut Directive, argument: &str| {
            let mut names = texts(directive.argument(argument));
            if let Some(at) = names.iter().position(|name| old.contains(name)) {
                names.retain(|name| !old.contains(name));
                names.splice(at..at, new.iter().cloned());
                directive.set(argument, Some(if argument == "fields" { list(&names) } else { one_or_list(&names) }));
            }
        };
        for directive in &mut self.item(table).directives {
            replace(directive, if directive.name == "table" { "key" } else { "fields" });
        }
        let own = self.item(table).members.iter_mut().flat_map(|member| &mut member.directives);
        for search in
            own.filter(|it| it.name == "search" && texts(it.argument("per")).iter().any(|it| old.contains(it)))
        {
            search.set("per", new.first().cloned().map(Input::String));
        }
        let type_name = self.tables[table].type_name.clone();
        let directives = self.members_of_type_mut(&type_name).flat_map(|member| &mut member.directives);
        directives.for_each(|directive| replace(directive, "references"));
    }
}

fn is_index(directive: &Directive) -> bool {
    matches!(directive.name.as_str(), "unique" | "index" | "search")
}
