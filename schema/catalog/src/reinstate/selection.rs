//! What comes back for the names that an admin gives: these, and all that they cannot be declared without.

use super::{FieldKey, Object, counterpart_of, field_of};
use crate::catalog::{Catalog, Field, FieldKind, Owner, TypeId};
use crate::did_you_mean;
use serde::{Deserialize, Serialize};
use vivarium_storage::{CollectionId, FieldId};

/// Parts of an earlier catalog, by its IDs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Selection {
    /// The collections whose missing records come back.
    pub collections: Vec<CollectionId>,
    /// Those of them that today's schema lacks.
    pub dropped_collections: Vec<CollectionId>,
    /// The fields, of types that still exist, whose missing values come back.
    pub fields: Vec<FieldKey>,
    /// Those of them that today's schema lacks.
    pub dropped_fields: Vec<FieldKey>,
    /// The embedded types and enums that all these need, and that today's schema lacks.
    pub dropped_types: Vec<TypeId>,
    /// Both sides of the references to dropped collections that have become plain values. They stay away.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub converted: Vec<FieldKey>,
}

impl Selection {
    /// Resolves names of the earlier catalog, such as `Tag` and `Post.title`. `converted` has the fields whose values
    /// a conversion of keys has kept since.
    ///
    /// # Errors
    /// A message that says why they cannot come back.
    pub fn of(names: &[String], then: &Catalog, today: &Catalog, converted: &[FieldKey]) -> Result<Selection, String> {
        let mut selector = Selector { then, today, selection: Selection::default() };
        let (fields, collections): (Vec<&String>, Vec<&String>) = names.iter().partition(|name| name.contains('.'));
        for name in collections {
            selector.choose_collection(name)?;
        }
        for name in fields {
            selector.choose_field(name)?;
        }
        let dropped = selector.selection.dropped_collections.clone();
        for key in converted {
            let relation = field_of(then, *key).and_then(|(_, field)| field.relation());
            let Some((target, inverse)) = relation.filter(|(target, _)| dropped.contains(target)) else { continue };
            if Object::of(today, key.0).is_some() && !selector.selection.fields.contains(key) {
                selector.selection.converted.push(*key);
                selector.selection.converted.extend(inverse.map(|id| (Owner::Collection(target), id)));
            }
        }
        for object in Object::all(then) {
            let is_dropped = matches!(object.owner, Owner::Collection(id) if dropped.contains(&id));
            let exists = Object::of(today, object.owner).is_some();
            for field in object.fields {
                if selector.selection.converted.contains(&(object.owner, field.id)) {
                    continue;
                }
                if is_dropped {
                    selector.require_type(object, field)?;
                } else if exists && field.relation().is_some_and(|(target, _)| dropped.contains(&target)) {
                    // Its values have stayed, and writes have not checked them since.
                    if field.is_by_value() {
                        selector.selection.converted.push((object.owner, field.id));
                    } else {
                        selector.add_field(object, field)?;
                    }
                }
            }
        }
        Ok(selector.selection)
    }

    /// Whether the schema has to change.
    pub fn has_declarations(&self) -> bool {
        !self.dropped_collections.is_empty() || !self.dropped_fields.is_empty()
    }

    /// Whether a field is declared again, alone or with its collection.
    pub fn declares(&self, key: FieldKey) -> bool {
        self.dropped_fields.contains(&key)
            || matches!(key.0, Owner::Collection(id) if self.dropped_collections.contains(&id))
                && !self.converted.contains(&key)
    }

    /// The fields that are declared again and that a record must have. Computed ones come last.
    pub fn required_fields(&self, then: &Catalog) -> Vec<FieldKey> {
        let mut fields = self.dropped_fields.clone();
        fields.retain(|key| field_of(then, *key).is_some_and(|(_, field)| field.required && !field.is_to_many()));
        fields.sort_by_key(|key| field_of(then, *key).is_some_and(|(_, field)| field.computed.is_some()));
        fields
    }

