//! `connectOrCreate` in the inputs of relations. Its types are named last, so that they give way to every other name.

use super::collection::target;
use super::definition::{Definition, Form, Member, TypeNames};
use super::input::can_be_updated;
use crate::catalog::{Catalog, Collection, Field, capitalize};
use std::collections::BTreeMap;

/// Adds the member to each input of a relation that has `create`, and adds its types.
pub(super) fn add(catalog: &Catalog, mut definitions: Vec<Definition>) -> Vec<Definition> {
    let mut names = TypeNames::of(&definitions);
    // The types by that of their `create`, and the members by their inputs.
    let (mut types, mut members) = (BTreeMap::<String, Definition>::new(), BTreeMap::<String, Member>::new());
    for collection in &catalog.collections {
        for field in collection.fields.iter().filter(|field| field.is_created() || field.is_updated()) {
            let Some((_, inverse)) = field.relation() else { continue };
            let target = target(catalog, field);
            if !target.operations.create {
                continue;
            }
            let inverse = inverse.and_then(|inverse| target.field(inverse));
            let create = inverse.map_or_else(|| target.create_type(), |inverse| target.create_without_type(inverse));
            let of = &types.entry(create).or_insert_with_key(|create| input(target, inverse, create, &mut names)).name;
            let member =
                Member::new("connectOrCreate", if field.is_to_many() { format!("[{of}!]") } else { of.clone() });
            members.insert(collection.relation_create_type(field), member.clone());
            members.insert(collection.relation_update_type(field), member);
        }
    }
    for definition in &mut definitions {
        let after_connect = definition.members.iter().position(|member| member.name == "connect").map(|at| at + 1);
        if let (Some(at), Some(member)) = (after_connect, members.get(&definition.name)) {
            definition.members.insert(at, member.clone());
        }
    }
    definitions.extend(types.into_values());
    definitions
}

/// `CategoryConnectOrCreate`, or `CategoryConnectOrCreateWithoutProducts` for the other side of that relation.
fn input(target: &Collection, without: Option<&Field>, create: &str, names: &mut TypeNames) -> Definition {
    let without = without.map_or_else(String::new, |field| format!("Without{}", capitalize(&field.name)));
    let name = names.claim(&format!("{}ConnectOrCreate{without}", target.name));
    let mut members =
        vec![Member::new("by", format!("{}!", target.key_type())), Member::new("create", format!("{create}!"))];
    if target.operations.update && can_be_updated(target) {
        members.push(Member::new("update", target.update_type()));
    }
    Definition::new(Form::Input, name, members).by(&target.name)
}
