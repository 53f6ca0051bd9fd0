//! Foreign keys as relations: one reference field with `@foreignKey` takes the place of the fields of their columns.

use super::column::FIELDS_MAX;
use super::constraint::{deferral, deferral_argument};
use super::naming::camel_case;
use super::schema::{ReferenceEntry, Schema, is_required, named_type, one_or_list, texts};
use crate::tables::{IndexKind, can_refer, names};
use sqlparser::ast::{ConstraintReferenceMatchKind, DataType, ForeignKeyConstraint, ReferentialAction};
use vivarium_schema::Input;
use vivarium_schema::catalog::{KeyLayout, capitalize};
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, NO_MODIFIER, Result, SqlState, Type, identifier};

impl Schema {
    pub(super) fn add_foreign_key(&mut self, table: &str, constraint: &ForeignKeyConstraint) -> Result<()> {
        let key = self.reference(table, constraint)?;
        self.refuse_constraint(table, &key.name)?;
        [table, key.target.as_str()].into_iter().try_for_each(|end| self.refuse_disabled(end))?;
        if self.needs_key_by_value(table, &key) {
            return self.add_key_by_value(table, key, constraint);
        }
        let key = self.in_table_order(table, key)?;
        let has_values = self.begin_replacement(table, &key.columns)?;
        let checks = self.take_checks(table, &key.columns);
        let fields = self.replaced_fields(table, &key)?;
        let [type_name, target_type] = [table, &key.target].map(|table| self.tables[table].type_name.clone());
        let required = is_required(self.member(table, &fields[0]));
        let sets_null = [constraint.on_delete, constraint.on_update].contains(&Some(ReferentialAction::SetNull));
        if required && sets_null {
            return Err(Error::unsupported("a foreign key that is NOT NULL and SET NULL"));
        }
        let (field, inverse) = self.relation_names(table, &key, &fields)?;
        let mut member = Item::member(&field, &format!("{target_type}{}", if required { "!" } else { "" }));
        member.set_argument("relation", "inverse", Some(Input::String(inverse.clone())));
        member.set_argument("relation", "onDelete", on_delete(constraint)?.map(|name| Input::Enum(name.to_owned())));
        let is_one_to_one = self.is_one_to_one(table, &key);
        member.set_argument("relation", "holdsReference", (is_one_to_one && !required).then_some(Input::Bool(true)));
        member.set_argument("column", "references", self.referenced_fields(&key)?);
        member.directives.extend(self.foreign_key_directive(table, &key, constraint)?);

        self.free_name(&format!("{type_name}.{field}"))?;
        self.free_name(&format!("{target_type}.{inverse}"))?;
        let default = self.declared_default(table, &key.columns[0]);
        self.join_fields(table, &key, &fields, member);
        let mut other_side =
            Item::member(&inverse, &if is_one_to_one { type_name } else { format!("[{type_name}!]!") });
        other_side.set_argument("relation", "inverse", Some(Input::String(field.clone())));
        self.definition_mut(&target_type).push(other_side);
        let column = key.columns[0].clone();
        self.entry(table).foreign_keys.push(key);
        self.name_columns(table, &field);
        default.map_or(Ok(()), |default| self.set_default(table, &column, &default))?;
        self.restore_checks(table, checks)?;
        if has_values {
            self.note_refusable(table);
            self.carry_values(table, &fields, &[field])?;
        }
        Ok(())
    }

    /// Whether the other side of a new reference is a single record. Only a dump is known to have its final keys: a
    /// later migration may drop one.
    fn is_one_to_one(&self, table: &str, key: &ReferenceEntry) -> bool {
        self.makes_links && self.tables[table].indexes.iter().any(|index| index.is_key_over(&key.columns))
    }

    /// In PostgreSQL a new foreign key is enabled, beside the disabled ones of its table.
    fn refuse_disabled(&mut self, table: &str) -> Result<()> {
        if self.item(table).argument("table", "foreignKeysDisabled") != Some(&Input::Bool(true)) {
            return Ok(());
        }
        Err(Error::unsupported(format_args!("a new foreign key while the triggers of \"{table}\" are disabled"))
            .with_hint("Run ALTER TABLE ... ENABLE TRIGGER ALL first."))
    }

