//! What changes between two catalogs, in sentences, each with what it costs and what it does to the data.

use super::Safety;
use super::effect::{Difference, Effect};
use super::related::{Related, is_one_to_one};
use super::successor;
use crate::api;
use crate::catalog::{
    self, Catalog, Check, Collection, Embedded, EnumType, Field, FieldKind, Index, OnDelete, SharedField,
};
use vivarium_storage::CollectionId;

/// All differences: types that go, then types in order of their numbers. Empty when the text is the same.
pub(super) fn between(previous: &Catalog, next: &Catalog) -> Vec<Difference> {
    if previous.sdl == next.sdl && previous.version == next.version {
        return Vec::new();
    }
    let mut differ = Differ { previous, next, differences: Vec::new() };
    differ.collections();
    differ.embedded();
    differ.enums();
    differ.abstract_types();
    if differ.differences.is_empty() {
        let same = previous.collections == next.collections
            && previous.embedded == next.embedded
            && previous.enums == next.enums
            && previous.abstract_types == next.abstract_types;
        let what = if same {
            "The text changes, its meaning does not."
        } else {
            "Descriptions or the order of declarations change."
        };
        differ.add("schema", Safety::Safe, what);
    }
    if next.collections.is_empty() {
        // A first schema often looks like this: plain GraphQL, which stores nothing here.
        let name = next.embedded.first().map_or("Todo", |embedded| &embedded.name);
        let what =
            format!("No type is a collection, so no record can be stored. Write: type {name} @collection {{ ... }}");
        differ.add("schema", Safety::Safe, what);
    }
    let known = api::warnings(previous);
    for warning in api::warnings(next).into_iter().filter(|warning| !known.contains(warning)) {
        differ.add("schema", Safety::Safe, warning);
    }
    differ.differences
}

struct Differ<'a> {
    previous: &'a Catalog,
    next: &'a Catalog,
    differences: Vec<Difference>,
}

/// A type with fields, of either catalog.
#[derive(Clone, Copy)]
struct Owner<'a> {
    name: &'a str,
    /// Whose records have the fields; `None` for an embedded type.
    records: Option<CollectionId>,
    fields: &'a [Field],
    checks: &'a [Check],
}

impl<'a> Owner<'a> {
    fn of(embedded: &'a Embedded) -> Owner<'a> {
        Owner { name: &embedded.name, records: None, fields: &embedded.fields, checks: &embedded.checks }
    }
}

impl Differ<'_> {
    /// A difference that leaves the data as it is.
    fn add(&mut self, coordinate: impl Into<String>, safety: Safety, what: impl Into<String>) {
        self.add_with(coordinate, safety, what, Effect::None);
    }

    fn add_with(&mut self, at: impl Into<String>, safety: Safety, what: impl Into<String>, effect: Effect) {
        let (coordinate, what) = (at.into(), what.into());
        let (successor, opposite) = (None, None);
        self.differences.push(Difference { coordinate, safety, what, effect, successor, opposite });
    }

    /// Something goes. What came in its place may be the same under another name.
    fn remove(&mut self, at: impl Into<String>, what: impl Into<String>, effect: Effect, successor: Option<String>) {
        self.add_with(at, Safety::Breaking, what, effect);
        let removed = self.differences.last_mut().expect("it was just added");
        removed.successor = successor;
    }

    fn collections(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let mut heirs = successor::collections(previous, next);
        for known in previous.collections.iter().filter(|known| next.collection(known.id).is_none()) {
            self.remove(&known.name, "", Effect::DeletesRecords(known.id), heirs.remove(&known.name));
        }
        for collection in &next.collections {
            match previous.collection(collection.id) {
                None => self.add(&collection.name, Safety::Safe, "Adds the collection."),
                Some(known) => self.collection(known, collection),
            }
        }
    }

