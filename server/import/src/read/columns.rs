//! Maps columns to fields: by case-insensitive name, by dotted path such as `team.slug`, by `@column`, or by `--columns`.

use super::Reason;
use super::amplify;
use super::ascii::spellings;
use super::cell::{CellType, normalize_name};
use super::links::LinkTable;
use super::options::{InputError, ReadOptions};
use super::reference::{KeyChoice, Reference, unique_fields};
use serde_json::Value;
use std::collections::BTreeMap;
use vivarium_catalog::catalog::{
    BLOCKED_MEMBER, Collection, ColumnType, Default as FieldDefault, Field, FieldKind, IDENTITIES_MEMBER,
    PASSWORD_HASH_MEMBER,
};
use vivarium_catalog::suggest::nearest;
use vivarium_catalog::{Catalog, Input, spelling};

/// The deepest embedded value that a column can address.
const DEPTH_MAX: usize = 4;

/// What databases keep in a table of links beside its two ends.
const LINK_BOOKKEEPING: [&str; 7] = ["id", "_id", "createdAt", "updatedAt", "created_at", "updated_at", "owner"];

/// A field that columns can fill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Its path within a record.
    pub path: Vec<String>,
    /// How its cells are read.
    pub kind: CellType,
}

/// What an empty cell gives a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EmptyValue {
    /// The field is optional.
    Null,
    /// The constant default of a required field. That of a list of related records is the empty list.
    Default(Value),
    /// The server generates the value of a new record, such as the time. An existing record keeps its value.
    Generated,
    /// The field is required and has no default.
    Invalid,
}

impl EmptyValue {
    fn of(field: &Field) -> EmptyValue {
        match &field.default {
            _ if field.is_to_many() => EmptyValue::Default(Value::Array(Vec::new())),
            _ if !field.required => EmptyValue::Null,
            _ if field.updated_at => EmptyValue::Generated,
            // A value in a line would not get the spelling that SQL has declared for the default.
            Some(FieldDefault::Value(input) | FieldDefault::Key(input)) if spelling::of_default(field).is_none() => {
                json_of(input).filter(|value| !value.is_null()).map_or(EmptyValue::Generated, EmptyValue::Default)
            }
            None if field.auto_increment.is_none() => EmptyValue::Invalid,
            _ => EmptyValue::Generated,
        }
    }
}

/// A constant of the schema as a line would have it.
fn json_of(input: &Input) -> Option<Value> {
    Some(match input {
        Input::Null => Value::Null,
        Input::Bool(value) => Value::Bool(*value),
        Input::Int(value) => Value::from(*value),
        Input::Number(digits) => Value::Number(digits.parse().ok()?),
        Input::String(text) | Input::Enum(text) => Value::String(text.clone()),
        Input::List(items) => Value::Array(items.iter().map(json_of).collect::<Option<_>>()?),
        Input::Object(members) => {
            let members = members.iter().map(|(name, value)| Some((name.clone(), json_of(value)?)));
            Value::Object(members.collect::<Option<_>>()?)
        }
        Input::Coerced(_) => return None,
    })
}

/// All fields of a collection that columns can map to.
#[derive(Default)]
pub struct Targets {
    collection: String,
    /// The normalized names by which a file may call the collection.
    spellings: Vec<String>,
    /// The collection is still to be inferred, and will have a field for every value.
    is_placeholder: bool,
    all: Vec<Target>,
    /// Indexes into `all`, by dotted path and by normalized path.
    exact: BTreeMap<String, usize>,
    alike: BTreeMap<String, Vec<usize>>,
    /// Each relation as a foreign key such as `team_id` means it, by the relation's name.
    foreign: BTreeMap<String, Target>,
    /// What only an exact title means: to-many relations by one key, such as `tags.slug`, and an export's `$sql` and the like.
    keyed: BTreeMap<String, Target>,
    /// Mappings from `--columns`, by title and by normalized title: a field, empty to skip the column.
    explicit: BTreeMap<String, String>,
    explicit_alike: BTreeMap<String, String>,
    /// From `@column(name:)`: a title and its field.
    aliases: Vec<(String, String)>,
    /// The relations with `@column(references:)`, whose column is a foreign key whatever its title.
    referring: Vec<String>,
    /// The columns of the references over composite or nested keys, by their names in `@column`.
    key_columns: BTreeMap<String, Target>,
    /// The field of `@account(verified:)`.
    verified: Option<String>,
    /// The fields whose SQL type tells JSON's `null` from a missing value.
    sql_json: Vec<String>,
    /// The normalized names of the required fields.
    required: Vec<String>,
    /// By the path of the field.
    empty_values: BTreeMap<Vec<String>, EmptyValue>,
    /// Each record must have a value in the column `id` or `_id`.
    needs_key: bool,
    /// The field of `@ttl`, if it holds the time of expiry itself.
    expiry: Option<String>,
    /// The titles that are left out unless `--columns` maps them.
    omitted: Vec<String>,
    /// In a table of links between two collections: the name of each end, with the spellings of its collection.
    ends: Vec<(String, Vec<String>)>,
}

