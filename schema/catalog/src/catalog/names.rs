//! The names that the API derives from a catalog: types, root fields, arguments.
//!
//! The generator, the planner and the writer all take them from here, so that they cannot disagree.

use super::{AbstractType, Catalog, Collection, Embedded, EnumType, Field, FieldKind, Index, Scalar};
use std::collections::BTreeSet;
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// `customer` to `Customer`.
pub fn capitalize(name: &str) -> String {
    let mut letters = name.chars();
    letters.next().map_or_else(String::new, |first| first.to_ascii_uppercase().to_string() + letters.as_str())
}

/// `customerNo` to `customer_no`.
pub fn snake_case(name: &str) -> String {
    screaming_snake_case(name).to_ascii_lowercase()
}

/// `customerNo` to `CUSTOMER_NO`, and `URLPattern` to `URL_PATTERN`.
fn screaming_snake_case(name: &str) -> String {
    let letters: Vec<char> = name.chars().collect();
    let mut converted = String::with_capacity(name.len() + 4);
    for (at, letter) in letters.iter().enumerate() {
        let before = at.checked_sub(1).map(|at| letters[at]);
        let ends_capitals = letters.get(at + 1).is_some_and(char::is_ascii_lowercase);
        let begins_word = before.is_some_and(|before| {
            before.is_ascii_lowercase() || before.is_ascii_digit() || (before.is_ascii_uppercase() && ends_capitals)
        });
        if letter.is_ascii_uppercase() && begins_word {
            converted.push('_');
        }
        converted.push(letter.to_ascii_uppercase());
    }
    converted
}

/// Converts names to enum values, with a numeric suffix on collisions.
fn enum_names<T>(names: impl Iterator<Item = (String, T)>) -> Vec<(String, T)> {
    let mut taken = BTreeSet::new();
    let distinct = |(name, what): (String, T)| {
        let first = screaming_snake_case(&name);
        let mut value = first.clone();
        let mut number = 2;
        while !taken.insert(value.clone()) {
            value = format!("{first}_{number}");
            number += 1;
        }
        (value, what)
    };
    names.map(distinct).collect()
}

/// The sort key that shuffles records. No declared name begins with an underscore.
pub const RANDOM_KEY: &str = "_random";

/// Whether an input type creates a record or embedded value. The writer applies those defaults itself, because it must
/// know which fields were given.
pub fn is_create_input(type_name: &str) -> bool {
    type_name.ends_with("Create") || type_name.ends_with("Input") || type_name.contains("CreateWithout")
}

impl Catalog {
    /// The declared type that has taken the name of a key-value field or a change stream.
    pub fn root_field_owner(&self, name: &str) -> Option<&str> {
        let deletes = |each: &Collection| {
            name.starts_with("delete") && (each.delete_field() == name || each.delete_many_field() == name)
        };
        match self.collections.iter().find(|each| each.singular == name || each.plural == name || deletes(each)) {
            Some(collection) => Some(&collection.name),
            None => self.abstract_types.iter().find(|each| each.plural == name).map(|each| each.name.as_str()),
        }
    }
}

