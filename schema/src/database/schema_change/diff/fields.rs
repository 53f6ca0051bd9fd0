//! Compares the fields of a type that both catalogs have.

use super::effect::Effect;
use super::relations::{RelationDiff, is_one_to_one};
use super::{Differ, Owner, Safety, renames};
use crate::catalog::{self, Catalog, Field, FieldKind, OnDelete};
use crate::sdl::delete_rule_in_words;
use vivarium_storage::CollectionId;

impl Differ<'_> {
    pub(super) fn fields(&mut self, before: Owner<'_>, after: Owner<'_>) {
        let fields = ((self.previous, before.fields), (self.next, after.fields));
        let mut renamed_to = renames::fields(self.stored(before), fields);
        for old in before.fields {
            let kept = after.fields.iter().any(|field| field.id == old.id);
            let replaced = after.fields.iter().any(|field| {
                let source = self.predecessor(before, field).or_else(|| self.converted(before, field));
                source.map_or(field.name == old.name, |source| source.id == old.id)
            });
            if !kept && !replaced {
                let (what, effect) = match before.records {
                    _ if self.related().stays(old) => ("Removes the field. Related records are kept.", Effect::None),
                    _ if self.is_key_converted(before, old) => {
                        ("Removes the field. @convert keeps its values.", Effect::None)
                    }
                    Some(id) if old.is_stored() => ("", Effect::DeletesValues(id, old.id)),
                    None if old.is_stored() => (
                        "Deletes the field and its values. The bytes stay until `vivarium schema purge`.",
                        Effect::None,
                    ),
                    _ => ("Removes the field.", Effect::None),
                };
                let has_pairs = old.is_stored() || matches!(old.kind, FieldKind::ManyToMany { .. });
                let loses_pairs = has_pairs && !self.related().stays(old) && !self.is_key_converted(before, old);
                let opposite = before.records.filter(|_| loses_pairs).and_then(|id| self.related().opposite(id, old));
                self.remove(format!("{}.{}", after.name, old.name), what, effect, renamed_to.remove(&old.name));
                let removed = self.differences.last_mut().expect("it was just added");
                removed.opposite = opposite.filter(|_| removed.successor.is_none());
            }
        }
        for field in after.fields {
            let coordinate = format!("{}.{}", after.name, field.name);
            let namesake = || before.fields.iter().find(|old| old.name == field.name);
            if let Some(old) =
                self.predecessor(before, field).or_else(|| self.converted(before, field)).or_else(namesake)
            {
                self.encrypted(&coordinate, old, field);
            }
            if let Some(old) = self.predecessor(before, field) {
                self.field(&coordinate, old, field);
                if let Some(owner) = before.records {
                    self.relation(&coordinate, owner, old, field);
                }
            } else if field.computed.is_some()
                && before.fields.iter().any(|old| old.name == field.name && old.computed.is_some())
            {
                let what = "Recomputes the field.";
                self.add_with(coordinate, Safety::NeedsBackfill, what, reads(before));
            } else if let Some(old) = self.derived_source(before, field) {
                self.uncomputed(&coordinate, before, old, field);
                self.unruled_values(&coordinate);
            } else if let Some(old) = self.converted(before, field).filter(|old| old.computed.is_some()) {
                self.uncomputed(&coordinate, before, old, field);
            } else if let Some(old) = self.converted(before, field) {
                let (from, to) = (sdl_type(self.previous, old), sdl_type(self.next, field));
                let renamed =
                    if old.name == field.name { String::new() } else { format!(" and the name from {}", old.name) };
                let missing = missing(old, field);
                let what = format!("Changes the type from {from} to {to}{renamed}.{missing}");
                let effect = match self.stored(before) {
                    Some(catalog::Owner::Collection(id)) => Effect::ConvertsValues(id, old.id),
                    Some(embedded) => Effect::ConvertsWithin(embedded, old.id),
                    None => Effect::None,
                };
                self.add_with(&coordinate, Safety::Breaking, what, effect);
                self.revealed_members(&coordinate, old, field);
                self.defaults(&coordinate, old, field);
                self.behaviour(&coordinate, old, field);
            } else if let Some(old) = namesake().filter(|old| !self.is_renamed(before, old, after)) {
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
        self.converted_values(before, after);
    }

    fn converted_values(&mut self, before: Owner<'_>, after: Owner<'_>) {
        for field in after.fields {
            if let Some((owner, old)) = self.stored(before).zip(self.converted(before, field)) {
                self.rounding(&format!("{}.{}", after.name, field.name), owner, old, field);
            }
        }
    }

    /// A field that is no longer computed, and keeps its current values.
    fn uncomputed(&mut self, coordinate: &str, before: Owner<'_>, old: &Field, field: &Field) {
        let (from, to) = (sdl_type(self.previous, old), sdl_type(self.next, field));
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
        }
        let has_other_limits =
            old.precision != field.precision || old.vector != field.vector || old.column_type() != field.column_type();
        if from != to || has_other_limits {
            effect = match self.stored(before) {
                Some(catalog::Owner::Collection(id)) if !old.is_derived() => Effect::ConvertsValues(id, old.id),
                owner => owner.map_or(Effect::None, |owner| Effect::ConvertsWithin(owner, old.id)),
            };
        }
        if field.required && !field.can_be_filled() {
            what += " Creates must set it.";
            safety = Safety::Breaking;
        }
        self.add_with(coordinate, safety, what, effect);
    }

    /// A new field that reuses a name but none of the old values.
    fn replaced(&mut self, coordinate: &str, before: Owner<'_>, old: &Field, field: &Field) {
        let (from, to) = (sdl_type(self.previous, old), sdl_type(self.next, field));
        let typed = if from == to { String::new() } else { format!("Changes the type from {from} to {to}.") };
        let unlinked = old.relation().is_some() && !old.is_stored() && !self.related().stays(old);
        let mut what = typed;
        if self.is_key_converted(before, old) {
            what += " @convert keeps its values.";
            return self.add(coordinate, Safety::Breaking, what.trim_start());
        }
        if field.computed.is_some() {
            what += " Computes the field from now on; clients can no longer write it.";
        }
        if unlinked {
            what += " Related records are disconnected.";
        }
        if before.records.is_none() && old.is_stored() {
            what += " Deletes its values.";
        }

        let effect = match before.records.filter(|_| old.is_stored()) {
            Some(id) if field.computed.is_some() => Effect::ReplacesValues(id, old.id),
            Some(id) => Effect::EmptiesValues(id, old.id),
            None => Effect::None,
        };
        self.add_with(coordinate, Safety::Breaking, what.trim_start(), effect);
    }

    /// A relation to the same collection whose cardinality or storage changed.
    fn reshaped(&mut self, coordinate: &str, owner: CollectionId, old: &Field, field: &Field) {
        let (from, to) = (sdl_type(self.previous, old), sdl_type(self.next, field));
        let (safety, typed) = if from == to {
            (Safety::NeedsBackfill, String::new())
        } else {
            (Safety::Breaking, format!("Changes the type from {from} to {to}. "))
        };
        let refused = if self.related().is_converted(old) { "; rejected if it does not fit" } else { "" };
        if let Some((least, what, effect)) = self.related().inverse_changed(owner, old, field) {
            self.add_with(coordinate, safety.max(least), format!("{typed}{what}"), effect);
        } else if from == to {
            let what = format!("Changes how the relation is stored. Related records are kept{refused}.");
            self.add(coordinate, safety, what);
        } else {
            self.add(coordinate, safety, format!("{typed}Related records are kept{refused}."));
        }

        let was_other_side = matches!(old.kind, FieldKind::OneToOne { .. });
        let holder = self.next.collection(owner).filter(|_| was_other_side);
        if let Some(rule) = holder.and_then(|holder| delete_rule_in_words(self.next, holder, field)) {
            let (safety, outcome) = match other_side_holder(self.previous, old) {
                _ if !cascades(field) => (Safety::Safe, format!(", so {rule}")),
                Some(former) if cascades(former) => (Safety::Breaking, format!(", which reverses the cascade: {rule}")),
                // A new cascade has a line of its own.
                _ => (Safety::Safe, String::new()),
            };
            self.add(coordinate, safety, format!("This side holds the reference from now on{outcome}."));
        }
    }

    /// Whether a field of another name keeps the data of `old`.
    fn is_renamed(&self, before: Owner<'_>, old: &Field, after: Owner<'_>) -> bool {
        let sources = after.fields.iter().filter(|field| field.name != old.name);
        let mut sources = sources.filter_map(|it| self.predecessor(before, it).or_else(|| self.converted(before, it)));
        sources.any(|source| source.id == old.id)
    }

    /// Whether the type of `coordinate` has a computed field of this name.
    fn has_alias(&self, coordinate: &str, name: &str) -> bool {
        let collection = coordinate.split('.').next().and_then(|owner| self.next.collection_named(owner));
        collection.and_then(|it| it.any_field_named(name)).is_some_and(|field| field.computed.is_some())
    }

    /// Whether `@convert` makes a reference of the values of `old`, or values of its reference.
    fn is_key_converted(&self, before: Owner<'_>, old: &Field) -> bool {
        let mut conversions = self.next.conversions.iter().filter_map(catalog::Conversion::of_keys);
        conversions.any(|keys| Some(keys.holder) == before.records && keys.old_fields().contains(&old.id))
    }

    /// The ID of a type of the previous catalog.
    fn stored(&self, before: Owner<'_>) -> Option<catalog::Owner> {
        let embedded = || self.previous.embedded.iter().find(|each| each.name == before.name);
        before.records.map(catalog::Owner::Collection).or_else(|| Some(catalog::Owner::Embedded(embedded()?.id)))
    }

    /// The old field whose values `field` keeps as they are, under the same ID or under a new one.
    pub(super) fn predecessor<'o>(&self, before: Owner<'o>, field: &Field) -> Option<&'o Field> {
        let copied = || self.converted(before, field).filter(|old| field.has_storage_of(old));
        before.fields.iter().find(|old| old.id == field.id).or_else(copied)
    }

    /// The old field that `field` is converted from.
    pub(super) fn converted<'o>(&self, before: Owner<'o>, field: &Field) -> Option<&'o Field> {
        let from = self.next.converted_from(self.stored(before)?, field.id)?;
        before.fields.iter().find(|old| old.id == from)
    }

    pub(super) fn related(&self) -> RelationDiff<'_> {
        RelationDiff { previous: self.previous, next: self.next }
    }

    /// A field that keeps its values.
    fn field(&mut self, coordinate: &str, old: &Field, field: &Field) {
        if old.name != field.name {
            let verb = if self.has_alias(coordinate, &old.name) { "write" } else { "name" };
            let text = format!(
                "Renames {} to {}. Its values stay; operations that {verb} it have to change.",
                old.name, field.name
            );
            self.add(coordinate, Safety::Breaking, text);
        }
        let (before, after) = (sdl_type(self.previous, old), sdl_type(self.next, field));
        if before != after && !self.only_renamed(old, field) {
            self.typed(coordinate, old, field, &before, &after);
        }
        self.defaults(coordinate, old, field);
        self.behaviour(coordinate, old, field);
        self.column(coordinate, old, field);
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

    /// Whether the field's type differs only because the named type was renamed.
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
        let safety = if only_required && field.can_be_filled() { Safety::NeedsBackfill } else { Safety::Breaking };
        let what = match missing(old, field) {
            what if !what.is_empty() => what,
            _ if old.required && !field.required && format!("{after}!") == *before => {
                " Clients have to expect null.".to_owned()
            }
            _ => " Values stay as they are.".to_owned(),
        };
        self.add(coordinate, safety, format!("Changes the type from {before} to {after}.{what}"));
    }

    /// A field or an enum value whose `@deprecated` may have changed.
    pub(super) fn deprecation(&mut self, coordinate: &str, before: Option<&str>, after: Option<&str>) {
        match after {
            _ if before == after => {}
            Some(reason) => self.add(coordinate, Safety::Safe, format!("Deprecates it: {reason:?}. It still works.")),
            None => self.add(coordinate, Safety::Safe, "Removes @deprecated."),
        }
    }

    fn behaviour(&mut self, coordinate: &str, old: &Field, field: &Field) {
        self.deprecation(coordinate, old.deprecated.as_deref(), field.deprecated.as_deref());
        let switches = [
            ("@hidden", old.hidden, field.hidden, Safety::Access),
            ("@readOnly", old.read_only, field.read_only, Safety::Access),
            ("@updatedAt", old.updated_at, field.updated_at, Safety::Safe),
        ];
        for (directive, before, after, removal) in switches {
            match (before, after) {
                (false, true) => self.add(
                    coordinate,
                    Safety::Breaking,
                    format!("Adds {directive}: clients can no longer use the field as before."),
                ),
                (true, false) => self.add(coordinate, removal, format!("Removes {directive}.")),
                _ => {}
            }
        }
        match (old.auto_increment, field.auto_increment) {
            (None, Some(_)) => {
                let text = "Adds @autoIncrement: numbering continues after the greatest existing value.";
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
        if old.vector != field.vector {
            let (safety, text) = match field.vector {
                Some(new) if new.narrows(old.vector) => {
                    (Safety::NeedsBackfill, "Changes @vector; rejected if a value does not fit.")
                }
                Some(new) if old.vector.is_some_and(|old| old.metric == new.metric) => {
                    (Safety::Safe, "Changes whether the search for the nearest vectors is approximate.")
                }
                Some(_) => (Safety::Safe, "Changes the metric of @vector, and with it distances and their order."),
                None => (Safety::Breaking, "Removes @vector: clients can no longer sort by its distance."),
            };
            self.add(coordinate, safety, text);
        }
        if old.precision != field.precision {
            let narrower = field.precision.is_some_and(|new| {
                old.precision.is_none_or(|old| new.scale < old.scale || new.digits - new.scale < old.digits - old.scale)
            });
            let scale = |field: &Field| field.precision.map(|precision| precision.scale);
            let (safety, text) = match scale(field).filter(|new| scale(old) != Some(*new)) {
                Some(new) if narrower => (
                    Safety::NeedsBackfill,
                    format!(
                        "Narrows the precision, and rewrites the values with scale {new}; rejected if one does not fit."
                    ),
                ),
                None if narrower => {
                    (Safety::NeedsBackfill, "Narrows the precision; rejected if a value does not fit.".to_owned())
                }
                Some(_) => {
                    (Safety::NeedsBackfill, "Widens the precision, and writes more digits after the point.".to_owned())
                }
                None => (Safety::Safe, "Widens the precision.".to_owned()),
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
                "Makes the relation one to one, and builds its index again; rejected if two records refer to the same \
                 one."
            } else {
                "Lets several records refer to the same one, and builds the index of the relation again."
            };
            self.add(coordinate, Safety::NeedsBackfill, text);
        }
        if let Some((safety, what, effect)) = self.related().inverse_changed(owner, old, field) {
            self.add_with(coordinate, safety, what, effect);
        } else if let (FieldKind::ManyToMany { links: before, .. }, FieldKind::ManyToMany { links: after, .. }) =
            (old.kind, field.kind)
            && before != after
        {
            let text = "Gives the field links of its own. Related records are kept.";
            self.add(coordinate, Safety::NeedsBackfill, text);
        }
    }
}

/// The field that holds the reference of a one-to-one relation, given its other side.
fn other_side_holder<'c>(catalog: &'c Catalog, side: &Field) -> Option<&'c Field> {
    let FieldKind::OneToOne { target, field, .. } = side.kind else { return None };
    catalog.collection(target)?.field(field)
}