/// What a title matches.
enum Match<'t> {
    Field(&'t Target),
    Skipped,
    Several(&'t Target, &'t Target),
    Nothing,
}

/// The collection that a name means: by its type, by `@table(name:)`, or by its singular or plural in any letter case.
pub fn collection<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c Collection> {
    let all = || catalog.collections.iter();
    let is_table = |one: &&Collection| one.table.as_ref().is_some_and(|table| table.name.as_deref() == Some(name));
    let only = |wanted: String| {
        let is_alike = |one: &&Collection| [&one.name, &one.plural].iter().any(|own| normalize_name(own) == wanted);
        all().find(is_alike).filter(|_| all().filter(is_alike).count() == 1)
    };
    let only_alike = || std::iter::once(normalize_name(name)).chain(spellings(name)).find_map(only);
    catalog.collection_named(name).or_else(|| all().find(is_table)).or_else(only_alike)
}

impl Targets {
    /// The targets of a collection.
    pub fn of(catalog: &Catalog, collection: &Collection, options: &ReadOptions) -> Targets {
        let mut all = vec![Target { path: vec!["id".to_owned()], kind: CellType::OwnId }];
        let mut empty_values = BTreeMap::new();
        below(catalog, &collection.fields, &mut Vec::new(), &mut all, &mut empty_values);
        let mut targets = Targets::new(&collection.name, all, options);
        for field in &collection.fields {
            targets.add_relation(catalog, field);
        }

        let account = catalog.account.filter(|_| catalog.has_users_in(collection));
        let of_account = [
            (BLOCKED_MEMBER, CellType::Boolean),
            (IDENTITIES_MEMBER, CellType::Json),
            (PASSWORD_HASH_MEMBER, CellType::Trimmed),
        ];
        let members = of_account.into_iter().filter(|_| account.is_some()).chain([(spelling::MEMBER, CellType::Json)]);
        for (member, kind) in members {
            targets.keyed.insert(member.to_owned(), Target { path: vec![member.to_owned()], kind });
        }

        let written = collection.fields.iter().filter(|field| field.computed.is_none() && !field.is_to_many());
        let alias = |field: &Field| match field.column_names() {
            [title] => Some((title.clone(), field.name.clone())),
            _ => None,
        };
        let required = collection.fields.iter().filter(|field| field.required);
        let expiry = collection.ttl.filter(|ttl| ttl.after_micros == 0).and_then(|ttl| collection.field(ttl.field));
        let is_key = |field: &Field| matches!(field.column_names(), [name] if name == "id" || name == "_id");
        let verified = account.and_then(|account| collection.field(account.verified?));
        let is_sql_json =
            |field: &&Field| matches!(field.column_type(), Some((ColumnType::Json | ColumnType::Jsonb, _)));
        Targets {
            verified: verified.map(|field| field.name.clone()),
            sql_json: collection.fields.iter().filter(is_sql_json).map(|field| field.name.clone()).collect(),
            empty_values,
            needs_key: collection.fields.iter().any(|field| is_key(field) && field.required && field.default.is_none()),
            spellings: spellings_of(collection),
            aliases: written.filter_map(alias).chain(amplify::one_to_one_columns(catalog, collection)).collect(),
            required: required.map(|field| normalize_name(&field.name)).collect(),
            expiry: expiry.map(|field| field.name.clone()),
            ..targets
        }
    }