    /// Drops a foreign key that is known to exist, and keeps its columns.
    pub(super) fn drop_foreign_key(&mut self, table: &str, name: &str) -> Result<()> {
        let key = self.records(table)?.foreign_keys.iter().find(|key| key.name == name).cloned();
        let key = key.expect("the key was looked up");
        if let Some(field) = &key.by_value {
            self.remove_member(&self.tables[table].type_name.clone(), field);
            self.entry(table).foreign_keys.retain(|each| each.name != name);
            return Ok(());
        }
        let field = self.own_field(table, &key.columns[0])?;
        // The field's rules would not carry over to the new fields.
        if self.member(table, &field).directive("access").is_some() {
            return Err(Error::unsupported(format_args!("dropping {name}, whose field has @access rules,")));
        }
        let has_values = self.begin_replacement(table, &key.columns)?;
        let default = self.declared_default(table, &key.columns[0]);
        let checks = self.take_checks(table, &key.columns);
        let fields = self.split_reference(table, &key, &field)?;
        self.restore_checks(table, checks)?;
        default.map_or(Ok(()), |default| self.set_default(table, &key.columns[0], &default))?;
        if has_values { self.carry_values(table, &[field], &fields) } else { Ok(()) }
    }

    /// Renames a foreign key that is known to exist.
    pub(super) fn name_foreign_key(&mut self, table: &str, old: &str, new: &str) -> Result<()> {
        let at = self.tables[table].foreign_keys.iter().position(|key| key.name == old).expect("the key was looked up");
        let key = &self.tables[table].foreign_keys[at];
        let field = key.by_value.clone().map_or_else(|| self.own_field(table, &key.columns[0]), Ok)?;
        set_foreign_key_argument(self.member(table, &field), "name", Some(Input::String(new.to_owned())));
        new.clone_into(&mut self.entry(table).foreign_keys[at].name);
        Ok(())
    }

    /// `ALTER COLUMN ... TYPE` of a foreign key's column. No value is stored in it, so none can be converted.
    pub(super) fn retype_reference(&mut self, table: &str, column: &str, data_type: &DataType) -> Result<()> {
        let key = self.tables[table].foreign_key(column).expect("the key was looked up").clone();
        let [old, there] = [(table, column), (key.target.as_str(), key.target_column(column))]
            .map(|(table, column)| self.column(table, column).map(|slot| (slot.sql.ty, slot.sql.modifier)));
        let (old, there) = (old?, there?);
        let new =
            Type::from_ast(data_type).ok().filter(|new| holds(*new, old) || holds(*new, there)).ok_or_else(|| {
                Error::unsupported(format_args!("this change of the type of \"{column}\", which is a foreign key,"))
                    .with_hint("Drop the foreign key, change the type, and add the key again.")
            })?;
        let sql = &mut self.slot(table, column).sql;
        (sql.ty, sql.modifier) = new;
        let (field, types) = (self.own_field(table, column)?, self.own_types(table, &key)?);
        set_foreign_key_argument(self.member(table, &field), "types", types);
        Ok(())
    }

    /// Spells out the types of the foreign keys to a column, before its own type changes. One whose type then no longer
    /// fits (see [`can_refer`]) shows the key's. It stores no value, so none is lost.
    pub(super) fn pin_reference_types(&mut self, table: &str, column: &str) {
        let keys = self.references_to(table).filter(|(_, key)| key.by_value.is_none());
        let keys = keys.filter(|(_, key)| key.target_columns.iter().any(|each| each == column));
        for (from, key) in Vec::from_iter(keys.map(|(from, key)| (from.clone(), key.clone()))) {
            // Links and embedded references have no directive, and follow their key.
            if let (Ok(field), Ok(types)) = (self.own_field(&from, &key.columns[0]), self.types(&from, &key.columns)) {
                set_foreign_key_argument(self.member(&from, &field), "types", Some(one_or_list(&types)));
            }
        }
    }