    fn collection(&mut self, known: &Collection, collection: &Collection) {
        let name = &collection.name;
        self.renamed(&known.name, name, "Its records stay; every operation that names the type has to change.");
        if (&known.singular, &known.plural) != (&collection.singular, &collection.plural) {
            let text = format!(
                "Renames the root fields {} and {} to {} and {}.",
                known.singular, known.plural, collection.singular, collection.plural
            );
            self.add(name, Safety::Breaking, text);
        }
        self.operations(known, collection);
        let records = Some(known.id);
        let before = Owner { name: &known.name, records, fields: &known.fields, checks: &known.checks };
        let after = Owner { name, records, fields: &collection.fields, checks: &collection.checks };
        self.fields(before, after);
        self.indexes(known, collection);
        self.checks(before, after);
    }

    fn operations(&mut self, known: &Collection, collection: &Collection) {
        let named = |each: &Collection| {
            let operations = each.operations;
            [
                ("GET", operations.get),
                ("LIST", operations.list),
                ("AGGREGATE", operations.aggregate),
                ("CREATE", operations.create),
                ("UPDATE", operations.update),
                ("UPSERT", operations.upsert),
                ("DELETE", operations.delete),
                ("SUBSCRIBE", operations.subscribe),
            ]
        };
        for ((operation, before), (_, after)) in named(known).into_iter().zip(named(collection)) {
            match (before, after) {
                (true, false) => {
                    self.add(&collection.name, Safety::Breaking, format!("Removes the operation {operation}."));
                }
                (false, true) => self.add(&collection.name, Safety::Safe, format!("Adds the operation {operation}.")),
                _ => {}
            }
        }
    }

    fn embedded(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let mut heirs = successor::embedded(previous, next);
        for known in previous.embedded.iter().filter(|known| next.embedded(known.id).is_none()) {
            self.remove(&known.name, "Removes the type.", Effect::None, heirs.remove(&known.name));
        }
        for embedded in &next.embedded {
            let Some(known) = previous.embedded(embedded.id) else {
                self.add(&embedded.name, Safety::Safe, "Adds the type.");
                continue;
            };
            self.renamed(
                &known.name,
                &embedded.name,
                "Values stay; every operation that names the type has to change.",
            );
            self.fields(Owner::of(known), Owner::of(embedded));
            self.checks(Owner::of(known), Owner::of(embedded));
        }
    }

    fn enums(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let mut heirs = successor::enums(previous, next);
        for known in previous.enums.iter().filter(|known| next.enum_type(known.id).is_none()) {
            self.remove(&known.name, "Removes the enum.", Effect::None, heirs.remove(&known.name));
        }
        for each in &next.enums {
            let Some(known) = previous.enum_type(each.id) else {
                self.add(&each.name, Safety::Safe, "Adds the enum.");
                continue;
            };
            self.renamed(&known.name, &each.name, "Values stay; every operation that names the type has to change.");
            self.values(known, each);
        }
    }

    /// Interfaces and unions, which are known by their names.
    fn abstract_types(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let named = |catalog: &'_ Catalog, name: &str| catalog.abstract_types.iter().position(|each| each.name == name);
        for known in previous.abstract_types.iter().filter(|known| named(next, &known.name).is_none()) {
            self.add(&known.name, Safety::Breaking, "Removes it, and the list of its records. The records stay.");
        }
        for abstract_type in &next.abstract_types {
            let Some(known) = named(previous, &abstract_type.name).map(|at| &previous.abstract_types[at]) else {
                self.add(&abstract_type.name, Safety::Safe, "Adds it: its records are listed together.");
                continue;
            };
            if known.plural != abstract_type.plural {
                let text = format!("Renames the root field {} to {}.", known.plural, abstract_type.plural);
                self.add(&abstract_type.name, Safety::Breaking, text);
            }
            for id in abstract_type.members.iter().filter(|id| !known.members.contains(id)) {
                let name = next.collection(*id).map_or("", |member| &member.name);
                self.add(
                    &abstract_type.name,
                    Safety::Safe,
                    format!("{name} belongs to it. Cursors of its lists begin anew."),
                );
            }
            for id in known.members.iter().filter(|id| !abstract_type.members.contains(id)) {
                let name = previous.collection(*id).map_or("", |member| &member.name);
                self.add(&abstract_type.name, Safety::Breaking, format!("{name} no longer belongs to it."));
            }
            let has = |fields: &[SharedField], name: &str| fields.iter().any(|field| field.name == name);
            for field in abstract_type.fields.iter().filter(|field| !has(&known.fields, &field.name)) {
                self.add(format!("{}.{}", abstract_type.name, field.name), Safety::Safe, "Adds the field.");
            }
            for field in known.fields.iter().filter(|field| !has(&abstract_type.fields, &field.name)) {
                self.add(format!("{}.{}", abstract_type.name, field.name), Safety::Breaking, "Removes the field.");
            }
        }
    }