    /// The two ends of a table of links.
    pub fn of_links(catalog: &Catalog, table: LinkTable<'_>, options: &ReadOptions) -> Targets {
        let (mut all, mut foreign) = (Vec::new(), BTreeMap::new());
        for (name, collection) in table.ends() {
            let reference = Box::new(Reference::of(catalog, collection, KeyChoice::Foreign));
            let end = Target { path: vec![name.to_owned()], kind: CellType::Record(reference) };
            keys(catalog, collection, &end.path, &mut all);
            foreign.insert(name.to_owned(), end.clone());
            all.push(end);
        }
        let aliases = match (table.field.column_names(), table.ends()) {
            ([near, far], [(one, _), (other, _)]) => vec![(near.clone(), one.into()), (far.clone(), other.into())],
            _ => Vec::new(),
        };
        let mut targets = Targets { foreign, aliases, ..Targets::new(&table.name(), all, options) };
        let ends = table.ends();
        if ends[0].1.id != ends[1].1.id {
            targets.ends = ends.map(|(name, collection)| (name.to_owned(), spellings_of(collection))).into();
        }
        targets.omitted = LINK_BOOKKEEPING.into_iter().filter(|title| !targets.has(title)).map(Into::into).collect();
        targets
    }

    /// For a collection that is still to be inferred, and that files call by this name.
    pub fn placeholder(name: &str, options: &ReadOptions) -> Targets {
        let all = vec![Target { path: vec!["id".to_owned()], kind: CellType::OwnId }];
        Targets { spellings: vec![normalize_name(name)], is_placeholder: true, ..Targets::new(name, all, options) }
    }

    fn new(collection: &str, all: Vec<Target>, options: &ReadOptions) -> Targets {
        let mut targets = Targets { collection: collection.to_owned(), ..Targets::default() };
        for (at, target) in all.iter().enumerate() {
            targets.exact.entry(target.path.join(".")).or_insert(at);
            targets.alike.entry(normalize_name(&target.path.concat())).or_default().push(at);
        }
        for (title, field) in options.columns.iter().rev().filter_map(|pair| pair.rsplit_once('=')) {
            targets.explicit.insert(title.trim().to_owned(), field.trim().to_owned());
            // `note#2` is a second column, and not `note2`.
            if !title.contains('#') && !normalize_name(title).is_empty() {
                targets.explicit_alike.insert(normalize_name(title), field.trim().to_owned());
            }
        }
        Targets { all, ..targets }
    }