    /// `None` where the reference says it all.
    pub(super) fn foreign_key_directive(
        &self,
        table: &str,
        key: &ReferenceEntry,
        constraint: &ForeignKeyConstraint,
    ) -> Result<Option<Directive>> {
        if constraint.match_kind == Some(ConstraintReferenceMatchKind::Partial) {
            return Err(Error::unsupported("MATCH PARTIAL"));
        }
        let on_update = match constraint.on_update {
            None | Some(ReferentialAction::NoAction) => None,
            Some(ReferentialAction::Restrict) => Some("RESTRICT"),
            Some(ReferentialAction::Cascade) => Some("CASCADE"),
            Some(ReferentialAction::SetNull) => Some("SET_NULL"),
            Some(ReferentialAction::SetDefault) => return Err(Error::unsupported("ON UPDATE SET DEFAULT")),
        };
        let is_derived = key.name == names::constraint(table, key.columns.iter().map(String::as_str), "fkey");
        let is_full = constraint.match_kind == Some(ConstraintReferenceMatchKind::Full);
        let mut directive = Directive::new("foreignKey");
        directive.set("name", (!is_derived).then(|| Input::String(key.name.clone())));
        directive.set("onUpdate", on_update.map(|name| Input::Enum(name.to_owned())));
        directive.set("deferrable", deferral_argument(deferral(constraint.characteristics.as_ref())?));
        directive.set("matchFull", is_full.then_some(Input::Bool(true)));
        let position =
            |column| key.columns.iter().zip(1..).find(|(each, _)| **each == identifier(column)).map(|(_, at)| at);
        let order: Vec<i64> = constraint.columns.iter().filter_map(position).collect();
        directive.set("order", (!order.is_sorted()).then(|| Input::List(order.into_iter().map(Input::Int).collect())));
        directive.set("types", self.own_types(table, key)?);
        // Another key than the primary one may be null, which only the directive guards in every API.
        let is_needed = directive != following()
            || constraint.on_delete == Some(ReferentialAction::Restrict)
            || self.referenced_fields(key)?.is_some();
        Ok(is_needed.then_some(directive))
    }

    /// `types` of `@foreignKey`, unless they are those of the key.
    fn own_types(&self, table: &str, key: &ReferenceEntry) -> Result<Option<Input>> {
        let own = self.types(table, &key.columns)?;
        Ok((own != self.types(&key.target, &key.target_columns)?).then(|| one_or_list(&own)))
    }

    fn types(&self, table: &str, columns: &[String]) -> Result<Vec<String>> {
        let name =
            |column: &String| self.column(table, column).map(|slot| slot.sql.ty.with_modifier(slot.sql.modifier));
        columns.iter().map(name).collect()
    }

    /// Spells out that a required field holds the reference of its one-to-one relation, before it becomes optional.
    pub(super) fn pin_holder(&mut self, table: &str, field: &str) {
        let other = self.other_side(&self.tables[table].type_name, field);
        let is_one_to_one = other.is_some_and(|(_, other)| !other.field_type.starts_with('['));
        let member = self.member(table, field);
        if is_one_to_one && is_required(member) {
            member.set_argument("relation", "holdsReference", Some(Input::Bool(true)));
        }
    }

    /// Removes the field on the other side of a relation, if there is one.
    pub(super) fn remove_other_side(&mut self, type_name: &str, field: &str) {
        let other = self.other_side(type_name, field);
        if let Some((target, other)) = other.map(|(target, other)| (target.to_owned(), other.name.clone())) {
            self.remove_member(&target, &other);
        }
    }

    /// The field on the other side of a relation, with the name of its type.
    fn other_side(&self, type_name: &str, field: &str) -> Option<(&str, &Item)> {
        let member = self.definition(type_name)?.members.iter().find(|it| it.name == field)?;
        let names = |it: &Item| ["inverse", "field"].map(|argument| texts(it.argument("relation", argument))).concat();
        let is_other_side = |other: &&Item| {
            named_type(other) == type_name && (names(other) == [field] || names(member) == [other.name.as_str()])
        };
        let target = self.definition(named_type(member))?;
        Some((&target.name, target.members.iter().find(is_other_side)?))
    }