    fn values(&mut self, known: &EnumType, each: &EnumType) {
        let mut heirs = successor::values(known, each);
        for old in known.values.iter().filter(|old| each.value(old.number).is_none()) {
            let text = "Removes the value; refused if a record holds it.";
            self.remove(format!("{}.{}", each.name, old.name), text, Effect::None, heirs.remove(&old.name));
        }
        for value in &each.values {
            let coordinate = format!("{}.{}", each.name, value.name);
            match known.value(value.number) {
                None => self.add(coordinate, Safety::Safe, "Adds the value."),
                Some(old) if old.name != value.name => {
                    let text = format!("Renames {} to {}. Records that hold it keep it.", old.name, value.name);
                    self.add(coordinate, Safety::Breaking, text);
                }
                Some(_) => {}
            }
        }
    }

    fn renamed(&mut self, before: &str, after: &str, what: &str) {
        if before != after {
            self.add(after, Safety::Breaking, format!("Renames {before} to {after}. {what}"));
        }
    }

    fn fields(&mut self, before: Owner<'_>, after: Owner<'_>) {
        let fields = ((self.previous, before.fields), (self.next, after.fields));
        let mut heirs = successor::fields(self.stored(before), fields);
        for old in before.fields {
            let kept = after.fields.iter().any(|field| field.id == old.id);
            let replaced = after.fields.iter().any(|field| {
                field.name == old.name || self.converted(before, field).is_some_and(|from| from.id == old.id)
            });
            if !kept && !replaced {
                let (what, effect) = match before.records {
                    _ if self.related().stays(old) => ("Removes the field. What is related stays so.", Effect::None),
                    Some(id) if old.is_stored() => ("", Effect::DeletesValues(id, old.id)),
                    None if old.is_stored() => ("Deletes the field and its values.", Effect::None),
                    _ => ("Removes the field.", self.related().unlinks(old)),
                };
                let opposite =
                    before.records.filter(|_| effect != Effect::None).and_then(|id| self.related().opposite(id, old));
                self.remove(format!("{}.{}", after.name, old.name), what, effect, heirs.remove(&old.name));
                let removed = self.differences.last_mut().expect("it was just added");
                removed.opposite = opposite.filter(|_| removed.successor.is_none());
            }
        }
        for field in after.fields {
            let coordinate = format!("{}.{}", after.name, field.name);
            if let Some(old) = before.fields.iter().find(|old| old.id == field.id) {
                self.field(&coordinate, old, field);
                if let Some(owner) = before.records {
                    self.relation(&coordinate, owner, old, field);
                }
            } else if field.computed.is_some()
                && before.fields.iter().any(|old| old.name == field.name && old.computed.is_some())
            {
                let what = "Computes the field anew.";
                self.add_with(coordinate, Safety::NeedsBackfill, what, reads(before));
            } else if let Some(old) = self.converted(before, field).filter(|old| old.computed.is_some()) {
                self.uncomputed(&coordinate, before, old, field);
            } else if let Some(old) = self.converted(before, field) {
                let (from, to) = (written(self.previous, old), written(self.next, field));
                let renamed =
                    if old.name == field.name { String::new() } else { format!(" and the name from {}", old.name) };
                let missing = missing(old, field);
                let what = format!("Changes the type from {from} to {to}{renamed}.{missing}");
                let effect = match self.stored(before) {
                    Some(catalog::Owner::Collection(id)) => Effect::ConvertsValues(id, old.id),
                    Some(catalog::Owner::Embedded(id)) => Effect::ConvertsWithin(id, old.id),
                    None => Effect::None,
                };
                self.add_with(&coordinate, Safety::Breaking, what, effect);
                self.defaults(&coordinate, old, field);
                self.behaviour(&coordinate, old, field);
            } else if let Some(old) = before.fields.iter().find(|old| old.name == field.name) {
                let target = |field: &Field| field.relation().map(|(target, _)| target);
                match before.records {
                    Some(owner) if target(field).is_some() && target(field) == target(old) => {
                        self.reshaped(&coordinate, owner, old, field);
                    }
                    _ => self.replaced(&coordinate, before, old, field),
                }
            } else {
                let made = before.records.and_then(|owner| self.related().made(owner, field));
                let (safety, text) = made.unwrap_or_else(|| {
                    let (safety, text) = added(field);
                    (safety, text.to_owned())
                });
                let effect = if safety == Safety::NeedsBackfill { reads(before) } else { Effect::None };
                self.add_with(coordinate, safety, text, effect);
            }
        }
    }

