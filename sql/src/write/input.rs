//! The cells of a row as inputs of the writer: columns become fields, embedded values and references again.

use super::Cells;
use super::deferred::undeferred;
use super::target::Target;
use super::violation::dangling;
use crate::scan::{TableScan, UsedKeys, document_id};
use crate::tables::{Column, ForeignKey, Index, Start, Table, spelling};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::catalog::{Field, FieldKind, FileMember, Scalar};
use vivarium_schema::spelling::{MEMBER, names};
use vivarium_schema::write::Edit;
use vivarium_schema::{GlobalId, Input};
use vivarium_sql_engine::{self as engine, Comparison, Error, Filter, Result, Row, Scan, SqlState, Type, Utc, Value};
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// The keys that an insert remembers for each foreign key, so that its later batches need not look them up again.
const REMEMBERED_KEYS_MAX: usize = 10_000;

/// For each foreign key of a table, the records that the values of its columns lead to.
#[derive(Default)]
pub(super) struct Referenced(Vec<BTreeMap<Row, DocumentId>>);

/// The input for each field that a row sets, by path.
type Leaves<'t> = BTreeMap<&'t [FieldId], Input>;
type Members = Vec<(String, Input)>;

/// The complete rows of an update.
#[derive(Clone, Copy)]
struct Change<'r> {
    before: &'r [Value],
    after: &'r [&'r Value],
}

impl Referenced {
    /// The record that a row refers to through the foreign key at this position.
    pub fn get(&self, at: usize, key: &[Value]) -> Option<DocumentId> {
        self.0[at].get(key).copied()
    }
}

/// A row's values for the columns of a foreign key; `None` if all are omitted or null.
pub(super) fn key_of<'c>(foreign_key: &ForeignKey, cells: &'c Cells) -> Option<Cow<'c, [Value]>> {
    let key: Cow<'c, [Value]> = match foreign_key.columns[..] {
        [at] => Cow::Borrowed(cells[at].as_slice()),
        _ => foreign_key.columns.iter().map(|at| cells[*at].clone().unwrap_or_default()).collect(),
    };
    key.iter().any(|value| !value.is_null()).then_some(key)
}