    fn add_relation(&mut self, catalog: &Catalog, field: &Field) {
        let Some(other) = field.relation().and_then(|(other, _)| catalog.collection(other)) else { return };
        let target = |choice: KeyChoice<'_>| Target {
            path: vec![field.name.clone()],
            kind: CellType::of_relation(catalog, field, choice),
        };
        let references = field.column.as_ref().map(|column| column.references.as_slice());
        let shown = unique_fields(other).into_iter().find(|key| references == Some(&[key.id][..]));
        self.referring.extend(shown.map(|_| field.name.clone()));
        self.add_key_columns(catalog, field);
        let choice = shown.map_or(KeyChoice::Foreign, |key| KeyChoice::Named(&key.name));
        self.foreign.insert(field.name.clone(), target(choice));
        for key in unique_fields(other).into_iter().filter(|_| field.is_to_many()) {
            self.keyed.insert(format!("{}.{}", field.name, key.name), target(KeyChoice::Named(&key.name)));
        }
    }

    fn add_key_columns(&mut self, catalog: &Catalog, field: &Field) {
        let is_reference = matches!(field.kind, FieldKind::ToOne { .. }) && !field.is_by_value();
        let Some(columns) = field.key_columns(catalog).filter(|_| is_reference) else { return };

        // The only column of a plain key is an alias of the relation.
        for (title, column) in field.column_names().iter().zip(columns).filter(|(_, column)| column.path.len() > 1) {
            let kind = match CellType::of(catalog, column.field) {
                CellType::Text { .. } => CellType::Text { required: field.required },
                kind => kind,
            };
            let path = std::iter::once(field.name.clone()).chain(column.path).collect();
            self.key_columns.insert(title.clone(), Target { path, kind });
        }
    }

    /// Whether a title is one of the columns of a reference over a composite or nested key.
    pub fn is_key_column(&self, title: &str) -> bool {
        self.key_columns.contains_key(title)
    }

    /// Whether a target records when a user's email address was verified.
    pub fn is_verified(&self, target: &Target) -> bool {
        self.verified.as_slice() == target.path
    }

    /// Whether a target tells JSON's `null` from a missing value.
    pub fn keeps_json_null(&self, target: &Target) -> bool {
        matches!(&target.path[..], [name] if self.sql_json.contains(name))
    }

    /// Whether a file may call the collection so.
    pub fn is_called(&self, name: &str) -> bool {
        self.spellings.contains(&normalize_name(name))
    }

    /// The column for the id under which a database kept a record.
    pub fn key_column(&self) -> &'static str {
        if self.has_column("id") && !self.has_column("_id") { "id" } else { "_id" }
    }

    /// Whether a record is refused without such an id.
    pub fn needs_key(&self) -> bool {
        self.needs_key
    }

    /// Whether these are the ends of a link that its collections tell apart.
    pub fn has_ends(&self) -> bool {
        !self.ends.is_empty()
    }

    /// The end of a link that is in the collection of this name.
    pub fn end_in(&self, collection: &str) -> Option<&str> {
        let normalized = normalize_name(collection);
        self.ends.iter().find(|(_, spellings)| spellings.contains(&normalized)).map(|(end, _)| end.as_str())
    }

    /// The relation of which a target is one key, as in `team.slug`.
    pub fn relation_of_key(&self, target: &Target) -> Option<&Reference> {
        let [relation, _] = target.path.as_slice() else { return None };
        if let CellType::Record(reference) = &self.foreign.get(relation)?.kind { Some(reference) } else { None }
    }

    /// What an empty cell gives each field and each member of an embedded value, by its path.
    pub fn empty_values(&self) -> &BTreeMap<Vec<String>, EmptyValue> {
        &self.empty_values
    }

    /// Whether records expire at the time in this target.
    pub fn expires_at(&self, target: &Target) -> bool {
        self.expiry.as_slice() == target.path
    }

    /// Whether a field is meant for a database's own member, and does not merely have a similar name. `titles` are all
    /// members of the record.
    pub fn claims(&self, title: &str, titles: &[&str]) -> bool {
        let normalized = normalize_name(title);
        let is_alone = titles.iter().all(|other| *other == title || normalize_name(other) != normalized);
        match self.explicit.get(title) {
            Some(field) => !field.is_empty(),
            None => self.has_column(title) || (is_alone && self.required.contains(&normalized)),
        }
    }

    /// Whether the collection is still to be inferred.
    pub fn is_placeholder(&self) -> bool {
        self.is_placeholder
    }

    /// Whether a value with this title has a field, or will have one.
    pub fn takes(&self, title: &str) -> bool {
        self.is_placeholder || self.has(title)
    }

    /// Whether `--columns` skips exactly this title.
    pub fn skips(&self, title: &str) -> bool {
        self.explicit.get(title).is_some_and(String::is_empty)
    }

    /// Leaves the columns with these titles out.
    pub fn omit(&mut self, titles: Vec<String>) {
        self.omitted.extend(titles);
    }

    /// Whether a column is left out although the user has not asked for that.
    pub fn omits(&self, title: &str) -> bool {
        self.omitted.iter().any(|omitted| omitted == title) && !self.explicit.contains_key(title)
    }

    /// Records a file's titles. If the file names a field directly, as an export does, that field's `@column` is
    /// ignored: `id` beside `userId` is the record's own id.
    pub fn note<'t>(&mut self, titles: impl Iterator<Item = &'t str>) {
        for title in titles.map(str::trim) {
            let named = title.split_once('.').map_or(title, |(field, _)| field);
            self.aliases.retain(|(column, field)| field != named || column == field || column == title);
            if !self.is_key_column(title) {
                self.key_columns.retain(|_, target| target.path[0] != named);
            }
        }
    }

    /// Whether a field has this name in `@column`.
    pub fn has_column(&self, title: &str) -> bool {
        self.aliases.iter().any(|(column, _)| column == title)
    }

    /// The explicit mapping of the `nth` column with this title, from 1; `Some(None)` if it is skipped.
    pub fn explicit(&self, title: &str, nth: usize) -> Option<Option<&Target>> {
        let name = format!("{}#{nth}", title.trim());
        let field = self.explicit.get(&name)?;
        if field.is_empty() { Some(None) } else { self.find(field).ok() }
    }

    /// The field of a column; `None` for a skipped column.
    ///
    /// # Errors
    /// When the column matches no field.
    pub fn find(&self, title: &str) -> Result<Option<&Target>, InputError> {
        let title = title.trim();
        match self.resolve(title) {
            Match::Field(target) => Ok(Some(target)),
            Match::Skipped => Ok(None),
            Match::Several(one, other) => {
                let (one, other) = (one.path.join("."), other.path.join("."));
                let reason = Reason::advised(
                    format_args!("The column \"{title}\" can be {one} or {other}"),
                    format!(": pass --columns \"{title}={one}\"."),
                );
                Err(InputError::ambiguous("columns", reason))
            }
            Match::Nothing => {
                let which = if title.is_empty() {
                    "A column without a name".to_owned()
                } else {
                    format!("The column \"{title}\"")
                };
                let names = Vec::from_iter(self.names()).join(", ");
                let reason = Reason::advised(
                    format_args!("{which} is not a field of {}, which has {names}.", self.collection),
                    format!(
                        " Map it to a field, as in --columns {}, or skip it with --columns \"{title}=\".",
                        self.mapping(title)
                    ),
                );
                Err(InputError::of_column(title, reason))
            }
        }
    }

    /// The likeliest value of `--columns` for an unknown title, quoted for a shell.
    fn mapping(&self, title: &str) -> String {
        let normalized = normalize_name(title);
        let words = [(PASSWORD_HASH_MEMBER, "password"), (BLOCKED_MEMBER, "blocked")];
        match words.into_iter().find(|(member, word)| self.keyed.contains_key(*member) && normalized.contains(*word)) {
            Some((member, _)) => format!("'{title}={member}'"),
            None => format!("\"{title}={}\"", nearest(title, self.names()).unwrap_or("FIELD")),
        }
    }

    /// Whether a title matches a field or an explicit mapping. Unlike [`Targets::find`] it writes no message.
    pub fn has(&self, title: &str) -> bool {
        matches!(self.resolve(title.trim()), Match::Field(_) | Match::Skipped)
    }

    fn resolve(&self, title: &str) -> Match<'_> {
        if self.omits(title) {
            return Match::Skipped;
        }
        let normalized = normalize_name(title);
        let name = match self.explicit.get(title).or_else(|| self.explicit_alike.get(&normalized)) {
            Some(field) if field.is_empty() => return Match::Skipped,
            Some(field) => field,
            None => title,
        };
        let is_field = name != title && name != "id" && !name.contains('.') && self.exact.contains_key(name);
        if let Some(target) = self.key_columns.get(name).filter(|_| !is_field) {
            return Match::Field(target);
        }

        let name = self.aliases.iter().find(|(column, _)| column == name && !is_field).map_or(name, |(_, field)| field);
        // A column such as `owner_id` that is mapped to a relation is a foreign key too.
        let names_id = ["_id", " id", "Id", "ID"].iter().any(|ending| title.ends_with(ending));
        let is_referring = self.referring.iter().any(|relation| relation == name);
        let is_foreign = if name == title { is_referring && self.has_column(title) } else { is_referring || names_id };
        let foreign = self.foreign.get(name).filter(|_| is_foreign);
        if let Some(target) = foreign.or(self.exact.get(name).map(|at| &self.all[*at])).or(self.keyed.get(name)) {
            return Match::Field(target);
        }
        let mut wanted = normalize_name(name);
        if !self.alike.contains_key(&wanted) {
            // `ид` is a value of the file, and not the record's own id.
            let is_field = |spelling: &String| spelling != "id" && self.alike.contains_key(spelling);
            wanted = spellings(name).into_iter().find(is_field).unwrap_or(wanted);
        }
        match self.alike.get(&wanted).filter(|_| !wanted.is_empty()).map(Vec::as_slice) {
            Some([one]) => Match::Field(self.by_key(&self.all[*one], &wanted)),
            Some([one, other, ..]) => Match::Several(&self.all[*one], &self.all[*other]),
            _ => Match::Nothing,
        }
    }

    /// Maps a foreign-key column such as `album_id` to the album's `albumId`, or else to the key that it can mean.
    fn by_key<'t>(&'t self, target: &'t Target, wanted: &str) -> &'t Target {
        let [relation @ .., id] = target.path.as_slice() else { return target };
        if relation.is_empty() || id != "id" {
            return target;
        }
        let is_key = |other: &&Target| match other.path.as_slice() {
            [before @ .., key] => before == relation && normalize_name(key) == wanted,
            [] => false,
        };
        let named = self.all.iter().find(is_key).or(self.foreign.get(&relation.join(".")));
        named.or_else(|| self.all.iter().find(|other| other.path == relation)).unwrap_or(target)
    }

    /// How many of these titles match a field or an explicit mapping.
    pub fn known<'t>(&self, titles: impl Iterator<Item = &'t str>) -> usize {
        titles.filter(|title| !title.trim().is_empty() && self.has(title)).count()
    }

    /// Field names to suggest.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let plain = self.all.iter().filter(|target| target.path.len() == 1 && target.path[0] != "id");
        plain.map(|target| target.path[0].as_str())
    }
}