    /// A field that was computed, and keeps the values that it has now.
    fn uncomputed(&mut self, coordinate: &str, before: Owner<'_>, old: &Field, field: &Field) {
        let (from, to) = (written(self.previous, old), written(self.next, field));
        let mut what = "No longer computes the field: records keep the values that they have now.".to_owned();
        let mut safety = Safety::NeedsBackfill;
        let mut effect = reads(before);
        if old.name != field.name {
            what = format!("Renames {} to {}. {what}", old.name, field.name);
            safety = Safety::Breaking;
        }
        if from != to {
            what = format!("Changes the type from {from} to {to}.{} {what}", missing(old, field));
            safety = Safety::Breaking;
            effect = before.records.map_or(Effect::None, |id| Effect::ConvertsValues(id, old.id));
        }
        if field.required && !fills(field) {
            what += " Creates have to give it.";
            safety = Safety::Breaking;
        }
        self.add_with(coordinate, safety, what, effect);
    }

    /// A field under the name of another one, which has nothing of it.
    fn replaced(&mut self, coordinate: &str, before: Owner<'_>, old: &Field, field: &Field) {
        let (from, to) = (written(self.previous, old), written(self.next, field));
        let typed = if from == to { String::new() } else { format!("Changes the type from {from} to {to}.") };
        let unlinked = old.relation().is_some() && !old.is_stored() && !self.related().stays(old);
        let more = match field.computed {
            Some(_) => "Computes the field from now on; clients can no longer write it.",
            None if unlinked && self.related().unlinks(old) == Effect::None => "What was related is so no longer.",
            None => "",
        };
        let what = [typed.as_str(), more].join(" ").trim().to_owned();
        let effect = match before.records {
            Some(id) if field.computed.is_some() => Effect::ReplacesValues(id, old.id),
            Some(id) if old.is_stored() => Effect::EmptiesValues(id, old.id),
            _ if self.related().stays(old) => Effect::None,
            _ => self.related().unlinks(old),
        };
        self.add_with(coordinate, Safety::Breaking, what, effect);
    }

    /// A relation of another shape, which leads to the same collection.
    fn reshaped(&mut self, coordinate: &str, owner: CollectionId, old: &Field, field: &Field) {
        let (from, to) = (written(self.previous, old), written(self.next, field));
        let (safety, typed) = if from == to {
            (Safety::NeedsBackfill, String::new())
        } else {
            (Safety::Breaking, format!("Changes the type from {from} to {to}. "))
        };
        let refused = if self.related().goes_on(old) { "; refused if it does not fit" } else { "" };
        if let Some((least, what, effect)) = self.related().regrouped(owner, old, field) {
            self.add_with(coordinate, safety.max(least), format!("{typed}{what}"), effect);
        } else if from == to {
            let what = format!("Keeps the relation in another place. What is related stays so{refused}.");
            self.add(coordinate, safety, what);
        } else {
            self.add(coordinate, safety, format!("{typed}What is related stays so{refused}."));
        }
    }