impl Collection {
    /// `CustomerKey`: exactly one unique key.
    pub fn key_type(&self) -> String {
        format!("{}Key", self.name)
    }
    /// `CustomerWhere`.
    pub fn where_type(&self) -> String {
        format!("{}Where", self.name)
    }
    /// `CustomerOrder`: one sort key.
    pub fn order_type(&self) -> String {
        format!("{}Order", self.name)
    }
    /// `CustomerListFilter`: the filter of a field that lists these records.
    pub fn list_filter_type(&self) -> String {
        format!("{}ListFilter", self.name)
    }
    /// `CustomerConnection`.
    pub fn connection_type(&self) -> String {
        format!("{}Connection", self.name)
    }
    /// `CustomerEdge`.
    pub fn edge_type(&self) -> String {
        format!("{}Edge", self.name)
    }
    /// `CustomerCreate`.
    pub fn create_type(&self) -> String {
        format!("{}Create", self.name)
    }
    /// `OrderCreateWithoutCustomer`: a record created through the other side of a relation.
    pub fn create_without_type(&self, field: &Field) -> String {
        format!("{}CreateWithout{}", self.name, capitalize(&field.name))
    }
    /// `CustomerUpdateIn`: an update in a list of related records.
    pub fn update_in_type(&self) -> String {
        format!("{}UpdateIn", self.name)
    }
    /// `CustomerConflict`: how `createCustomers` treats existing records.
    pub fn conflict_type(&self) -> String {
        format!("{}Conflict", self.name)
    }
    /// `CustomerUniqueKey`: the names of its keys.
    pub fn unique_key_type(&self) -> String {
        format!("{}UniqueKey", self.name)
    }
    /// `CustomerField`: the names of its stored fields.
    pub fn field_type(&self) -> String {
        format!("{}Field", self.name)
    }
    /// The values of [`Collection::unique_key_type`], each with its index; `ID` has none.
    pub fn key_values(&self, catalog: &Catalog) -> Vec<(String, Option<IndexId>)> {
        let keys = self.keys().map(|index| (self.key_field(catalog, index), Some(index.id)));
        enum_names(std::iter::once(("id".to_owned(), None)).chain(keys))
    }
    /// The values of [`Collection::field_type`], each with its field.
    pub fn field_values(&self) -> Vec<(String, FieldId)> {
        let stored = self.fields.iter().filter(|field| field.is_updated() && field.is_stored());
        enum_names(stored.map(|field| (field.name.clone(), field.id)))
    }
    /// `CustomerUpdate`.
    pub fn update_type(&self) -> String {
        format!("{}Update", self.name)
    }
    /// `CustomerIncrement`: amounts to add to numeric fields.
    pub fn increment_type(&self) -> String {
        format!("{}Increment", self.name)
    }
    /// `CustomerListChange`: elements to push to or pull from lists.
    pub fn list_change_type(&self) -> String {
        format!("{}ListChange", self.name)
    }
    /// `CustomerMerge`: patches for JSON and embedded values.
    pub fn merge_type(&self) -> String {
        format!("{}Merge", self.name)
    }
    /// `CustomerPayload`: the result of creating or updating one record.
    pub fn payload_type(&self) -> String {
        format!("{}Payload", self.name)
    }
    /// `CustomerUpsertPayload`.
    pub fn upsert_payload_type(&self) -> String {
        format!("{}UpsertPayload", self.name)
    }
    /// `CustomerDeletePayload`.
    pub fn delete_payload_type(&self) -> String {
        format!("{}DeletePayload", self.name)
    }
    /// `CustomersDeletePayload`.
    pub fn many_delete_payload_type(&self) -> String {
        format!("{}DeletePayload", capitalize(&self.plural))
    }
    /// `CustomersPayload`: the result of creating or updating several records.
    pub fn many_payload_type(&self) -> String {
        format!("{}Payload", capitalize(&self.plural))
    }
    /// `createCustomer`.
    pub fn create_field(&self) -> String {
        format!("create{}", capitalize(&self.singular))
    }
    /// `createCustomers`.
    pub fn create_many_field(&self) -> String {
        format!("create{}", capitalize(&self.plural))
    }
    /// `updateCustomer`.
    pub fn update_field(&self) -> String {
        format!("update{}", capitalize(&self.singular))
    }
    /// `updateCustomers`.
    pub fn update_many_field(&self) -> String {
        format!("update{}", capitalize(&self.plural))
    }
    /// `deleteCustomers`.
    pub fn delete_many_field(&self) -> String {
        format!("delete{}", capitalize(&self.plural))
    }
    /// `upsertCustomer`.
    pub fn upsert_field(&self) -> String {
        format!("upsert{}", capitalize(&self.singular))
    }
    /// `deleteCustomer`.
    pub fn delete_field(&self) -> String {
        format!("delete{}", capitalize(&self.singular))
    }
    /// `restoreCustomers`.
    pub fn restore_field(&self) -> String {
        format!("restore{}", capitalize(&self.plural))
    }
    /// `eraseCustomers`.
    pub fn erase_field(&self) -> String {
        format!("erase{}", capitalize(&self.plural))
    }
    /// `customerChanges`.
    pub fn changes_field(&self) -> String {
        format!("{}Changes", self.singular)
    }
    /// `customerHistory`.
    pub fn history_field(&self) -> String {
        format!("{}History", self.singular)
    }
    /// Whether the API has [`Collection::history_field`].
    pub fn has_history_field(&self) -> bool {
        self.history.is_some() && self.operations.get
    }
    /// `CustomerChange`.
    pub(crate) fn change_type(&self) -> String {
        format!("{}Change", self.name)
    }
    /// `customer`, in a change; `record` if a change has a field of that name itself.
    pub fn changed_record_field(&self) -> &str {
        match self.singular.as_str() {
            "kind" | "id" | "previous" | "changedFields" | "commit" => "record",
            singular => singular,
        }
    }
    /// `customerEdge`, in payloads.
    pub fn edge_field(&self) -> String {
        format!("{}Edge", self.singular)
    }
    /// `CustomerOrdersCreate`: the input type of a relation field in `CustomerCreate`.
    pub fn relation_create_type(&self, field: &Field) -> String {
        format!("{}{}Create", self.name, capitalize(&field.name))
    }
    /// `CustomerOrdersUpdate`: the input type of a relation field in `CustomerUpdate`.
    pub fn relation_update_type(&self, field: &Field) -> String {
        format!("{}{}Update", self.name, capitalize(&field.name))
    }