fn cascades(field: &Field) -> bool {
    matches!(field.kind, FieldKind::ToOne { on_delete: OnDelete::Cascade, .. })
}

/// Classifies and describes a new field.
fn added(field: &Field) -> (Safety, &'static str) {
    match field.kind {
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => {
            (Safety::Safe, "Adds the relation.")
        }
        _ if field.computed.is_some() => {
            (Safety::NeedsBackfill, "Adds the field and computes it for each record; rejected where that fails.")
        }
        _ if field.required && field.can_be_filled() => {
            (Safety::NeedsBackfill, "Adds the field. Existing records get the default.")
        }
        _ if field.auto_increment.is_some() && field.required => (
            Safety::Breaking,
            "Adds the field as required, and only new records are numbered: rejected if there are records.",
        ),
        _ if field.auto_increment.is_some() => {
            (Safety::Safe, "Adds the field. Only new records are numbered; existing ones stay null.")
        }
        _ if field.required => (
            Safety::Breaking,
            "Adds the field as required, so every create must set it. This is rejected if there are records: make the \
             field optional, or add @default.",
        ),
        FieldKind::ToOne { .. } => (Safety::NeedsBackfill, "Adds the relation and its index."),
        _ => (Safety::Safe, "Adds the field."),
    }
}

/// Describes what happens to nulls in a field that becomes required. Each sentence has a leading space.
fn missing(old: &Field, field: &Field) -> String {
    let elements = |field: &Field| field.list.is_some_and(|list| list.element_required);
    let value = match field {
        _ if old.required || !field.required => "",
        field if field.can_be_filled() => " Records without a value get the default.",
        _ => " Rejected if a record has no value.",
    };
    let is_stricter = old.list.is_some() && elements(field) && !elements(old);
    let element = if is_stricter { " Rejected if an element is null." } else { "" };
    format!("{value}{element}")
}

/// A scan of all records, if the type is a collection.
pub(super) fn reads(owner: Owner<'_>) -> Effect {
    owner.records.map_or(Effect::None, Effect::ReadsRecords)
}

fn rule_name(rule: OnDelete) -> &'static str {
    match rule {
        OnDelete::Restrict => "RESTRICT",
        OnDelete::Cascade => "CASCADE",
        OnDelete::SetNull => "SET_NULL",
    }
}

/// A field's type as SDL.
pub(super) fn sdl_type(catalog: &Catalog, field: &Field) -> String {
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
