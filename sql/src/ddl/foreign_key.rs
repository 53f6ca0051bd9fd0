//! Foreign keys as relations. The fields of their columns are replaced by one reference field, which would lose the
//! columns' values, so the table must be empty or the columns new.

use super::column::FIELDS_MAX;
use super::column_type::FieldType;
use super::naming::camel_case;
use super::schema::{
    IndexEntry, ReferenceEntry, Schema, is_required, list, named_type, one_or_list, texts, unqualified,
};
use crate::tables::{IndexKind, names};
use sqlparser::ast::{ForeignKeyConstraint, ReferentialAction};
use vivarium_schema::Input;
use vivarium_schema::catalog::capitalize;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, Result, SqlState, identifier};

impl Schema {
    pub(super) fn add_foreign_key(
        &mut self,
        table: &str,
        columns: &[String],
        constraint: &ForeignKeyConstraint,
        given: Option<String>,
    ) -> Result<()> {
        let key = self.reference(table, columns, constraint)?;
        let fields = self.replaced_fields(table, &key)?;
        self.refuse_constraint(table, &key.name)?;
        if given.is_some_and(|given| given != key.name) {
            self.notices.push(format!("the foreign key is called \"{}\": its name follows from its columns", key.name));
        }
        if matches!(constraint.on_update, Some(ReferentialAction::Restrict | ReferentialAction::NoAction)) {
            self.notices.push(format!("\"{}\" is ON UPDATE CASCADE, as every foreign key is", key.name));
        }
        if constraint.characteristics.as_ref().is_some_and(|given| given.deferrable == Some(true)) {
            self.notices.push(format!("\"{}\" is not deferrable: each statement checks it", key.name));
        }
        let [type_name, target_type] = [table, &key.target].map(|table| self.tables[table].type_name.clone());
        let on_delete = on_delete(constraint)?;
        let required = Vec::from_iter(fields.iter().map(|field| is_required(self.member(table, field))));
        if required.contains(&true) && (required.contains(&false) || on_delete == Some("SET_NULL")) {
            return Err(Error::unsupported(
                "a foreign key that is NOT NULL in part, or NOT NULL and ON DELETE SET NULL,",
            ));
        }
        let (field, inverse) = self.relation_names(table, &key, &fields)?;
        self.free_name(&format!("{type_name}.{field}"))?;
        self.free_name(&format!("{target_type}.{inverse}"))?;
        if key.columns.iter().any(|column| !self.slot(table, column).is_empty) {
            let hint =
                "Add a column with REFERENCES, fill it with UPDATE, drop the old column, and rename the new one.";
            self.require_empty(table, "making a column a foreign key", hint);
        }

        let mut member = Item::member(&field, &format!("{target_type}{}", if required[0] { "!" } else { "" }));
        member.set_argument("relation", "inverse", Some(Input::String(inverse.clone())));
        member.set_argument("relation", "onDelete", on_delete.map(|name| Input::Enum(name.to_owned())));
        member.set_argument("column", "references", self.referenced_fields(&key)?);
        let default = self.default_text(table, &key.columns[0]);
        self.replace_fields(table, &key, &fields, member);
        let mut other_side = Item::member(&inverse, &format!("[{type_name}!]!"));
        other_side.set_argument("relation", "inverse", Some(Input::String(field.clone())));
        self.definition_mut(&target_type).push(other_side);
        let column = key.columns[0].clone();
        self.entry(table).foreign_keys.push(key);
        self.name_columns(table, &field);
        default.map_or(Ok(()), |default| self.set_constant(table, &column, &default))
    }

    /// Drops a foreign key that is known to exist, and keeps its columns.
    pub(super) fn drop_foreign_key(&mut self, table: &str, name: &str) -> Result<()> {
        let entry = self.records(table)?.clone();
        let key = entry.foreign_keys.iter().find(|key| key.name == name).expect("the key was looked up");
        let field = self.own_field(table, &key.columns[0])?;
        let old = self.member(table, &field).clone();
        if self.references_to(table).any(|(_, other)| other.target_columns.iter().any(|it| key.columns.contains(it))) {
            return Err(Error::unsupported(format_args!(
                "dropping {name}, whose columns another foreign key refers to,"
            )));
        }
        // The field's rules would not carry over to the new fields.
        if old.directive("access").is_some() {
            return Err(Error::unsupported(format_args!("dropping {name}, whose field has @access rules,")));
        }
        let hint = "Drop the table or the column instead, or copy the values to a new column first.";
        self.require_empty(table, "dropping a foreign key", hint);
        let indexes = Vec::from_iter(entry.indexes.iter().filter(|it| it.columns.contains(&key.columns[0])));
        indexes.iter().for_each(|index| self.remove_index(table, &index.name));
        self.remove_other_side(&entry.type_name, &field);
        let at = self.item(table).members.iter().position(|member| member.name == field).expect("it was found above");
        self.remove_member(&entry.type_name, &field);
        self.entry(table).foreign_keys.retain(|each| each.name != name);
        for (offset, column) in key.columns.iter().enumerate() {
            let (sql, new) = (self.column(table, column)?.sql.clone(), self.column_field(table, column)?);
            // Existing rows have no value for a new required field, and a field that keeps its name would be converted.
            if is_required(&old) || new == field {
                self.note_refusable(table);
            }
            let mut member = Item::member(&new, if is_required(&old) { "Int!" } else { "Int" });
            FieldType::of(sql.ty, sql.modifier)?.apply(&mut member);
            member.set_argument("column", "default", old.argument("column", "default").cloned());
            self.item(table).insert(at + offset, member);
            self.slot(table, column).path = vec![new.clone()];
            self.name_columns(table, &new);
        }
        let mut declared = indexes.into_iter().filter(|index| index.kind != IndexKind::Relation);
        declared.try_for_each(|index| self.add_index(table, &index.columns, index.kind, Some(index.name.clone())))
    }