    /// The unique indexes that `CustomerKey` offers besides `id`: those that are declared and fully built.
    pub fn keys(&self) -> impl Iterator<Item = &Index> {
        self.indexes.iter().filter(|index| index.unique && !index.relation && index.ready)
    }
    /// The unique index that a field of `CustomerKey` names.
    pub fn key_named(&self, catalog: &Catalog, name: &str) -> Option<&Index> {
        self.keys().find(|index| match &index.elements[..] {
            // The usual key has the name of its field.
            [element] if element.path.len() == 1 => self.field(element.path[0]).is_some_and(|field| field.name == name),
            _ => self.key_field(catalog, index) == name,
        })
    }
    /// `email`, or `tenant_customerNo` for a compound key: a unique index's field in `CustomerKey`.
    pub fn key_field(&self, catalog: &Catalog, index: &Index) -> String {
        self.key_parts(catalog, index).join("_")
    }
    /// `CustomerTenantCustomerNoKey`: the input of a compound key.
    pub fn compound_key_type(&self, catalog: &Catalog, index: &Index) -> String {
        let names = index.elements.iter().flat_map(|element| self.path_names(catalog, &element.path));
        let parts: Vec<String> = names.map(capitalize).collect();
        format!("{}{}Key", self.name, parts.concat())
    }
    /// The fields of a unique key, one for each element of its index: `tenant`, `address_zip`.
    pub fn key_parts(&self, catalog: &Catalog, index: &Index) -> Vec<String> {
        index.elements.iter().map(|element| self.path_names(catalog, &element.path).join("_")).collect()
    }
}

impl AbstractType {
    /// `AuthoredWhere`.
    pub fn where_type(&self) -> String {
        format!("{}Where", self.name)
    }
    /// `AuthoredOrder`: one sort key.
    pub fn order_type(&self) -> String {
        format!("{}Order", self.name)
    }
    /// `AuthoredConnection`.
    pub fn connection_type(&self) -> String {
        format!("{}Connection", self.name)
    }
    /// `AuthoredEdge`.
    pub fn edge_type(&self) -> String {
        format!("{}Edge", self.name)
    }
}