    /// A type of the previous catalog, by its number.
    fn stored(&self, before: Owner<'_>) -> Option<catalog::Owner> {
        let embedded = || self.previous.embedded.iter().find(|each| each.name == before.name);
        before.records.map(catalog::Owner::Collection).or_else(|| Some(catalog::Owner::Embedded(embedded()?.id)))
    }

    /// The field whose values a new one gets in another form.
    fn converted<'o>(&self, before: Owner<'o>, field: &Field) -> Option<&'o Field> {
        let from = self.next.converted_from(self.stored(before)?, field.id)?;
        before.fields.iter().find(|old| old.id == from)
    }

    fn related(&self) -> Related<'_> {
        Related { previous: self.previous, next: self.next }
    }

    /// A field that keeps its values.
    fn field(&mut self, coordinate: &str, old: &Field, field: &Field) {
        if old.name != field.name {
            let text = format!(
                "Renames {} to {}. Its values stay; operations that name it have to change.",
                old.name, field.name
            );
            self.add(coordinate, Safety::Breaking, text);
        }
        let (before, after) = (written(self.previous, old), written(self.next, field));
        if before != after && !self.only_renamed(old, field) {
            self.typed(coordinate, old, field, &before, &after);
        }
        self.defaults(coordinate, old, field);
        self.behaviour(coordinate, old, field);
    }

    fn defaults(&mut self, coordinate: &str, old: &Field, field: &Field) {
        if old.default != field.default {
            let text = "Changes the default of new records.";
            let required = field.required && field.default.is_none();
            let safety = if required && old.required { Safety::Breaking } else { Safety::Safe };
            self.add(
                coordinate,
                safety,
                if safety == Safety::Breaking { "Removes the default: creates have to give a value." } else { text },
            );
        }
    }

    /// True where the type reads differently only because the type it names has another name.
    fn only_renamed(&self, old: &Field, field: &Field) -> bool {
        let shape = |field: &Field| (field.required, field.list.map(|list| list.element_required), field.is_to_many());
        let same_type = match (old.kind, field.kind) {
            (FieldKind::Scalar(old), FieldKind::Scalar(new)) => old == new,
            _ => true,
        };
        same_type && shape(old) == shape(field)
    }

    fn typed(&mut self, coordinate: &str, old: &Field, field: &Field, before: &str, after: &str) {
        let only_required = !old.required && field.required && format!("{before}!") == *after;
        let safety = if only_required && fills(field) { Safety::NeedsBackfill } else { Safety::Breaking };
        let what = match missing(old, field) {
            what if !what.is_empty() => what,
            _ if old.required && !field.required && format!("{after}!") == *before => {
                " Clients have to expect null.".to_owned()
            }
            _ => " Values stay as they are.".to_owned(),
        };
        self.add(coordinate, safety, format!("Changes the type from {before} to {after}.{what}"));
    }

    fn behaviour(&mut self, coordinate: &str, old: &Field, field: &Field) {
        let switches = [
            ("@hidden", old.hidden, field.hidden, Safety::Breaking),
            ("@readOnly", old.read_only, field.read_only, Safety::Breaking),
            ("@updatedAt", old.updated_at, field.updated_at, Safety::Breaking),
        ];
        for (directive, before, after, cost) in switches {
            match (before, after) {
                (false, true) => self.add(
                    coordinate,
                    cost,
                    format!("Adds {directive}: clients can no longer use the field as before."),
                ),
                (true, false) => self.add(coordinate, Safety::Safe, format!("Removes {directive}.")),
                _ => {}
            }
        }
        match (old.auto_increment, field.auto_increment) {
            (None, Some(_)) => {
                let text = "Adds @autoIncrement: numbers go on behind the greatest that is there.";
                let nulls = if field.required { "" } else { " Records without a number stay null." };
                self.add(coordinate, Safety::NeedsBackfill, format!("{text}{nulls}"));
            }
            (Some(_), None) if field.required && field.default.is_none() => {
                self.add(coordinate, Safety::Breaking, "Removes @autoIncrement: creates have to give a number.");
            }
            (before, after) if before != after => {
                self.add(coordinate, Safety::Safe, "Changes @autoIncrement for new records.")
            }
            _ => {}
        }
        if old.precision != field.precision {
            let narrower = field.precision.is_some_and(|new| {
                old.precision.is_none_or(|old| new.scale < old.scale || new.digits - new.scale < old.digits - old.scale)
            });
            let scale = |field: &Field| field.precision.map(|precision| precision.scale);
            let (safety, text) = if narrower {
                (Safety::NeedsBackfill, "Narrows the precision; refused if a value does not fit.")
            } else if field.precision.is_some() && scale(old) != scale(field) {
                (Safety::NeedsBackfill, "Widens the precision, and writes more digits after the point.")
            } else {
                (Safety::Safe, "Widens the precision.")
            };
            self.add(coordinate, safety, text);
        }
    }

    fn relation(&mut self, coordinate: &str, owner: CollectionId, old: &Field, field: &Field) {
        let rule = |field: &Field| match field.kind {
            FieldKind::ToOne { on_delete, .. } | FieldKind::ManyToMany { on_delete, .. } => Some(on_delete),
            _ => None,
        };
        if let (Some(before), Some(after)) = (rule(old), rule(field))
            && before != after
        {
            let text = format!("Changes onDelete from {} to {}.", rule_name(before), rule_name(after));
            self.add(coordinate, Safety::Safe, text);
        }
        if let (FieldKind::ToOne { index: Some(before), .. }, FieldKind::ToOne { index: Some(after), .. }) =
            (old.kind, field.kind)
            && before != after
        {
            let text = if is_one_to_one(self.next, field) {
                "Makes the relation one to one, and builds its index again; refused if two records refer to the same one."
            } else {
                "Lets several records refer to the same one, and builds the index of the relation again."
            };
            self.add(coordinate, Safety::NeedsBackfill, text);
        }
        if let Some((safety, what, effect)) = self.related().regrouped(owner, old, field) {
            self.add_with(coordinate, safety, what, effect);
        } else if let (FieldKind::ManyToMany { links: before, .. }, FieldKind::ManyToMany { links: after, .. }) =
            (old.kind, field.kind)
            && before != after
        {
            let text = "Gives the field links of its own. What is related stays so.";
            self.add(coordinate, Safety::NeedsBackfill, text);
        }
    }

    fn indexes(&mut self, known: &Collection, collection: &Collection) {
        let declared = |each: &&Index| !each.relation;
        // An index over a field that is converted is another one, and nobody sees the difference.
        let same = |one: &Index, other: &Index| one.name == other.name && one.unique == other.unique && !one.relation;
        let stays = |old: &Index| collection.indexes.iter().any(|index| index.id == old.id || same(index, old));
        for old in known.indexes.iter().filter(declared).filter(|old| !stays(old)) {
            let (safety, text) = if old.unique {
                (
                    Safety::Breaking,
                    format!("Removes the unique key {}: records can no longer be named by it.", old.name),
                )
            } else {
                (Safety::Safe, format!("Removes the index {}: queries that it served read more records.", old.name))
            };
            self.add(&collection.name, safety, text);
        }
        let reads = Effect::ReadsRecords(known.id);
        for index in collection.indexes.iter().filter(declared) {
            match known.index(index.id) {
                None if index.unique => {
                    let text = format!("Builds the unique key {}; refused if two records have the same.", index.name);
                    self.add_with(&collection.name, Safety::NeedsBackfill, text, reads);
                }
                None => {
                    let text = format!("Builds the index {}.", index.name);
                    self.add_with(&collection.name, Safety::NeedsBackfill, text, reads);
                }
                Some(old) if old.name != index.name => {
                    let text = format!("Renames the index {} to {}.", old.name, index.name);
                    self.add(&collection.name, Safety::Safe, text);
                }
                Some(_) => {}
            }
        }
    }

    fn checks(&mut self, before: Owner<'_>, after: Owner<'_>) {
        let coordinate = |owner: Owner<'_>, check: &Check| {
            let field = check.field.and_then(|id| owner.fields.iter().find(|field| field.id == id));
            field.map_or_else(|| owner.name.to_owned(), |field| format!("{}.{}", owner.name, field.name))
        };
        for check in before.checks.iter().filter(|check| !after.checks.contains(check)) {
            self.add(coordinate(before, check), Safety::Safe, "Removes a @check.");
        }
        for check in after.checks.iter().filter(|check| !before.checks.contains(check)) {
            let text = "Adds a @check; refused if a record breaks it.";
            self.add_with(coordinate(after, check), Safety::NeedsBackfill, text, reads(after));
        }
    }
}