    /// The collections and fields that are declared again, by their names in `today`.
    pub fn declared_names(&self, then: &Catalog, today: &Catalog) -> Vec<String> {
        let collections = self.dropped_collections.iter().filter_map(|id| today.collection(*id));
        let fields = self.dropped_fields.iter().filter_map(|key| counterpart_of(then, *key, today));
        collections
            .map(|each| each.name.clone())
            .chain(fields.map(|(object, field)| object.coordinate(field)))
            .collect()
    }

    /// The paths from a collection's documents to the chosen fields, in the IDs of `today`.
    pub fn paths(&self, collection: CollectionId, then: &Catalog, today: &Catalog) -> Vec<Vec<FieldId>> {
        let chosen = self.fields.iter().filter_map(|key| counterpart_of(then, *key, today));
        let chosen = chosen.filter(|(_, field)| field.is_stored() && field.computed.is_none());
        let chosen: Vec<FieldKey> = chosen.map(|(object, field)| (object.owner, field.id)).collect();
        let (mut paths, mut ahead) = (Vec::new(), vec![(Owner::Collection(collection), Vec::new())]);
        while let Some((owner, above)) = ahead.pop() {
            for field in Object::of(today, owner).into_iter().flat_map(|object| object.fields) {
                let path = [above.as_slice(), &[field.id]].concat();
                if chosen.contains(&(owner, field.id)) {
                    paths.push(path);
                } else if let FieldKind::Embedded(id) = field.kind {
                    ahead.push((Owner::Embedded(id), path));
                }
            }
        }
        paths
    }

    /// The fields of the chosen records that have no place in `today`.
    pub fn omitted_fields(&self, then: &Catalog, today: &Catalog) -> Vec<String> {
        let (mut omitted, mut ahead) = (Vec::new(), Vec::new());
        for owner in self.collections.iter().map(|id| Owner::Collection(*id)) {
            ahead.extend(Object::of(then, owner).zip(Object::of(today, owner)));
        }
        while let Some((old, new)) = ahead.pop() {
            for field in old.fields.iter().filter(|field| field.computed.is_none()) {
                if self.converted.contains(&(old.owner, field.id)) {
                    continue;
                }
                match (field.kind, old.counterpart(field, new).map(|new| new.kind)) {
                    // The other side stores these.
                    (
                        FieldKind::OneToOne { target, field: stored, .. }
                        | FieldKind::OneToMany { target, field: stored, .. },
                        _,
                    ) => {
                        let is_gone = counterpart_of(then, (Owner::Collection(target), stored), today).is_none();
                        omitted.extend(is_gone.then(|| old.coordinate(field)));
                    }
                    (_, None) => omitted.push(old.coordinate(field)),
                    (FieldKind::Embedded(old), Some(FieldKind::Embedded(new))) => ahead
                        .extend(Object::of(then, Owner::Embedded(old)).zip(Object::of(today, Owner::Embedded(new)))),
                    _ => {}
                }
            }
        }
        omitted.sort_unstable();
        omitted.dedup();
        omitted
    }

    /// The types that are declared again, as they were. The compiler takes their IDs from here.
    pub fn dropped_from(&self, then: &Catalog) -> Catalog {
        let mut catalog = then.clone();
        catalog.collections.retain(|each| self.dropped_collections.contains(&each.id));
        for collection in &mut catalog.collections {
            let owner = Owner::Collection(collection.id);
            collection.fields.retain(|field| !self.converted.contains(&(owner, field.id)));
        }
        catalog.embedded.retain(|each| self.dropped_types.contains(&each.id));
        catalog.enums.retain(|each| self.dropped_types.contains(&each.id));
        let Catalog { collections, embedded, enums, .. } = catalog;
        Catalog { collections, embedded, enums, ..Catalog::default() }
    }
}

struct Selector<'c> {
    then: &'c Catalog,
    today: &'c Catalog,
    selection: Selection,
}

impl<'c> Selector<'c> {
    fn choose_collection(&mut self, name: &str) -> Result<(), String> {
        let Some(collection) = self.then.collection_named(name) else {
            let hint = did_you_mean(name, self.then.collections.iter().map(|each| each.name.as_str()));
            return Err(format!("There was no collection {name} at that time.{hint}"));
        };
        if self.selection.collections.contains(&collection.id) {
            return Ok(());
        }
        self.selection.collections.push(collection.id);
        if self.today.collection(collection.id).is_some() {
            return Ok(());
        }
        if Object::all(self.today).iter().any(|each| each.name == name) {
            return Err(taken(name));
        }
        self.selection.dropped_collections.push(collection.id);
        Ok(())
    }