impl Embedded {
    /// `AddressInput`.
    pub fn input_type(&self) -> String {
        format!("{}Input", self.name)
    }
    /// `AddressPatch`: a merge patch for the value.
    pub fn patch_type(&self) -> String {
        format!("{}Patch", self.name)
    }
    /// `AddressWhere`.
    pub fn where_type(&self) -> String {
        format!("{}Where", self.name)
    }
    /// `AddressOrder`.
    pub fn order_type(&self) -> String {
        format!("{}Order", self.name)
    }
    /// `AddressListFilter`: the filter of a field that lists these values.
    pub fn list_filter_type(&self) -> String {
        format!("{}ListFilter", self.name)
    }
}

impl EnumType {
    /// `StatusFilter`.
    pub fn filter_type(&self) -> String {
        format!("{}Filter", self.name)
    }
    /// `StatusListFilter`.
    pub fn list_filter_type(&self) -> String {
        format!("{}ListFilter", self.name)
    }
    /// A value by name.
    pub fn value_named(&self, name: &str) -> Option<&super::EnumValue> {
        self.values.iter().find(|value| value.name == name)
    }
    /// A value by its stored number.
    pub fn value(&self, number: i64) -> Option<&super::EnumValue> {
        self.values.iter().find(|value| value.number == number)
    }
}

impl Field {
    /// Whether clients write the field: the server does not set it itself.
    pub fn is_written(&self) -> bool {
        // Admins have no caller values, so they set such a field explicitly.
        (!self.read_only || self.defaults_to_caller()) && !self.updated_at && self.computed.is_none()
    }
    /// Whether `increment` adds to the field.
    pub fn takes_increments(&self) -> bool {
        let number = matches!(self.kind, FieldKind::Scalar(scalar) if scalar.info().incrementable);
        number && self.list.is_none() && self.is_updated() && !self.restrictions.opaque
    }
    /// Whether `push` and `pull` change the field.
    pub fn takes_list_changes(&self) -> bool {
        let stored = matches!(self.kind, FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_));
        stored && self.list.is_some() && self.is_updated() && !self.restrictions.opaque
    }
    /// Whether `merge` changes the field. The writer refuses it on the records where rules hide the value.
    pub fn takes_merges(&self) -> bool {
        self.is_updated_in_parts() && !(self.hidden && self.restrictions.opaque)
    }
    /// Whether a merge patch means a part of the field, whether or not the caller may read it.
    pub fn is_updated_in_parts(&self) -> bool {
        let merged = matches!(self.kind, FieldKind::Scalar(Scalar::Json) | FieldKind::Embedded(_));
        merged && self.list.is_none() && !self.is_file() && self.is_updated()
    }
    /// Whether the document stores the field. False for the far side of a relation, links and virtual fields.
    pub fn is_stored(&self) -> bool {
        self.computed.as_ref().is_none_or(|computed| computed.stored)
            && matches!(
                self.kind,
                FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) | FieldKind::ToOne { .. }
            )
    }
    /// A relation's target collection, and the field on the other side, if it was declared.
    pub fn relation(&self) -> Option<(CollectionId, Option<FieldId>)> {
        match self.kind {
            FieldKind::ToOne { target, inverse, .. } | FieldKind::ManyToMany { target, inverse, .. } => {
                Some((target, inverse))
            }
            FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
                Some((target, Some(field)))
            }
            FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) => None,
        }
    }
    /// Whether it is one text, and so has the filter of `String`.
    pub fn is_text(&self) -> bool {
        self.list.is_none() && matches!(self.kind, FieldKind::Scalar(scalar) if scalar.filtered_as() == Scalar::String)
    }
    /// Whether the API returns a connection.
    pub fn is_to_many(&self) -> bool {
        match self.kind {
            FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => true,
            // Only a computed relation is a list of references.
            FieldKind::ToOne { .. } => self.list.is_some(),
            _ => false,
        }
    }
}
