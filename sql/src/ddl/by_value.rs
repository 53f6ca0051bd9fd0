//! Foreign keys by value: where one reference cannot hold the columns, they keep their fields, and the writer looks a
//! hidden reference up by their values.
//!
//! Invariant: `fields` and `parts` of its `@foreignKey` say where the key's columns are now.

use super::foreign_key::{following, holds, on_delete};
use super::naming::camel_case;
use super::schema::{ReferenceEntry, Schema, list};
use sqlparser::ast::{ConstraintReferenceMatchKind, DataType, ForeignKeyConstraint, ReferentialAction};
use vivarium_schema::Input;
use vivarium_schema::catalog::tests_key;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, Result, Type};

impl Schema {
    /// A dump gets one only where its import can write the rows in an order that satisfies it.
    pub(super) fn needs_key_by_value(&self, table: &str, key: &ReferenceEntry) -> bool {
        let fits = |key: ReferenceEntry| self.obstacle_to_reference(table, &key).is_none();
        (self.database.is_some() || self.makes_keys_by_value)
            && !self.in_table_order(table, key.clone()).is_ok_and(fits)
    }

    pub(super) fn add_key_by_value(
        &mut self,
        table: &str,
        key: ReferenceEntry,
        constraint: &ForeignKeyConstraint,
    ) -> Result<()> {
        self.refuse_key_by_value(table, &key, constraint)?;
        let is_filled = self.may_exist(table);
        if is_filled {
            self.end_changed_step()?;
        }
        let type_name = self.tables[table].type_name.clone();
        let field = self.relation_name(&type_name, &[camel_case(&key.name, "foreignKey")], &[]);
        let mut member = Item::member(&field, &self.tables[&key.target].type_name);
        member.directives.extend(["hidden", "readOnly", "relation"].map(Directive::new));
        if let Some(action) = on_delete(constraint)? {
            member.set_argument("relation", "onDelete", Some(Input::Enum(action.to_owned())));
        }
        member.set_argument("column", "references", self.referenced_fields(&key)?);
        let mut directive = self.foreign_key_directive(table, &key, constraint)?.unwrap_or_else(following);
        directive.set("name", Some(Input::String(key.name.clone())));
        directive.set("order", None);
        directive.set("types", None);
        member.directives.push(directive);

        self.free_name(&format!("{type_name}.{field}"))?;
        self.item(table).push(member);
        self.entry(table).foreign_keys.push(ReferenceEntry { by_value: Some(field), ..key });
        self.name_key_sources(table);
        if is_filled {
            self.note_refusable(table);
            self.end_step()?;
        }
        Ok(())
    }

    /// Writes down which fields hold the columns of a table's foreign keys by value.
    pub(super) fn name_key_sources(&mut self, table: &str) {
        let entry = self.tables[table].clone();
        for (key, field) in entry.foreign_keys.iter().filter_map(|key| Some((key, key.by_value.as_ref()?))) {
            let source = |column: &String| {
                let path = &entry.columns.iter().find(|slot| slot.sql.name == *column)?.path;
                let mut siblings = entry.columns.iter().filter(|slot| slot.path == *path).zip(1..);
                Some((path.first()?.clone(), siblings.find(|(slot, _)| slot.sql.name == *column)?.1))
            };
            let (fields, parts): (Vec<String>, Vec<i64>) = key.columns.iter().filter_map(source).unzip();
            let parts = parts.iter().any(|part| *part > 1).then(|| parts.into_iter().map(Input::Int).collect());
            let member = self.member(table, field);
            member.set_argument("foreignKey", "fields", Some(list(&fields)));
            member.set_argument("foreignKey", "parts", parts.map(Input::List));
        }
    }

    /// Whether one of these columns is at either end of a foreign key by value.
    pub(super) fn is_in_key_by_value(&self, table: &str, columns: &[String]) -> bool {
        let own = self.tables[table].foreign_keys.iter().map(|key| (key, &key.columns));
        let mut ends = own.chain(self.references_to(table).map(|(_, key)| (key, &key.target_columns)));
        ends.any(|(key, end)| key.by_value.is_some() && end.iter().any(|column| columns.contains(column)))
    }