/// The normalized names by which a file may call a collection.
pub fn spellings_of(collection: &Collection) -> Vec<String> {
    let table = collection.table.as_ref().and_then(|table| table.name.as_ref());
    [&collection.name, &collection.plural].into_iter().chain(table).map(|name| normalize_name(name)).collect()
}

fn below(
    catalog: &Catalog,
    fields: &[Field],
    path: &mut Vec<String>,
    all: &mut Vec<Target>,
    empty_values: &mut BTreeMap<Vec<String>, EmptyValue>,
) {
    for field in fields.iter().filter(|field| field.computed.is_none()) {
        path.push(field.name.clone());
        all.push(Target { path: path.clone(), kind: CellType::of(catalog, field) });
        empty_values.insert(path.clone(), EmptyValue::of(field));
        match field.kind {
            FieldKind::Embedded(id) if field.list.is_none() && !field.is_file() && path.len() < DEPTH_MAX => {
                if let Some(embedded) = catalog.embedded(id) {
                    below(catalog, &embedded.fields, path, all, empty_values);
                }
            }
            FieldKind::ToOne { target, .. } | FieldKind::OneToOne { target, .. } => {
                if let Some(target) = catalog.collection(target) {
                    keys(catalog, target, path, all);
                }
            }
            _ => {}
        }
        path.pop();
    }
}

