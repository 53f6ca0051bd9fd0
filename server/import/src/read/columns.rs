//! Maps columns to fields: by case-insensitive name, by dotted path such as `team.slug`, by `@column`, or by `--columns`.

use super::cell::{CellType, normalize_name};
use super::options::{InputError, ReadOptions};
use vivarium_catalog::Catalog;
use vivarium_catalog::catalog::{Collection, Field, FieldKind};

/// The deepest embedded value that a column can address.
const DEPTH_MAX: usize = 4;

/// A field that columns can fill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Its path within a record.
    pub path: Vec<String>,
    /// How its cells are read.
    pub kind: CellType,
}

/// All fields of a collection that columns can map to.
pub struct Targets {
    collection: String,
    all: Vec<Target>,
    /// Mappings from `--columns`: a title and a field, empty to skip the column.
    explicit: Vec<(String, String)>,
    /// From `@column(name:)`: a title and its field.
    aliases: Vec<(String, String)>,
}

/// The collection that a name means: by its type, by `@table(name:)`, or by its singular or plural in any letter case.
pub fn collection<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c Collection> {
    let all = || catalog.collections.iter();
    let is_table = |one: &&Collection| one.table.as_ref().is_some_and(|table| table.name.as_deref() == Some(name));
    let is_alike =
        |one: &&Collection| [&one.name, &one.plural].iter().any(|own| normalize_name(own) == normalize_name(name));
    let only_alike = || all().find(is_alike).filter(|_| all().filter(is_alike).count() == 1);
    catalog.collection_named(name).or_else(|| all().find(is_table)).or_else(only_alike)
}

impl Targets {
    /// The targets of a collection.
    pub fn of(catalog: &Catalog, collection: &Collection, options: &ReadOptions) -> Targets {
        let mut all = vec![Target { path: vec!["id".to_owned()], kind: CellType::OwnId }];
        below(catalog, &collection.fields, &mut Vec::new(), &mut all);
        let explicit = options.columns.iter().filter_map(|explicit| explicit.rsplit_once('='));
        let explicit = explicit.map(|(title, field)| (title.trim().to_owned(), field.trim().to_owned())).collect();
        let written = collection.fields.iter().filter(|field| field.computed.is_none() && !field.is_to_many());
        let alias = |field: &Field| match field.column_names() {
            [title] => Some((title.clone(), field.name.clone())),
            _ => None,
        };
        Targets { collection: collection.name.clone(), all, explicit, aliases: written.filter_map(alias).collect() }
    }