/// What a field that was not there before costs.
fn added(field: &Field) -> (Safety, &'static str) {
    match field.kind {
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => {
            (Safety::Safe, "Adds the relation.")
        }
        _ if field.computed.is_some() => {
            (Safety::NeedsBackfill, "Adds the field and computes it for each record; refused where that fails.")
        }
        _ if field.required && fills(field) => {
            (Safety::NeedsBackfill, "Adds the field. Records that are there get the default.")
        }
        _ if field.auto_increment.is_some() && field.required => (
            Safety::Breaking,
            "Adds the field as required, and only new records are numbered: refused if there are records.",
        ),
        _ if field.auto_increment.is_some() => {
            (Safety::Safe, "Adds the field. Only new records are numbered; existing ones stay null.")
        }
        _ if field.required => (
            Safety::Breaking,
            "Adds the field as required, and nothing fills it: refused if there are records, and creates have to give it.",
        ),
        FieldKind::ToOne { .. } => (Safety::NeedsBackfill, "Adds the relation and its index."),
        _ => (Safety::Safe, "Adds the field."),
    }
}

/// What becomes of records that hold nothing where something is required from now on, as sentences with a space before each.
fn missing(old: &Field, field: &Field) -> String {
    let elements = |field: &Field| field.list.is_some_and(|list| list.element_required);
    let value = match field {
        _ if old.required || !field.required => "",
        field if fills(field) => " Records without a value get the default.",
        _ => " Refused if a record has no value.",
    };
    let is_stricter = old.list.is_some() && elements(field) && !elements(old);
    let element = if is_stricter { " Refused if an element is null." } else { "" };
    format!("{value}{element}")
}

