//! Maps tables that consist of two foreign keys to many-to-many relations.

use super::foreign_key::on_delete;
use super::index::column_names;
use super::schema::{Entry, IndexEntry, ReferenceEntry, Schema, Slot, check_name, list};
use crate::tables::{IndexKind, names};
use sqlparser::ast::{ColumnOption, CreateTable, ForeignKeyConstraint, ReferentialAction, TableConstraint};
use vivarium_schema::Input;
use vivarium_schema::catalog::{capitalize, snake_case};
use vivarium_schema::sdl::outline::Item;
use vivarium_sql_engine::{self as engine, Result, identifier};

/// A column of a link table.
struct End {
    column: String,
    target: String,
    target_column: String,
    restricts: bool,
}

impl Schema {
    /// Declares a relation if the table is only a link table. Returns false if it needs a collection.
    pub(super) fn create_links(&mut self, table: &str, create: &CreateTable) -> Result<bool> {
        let Some([near, far]) = self.ends(create) else { return Ok(false) };
        [&near, &far].into_iter().try_for_each(|end| check_name(&end.column))?;
        let [near_type, far_type] = [&near, &far].map(|end| self.tables[&end.target].type_name.clone());
        let (near_names, far_names) = (self.root_names(&near_type), self.root_names(&far_type));
        let own = super::naming::camel_case(table.strip_prefix(&format!("{}_", near.target)).unwrap_or(table), "links");
        let is_reflexive = near_type == far_type;
        let mut wanted = vec![far_names.1.clone(), own.clone()];
        // `posts_tags` is how the field `tags` of posts is printed.
        if is_reflexive || table.starts_with(&format!("{}_", near.target)) && own.ends_with('s') {
            wanted.reverse();
        }
        let field = self.relation_name(&near_type, &wanted, &[]);
        self.free_name(&format!("{near_type}.{field}"))?;
        let wanted = [near_names.1.clone(), format!("{}By{}", near_names.1, capitalize(&field))];
        let inverse = self.relation_name(&far_type, &wanted[usize::from(is_reflexive)..], &[]);
        self.free_name(&format!("{far_type}.{inverse}"))?;

        let mut member = side(&field, &far_type, &inverse, &near);
        let far_stem = if is_reflexive { &field } else { &far_names.0 };
        let columns = [near.column.clone(), far.column.clone()];
        let is_derived = table == format!("{}_{}", near.target, snake_case(&field));
        member.set_argument("table", "name", (!is_derived).then(|| Input::String(table.to_owned())));
        if columns != [&near_names.0, far_stem].map(|stem| format!("{}_id", snake_case(stem))) {
            member.set_argument("column", "name", Some(list(&columns)));
        }
        // If neither side specifies a table name, the side declared first determines it.
        let position = |name: &str| self.outline.definitions.iter().position(|item| item.name == name);
        if position(&far_type) < position(&near_type) && member.directive("column").is_none() {
            member.set_argument("table", "name", Some(Input::String(table.to_owned())));
        }
        self.definition_mut(&near_type).push(member);
        self.definition_mut(&far_type).push(side(&inverse, &near_type, &field, &far));
        self.tables.insert(table.to_owned(), entry(table, near_type, field, [near, far]).into());
        Ok(true)
    }

    /// Drops a link table that is known to exist.
    pub(super) fn drop_links(&mut self, table: &str) {
        let removed = self.tables.remove(table);
        let Some(Entry { type_name, links: Some(field), .. }) = removed.as_deref() else { return };
        self.remove_other_side(type_name, field);
        self.remove_member(type_name, field);
    }

    fn ends(&self, create: &CreateTable) -> Option<[End; 2]> {
        let [first, second] = &create.columns[..] else { return None };
        let (mut keys, mut has_primary_key) = (Vec::new(), false);
        for column in [first, second] {
            for option in &column.options {
                match &option.option {
                    ColumnOption::ForeignKey(key) => keys.push((identifier(&column.name), key)),
                    ColumnOption::NotNull => {}
                    _ => return None,
                }
            }
        }
        let names = [first, second].map(|column| identifier(&column.name));
        for constraint in &create.constraints {
            match constraint {
                TableConstraint::ForeignKey(key) if key.columns.len() == 1 => {
                    keys.push((identifier(&key.columns[0]), key))
                }
                TableConstraint::PrimaryKey(key) => {
                    let columns = column_names(&key.columns).ok()?;
                    has_primary_key = columns.len() == 2 && names.iter().all(|name| columns.contains(name));
                }
                _ => return None,
            }
        }
        if keys.len() != 2 || !has_primary_key || names[0] == names[1] {
            return None;
        }
        let [near, far] = names.map(|name| self.end(keys.iter().find(|(column, _)| *column == name)?.1, name));
        Some([near?, far?])
    }

    fn end(&self, constraint: &ForeignKeyConstraint, column: String) -> Option<End> {
        let (target, columns) = self.referenced(constraint).ok()?;
        let is_primary = self.tables[&target].primary_key()?.columns == columns && columns.len() == 1;
        let on_delete = on_delete(constraint).ok().filter(|action| is_primary && *action != Some("SET_NULL"))?;
        let nulls_keys =
            matches!(constraint.on_update, Some(ReferentialAction::SetNull | ReferentialAction::SetDefault));
        let restricts = on_delete != Some("CASCADE");
        (!nulls_keys).then(|| End { column, target, target_column: columns[0].clone(), restricts })
    }
}

fn side(name: &str, target_type: &str, inverse: &str, end: &End) -> Item {
    let mut member = Item::member(name, &format!("[{target_type}!]!"));
    member.set_argument("relation", "inverse", Some(Input::String(inverse.to_owned())));
    member.set_argument("relation", "onDelete", end.restricts.then(|| Input::Enum("RESTRICT".to_owned())));
    member
}

fn entry(table: &str, type_name: String, field: String, ends: [End; 2]) -> Entry {
    let mut entry = Entry { type_name, links: Some(field), ..Entry::default() };
    let (kind, columns) = (IndexKind::Primary, Vec::from_iter(ends.iter().map(|end| end.column.clone())));
    let name = names::index(table, [], kind);
    entry.indexes.push(IndexEntry { name, columns, kind, is_constraint: true, include: Vec::new() });
    for End { column, target, target_column, .. } in ends {
        entry.columns.push(Slot {
            sql: engine::Column::new(&column, engine::Type::Unknown),
            path: Vec::new(),
            is_empty: true,
        });
        let name = names::constraint(table, [column.as_str()], "fkey");
        entry.foreign_keys.push(ReferenceEntry {
            name,
            columns: vec![column],
            target,
            target_columns: vec![target_column],
            by_value: None,
        });
    }
    entry
}