    /// Records a file's titles. If the file names a field directly, as an export does, that field's `@column` is
    /// ignored: `id` beside `userId` is the record's own id.
    pub fn note<'t>(&mut self, titles: impl Iterator<Item = &'t str>) {
        for title in titles {
            self.aliases.retain(|(column, field)| field != title.trim() || column == field);
        }
    }

    /// Whether a field has this name in `@column`.
    pub fn has_column(&self, title: &str) -> bool {
        self.aliases.iter().any(|(column, _)| column == title)
    }

    /// The explicit mapping of the `nth` column with this title, from 1; `Some(None)` if it is skipped.
    pub fn explicit(&self, title: &str, nth: usize) -> Option<Option<&Target>> {
        let name = format!("{}#{nth}", title.trim());
        let (_, field) = self.explicit.iter().find(|(explicit, _)| *explicit == name)?;
        if field.is_empty() { Some(None) } else { self.find(field).ok() }
    }

    /// The field of a column; `None` for a skipped column.
    ///
    /// # Errors
    /// When the column matches no field.
    pub fn find(&self, title: &str) -> Result<Option<&Target>, InputError> {
        let title = title.trim();
        let wanted = normalize_name(title);
        let name = match self.explicit.iter().find(|(explicit, _)| {
            // `note#2` is a second column, and not `note2`.
            explicit == title || (!wanted.is_empty() && !explicit.contains('#') && normalize_name(explicit) == wanted)
        }) {
            Some((_, field)) if field.is_empty() => return Ok(None),
            Some((_, field)) => field,
            None => title,
        };
        let is_field = name != title && self.names().any(|field| field == name);
        let name = self.aliases.iter().find(|(column, _)| column == name && !is_field).map_or(name, |(_, field)| field);
        if let Some(exact) = self.all.iter().find(|target| target.path.join(".") == name) {
            return Ok(Some(exact));
        }
        let wanted = normalize_name(name);
        let mut alike =
            self.all.iter().filter(|target| normalize_name(&target.path.concat()) == wanted && !wanted.is_empty());
        match (alike.next(), alike.next()) {
            (Some(one), None) => Ok(Some(self.by_key(one, &wanted))),
            (Some(one), Some(other)) => {
                let (one, other) = (one.path.join("."), other.path.join("."));
                let reason =
                    format!("The column \"{title}\" can be {one} or {other}: pass --columns \"{title}={one}\".");
                Err(InputError::ambiguous("columns", reason))
            }
            _ => {
                let which = if title.is_empty() {
                    "A column without a name".to_owned()
                } else {
                    format!("The column \"{title}\"")
                };
                let reason = format!(
                    "{which} is not a field of {}, which has {}. Skip it with --columns \"{title}=\", or map it to \
                     a field, as in --columns \"{title}={}\".",
                    self.collection,
                    self.names().collect::<Vec<_>>().join(", "),
                    self.names().next().unwrap_or("name")
                );
                Err(InputError::ambiguous("columns", reason))
            }
        }
    }

    /// Maps a foreign-key column such as `album_id` to the album's `albumId`, or else to its natural key.
    fn by_key<'t>(&'t self, target: &'t Target, wanted: &str) -> &'t Target {
        let [relation @ .., id] = target.path.as_slice() else { return target };
        if relation.is_empty() || id != "id" {
            return target;
        }
        let is_key = |other: &&Target| match other.path.as_slice() {
            [before @ .., key] => before == relation && normalize_name(key) == wanted,
            [] => false,
        };
        let named = self.all.iter().find(is_key);
        named.or_else(|| self.all.iter().find(|other| other.path == relation)).unwrap_or(target)
    }

    /// How many of these titles match a field or an explicit mapping.
    pub fn known<'t>(&self, titles: impl Iterator<Item = &'t str>) -> usize {
        titles.filter(|title| !title.trim().is_empty() && self.find(title).is_ok()).count()
    }

    /// Field names to suggest.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let plain = self.all.iter().filter(|target| target.path.len() == 1 && target.path[0] != "id");
        plain.map(|target| target.path[0].as_str())
    }
}

fn below(catalog: &Catalog, fields: &[Field], path: &mut Vec<String>, all: &mut Vec<Target>) {
    for field in fields.iter().filter(|field| field.computed.is_none()) {
        path.push(field.name.clone());
        all.push(Target { path: path.clone(), kind: CellType::of(catalog, field) });
        match field.kind {
            FieldKind::Embedded(id) if field.list.is_none() && path.len() < DEPTH_MAX => {
                if let Some(embedded) = catalog.embedded(id) {
                    below(catalog, &embedded.fields, path, all);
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
            r#"type Person @collection { id: ID! sampleNumber: Int name: String! team: Team @relation(inverse: "people") home: Place league: Team @relation }
               type Team @collection { id: ID! slug: String! @unique leagueId: Int @unique people: [Person!]! @relation(inverse: "team") }
               type Place { city: String }"#,
            None,
        )
        .unwrap();
        let options = ReadOptions { columns: vec!["Who=name".into(), "Index=".into()], ..ReadOptions::default() };
        let targets = Targets::of(&catalog, catalog.collection_named("Person").unwrap(), &options);
        let path = |title: &str| match targets.find(title) {
            Ok(found) => found.map_or("left out".to_owned(), |target| target.path.join(".")),
            Err(input_error) => input_error.option.unwrap().to_owned(),
        };
        for (title, expected) in [
            ("Sample Number", "sampleNumber"),
            ("NAME", "name"),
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