impl Target<'_> {
    /// Looks up what these rows refer to.
    pub fn referenced(&self, rows: &[Cells]) -> Result<Referenced> {
        let mut referenced = Referenced::default();
        self.add_referenced(&mut referenced, rows).map(|()| referenced)
    }

    /// As [`Target::referenced`], for further rows of a statement that changes and deletes nothing.
    pub fn add_referenced(&self, Referenced(known): &mut Referenced, rows: &[Cells]) -> Result<()> {
        // Refuses a write that would run a trigger or check a key although they are disabled.
        self.is_unchecked()?;

        known.resize_with(self.table.foreign_keys.len(), BTreeMap::new);
        for (foreign_key, known) in self.table.foreign_keys.iter().zip(known) {
            if known.len() > REMEMBERED_KEYS_MAX {
                known.clear();
            }
            let keys = rows.iter().filter_map(|cells| key_of(foreign_key, cells));
            let unknown = keys.filter(|key| !key.iter().any(Value::is_null) && !known.contains_key(&key[..]));
            let found = self.look_up(foreign_key, unknown.map(Cow::into_owned).collect())?;
            known.extend(found);
        }
        Ok(())
    }

    /// The record that has a row's values in a unique key, if the row gives them all and the key has no `WHERE`.
    pub fn holder(&self, key: &Index, cells: &Cells) -> Result<Option<DocumentId>> {
        let values = key.columns.iter().map(|at| cells[*at].clone().filter(|value| !value.is_null()));
        let values = values.collect::<Option<Row>>().filter(|_| key.predicate.is_none());
        let Some((values, id)) = values.zip(self.table.id_column) else { return Ok(None) };
        let columns = [&key.columns[..], &[id]].concat();
        Ok(self.find(self.table, &columns, BTreeSet::from([values]))?.into_values().next())
    }

    /// An input of the collection's Create type.
    pub fn create_input(&self, cells: &Cells, referenced: &Referenced) -> Result<Input> {
        let mut members = self.members(self.fields(), &[], &mut self.leaves(cells, referenced)?, None)?;
        if let Some(id @ Value::Text(text)) = self.table.id_column.and_then(|at| cells[at].as_ref()) {
            if document_id(self.table.collection, id).is_none() {
                let error = Error::new(
                    SqlState::INVALID_TEXT_REPRESENTATION,
                    format!("\"{text}\" is not a valid id of table \"{}\"", self.table.name),
                );
                return Err(error.with_hint("Omit the column to let the server generate an id."));
            }
            members.push(("id".to_owned(), Input::String(text.to_string())));
        }
        members.extend(self.spellings(cells, None));
        Ok(Input::Object(members))
    }

    /// The edit that applies these cells to the row `before`. Embedded values are merged, so members without a column
    /// are kept.
    pub fn edit(&self, before: &[Value], cells: &Cells, referenced: &Referenced) -> Result<Edit<'static>> {
        if self.table.id_column.is_some_and(|at| cells[at].as_ref().is_some_and(|id| *id != before[at])) {
            return Err(Error::unsupported("changing the id of a record")
                .with_hint("Insert a new row, and delete the old one."));
        }
        let cells = &*self.with_whole_files(before, cells);
        let after: Vec<&Value> =
            cells.iter().zip(before).map(|(cell, before)| cell.as_ref().unwrap_or(before)).collect();
        let change = Change { before, after: &after };
        let mut data = self.members(self.fields(), &[], &mut self.leaves(cells, referenced)?, Some(change))?;
        let is_merged = |(name, input): &mut (String, Input)| {
            let has_parts = |field: &Field| field.name == *name && is_embedded(field) && !field.is_file();
            *input != Input::Null && self.fields().iter().any(has_parts)
        };
        let merge = Members::from_iter(data.extract_if(.., is_merged));
        data.extend(self.spellings(cells, Some(&Input::Null)));
        let merge = (!merge.is_empty()).then_some(Cow::Owned(Input::Object(merge)));
        Ok(Edit { merge, ..Edit::of(Input::Object(data)) })
    }

    /// A file has no parts that could change: a row that sets one of its columns gives them all. Null in its URL
    /// removes it.
    fn with_whole_files<'c>(&self, before: &[Value], cells: &'c Cells) -> Cow<'c, Cells> {
        let mut whole = Cow::Borrowed(cells);
        for file in self.fields().iter().filter(|field| field.is_file()) {
            let member = |(at, column): (usize, &Column)| match &column.start {
                Start::Field(path) if path[0] == file.id => Some((at, *path.get(1)?)),
                _ => None,
            };
            let columns = Vec::from_iter(self.table.columns.iter().enumerate().filter_map(member));
            if columns.iter().all(|(at, _)| cells[*at].is_none()) {
                continue;
            }
            let is_null = |at: usize| cells[at].as_ref().is_some_and(Value::is_null);
            let is_removed = columns.iter().any(|(at, member)| *member == FileMember::URL && is_null(*at));
            for (at, _) in columns {
                whole.to_mut()[at].get_or_insert_with(|| if is_removed { Value::Null } else { before[at].clone() });
            }
        }
        whole
    }

    /// Whether an update creates the embedded value that a column belongs to. A null has to be written there, or the
    /// member would get its default.
    pub fn is_member_of_new_value(&self, column: &Column, before: &[Value], cells: &Cells) -> bool {
        let Start::Field(path) = &column.start else { return false };
        let catalog = &self.source.schema.catalog;
        let field_at = |end: usize| catalog.collection(self.table.collection)?.field_at(catalog, &path[..end]);
        let is_optional = |end: &usize| field_at(*end).is_some_and(|field| !field.required);
        let Some(end) = (1..path.len()).rev().find(is_optional) else { return false };
        field_at(path.len()).is_some_and(Field::is_written)
            && self.shows_nothing(&path[..end], before)
            && self.columns_in(&path[..end]).any(|at| cells[at].as_ref().is_some_and(|cell| !cell.is_null()))
    }

    /// The positions of the columns that show the field at a path, or its members.
    fn columns_in(&self, path: &[FieldId]) -> impl Iterator<Item = usize> {
        let columns = &self.table.columns;
        (0..columns.len()).filter(move |at| matches!(&columns[*at].start, Start::Field(own) if own.starts_with(path)))
    }

    /// Whether a row has only nulls for the field at a path.
    fn shows_nothing(&self, path: &[FieldId], row: &[Value]) -> bool {
        self.columns_in(path).all(|at| row[at].is_null())
    }

    /// The field of the record itself in which a column begins.
    pub fn outer_field(&self, column: &Column) -> Option<&Field> {
        let Start::Field(path) = &column.start else { return None };
        self.fields().iter().find(|field| field.id == path[0])
    }

    /// The member with the spellings of a row's values, if it has any. `plain` stands for a value that needs none.
    fn spellings(&self, cells: &Cells, plain: Option<&Input>) -> Option<(String, Input)> {
        let catalog = &self.source.schema.catalog;
        let spelled = self.table.columns.iter().zip(cells).filter(|(column, _)| spelling::is_spelled(column.sql.ty));
        let texts = Vec::from_iter(spelled.filter_map(|(column, cell)| {
            let (Start::Field(path), Some(value), true) = (&column.start, cell, column.steps.is_empty()) else {
                return None;
            };
            let text = spelling::of(column.sql.ty, value).map(Input::String).or_else(|| plain.cloned())?;
            Some((names(catalog, catalog.collection(self.table.collection)?, path)?, text))
        }));
        (!texts.is_empty()).then(|| (MEMBER.to_owned(), Input::Object(texts)))
    }

    /// The records that have these keys of a foreign key.
    pub fn look_up(&self, foreign_key: &ForeignKey, keys: BTreeSet<Row>) -> Result<BTreeMap<Row, DocumentId>> {
        if keys.is_empty() || self.table.columns[foreign_key.columns[0]].steps.is_empty() {
            // The key is the id. The writer finds out whether there is such a record.
            let with_id = |key: Row| Some((key.clone(), document_id(foreign_key.target, &key[0])?));
            return Ok(keys.into_iter().filter_map(with_id).collect());
        }
        let denied = || {
            Error::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for table {}", foreign_key.target_table),
            )
        };
        let target = self.source.schema.tables.of_collection(foreign_key.target).ok_or_else(denied)?;
        let columns = foreign_key.target_columns.iter().map(|name| target.position(name)).chain([target.id_column]);
        let columns: Vec<usize> = columns.collect::<Option<_>>().ok_or_else(denied)?;
        let own = foreign_key.columns.iter().map(|at| &self.table.columns[*at].sql);
        let pairs = Vec::from_iter(own.zip(columns.iter().map(|at| &target.columns[*at].sql)));
        if pairs.iter().any(|(own, key)| is_spelled_apart(own, key)) {
            return self.find_respelled((target, &columns), &pairs, keys);
        }
        self.find(target, &columns, keys)
    }

    /// As [`Target::find`], for keys whose columns write equal values otherwise than the target's. `pairs` has both.
    fn find_respelled(
        &self,
        (target, columns): (&Table, &[usize]),
        pairs: &[(&engine::Column, &engine::Column)],
        keys: BTreeSet<Row>,
    ) -> Result<BTreeMap<Row, DocumentId>> {
        let respelled = |key: &Row| -> Option<Row> {
            key.iter().zip(pairs).map(|(value, (own, there))| respell(value, own, there)).collect()
        };
        let found = self.find(target, columns, keys.iter().filter_map(respelled).collect())?;
        let with_id = |key: Row| -> Option<(Row, DocumentId)> {
            let id = *found.get(&respelled(&key)?)?;
            Some((key, id))
        };
        Ok(keys.into_iter().filter_map(with_id).collect())
    }

    /// The records of a table that have these keys. `columns` are those of the key, and then the id.
    fn find(&self, target: &Table, columns: &[usize], keys: BTreeSet<Row>) -> Result<BTreeMap<Row, DocumentId>> {
        let field = |at: &usize| match &target.columns[*at].start {
            Start::Field(path) => path.first().copied(),
            Start::Id | Start::Linked => None,
        };
        let used = UsedKeys::from([(target.collection, columns.iter().filter_map(field).collect())]);
        self.source.reading_keys(&used, || self.scan_keys(target, columns, keys))
    }

    fn scan_keys(&self, target: &Table, columns: &[usize], keys: BTreeSet<Row>) -> Result<BTreeMap<Row, DocumentId>> {
        let equal = |(at, value): (&usize, Value)| Filter::Compare(*at, Comparison::Equal, value);
        let filters = match columns[..] {
            [column, _] => vec![Filter::In(column, keys.into_iter().flatten().collect())],
            _ => keys.into_iter().map(|key| Filter::And(columns.iter().zip(key).map(equal).collect())).collect(),
        };
        let mut found = BTreeMap::new();
        for filter in filters {
            let scan = Scan { columns: columns.to_vec(), filter: Some(filter), ..Scan::default() };
            for rows in TableScan::new(self.source, target, &scan)? {
                for mut row in rows? {
                    let value =
                        |column| &row[columns.iter().position(|at| *at == column).expect("the scan has the column")];
                    if scan.filter.as_ref().is_some_and(|filter| filter.matches(&value)) {
                        let id = row.pop().and_then(|id| document_id(target.collection, &id));
                        found.extend(id.map(|id| (row, id)));
                    }
                }
            }
        }
        Ok(found)
    }

    fn leaves(&self, cells: &Cells, referenced: &Referenced) -> Result<Leaves<'_>> {
        let mut leaves = Leaves::new();
        for (at, (column, cell)) in self.table.columns.iter().zip(cells).enumerate() {
            let (Start::Field(path), Some(value)) = (&column.start, cell) else { continue };
            if self.outer_field(column).is_some_and(|field| !field.is_written()) {
                let error = Error::new(
                    SqlState::GENERATED_ALWAYS,
                    format!("column \"{}\" is set by the server", column.sql.name),
                );
                return Err(error.with_hint("Leave it out."));
            }
            let input = match self.table.foreign_keys.iter().enumerate().find(|(_, key)| key.columns.contains(&at)) {
                None => column.to_input(&self.source.schema.catalog, value)?,
                Some((position, foreign_key)) => match key_of(foreign_key, cells) {
                    None => Input::Null,
                    Some(key) => {
                        let id = match referenced.get(position, &key) {
                            None if !key.iter().any(Value::is_null) => {
                                self.check_absent_key(foreign_key, &key)?;
                                self.defer(foreign_key, &key)?
                            }
                            found => found,
                        };
                        let id = id.ok_or_else(|| {
                            let error = dangling(self.table, foreign_key, &key);
                            undeferred(self.source, self.table, (&foreign_key.name, foreign_key.deferral), error)
                        })?;
                        match path.len() {
                            1 => object("connect", key_input(foreign_key.target, id)),
                            _ => id_input(foreign_key.target, id),
                        }
                    }
                },
            };
            leaves.insert(path, input);
        }
        Ok(leaves)
    }

    /// Takes the members that a row sets in the record, or in the embedded value at `outer`, out of `leaves`. An insert has
    /// no `change`.
    fn members(
        &self,
        fields: &[Field],
        outer: &[FieldId],
        leaves: &mut Leaves<'_>,
        change: Option<Change<'_>>,
    ) -> Result<Members> {
        let after = change.map(|change| change.after);
        // The update may create this value, and the writer would then fill in the defaults of an insert.
        let may_be_new = !outer.is_empty() && change.is_some_and(|change| self.shows_nothing(outer, change.before));
        let mut members = Members::with_capacity(leaves.len().min(fields.len()));
        let mut path = outer.to_vec();
        for field in fields {
            path.truncate(outer.len());
            path.push(field.id);
            let input = match field.kind {
                FieldKind::Embedded(id) if is_embedded(field) => {
                    let embedded = self.source.schema.catalog.embedded(id).expect("a catalog resolves its own types");
                    let is_given = leaves.keys().any(|leaf| leaf.starts_with(&path));
                    let is_void = self.is_void(field, &path, leaves, after);
                    let inner = self.members(&embedded.fields, &path, leaves, change)?;
                    let is_needed =
                        (after.is_none() || may_be_new) && field.required && field.default.is_none() && !field.hidden;
                    match is_void {
                        _ if !is_given && !is_needed => None,
                        true => Some(Input::Null),
                        false => Some(Input::Object(inner)),
                    }
                }
                _ => leaves.remove(&path[..]),
            };
            if input.is_none() && may_be_new && self.stays_null(field, &path) {
                members.push((field.name.clone(), Input::Null));
            }
            let is_patch = field.kind == FieldKind::Scalar(Scalar::Json) && matches!(input, Some(Input::Object(_)));
            if is_patch && after.is_some() && !outer.is_empty() {
                let error = Error::unsupported(format_args!(
                    "replacing the JSON object {} inside an embedded value",
                    field.name
                ));
                return Err(error.with_hint("Replace the embedded value through GraphQL or REST."));
            }
            members.extend(input.map(|input| (field.name.clone(), input)));
        }
        Ok(members)
    }

    /// Whether a member that has a default can keep the null that its columns show.
    fn stays_null(&self, member: &Field, path: &[FieldId]) -> bool {
        member.default.is_some()
            && !member.required
            && member.is_written()
            && self.columns_in(path).next().is_some()
            && !self.has_member(member, path, &may_hide)
    }

    /// Whether an embedded value is absent because all its columns are null, and they show all of it.
    fn is_void(&self, field: &Field, path: &[FieldId], leaves: &Leaves<'_>, after: Option<&[&Value]>) -> bool {
        !field.required
            && match after {
                None => leaves.iter().all(|(leaf, input)| !leaf.starts_with(path) || *input == Input::Null),
                Some(after) => {
                    // Null in a required member can only mean that the whole value goes, with what it hides.
                    let is_required = |member: &Field, path: &[FieldId]| member.required && leaves.contains_key(path);
                    self.columns_in(path).all(|at| after[at].is_null())
                        && (!self.has_member(field, path, &may_hide) || self.has_member(field, path, &is_required))
                }
            }
    }

    /// Whether `test` holds of a member of the embedded value at `path`, or of the values inside it.
    fn has_member(&self, field: &Field, path: &[FieldId], test: &impl Fn(&Field, &[FieldId]) -> bool) -> bool {
        let (FieldKind::Embedded(id), None) = (field.kind, field.list) else { return false };
        let embedded = self.source.schema.catalog.embedded(id).expect("a catalog resolves its own types");
        embedded.fields.iter().any(|member| {
            let path = [path, &[member.id]].concat();
            test(member, &path) || self.has_member(member, &path, test)
        })
    }

    pub fn fields(&self) -> &[Field] {
        &self.source.schema.catalog.collection(self.table.collection).expect("a table is made of a collection").fields
    }
}