    /// Removes the fields that list the records of a dropped type.
    pub(super) fn remove_other_sides(&mut self, type_name: &str) {
        let mut found = Vec::new();
        for item in &self.outline.definitions {
            let sides =
                item.members.iter().filter(|it| named_type(it) == type_name && it.directive("relation").is_some());
            // A hidden reference has no column, but holds data: it is kept, and the schema is rejected.
            let sides = sides.filter(|member| member.directive("hidden").is_none());
            found.extend(sides.map(|member| (item.name.clone(), member.name.clone())));
        }
        found.iter().for_each(|(owner, field)| self.remove_member(owner, field));
    }

    /// Resolves the two ends of a foreign key.
    fn reference(&self, table: &str, constraint: &ForeignKeyConstraint) -> Result<ReferenceEntry> {
        let columns = Vec::from_iter(constraint.columns.iter().map(identifier));
        let name = constraint.name.as_ref().map_or_else(|| self.constraint_name(table, &columns, "fkey"), identifier);
        let (target, target_columns) = self.referenced(constraint)?;
        if columns.len() != target_columns.len() {
            let message = "number of referencing and referenced columns for foreign key disagree";
            return Err(Error::new(SqlState::INVALID_FOREIGN_KEY, message));
        }
        for (column, target_column) in columns.iter().zip(&target_columns) {
            let (here, there) = (self.column(table, column)?.sql.ty, self.column(&target, target_column)?.sql.ty);
            refuse_incompatible((column, here), (target_column, there))?;
        }
        Ok(ReferenceEntry { name, columns, target, target_columns, by_value: None })
    }

    /// The same key in the order of its table's columns, which must be adjacent.
    pub(super) fn in_table_order(&self, table: &str, key: ReferenceEntry) -> Result<ReferenceEntry> {
        let position = |column: &String| self.tables[table].columns.iter().position(|slot| slot.sql.name == *column);
        let positions = Vec::from_iter(key.columns.iter().filter_map(position));
        let mut pairs = Vec::from_iter(positions.into_iter().zip(key.columns.into_iter().zip(key.target_columns)));
        pairs.sort();
        if pairs.windows(2).any(|pair| pair[0].0 + 1 != pair[1].0) {
            return Err(Error::unsupported("a foreign key whose columns are not next to each other")
                .with_hint("They are one field: declare them one after the other."));
        }
        let (columns, target_columns) = pairs.into_iter().map(|(_, pair)| pair).unzip();
        Ok(ReferenceEntry { columns, target_columns, ..key })
    }

    /// The table and the unique columns that a foreign key refers to.
    pub(super) fn referenced(&self, constraint: &ForeignKeyConstraint) -> Result<(String, Vec<String>)> {
        let target = self.relation_key(&constraint.foreign_table)?;
        let (entry, mut columns) =
            (self.records(&target)?, Vec::from_iter(constraint.referred_columns.iter().map(identifier)));
        if columns.is_empty() {
            let missing = || {
                Error::new(
                    SqlState::INVALID_FOREIGN_KEY,
                    format!("there is no primary key for referenced table \"{target}\""),
                )
            };
            columns.clone_from(&entry.primary_key().ok_or_else(missing)?.columns);
        }
        columns.iter().try_for_each(|column| self.column(&target, column).map(drop))?;
        if !entry.indexes.iter().any(|index| index.is_key_over(&columns)) {
            let message =
                format!("there is no unique constraint matching given keys for referenced table \"{target}\"");
            return Err(Error::new(SqlState::INVALID_FOREIGN_KEY, message));
        }
        Ok((target, columns))
    }

