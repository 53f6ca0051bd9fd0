//! Migrates one document to the target catalog: converts values, fills defaults, and computes fields.

use super::sealing;
use super::{Violation, convert};
use crate::catalog::{
    Catalog, Collection, ColumnType, Conversion, Default, EnumType, Field, FieldKind, Owner, Scalar, TypeId,
};
use crate::{Code, GlobalId, Input, compute, scalar, spelling};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};
use vivarium_storage::value::RecordRef;
use vivarium_storage::{Cell, Document, DocumentBuilder, DocumentId, FieldId, Value, ValueRef, Version, runtime};

/// The source and target of a migration.
#[derive(Clone, Copy)]
pub struct Migration<'a> {
    /// The catalog that the documents were written under.
    pub previous: &'a Catalog,
    /// With its conversions.
    pub target: &'a Catalog,
    /// Values that do not fit become null.
    pub lossy: bool,
}

/// Migrates documents to one target catalog.
pub struct DocumentMigrator<'a> {
    previous: &'a Catalog,
    catalog: &'a Catalog,
    lossy: bool,
    /// A lossy conversion may also leave a required field null.
    nulls_required: bool,
    /// For `@default(now: true)`.
    now_micros: i64,
    /// For `@default(uuid: true)`.
    runtime: Option<runtime::Runtime>,
    lost: Mutex<LostValues>,
    /// The memory of the defaults that the current document has received.
    default_bytes: AtomicUsize,
}

/// The number of values that a forced change discarded, per field of the previous catalog.
pub type LostValues = BTreeMap<(Owner, FieldId), u64>;

/// When a document was last written: the initial value of a new `@updatedAt`.
type WrittenMicros = i64;

/// Why a record cannot be migrated, in words that follow its name.
struct Problem {
    text: String,
    /// What may be said of an encrypted record instead, if `text` may quote a value.
    without_value: Option<String>,
}

impl Problem {
    /// `detail` may quote the value at `place`.
    fn quoting(place: &str, detail: &str) -> Problem {
        Problem {
            text: format!("{place}: {detail}"),
            without_value: Some(format!("{place}. The record is encrypted, so its value is not quoted.")),
        }
    }

    /// A value that the type of `field` does not take.
    fn misfit(field: &Field, sentence: &str) -> Problem {
        Problem::quoting(&format!("does not fit in {}", field.name), sentence)
    }

    /// The same problem, of an embedded value in `field`.
    fn inside(self, field: &Field) -> Problem {
        Problem { text: format!("{} This is inside {}.", self.text, field.name), ..self }
    }
}

impl From<String> for Problem {
    fn from(text: String) -> Problem {
        Problem { text, without_value: None }
    }
}

impl<'a> DocumentMigrator<'a> {
    /// A migrator that uses `now_micros` for defaults.
    pub fn new(migration: Migration<'a>, now_micros: i64) -> DocumentMigrator<'a> {
        let catalog = migration.target;
        DocumentMigrator {
            previous: migration.previous,
            catalog,
            lossy: migration.lossy,
            nulls_required: false,
            now_micros,
            runtime: None,
            lost: Mutex::default(),
            default_bytes: AtomicUsize::new(0),
        }
    }

    /// Lets it draw the UUIDs of defaults.
    #[must_use]
    pub fn drawing(self, runtime: &runtime::Runtime) -> DocumentMigrator<'a> {
        DocumentMigrator { runtime: Some(runtime.clone()), ..self }
    }