    /// Whether a check of a table compares the columns of one of its references with constants.
    pub(super) fn is_checked(&self, table: &str, key: &ReferenceEntry) -> bool {
        let checks = &self.tables[table].checks;
        key.by_value.is_none()
            && !checks.is_empty()
            && self
                .own_field(table, &key.columns[0])
                .is_ok_and(|field| checks.iter().any(|it| it.field.is_none() && tests_key(&it.filter, &field)))
    }

    /// The values that such a check or a foreign key by value reads must stay as they are stored, so their type may only
    /// get wider.
    pub(super) fn refuse_type_of_read_key(&self, table: &str, column: &str, data_type: &DataType) -> Result<()> {
        let old = &self.column(table, column)?.sql;
        let is_wider = |new: (Type, i32)| {
            holds(new, (old.ty, old.modifier)) && (new.0 == Type::Bpchar) == (old.ty == Type::Bpchar)
        };
        if Type::from_ast(data_type).is_ok_and(is_wider) {
            return Ok(());
        }
        let columns = [column.to_owned()];
        let shows = |end: (&str, &[String])| self.leads_to(end, (table, &columns));
        for (from, entry) in &self.tables {
            let read = entry.foreign_keys.iter().filter(|key| key.by_value.is_some() || self.is_checked(from, key));
            for key in read {
                if shows((from, &key.columns)) || shows((&key.target, &key.target_columns)) {
                    let name = &key.name;
                    return Err(Error::unsupported(format_args!("this change of the type of \"{column}\"")).with_hint(
                        format!("Drop the foreign key \"{name}\", change the type, and add the key again."),
                    ));
                }
            }
        }
        Ok(())
    }

    /// The fields of those columns that have one of their own.
    pub(super) fn members(&self, table: &str, columns: &[String]) -> Vec<&Item> {
        let item = self.table_definition(table);
        let fields = columns.iter().filter_map(|column| self.own_field(table, column).ok());
        fields.filter_map(|field| item.members.iter().find(|member| member.name == field)).collect()
    }

    fn refuse_key_by_value(&self, table: &str, key: &ReferenceEntry, constraint: &ForeignKeyConstraint) -> Result<()> {
        let refuse = |what: &str| {
            Err(Error::unsupported(format_args!("{what} in the foreign key \"{}\"", key.name))
                .with_detail("It is a foreign key by value, because one reference cannot hold its columns."))
        };
        if [constraint.on_delete, constraint.on_update].contains(&Some(ReferentialAction::SetNull)) {
            return refuse("SET NULL");
        }
        // In PostgreSQL the earlier key acts first, and this one then ignores the rows that it has cleared.
        let sets_null = |it: &&Item| it.argument("relation", "onDelete") == Some(&Input::Enum("SET_NULL".to_owned()));
        if self.members(table, &key.columns).iter().any(sets_null) {
            return refuse("a column that another foreign key sets to null");
        }
        if constraint.match_kind == Some(ConstraintReferenceMatchKind::Full) {
            return refuse("MATCH FULL");
        }
        for (own, other) in key.columns.iter().zip(&key.target_columns) {
            let (here, there) = (self.stored_in((table, own))?, self.stored_in((&key.target, other))?);
            let is_padded =
                |(table, column): (&str, &str)| self.column(table, column).is_ok_and(|it| it.sql.ty == Type::Bpchar);
            if is_padded(here) != is_padded(there)
                || self.enum_of_key(table, own) != self.enum_of_key(&key.target, other)
            {
                return refuse("a column of another type than its key");
            }
            let members = [here, there].map(|(table, column)| self.members(table, &[column.to_owned()])).concat();
            if members.iter().any(|it| it.directive("computed").or(it.directive("encrypted")).is_some()) {
                return refuse("a generated or an encrypted column");
            }
        }
        Ok(())
    }

    /// The table and the column that store the values which a column shows. References have no cycle.
    fn stored_in<'s>(&'s self, (table, column): (&'s str, &'s str)) -> Result<(&'s str, &'s str)> {
        self.own_field(table, column)?;
        let Some(key) = self.tables[table].foreign_key(column) else { return Ok((table, column)) };
        self.stored_in((&key.target, key.target_column(column)))
    }
}