/// Whether a column and the key that it refers to differ in the spaces at the end of a value.
fn is_spelled_apart(own: &engine::Column, key: &engine::Column) -> bool {
    [own.ty, key.ty].contains(&Type::Bpchar) && (own.ty, own.modifier) != (key.ty, key.modifier)
}

/// The value of the key that equals one of a column; `None` if the key's type has none.
fn respell(value: &Value, own: &engine::Column, key: &engine::Column) -> Option<Value> {
    match value {
        Value::Text(text) | Value::Padded(text) if [own.ty, key.ty].contains(&Type::Bpchar) => {
            Value::from(text.trim_end_matches(' ')).assign(Type::Text, key, &Utc).ok()
        }
        _ => Some(value.clone()),
    }
}

/// An input of a collection's Key type.
pub(super) fn key_input(collection: CollectionId, document: DocumentId) -> Input {
    object("id", id_input(collection, document))
}

pub(super) fn object(name: &str, value: Input) -> Input {
    Input::Object(vec![(name.to_owned(), value)])
}

fn id_input(collection: CollectionId, document: DocumentId) -> Input {
    Input::String(GlobalId { collection, document }.text())
}

/// Whether a member can have a value that no column shows.
fn may_hide(member: &Field, _path: &[FieldId]) -> bool {
    member.hidden || member.restrictions.nullable
}

fn is_embedded(field: &Field) -> bool {
    matches!(field.kind, FieldKind::Embedded(_)) && field.list.is_none()
}