    /// A migrator for [`DocumentMigrator::old_document`].
    pub(super) fn lenient(previous: &'a Catalog, target: &'a Catalog, now_micros: i64) -> DocumentMigrator<'a> {
        let migration = Migration { previous, target, lossy: true };
        DocumentMigrator { nulls_required: true, ..DocumentMigrator::new(migration, now_micros) }
    }

    /// The values discarded so far.
    pub fn lost(self) -> LostValues {
        self.lost.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// The migrated document; `None` if it is unchanged. `references` come from converted relations and derived fields.
    ///
    /// # Errors
    /// The kind of its problem, and a message that names the record.
    pub fn document(
        &self,
        collection: &Collection,
        id: DocumentId,
        cell: &Cell,
        references: Vec<(FieldId, Value)>,
    ) -> Result<Option<Vec<u8>>, (Violation, String)> {
        self.default_bytes.store(0, Relaxed);
        let stored = Document::trusted(&cell.value);
        let invalid = |kind: Violation, problem: Problem| {
            (kind, format!("{} {}", record_name(collection, id), self.loggable(collection, problem)))
        };
        let named = |problem: String| invalid(Violation::Other(Code::CheckViolation), problem.into());
        let is_own = cell.version == Version::UNCOMMITTED;
        let written = if is_own { self.now_micros } else { runtime::micros(cell.version) };
        let mut converted =
            self.converted(collection, stored).map_err(|problem| invalid(Violation::Unconvertible, problem))?;
        converted.extend(references);
        converted.retain(|(field, value)| !is_identical(stored.field(*field), value));
        let converted = self.changed(stored, cell, converted).map_err(named)?;
        let document = converted.as_deref().map_or(stored, Document::trusted);
        let (mut changes, mut spellings) = (Vec::new(), Vec::new());
        for field in &collection.fields {
            let value = self.field(field, document.field(field.id), written);
            let value =
                value.map_err(|problem| self.unconnected(collection, field, stored).map_or(problem, Problem::from));
            let refused = |problem| invalid(Violation::of_value(field, document.field(field.id)), problem);
            if let Some(value) = value.map_err(refused)? {
                changes.push((field.id, value));
                spellings.extend(spelling::of_default(field).filter(|_| document.field(field.id).is_null()));
            }
        }
        let mut replaced =
            self.respelled(document, cell, changes, &spellings).map_err(named)?.or_else(|| converted.clone());
        let filled = replaced.as_deref().map_or(stored, Document::trusted);
        let computed = compute::stored(collection, filled).map_err(|(field, fragment)| {
            let place = format!("has no {}, which cannot be computed", field.name);
            invalid(Violation::Other(Code::CheckViolation), Problem::quoting(&place, &format!("{fragment}.")))
        })?;
        // Planted bug: existing records are not recomputed.
        let computed = if runtime::mutant("changed-expression-not-backfilled") { Vec::new() } else { computed };
        if !computed.is_empty() {
            runtime::sometimes("a record that is there is computed anew");
        }
        if let Some(bytes) = self.changed(filled, cell, computed).map_err(named)? {
            replaced = Some(bytes);
        }
        self.resealed(collection, cell, replaced).map_err(named)
    }

    /// The value that [`DocumentMigrator::document`] gives a required field of every record that lacks it. `None` if
    /// that depends on the record or on the time, or is more than one value.
    pub fn constant_default(&self, field: &Field) -> Option<Value> {
        let Some(Default::Value(input)) = &field.default else { return None };
        let is_constant = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_))
            && !field.updated_at
            && field.computed.is_none()
            && spelling::of_default(field).is_none();
        self.input(field, input).filter(|value| is_constant && !value.is_null())
    }

    /// Migrates an old version of a document, which no schema change has validated: values that do not fit become null.
    pub(super) fn old_document(&self, collection: &Collection, cell: &Cell) -> Result<Option<Vec<u8>>, String> {
        self.default_bytes.store(0, Relaxed);
        let stored = Document::trusted(&cell.value);
        let values = self.converted(collection, stored).map_err(|problem| self.loggable(collection, problem))?;
        let converted = self.changed(stored, cell, values)?;
        let document = converted.as_deref().map_or(stored, Document::trusted);
        let replacement = |field: &Field| {
            let value = self.field(field, document.field(field.id), runtime::micros(cell.version));
            Some((field.id, value.unwrap_or(Some(Value::Null))?))
        };
        let filled =
            self.changed(document, cell, collection.fields.iter().filter_map(replacement).collect())?.or(converted);
        let document = filled.as_deref().map_or(stored, Document::trusted);
        let computed = self.changed(document, cell, compute::stored(collection, document).unwrap_or_default())?;
        self.resealed(collection, cell, computed.or(filled))
    }

    /// A refusal may be logged, so it quotes no value of an encrypted record.
    fn loggable(&self, collection: &Collection, problem: Problem) -> String {
        let mut both = self.previous.collection(collection.id).into_iter().chain([collection]);
        let is_sealed = both.any(|each| each.sealed.is_some());
        problem.without_value.filter(|_| is_sealed).unwrap_or(problem.text)
    }

    /// `migrated`, or the document to write if the sealing of its collection changes.
    fn resealed(
        &self,
        collection: &Collection,
        cell: &Cell,
        migrated: Option<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, String> {
        if !(Migration { previous: self.previous, target: self.catalog, lossy: self.lossy }).reseals(collection) {
            return Ok(migrated);
        }
        let document = Document::trusted(migrated.as_deref().unwrap_or(&cell.value));
        self.finish(sealing::rewritten(self.catalog, collection, document), document, cell)
    }

    /// The error for a required relation that replaces a field whose values cannot become references.
    fn unconnected(&self, collection: &Collection, field: &Field, document: Document<'_>) -> Option<String> {
        let (target, _) = field.relation()?;
        let target = &self.catalog.collection(target)?.name;
        let old = self.previous.collection(collection.id)?.field_named(&field.name)?;
        let is_identical = old.id != field.id && old.is_stored() && !document.field(old.id).is_null();
        is_identical.then(|| {
            format!(
                "holds a value in {name} that leads to no {target}, which is required now: add the relation as an optional field \
                 with another name, connect the records, and remove {name} after that.",
                name = field.name
            )
        })
    }

    /// Applies changes to a document; `None` if there are none.
    fn changed(
        &self,
        document: Document<'_>,
        cell: &Cell,
        changes: Vec<(FieldId, Value)>,
    ) -> Result<Option<Vec<u8>>, String> {
        self.respelled(document, cell, changes, &[])
    }

    /// As [`DocumentMigrator::changed`], with the spellings of the new values.
    fn respelled(
        &self,
        document: Document<'_>,
        cell: &Cell,
        changes: Vec<(FieldId, Value)>,
        spellings: &[spelling::Change],
    ) -> Result<Option<Vec<u8>>, String> {
        if changes.is_empty() {
            return Ok(None);
        }
        let mut builder = DocumentBuilder::from_document(document);
        for (field, value) in changes {
            builder.set(field, value);
        }
        spelling::apply(&mut builder, spellings);
        self.finish(builder, document, cell)
    }

    /// Encodes the successor of `document`.
    fn finish(&self, builder: DocumentBuilder, document: Document<'_>, cell: &Cell) -> Result<Option<Vec<u8>>, String> {
        // A record created in this transaction gets its creation version at commit.
        let created = document.created().or((cell.version != Version::UNCOMMITTED).then_some(cell.version));
        builder.finish(self.catalog.version, created).map(Some).map_err(|error| error.to_string())
    }

    /// The converted values of a document's fields, including those inside embedded values.
    fn converted(&self, collection: &Collection, document: Document<'_>) -> Result<Vec<(FieldId, Value)>, Problem> {
        if self.catalog.conversions.is_empty() {
            return Ok(Vec::new());
        }
        let Some(known) = self.previous.collection(collection.id) else { return Ok(Vec::new()) };
        let owner = Owner::Collection(collection.id);
        let was_computed = |conversion: &Conversion| match conversion {
            Conversion::Values { owner: at, from, .. } if *at == owner => {
                known.field(*from).is_some_and(|field| field.computed.is_some())
            }
            _ => false,
        };
        let computes = self.catalog.conversions.iter().any(was_computed);
        let seen = if computes { compute::read(known, document) } else { None };
        let document = seen.as_deref().map_or(document, Document::trusted);
        let mut values = self.values(owner, (&known.fields, &collection.fields), |field| document.field(field))?;
        for field in &collection.fields {
            // A field with a new ID was converted as a whole above.
            if let (FieldKind::Embedded(id), Some(_)) = (field.kind, known.field(field.id)) {
                let value = self.inside(id, document.field(field.id));
                let value = value.map_err(|problem| problem.inside(field))?;
                values.extend(value.map(|value| (field.id, value)));
            }
        }
        Ok(values)
    }

    fn values<'v>(
        &self,
        owner: Owner,
        (known, fields): (&[Field], &[Field]),
        held: impl Fn(FieldId) -> ValueRef<'v>,
    ) -> Result<Vec<(FieldId, Value)>, Problem> {
        let mut values = Vec::new();
        for conversion in &self.catalog.conversions {
            let Conversion::Values { owner: at, from, to } = conversion else { continue };
            let old = known.iter().find(|field| field.id == *from);
            let (Some(old), Some(new)) = (old, fields.iter().find(|field| field.id == *to)) else { continue };
            if *at != owner || runtime::mutant("retyped-field-loses-values") {
                continue;
            }
            if new.has_storage_of(old) {
                values.push((*to, self.narrowed_to_real(old, new, self.copied(new, held(*from))?)?));
                continue;
            }
            values.push((*to, self.retyped(owner, old, new, held(*from))?));
        }
        Ok(values)
    }

    /// The value that a record keeps when the derived field `old` becomes the plain field `new`. `derived` is the value
    /// of `old`, or a message fragment that names its overflow.
    ///
    /// # Errors
    /// As [`DocumentMigrator::document`].
    pub fn kept(
        &self,
        collection: &Collection,
        id: DocumentId,
        old: &Field,
        new: &Field,
        derived: &Result<Value, String>,
    ) -> Result<Value, (Violation, String)> {
        let kept = match derived.as_ref().map(|value| value.scalar().expect("derived values are scalars")) {
            Ok(value) => self.retyped(Owner::Collection(collection.id), old, new, value),
            Err(fragment) => {
                let place = format!("has no {} to keep, because that cannot be computed", old.name);
                Err(Problem::quoting(&place, &format!("{fragment}.")))
            }
        };
        kept.map_err(|problem| {
            let problem = self.loggable(collection, problem);
            (Violation::Unconvertible, format!("{} {problem}", record_name(collection, id)))
        })
    }

    /// A value of the old field in the type of the new one.
    fn retyped(&self, owner: Owner, old: &Field, new: &Field, held: ValueRef<'_>) -> Result<Value, Problem> {
        Ok(match convert::value((self.previous, old), (self.catalog, new), held) {
            Ok(value) => {
                runtime::sometimes("a value is converted to another type");
                value
            }
            Err(problem) => {
                let forced = self.lossy.then(|| convert::forced((self.previous, old), (self.catalog, new), held));
                let Some(forced) = forced.filter(|forced| self.nulls_required || !(new.required && forced.is_null()))
                else {
                    return Err(Problem::quoting(
                        &format!("holds a value in {} that does not fit", old.name),
                        &problem,
                    ));
                };
                runtime::sometimes("a value that does not fit another type becomes null");
                *self.lost.lock().unwrap_or_else(PoisonError::into_inner).entry((owner, old.id)).or_default() += 1;
                forced
            }
        })
    }

    /// A value whose type is unchanged. [`DocumentMigrator::field`] validates and fills it afterwards.
    fn copied(&self, field: &Field, value: ValueRef<'_>) -> Result<Value, Problem> {
        let FieldKind::Embedded(id) = field.kind else { return Ok(value.to_value()) };
        let converted = self.inside(id, value).map_err(|problem| problem.inside(field))?;
        Ok(converted.unwrap_or_else(|| value.to_value()))
    }

    /// Rounds the copied value of a field that becomes `real`. [`DocumentMigrator::field`] cannot do that, because it
    /// would also round, in any other backfill, what earlier releases have stored in such a field.
    fn narrowed_to_real(&self, old: &Field, new: &Field, value: Value) -> Result<Value, Problem> {
        if !new.column_type().is_some_and(|(ty, modifiers)| ty == ColumnType::Real && ty.narrows(modifiers, old)) {
            return Ok(value);
        }

        let rounded = match value {
            Value::List(items) => items.into_iter().map(|it| new.fit(it)).collect::<Result<_, _>>().map(Value::List),
            value => new.fit(value),
        };
        match rounded {
            Err(_) if self.nulls_required => Ok(Value::Null),
            rounded => rounded.map_err(|sentence| Problem::misfit(new, &sentence)),
        }
    }

    /// Converts the fields inside an embedded value or a list of them; `None` if nothing changes.
    fn inside(&self, id: TypeId, value: ValueRef<'_>) -> Result<Option<Value>, Problem> {
        let (Some(known), Some(embedded)) = (self.previous.embedded(id), self.catalog.embedded(id)) else {
            return Ok(None);
        };
        // Planted bug: only the fields of the record itself are converted.
        if runtime::mutant("retyped-embedded-field-loses-values") {
            return Ok(None);
        }
        match value {
            ValueRef::List(items) => {
                let found: Vec<_> = items.iter().map(|item| self.inside(id, item)).collect::<Result<_, _>>()?;
                let changed = found.iter().any(Option::is_some);
                let whole = items.iter().zip(found).map(|(item, found)| found.unwrap_or_else(|| item.to_value()));
                Ok(changed.then(|| Value::List(whole.collect())))
            }
            ValueRef::Record(record) => {
                let fields = (known.fields.as_slice(), embedded.fields.as_slice());
                let mut values = self.values(Owner::Embedded(id), fields, |field| record.field(field))?;
                for field in &embedded.fields {
                    if let (FieldKind::Embedded(inner), Some(_)) = (field.kind, known.field(field.id)) {
                        values.extend(self.inside(inner, record.field(field.id))?.map(|value| (field.id, value)));
                    }
                }
                values.retain(|(field, value)| !is_identical(record.field(*field), value));
                Ok((!values.is_empty()).then(|| with(record, values)))
            }
            _ => Ok(None),
        }
    }

    /// Validates a field's value, and returns a replacement if it needs one.
    fn field(&self, field: &Field, value: ValueRef<'_>, written: WrittenMicros) -> Result<Option<Value>, Problem> {
        if !field.is_stored() || field.computed.is_some() {
            return Ok(None);
        }
        if value.is_null() {
            return if field.required { Ok(Some(self.filled(field, written)?)) } else { Ok(None) };
        }
        let Some(list) = field.list else { return self.element(field, value, written) };
        let ValueRef::List(items) = value else {
            return Err(format!("holds a value that is not a list in {}.", field.name).into());
        };
        let mut changed = false;
        let mut elements = Vec::with_capacity(items.len());
        for item in items.iter() {
            if item.is_null() && list.element_required {
                return Err(
                    format!("has an element that is null in {}, whose elements are required now.", field.name).into()
                );
            }
            let replaced = if item.is_null() { None } else { self.element(field, item, written)? };
            changed |= replaced.is_some();
            elements.push(replaced.unwrap_or_else(|| item.to_value()));
        }
        Ok(changed.then_some(Value::List(elements)))
    }

    fn element(&self, field: &Field, value: ValueRef<'_>, written: WrittenMicros) -> Result<Option<Value>, Problem> {
        match (field.kind, value) {
            (FieldKind::Enum(id), ValueRef::Int(number)) => {
                let known = self.catalog.enum_type(id).and_then(|each| each.value(number));
                if known.is_none() {
                    return Err(format!("holds a value in {} that the enum no longer has.", field.name).into());
                }
                Ok(None)
            }
            (FieldKind::Scalar(_), _)
                if field.vector.is_some()
                    || field.column_type().is_some_and(|(ty, modifiers)| ty.fits_every_value(modifiers)) =>
            {
                let fits = field.fit(value.to_value());
                let fits = fits.map_err(|sentence| Problem::misfit(field, &sentence))?;
                Ok((!is_identical(value, &fits)).then_some(fits))
            }
            (FieldKind::Scalar(Scalar::Decimal), ValueRef::Decimal(decimal)) => {
                let fits = scalar::coerce(Scalar::Decimal, field.precision, &Input::String(decimal.to_string()));
                let fits = fits.map_err(|sentence| Problem::misfit(field, &sentence))?;
                // `@precision` gives all values the same scale.
                Ok((!is_identical(value, &fits)).then_some(fits))
            }
            (FieldKind::Embedded(id), ValueRef::Record(record)) => {
                let Some(embedded) = self.catalog.embedded(id) else { return Ok(None) };
                let mut changes: BTreeMap<FieldId, Value> = BTreeMap::new();
                for inner in &embedded.fields {
                    let replaced = self.field(inner, record.field(inner.id), written);
                    let replaced = replaced.map_err(|problem| problem.inside(field))?;
                    changes.extend(replaced.map(|value| (inner.id, value)));
                }
                if changes.is_empty() {
                    return Ok(None);
                }
                Ok(Some(with(record, changes)))
            }
            _ => Ok(None),
        }
    }

    /// The value for a required field that is null.
    fn filled(&self, field: &Field, written: WrittenMicros) -> Result<Value, String> {
        let bytes = if let Some(Default::Value(input)) = &field.default { input.bytes() } else { size_of::<Value>() };
        if self.default_bytes.fetch_add(bytes, Relaxed) + bytes > Default::BYTES_MAX {
            return Err(format!("would be too large with the default of {} in each element.", field.name));
        }

        match &field.default {
            _ if field.updated_at => field.fit(Value::DateTime(written)),
            Some(Default::Value(input)) => {
                self.input(field, input).ok_or_else(|| format!("has no {}, and its default does not fit.", field.name))
            }
            Some(Default::Now) => time(field, self.now_micros),
            Some(Default::Later(micros)) => time(field, self.now_micros.saturating_add(*micros)),
            Some(Default::Sql) => Err(format!("has no {}, and only SQL can evaluate its default.", field.name)),
            Some(Default::Uuid) => self
                .runtime
                .as_ref()
                .map(|runtime| field.random_uuid(runtime))
                .ok_or_else(|| format!("has no {}, and a UUID is generated only for current records.", field.name)),
            Some(Default::Caller(parameter)) => Err(format!(
                "has no {}, and {parameter} fills new records only: declare the field as optional, and fill it first.",
                field.name
            )),
            None if field.auto_increment.is_some() => Err(format!(
                "has no {}, and @autoIncrement numbers new records only: declare the field as optional without directives, give \
                 each record a number, then apply this schema again.",
                field.name
            )),
            _ if field.relation().is_some() => {
                Err(format!("has no {}, which is required now: connect it to one first.", field.name))
            }
            _ => {
                Err(format!("has no {}, which is required now: give it one first, or declare a @default.", field.name))
            }
        }
    }

    /// A default as it is stored. It was checked when the schema was declared.
    fn input(&self, field: &Field, input: &Input) -> Option<Value> {
        match (input, field.list) {
            (Input::List(elements), Some(_)) => {
                elements.iter().map(|element| self.single(field, element)).collect::<Option<_>>().map(Value::List)
            }
            _ => self.single(field, input),
        }
    }

    fn single(&self, field: &Field, input: &Input) -> Option<Value> {
        match (field.kind, input) {
            (_, Input::Null) => Some(Value::Null),
            (FieldKind::Scalar(scalar), _) => field.fit(field.coerce(scalar, input).ok()?).ok(),
            (FieldKind::Enum(id), Input::Enum(name)) => {
                let value = self.catalog.enum_type(id).and_then(|each: &EnumType| each.value_named(name))?;
                Some(Value::Int(value.number))
            }
            (FieldKind::Embedded(id), Input::Object(_)) => {
                let mut fields = Vec::new();
                for inner in &self.catalog.embedded(id)?.fields {
                    let value = match (input.field(&inner.name), &inner.default) {
                        (Some(given), _) => self.input(inner, given)?,
                        (None, Some(_)) => self.filled(inner, self.now_micros).ok()?,
                        (None, None) => Value::Null,
                    };
                    if !value.is_null() {
                        fields.push((inner.id, value));
                    }
                }
                fields.sort_by_key(|(id, _)| *id);
                Some(Value::Record(fields))
            }
            _ => None,
        }
    }
}