/// Each record is read, where the type has any of its own.
fn reads(owner: Owner<'_>) -> Effect {
    owner.records.map_or(Effect::None, Effect::ReadsRecords)
}

/// True where something fills the field of a record that is there.
fn fills(field: &Field) -> bool {
    field.default.is_some() || field.updated_at
}

fn rule_name(rule: OnDelete) -> &'static str {
    match rule {
        OnDelete::Restrict => "RESTRICT",
        OnDelete::Cascade => "CASCADE",
        OnDelete::SetNull => "SET_NULL",
    }
}

/// A field's type as SDL.
pub(super) fn written(catalog: &Catalog, field: &Field) -> String {
    let name = match field.kind {
        FieldKind::Scalar(scalar) => scalar.name(),
        FieldKind::Enum(id) => catalog.enum_type(id).map_or("", |each| &each.name),
        FieldKind::Embedded(id) => catalog.embedded(id).map_or("", |each| &each.name),
        FieldKind::ToOne { target, .. }
        | FieldKind::OneToOne { target, .. }
        | FieldKind::OneToMany { target, .. }
        | FieldKind::ManyToMany { target, .. } => catalog.collection(target).map_or("", |each| &each.name),
    };
    let required = if field.required { "!" } else { "" };
    match field.list {
        _ if field.is_to_many() => format!("[{name}!]!"),
        Some(list) => format!("[{name}{}]{required}", if list.element_required { "!" } else { "" }),
        None => format!("{name}{required}"),
    }
}