    /// The fields of a foreign key's columns, if one reference can take their place.
    fn replaced_fields(&self, table: &str, key: &ReferenceEntry) -> Result<Vec<String>> {
        let entry = &self.tables[table];
        let overlaps = |columns: &[String]| columns.iter().any(|column| key.columns.contains(column));
        let refuse = |what: &str| Err(Error::unsupported(format_args!("a foreign key over {what}")));
        if let Some(what) = self.obstacle_to_reference(table, key) {
            return refuse(what);
        }
        if entry.checks.iter().any(|check| overlaps(&check.columns)) {
            return refuse("a column that has a check");
        }
        if self.leads_to((&key.target, &key.target_columns), (table, &key.columns)) {
            return refuse("the columns that it refers to");
        }
        let fields = key.columns.iter().map(|column| self.own_field(table, column)).collect::<Result<Vec<_>>>()?;
        let item = self.definition(&entry.type_name).expect("names are in sync with the SDL");
        let is_read = |member: &Item| {
            let formula = texts(member.argument("computed", "expr")).concat();
            formula.split(|it: char| !it.is_alphanumeric() && it != '_').any(|word| fields.iter().any(|it| it == word))
        };
        if item.members.iter().any(is_read) {
            return refuse("a column that an expression reads");
        }
        let mut directives = item.members.iter().filter(|it| fields.contains(&it.name)).flat_map(|it| &it.directives);
        match directives.find(|it| ["computed", "access", "readOnly", "encrypted"].contains(&it.name.as_str())) {
            Some(directive) => refuse(&format!("a column with @{}", directive.name)),
            None => Ok(fields),
        }
    }

    /// What keeps one reference from holding the columns of a key, which are in the order of their table.
    pub(super) fn obstacle_to_reference(&self, table: &str, key: &ReferenceEntry) -> Option<&'static str> {
        let entry = &self.tables[table];
        let overlaps = |columns: &[String]| columns.iter().any(|column| key.columns.contains(column));
        let is_default =
            |it: &Directive| it.name == "default" || it.name == "column" && it.argument("default").is_some();
        let members = self.members(table, &key.columns);
        let layout = KeyLayout {
            columns: &key.columns,
            required: members.iter().copied().map(is_required).collect(),
            has_default: members.iter().flat_map(|it| &it.directives).any(is_default),
            references: entry.references().map(|other| other.columns.as_slice()).collect(),
            indexes: entry.indexes.iter().map(|index| index.columns.as_slice()).collect(),
        };

        layout.obstacle().or_else(|| {
            let mut keys = self.references_to(table);
            let is_checked = keys.any(|(from, it)| overlaps(&it.target_columns) && self.is_checked(from, it));
            is_checked.then_some("a key that another table checks")
        })
    }

    /// Whether columns are among `to`, directly or through foreign keys. These have no cycle, so the recursion
    /// terminates.
    pub(super) fn leads_to(&self, (table, columns): (&str, &[String]), to: (&str, &[String])) -> bool {
        let overlaps = |others: &[String]| others.iter().any(|other| columns.contains(other));
        let keys = self.tables.get(table).into_iter().flat_map(|entry| entry.references());
        table == to.0 && overlaps(to.1)
            || keys
                .filter(|key| overlaps(&key.columns))
                .any(|key| self.leads_to((&key.target, &key.target_columns), to))
    }

    /// The names of a new reference, and of its other side.
    fn relation_names(&self, table: &str, key: &ReferenceEntry, replaced: &[String]) -> Result<(String, String)> {
        let [type_name, target_type] = [table, &key.target].map(|table| &self.tables[table].type_name);
        if self.definition(target_type).is_some_and(|item| item.members.len() >= FIELDS_MAX) {
            return Err(Error::new(
                SqlState::TOO_MANY_COLUMNS,
                format!("\"{}\" has {FIELDS_MAX} columns and references to it", key.target),
            ));
        }
        let named = camel_case(&key.columns[0], "column");
        let stem = match named.strip_suffix("Id").or_else(|| named.strip_suffix("ID")) {
            _ if key.columns.len() > 1 || named == "id" => self.root_names(target_type).0,
            stem => stem.unwrap_or(&named).to_owned(),
        };
        let field = self.relation_name(type_name, &[stem.clone(), format!("{stem}Ref")], replaced);
        let (singular, plural) = self.root_names(type_name);
        let other = if self.is_one_to_one(table, key) { singular } else { plural };
        let wanted = [other.clone(), format!("{other}By{}", capitalize(&field))];
        let wanted = Vec::from_iter(wanted.into_iter().filter(|name| key.target != table || *name != field));
        Ok((field, self.relation_name(target_type, &wanted, &[])))
    }

    /// `references` of `@column`, unless the key refers to the primary key in its order.
    pub(super) fn referenced_fields(&self, key: &ReferenceEntry) -> Result<Option<Input>> {
        if self.tables[&key.target].primary_key().is_some_and(|primary| primary.columns == key.target_columns) {
            return Ok(None);
        }
        let paths = self.index_paths(&key.target, &key.target_columns, IndexKind::Unique)?;
        if paths.is_empty() || paths.iter().any(|path| path.contains('.')) {
            return Err(Error::unsupported("a foreign key to the columns of an embedded value"));
        }
        Ok(Some(one_or_list(&paths)))
    }
}