    /// Removes the field on the other side of a relation, if there is one.
    pub(super) fn remove_other_side(&mut self, type_name: &str, field: &str) {
        let member = self.definition(type_name).and_then(|item| item.members.iter().find(|it| it.name == field));
        let Some(member) = member else { return };
        let names = |it: &Item| ["inverse", "field"].map(|argument| texts(it.argument("relation", argument))).concat();
        let is_other_side = |other: &&Item| {
            named_type(other) == type_name && (names(other) == [field] || names(member) == [other.name.as_str()])
        };
        let other = self.definition(named_type(member)).and_then(|target| target.members.iter().find(is_other_side));
        if let Some((target, other)) = other.map(|other| (named_type(member).to_owned(), other.name.clone())) {
            self.remove_member(&target, &other);
        }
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

    /// Resolves the two ends of a foreign key, in the order of its table's columns.
    fn reference(&self, table: &str, columns: &[String], constraint: &ForeignKeyConstraint) -> Result<ReferenceEntry> {
        let (target, target_columns) = self.referenced(constraint)?;
        if columns.len() != target_columns.len() {
            let message = "number of referencing and referenced columns for foreign key disagree";
            return Err(Error::new(SqlState::INVALID_FOREIGN_KEY, message));
        }
        let mut pairs = Vec::new();
        for (column, target_column) in columns.iter().zip(target_columns) {
            let (here, there) = (self.column(table, column)?.sql.ty, self.column(&target, &target_column)?.sql.ty);
            if here != there
                && !(here.is_integer() && there.is_integer() || here.category() == 'S' && there.category() == 'S')
            {
                let detail = format!(
                    "Key columns \"{column}\" and \"{target_column}\" are of incompatible types: {here} and {there}."
                );
                return Err(Error::new(SqlState::DATATYPE_MISMATCH, "foreign key constraint cannot be implemented")
                    .with_detail(detail));
            }
            let at = self.tables[table].columns.iter().position(|slot| slot.sql.name == *column);
            pairs.push((at.expect("it was found above"), column.clone(), target_column));
        }
        pairs.sort();
        if pairs.windows(2).any(|pair| pair[0].0 + 1 != pair[1].0) {
            return Err(Error::unsupported("a foreign key whose columns are not next to each other")
                .with_hint("They are one field: declare them one after the other."));
        }
        let (columns, target_columns): (Vec<_>, _) = pairs.into_iter().map(|(_, here, there)| (here, there)).unzip();
        let name = names::constraint(table, columns.iter().map(String::as_str), "fkey");
        Ok(ReferenceEntry { name, columns, target, target_columns })
    }

    /// The table and the unique columns that a foreign key refers to.
    pub(super) fn referenced(&self, constraint: &ForeignKeyConstraint) -> Result<(String, Vec<String>)> {
        let target = unqualified(&constraint.foreign_table)?;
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
        if !entry.indexes.iter().any(|index| index.kind <= IndexKind::Unique && has_columns(index, &columns)) {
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
        let is_whole = |columns: &[String]| columns.windows(key.columns.len()).any(|window| window == key.columns);
        let refuse = |what: &str| Err(Error::unsupported(format_args!("a foreign key over {what}")));
        if entry.foreign_keys.iter().any(|other| overlaps(&other.columns)) {
            return refuse("a column of another foreign key");
        }
        if entry.checks.iter().any(|check| overlaps(&check.columns)) {
            return refuse("a column that has a check");
        }
        if entry.indexes.iter().any(|index| overlaps(&index.columns) && !is_whole(&index.columns)) {
            return refuse("columns that a key or an index covers only partly");
        }
        if self.leads_to((&key.target, &key.target_columns), (table, &key.columns)) {
            return refuse("the columns that it refers to");
        }
        let fields = key.columns.iter().map(|column| self.own_field(table, column)).collect::<Result<Vec<_>>>()?;
        let item = self.definition(&entry.type_name).expect("names are in sync with the SDL");
        let mut directives = item.members.iter().filter(|it| fields.contains(&it.name)).flat_map(|it| &it.directives);
        let is_default =
            |it: &Directive| it.name == "default" || it.name == "column" && it.argument("default").is_some();
        if fields.len() > 1 && directives.clone().any(is_default) {
            return refuse("several columns of which one has a default");
        }
        match directives.find(|it| ["computed", "access", "readOnly"].contains(&it.name.as_str())) {
            Some(directive) => refuse(&format!("a column with @{}", directive.name)),
            None => Ok(fields),
        }
    }

    /// Whether columns are among `to`, directly or through foreign keys. These have no cycle, so the recursion
    /// terminates.
    fn leads_to(&self, (table, columns): (&str, &[String]), to: (&str, &[String])) -> bool {
        let overlaps = |others: &[String]| others.iter().any(|other| columns.contains(other));
        let keys = self.tables.get(table).into_iter().flat_map(|entry| &entry.foreign_keys);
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
        let many = self.root_names(type_name).1;
        let wanted = [many.clone(), format!("{many}By{}", capitalize(&field))];
        let wanted = Vec::from_iter(wanted.into_iter().filter(|name| key.target != table || *name != field));
        Ok((field, self.relation_name(target_type, &wanted, &[])))
    }

    /// `references` of `@column`, unless the key refers to the primary key in its order.
    fn referenced_fields(&self, key: &ReferenceEntry) -> Result<Option<Input>> {
        if self.tables[&key.target].primary_key().is_some_and(|primary| primary.columns == key.target_columns) {
            return Ok(None);
        }
        let paths = self.index_paths(&key.target, &key.target_columns, IndexKind::Unique)?;
        if paths.is_empty() || paths.iter().any(|path| path.contains('.')) {
            return Err(Error::unsupported("a foreign key to the columns of an embedded value"));
        }
        Ok(Some(one_or_list(&paths)))
    }

    /// Replaces `fields` with `member`, in the type and everywhere they are named.
    fn replace_fields(&mut self, table: &str, key: &ReferenceEntry, fields: &[String], mut member: Item) {
        let (type_name, field) = (self.tables[table].type_name.clone(), member.name.clone());
        let plain =
            self.tables[table].indexes.iter().find(|it| it.kind == IndexKind::Plain && it.columns == key.columns);
        if let Some(name) = plain.map(|index| index.name.clone()) {
            self.remove_index(table, &name);
        }
        let old = self.member(table, &fields[0]);
        member.directives.extend(old.directive("unique").cloned());
        member.set_argument("column", "default", old.argument("column", "default").cloned());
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
        let replace = |directive: &mut Directive, argument: &str| {
            let mut names = texts(directive.argument(argument));
            if names.iter().any(|name| fields.contains(name)) {
                names.iter_mut().filter(|name| fields.contains(name)).for_each(|name| name.clone_from(&field));
                names.dedup();
                directive.set(argument, Some(if argument == "fields" { list(&names) } else { one_or_list(&names) }));
            }
        };
        for directive in &mut self.item(table).directives {
            replace(directive, if directive.name == "table" { "key" } else { "fields" });
        }
        let members = self.outline.definitions.iter_mut().flat_map(|item| &mut item.members);
        let directives = members.filter(|it| named_type(it) == type_name).flat_map(|member| &mut member.directives);
        directives.for_each(|directive| replace(directive, "references"));
        for (column, target_column) in key.columns.iter().zip(&key.target_columns) {
            let shown = self.slot(&key.target, target_column).sql.clone();
            let slot = self.slot(table, column);
            (slot.path, slot.sql.ty, slot.sql.modifier) = (vec![field.clone()], shown.ty, shown.modifier);
        }
        let (indexes, kind) = (&mut self.entry(table).indexes, IndexKind::Relation);
        if indexes.iter().all(|index| index.columns != key.columns) {
            let name = names::index(table, key.columns.iter().map(String::as_str), kind);
            indexes.push(IndexEntry { name, columns: key.columns.clone(), kind });
        }
    }
}

fn has_columns(index: &IndexEntry, columns: &[String]) -> bool {
    index.columns.len() == columns.len() && index.columns.iter().all(|column| columns.contains(column))
}

/// `onDelete` of `@relation`; `None` for its default, which restricts. A reference follows every update of its key.
pub(super) fn on_delete(constraint: &ForeignKeyConstraint) -> Result<Option<&'static str>> {
    if let Some(action @ (ReferentialAction::SetNull | ReferentialAction::SetDefault)) = &constraint.on_update {
        return Err(Error::unsupported(format_args!("ON UPDATE {action}")));
    }
    match constraint.on_delete {
        None | Some(ReferentialAction::Restrict | ReferentialAction::NoAction) => Ok(None),
        Some(ReferentialAction::Cascade) => Ok(Some("CASCADE")),
        Some(ReferentialAction::SetNull) => Ok(Some("SET_NULL")),
        Some(ReferentialAction::SetDefault) => Err(Error::unsupported("ON DELETE SET DEFAULT")),
    }
}