/// A copy of an embedded value with some fields replaced.
fn with(record: RecordRef<'_>, changes: impl IntoIterator<Item = (FieldId, Value)>) -> Value {
    let mut fields: BTreeMap<FieldId, Value> = record.iter().map(|(id, value)| (id, value.to_value())).collect();
    fields.extend(changes);
    fields.retain(|_, value| !value.is_null());
    Value::Record(fields.into_iter().collect())
}

/// Value equality that also compares the scale of Decimals.
fn is_identical(held: ValueRef<'_>, value: &Value) -> bool {
    match (held, value) {
        (ValueRef::Decimal(held), Value::Decimal(value)) => held == *value && held.scale() == value.scale(),
        (held, value) => held.to_value() == *value,
    }
}

const MICROS_A_DAY: i64 = 24 * 60 * 60 * 1_000_000;

/// `Customer AAAAA...`: a record's name in messages.
pub fn record_name(collection: &Collection, id: DocumentId) -> String {
    format!("{} {}", collection.name, GlobalId { collection: collection.id, document: id })
}

/// An instant in the type of a field.
fn time(field: &Field, micros: i64) -> Result<Value, String> {
    if field.kind == FieldKind::Scalar(Scalar::Date) {
        return Ok(Value::Date(i32::try_from(micros.div_euclid(MICROS_A_DAY)).unwrap_or(i32::MAX)));
    }
    field.fit(Value::DateTime(micros))
}