/// Fails unless a column can refer to a key. Each comes with its type.
fn refuse_incompatible((column, here): (&str, Type), (key, there): (&str, Type)) -> Result<()> {
    use Type::*;
    match (here, there) {
        _ if can_refer(here, there) => Ok(()),
        (Int2 | Int4 | Int8 | Numeric | Float4 | Float8, Float4 | Float8)
        | (Int2 | Int4 | Int8, Numeric)
        | (Date | Timestamp | TimestampTz, Date | Timestamp | TimestampTz) => {
            Err(Error::unsupported(format_args!("a foreign key of type {here} to a key of type {there}"))
                .with_hint(format!("Give \"{column}\" and \"{key}\" the same type.")))
        }
        _ => {
            let detail =
                format!("Key columns \"{column}\" and \"{key}\" are of incompatible types: {here} and {there}.");
            Err(Error::new(SqlState::DATATYPE_MISMATCH, "foreign key constraint cannot be implemented")
                .with_detail(detail))
        }
    }
}

/// Whether a type with its modifier holds every value of another.
pub(super) fn holds(new: (Type, i32), (ty, modifier): (Type, i32)) -> bool {
    match new.0 {
        Type::Int2 | Type::Int4 | Type::Int8 => ty.is_integer() && ty.length() <= new.0.length(),
        Type::Text | Type::Varchar => {
            matches!(ty, Type::Text | Type::Varchar | Type::Bpchar)
                && (new.1 == NO_MODIFIER || (0..=new.1).contains(&modifier))
        }
        Type::Bpchar => ty == Type::Bpchar && modifier <= new.1,
        _ => new == (ty, modifier),
    }
}

/// What a reference without `@foreignKey` does.
pub(super) fn following() -> Directive {
    Directive::new("foreignKey").with("onUpdate", Input::Enum("CASCADE".to_owned()))
}

fn set_foreign_key_argument(member: &mut Item, argument: &str, value: Option<Input>) {
    if value.is_some() && member.directive("foreignKey").is_none() {
        member.directives.push(following());
    }
    let directive = member.directives.iter_mut().find(|directive| directive.name == "foreignKey");
    if let Some(directive) = directive {
        directive.set(argument, value);
    }
}

/// `onDelete` of `@relation`; `None` for its default.
pub(super) fn on_delete(constraint: &ForeignKeyConstraint) -> Result<Option<&'static str>> {
    match constraint.on_delete {
        None | Some(ReferentialAction::NoAction) => Ok(None),
        Some(ReferentialAction::Restrict) => Ok(Some("RESTRICT")),
        Some(ReferentialAction::Cascade) => Ok(Some("CASCADE")),
        Some(ReferentialAction::SetNull) => Ok(Some("SET_NULL")),
        Some(ReferentialAction::SetDefault) => Err(Error::unsupported("ON DELETE SET DEFAULT")),
    }
}