/// The key fields of a relation's target record.
fn keys(catalog: &Catalog, target: &Collection, path: &[String], all: &mut Vec<Target>) {
    let mut add = |names: &[&str], kind: CellType| {
        let names = names.iter().map(|name| (*name).to_owned());
        all.push(Target { path: path.iter().cloned().chain(names).collect(), kind });
    };
    add(&["id"], CellType::Trimmed);
    for index in target.keys() {
        let name = target.key_field(catalog, index);
        let parts = target.key_parts(catalog, index);
        for (element, part) in index.elements.iter().zip(&parts) {
            let kind =
                target.field_at(catalog, &element.path).map_or(CellType::Trimmed, |field| CellType::of(catalog, field));
            let kind = if matches!(kind, CellType::Text { .. }) { CellType::Key } else { kind };
            if parts.len() == 1 { add(&[&name], kind) } else { add(&[&name, part], kind) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_find_their_fields() {
        let catalog = vivarium_catalog::sdl::declare(
            r#"type Person @collection { id: ID! sampleNumber: Int name: String! empfanger: String groesse: Int field2019: Int
                 team: Team @relation(inverse: "people") home: Place league: Team @relation }
               type Team @collection { id: ID! slug: String! @unique leagueId: Int @unique people: [Person!]! @relation(inverse: "team") }
               type Place { city: String }"#,
            None,
        )
        .unwrap();
        let options = ReadOptions { columns: vec!["Who=name".into(), "Index=".into()], ..ReadOptions::default() };
        let targets = Targets::of(&catalog, catalog.collection_named("Person").unwrap(), &options);
        assert_eq!(collection(&catalog, "Téams").unwrap().name, "Team");
        let path = |title: &str| match targets.find(title) {
            Ok(found) => found.map_or("left out".to_owned(), |target| target.path.join(".")),
            Err(input_error) => input_error.option.unwrap().to_owned(),
        };
        for (title, expected) in [
            ("Sample Number", "sampleNumber"),
            ("NAME", "name"),
            ("Empfänger", "empfanger"),
            ("EMPFA\u{308}NGER", "empfanger"),
            ("Größe", "groesse"),
            ("2019", "field2019"),
            ("name 名", "columns"),
            ("ид", "columns"),
            ("Who", "name"),
            ("Index", "left out"),
            ("team", "team"),
            ("team.slug", "team.slug"),
            ("team_slug", "team.slug"),
            ("teamId", "team"),
            ("home.city", "home.city"),
            ("league_id", "league.leagueId"),
            ("nothing", "columns"),
            ("", "columns"),
            ("id", "id"),
        ] {
            assert_eq!(path(title), expected, "{title}");
        }
    }
}