    fn choose_field(&mut self, coordinate: &str) -> Result<(), String> {
        let (type_name, name) = coordinate.split_once('.').unwrap_or_default();
        let object = Object::all(self.then).into_iter().find(|each| each.name == type_name);
        let found = object.and_then(|object| Some((object, object.fields.iter().find(|field| field.name == name)?)));
        let (object, field) = found.ok_or_else(|| format!("There was no field {coordinate} at that time."))?;
        if self.selection.declares((object.owner, field.id)) {
            return Ok(());
        }
        if Object::of(self.today, object.owner).is_none() {
            return Err(format!("{type_name} was dropped too: bring it back before {coordinate}."));
        }
        self.add_field(object, field)
    }

    /// Adds a field of a type that still exists.
    fn add_field(&mut self, object: Object<'c>, field: &'c Field) -> Result<(), String> {
        let key = (object.owner, field.id);
        let Some(today) = Object::of(self.today, object.owner) else { return Ok(()) };
        if field.is_by_value() {
            let coordinate = object.coordinate(field);
            return Err(format!("{coordinate} is a foreign key by value, and has no data: add the foreign key again."));
        }
        if self.selection.fields.contains(&key) {
            return Ok(());
        }
        self.selection.fields.push(key);
        if object.counterpart(field, today).is_none() {
            if today.fields.iter().any(|each| each.name == field.name) {
                return Err(taken(&today.coordinate(field)));
            }
            self.selection.dropped_fields.push(key);
        }
        self.require_type(object, field)
    }

    /// Adds what a field needs: its type, and the other side of its relation.
    fn require_type(&mut self, object: Object<'c>, field: &'c Field) -> Result<(), String> {
        let (then, today) = (self.then, self.today);
        if let Some((target, inverse)) = field.relation() {
            let Some(now) = today.collection(target) else {
                if self.selection.dropped_collections.contains(&target) {
                    return Ok(());
                }
                let (coordinate, target) =
                    (object.coordinate(field), then.collection(target).map_or("", |each| &each.name));
                return Err(format!(
                    "{coordinate} refers to {target}, which was dropped too: name it as well, or bring it back first."
                ));
            };
            let inverse = inverse.filter(|id| now.field(*id).is_none() || !field.is_stored());
            let inverse = inverse.and_then(|id| field_of(then, (Owner::Collection(target), id)));
            return match inverse {
                // A side that is declared again only shows what the surviving side has today.
                Some((_, other))
                    if now.field(other.id).is_some() && self.selection.declares((object.owner, field.id)) =>
                {
                    Ok(())
                }
                Some((owner, other)) => self.add_field(owner, other),
                None => Ok(()),
            };
        }
        let (FieldKind::Embedded(id) | FieldKind::Enum(id)) = field.kind else { return Ok(()) };
        let embedded = Object::of(then, Owner::Embedded(id));
        let name = embedded.map(|each| each.name).or(then.enum_type(id).map(|each| each.name.as_str()));
        let is_today = |each: TypeId, own: &str| each == id || Some(own) == name;
        let exists = today.embedded.iter().any(|each| is_today(each.id, &each.name))
            || today.enums.iter().any(|each| is_today(each.id, &each.name));
        // A field that is declared today has a type, whichever it is.
        let is_needed = self.selection.declares((object.owner, field.id))
            || matches!(object.owner, Owner::Embedded(outer) if self.selection.dropped_types.contains(&outer));
        if exists || !is_needed || field.is_file() || self.selection.dropped_types.contains(&id) {
            return Ok(());
        }
        self.selection.dropped_types.push(id);
        if let Some(embedded) = embedded {
            for member in embedded.fields {
                self.require_type(embedded, member)?;
            }
        }
        Ok(())
    }
}

fn taken(name: &str) -> String {
    format!("{name} was declared again, and is another one now. Remove it, or give it another name with @rename.")
}
