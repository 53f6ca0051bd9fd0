//! Adds the derived fields to a catalog that has all others, each after those that it reads.
//!
//! Invariant: a derived field keeps its ID only while its type and its definition stay the same.

mod path;
mod shape;

pub(super) use shape::{DerivedShape, STORE_IT, find};

use super::computed::{self, MAY_BE_NULL, NESTING_MAX, only_for_relations};
use super::ids::Ids;
use super::previous::carried;
use super::report::Report;
use super::shape::{ObjectAt, Shape, Shapes};
use super::{access, caller_value, default};
use crate::Input;
use crate::catalog::{
    Branch, Catalog, Collection, Computed, ComputedRelation, Expression, Field, FieldKind, OnDelete, Owner, Path,
    Restrictions, owner_below, visit_names,
};
use crate::compute::parse::{Syntax, parse};
use crate::compute::{self, Names, PathTarget};
use crate::filter::Extent;
use path::Paths;
use std::collections::BTreeMap;
use vivarium_storage::{CollectionId, FieldId};

/// The most relations that a field follows one after the other, and in all. Both count those of the fields that it names.
const RELATIONS_IN_A_ROW_MAX: usize = 8;
const RELATIONS_MAX: usize = 64;

/// A collection, and a position among its derived fields.
type At = (ObjectAt, usize);

struct Resolver<'a, 'b> {
    shapes: &'b Shapes<'a>,
    numbers: &'b Ids,
    previous: Option<&'b Catalog>,
    catalog: &'b mut Catalog,
    /// Whether each field that is done could be added.
    done: BTreeMap<At, bool>,
    /// The fields that are being resolved, outermost first.
    waiting: Vec<At>,
}

/// Resolves all derived fields. Invalid ones are reported and omitted, and so are those that read them.
pub(super) fn resolve(
    catalog: &mut Catalog,
    (shapes, numbers): (&Shapes<'_>, &Ids),
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    let mut resolver = Resolver { shapes, numbers, previous, catalog, done: BTreeMap::new(), waiting: Vec::new() };
    for (object, shape) in shapes.objects.iter().enumerate() {
        for place in 0..shape.derived.len() {
            resolver.add((object, place), report);
        }
    }
    for (object, shape) in shapes.objects.iter().enumerate().filter(|(_, shape)| !shape.derived.is_empty()) {
        let position = |field: &Field| shape.derived.iter().position(|it| it.definition.name == field.name.as_str());
        resolver.collection(object).derived.sort_by_key(position);
    }
}

impl<'a, 'b> Resolver<'a, 'b> {
    /// Adds a field, unless it is there already. False if it is invalid.
    fn add(&mut self, at: At, report: &mut Report<'_>) -> bool {
        if let Some(is_added) = self.done.get(&at) {
            return *is_added;
        }
        let added = match self.waiting.iter().position(|other| *other == at) {
            Some(first) => Err(computed::cycle(&Vec::from_iter(self.waiting[first..].iter().map(|at| self.name(*at))))),
            None if self.waiting.len() == NESTING_MAX => {
                Err(format!("it depends on more than {NESTING_MAX} computed fields in a row"))
            }
            None => {
                self.waiting.push(at);
                let added = self.add_after_others(at, report);
                self.waiting.pop();
                added
            }
        };
        let is_added = added.unwrap_or_else(|fragment| {
            let place = self.shape(at).uses.one("computed").and_then(|each| each.place("expr"));
            report.add(place, "computed", format!("{} cannot be computed: {fragment}.", self.name(at)));
            false
        });
        self.done.insert(at, is_added);
        is_added
    }

    /// False if it reads an invalid field, whose error has been reported.
    fn add_after_others(&mut self, at: At, report: &mut Report<'_>) -> Result<bool, String> {
        let shape = self.shape(at);
        let written = shape.uses.one("computed").expect("a derived field is computed");
        let syntax = parse(written.text("expr").unwrap_or_default())?;
        while let Some(other) = self.first_missing(at, &syntax) {
            if !self.add(other, report) {
                return Ok(false);
            }
        }
        let paths = Paths { catalog: self.catalog, collection: self.numbers.collection(at.0) };
        let (kind, expression) = match shape.kind {
            Some(Shape::Scalar(scalar)) => {
                (FieldKind::Scalar(scalar), self.value(paths, shape, &syntax, PathTarget::Scalar(scalar))?)
            }
            Some(Shape::Enum(place)) => {
                let id = self.numbers.enums[place].id;
                (FieldKind::Enum(id), self.value(paths, shape, &syntax, PathTarget::Enum(id))?)
            }
            _ => {
                let relation = self.relation(paths, shape, &syntax)?;
                let target = relation.branches[0].target;
                let kind = FieldKind::ToOne { target, inverse: None, on_delete: OnDelete::SetNull, index: None };
                (kind, Expression::Relation(Box::new(relation)))
            }
        };
        let mut field = field(shape, kind, expression);
        if let Some(argument) = ["where", "orderBy"].into_iter().find(|argument| written.value(argument).is_some())
            && field.relation().is_none()
        {
            report.add(written.place(argument), "computed", only_for_relations(&self.name(at), argument));
        }
        check_extent(paths, &field)?;
        field.id = self.id(at, &field)?;
        self.collection(at.0).derived.push(field);
        Ok(true)
    }

    /// A derived field that this one names, and that the catalog does not have yet.
    fn first_missing(&self, at: At, syntax: &Syntax) -> Option<At> {
        let mut missing = None;
        let mut visit = |owner: Owner, name: &str| match self.catalog.find_field(owner, |field| field.name == name) {
            Some(field) => owner_below(field),
            None => {
                missing = missing.or_else(|| self.declared(owner, name));
                None
            }
        };
        let own = Owner::Collection(self.numbers.collection(at.0));
        for path in syntax.paths() {
            let Some(end) = path.iter().try_fold(own, |owner, name| visit(owner, name)) else { continue };
            for argument in ["where", "orderBy"].into_iter().filter_map(|name| argument(self.shape(at), name)) {
                visit_names(end, &argument, &mut visit);
            }
        }
        missing
    }

    fn declared(&self, owner: Owner, name: &str) -> Option<At> {
        let is_owner = |at: &ObjectAt| {
            self.shapes.objects[*at].collection.is_some() && Owner::Collection(self.numbers.collection(*at)) == owner
        };
        let object = (0..self.shapes.objects.len()).find(is_owner)?;
        Some((object, self.shapes.objects[object].derived.iter().position(|it| it.definition.name == name)?))
    }

    fn value(
        &self,
        paths: Paths<'_>,
        shape: &DerivedShape<'_>,
        syntax: &Syntax,
        holds: PathTarget,
    ) -> Result<Expression, String> {
        let names = Names {
            path: &|path| paths.operand(shape, path),
            enum_value: &|id, name| computed::enum_value(self.shapes, self.numbers, id, name),
        };
        match compute::resolve(syntax, holds, &names)? {
            (_, true) if shape.required => Err(MAY_BE_NULL.to_owned()),
            (expression, _) => Ok(expression),
        }
    }

    fn relation(
        &self,
        paths: Paths<'_>,
        shape: &DerivedShape<'_>,
        syntax: &Syntax,
    ) -> Result<ComputedRelation, String> {
        let type_name = shape.definition.ty.inner_named_type().as_str();
        let abstract_type = paths.catalog.abstract_types.iter().find(|each| each.name == type_name);
        let (parts, is_list, nullable) = match abstract_type {
            Some(_) => paths.alternatives(syntax)?,
            None => {
                let only = paths.records(syntax)?;
                let (is_list, nullable) = (only.is_list, only.nullable);
                (vec![only], is_list, nullable)
            }
        };
        let mut branches: Vec<Branch> = Vec::new();
        for part in parts {
            let found = paths.name(part.target);
            match abstract_type {
                Some(each) if !each.members.contains(&part.target) => {
                    return Err(format!(
                        "it leads to {found}, which {type_name} does not have: add it there, or leave it out"
                    ));
                }
                None if found != type_name => {
                    return Err(format!("it leads to {found}, and the field has the type {type_name}"));
                }
                _ => {}
            }
            // A record is listed once, however many operands lead to it.
            match branches.iter_mut().find(|branch| is_list && branch.target == part.target) {
                Some(branch) => branch.path = Path::Union(vec![branch.path.clone(), part.path]),
                None => branches.push(Branch { target: part.target, path: part.path }),
            }
        }
        let order = argument(shape, "orderBy");
        let lacks_order = is_list && shape.list.is_none() && order.is_none() && abstract_type.is_none();
        let takes_first = lacks_order && paths.has_order(&branches[0].path);
        let relation = ComputedRelation {
            branches,
            abstract_type: abstract_type.map(|each| each.name.clone()),
            filter: argument(shape, "where"),
            order,
            takes_first,
        };
        match (shape.list.is_some(), is_list, relation.order.is_some() || takes_first) {
            (true, false, _) => return Err(format!("it leads to one record: give the field the type {type_name}")),
            (false, true, false) => {
                return Err(format!(
                    "it leads to many records: choose the first with orderBy, or give the field the type [{type_name}!]!"
                ));
            }
            (false, false, true) => return Err("it leads to one record: remove orderBy".to_owned()),
            (false, ..) if shape.required && (is_list || nullable || relation.filter.is_some()) => {
                return Err("there may be no such record: remove the \"!\"".to_owned());
            }
            _ => {}
        }
        check_arguments(paths, &relation)?;
        let filter = relation.filter.as_ref().map(caller_value::unescaped);
        Ok(ComputedRelation { filter, ..relation })
    }

    fn id(&mut self, at: At, field: &Field) -> Result<FieldId, String> {
        let known = self.previous.and_then(|previous| previous.collection(self.numbers.collection(at.0)));
        let known = carried(&field.name, self.shape(at).uses, |name| known?.derived.iter().find(|it| it.name == name));
        let is_same = |old: &&Field| (&old.computed, old.kind, old.list) == (&field.computed, field.kind, field.list);
        if let Some(old) = known.filter(is_same) {
            return Ok(old.id);
        }
        let collection = self.collection(at.0);
        let id = FieldId(collection.next_field);
        collection.next_field =
            id.0.checked_add(1).ok_or("its type has had 65,535 fields over time: start a new type")?;
        Ok(id)
    }

    fn collection(&mut self, object: ObjectAt) -> &mut Collection {
        let id: CollectionId = self.numbers.collection(object);
        self.catalog.collections.iter_mut().find(|each| each.id == id).expect("the catalog has what was declared")
    }

    fn shape(&self, (object, place): At) -> &'b DerivedShape<'a> {
        &self.shapes.objects[object].derived[place]
    }

    fn name(&self, at: At) -> String {
        format!("{}.{}", self.shapes.objects[at.0].name, self.shape(at).definition.name)
    }
}

fn argument(shape: &DerivedShape<'_>, name: &str) -> Option<Input> {
    Some(default::input(shape.uses.one("computed")?.value(name)?))
}

/// The field, still without its ID.
fn field(shape: &DerivedShape<'_>, kind: FieldKind, expression: Expression) -> Field {
    Field {
        id: FieldId(0),
        name: shape.definition.name.to_string(),
        description: shape.definition.description.as_ref().map(|text| text.to_string()),
        deprecated: shape.uses.deprecation(),
        kind,
        required: shape.required,
        list: shape.list,
        default: None,
        updated_at: false,
        auto_increment: None,
        read_only: false,
        hidden: shape.uses.one("hidden").is_some(),
        encrypted: false,
        precision: None,
        vector: None,
        computed: Some(Computed { expression, stored: false }),
        search: None,
        column: None,
        restrictions: Restrictions::default(),
        rules: access::field_rules(shape.uses),
    }
}

/// Refuses a `where` or an `orderBy` that names the caller or a hidden field.
fn check_arguments(paths: Paths<'_>, relation: &ComputedRelation) -> Result<(), String> {
    if let Some(text) = relation.filter.as_ref().and_then(caller_value::first_of_caller) {
        return Err(format!(
            "its where has {text}, and a field means the same for every caller: filter by the caller in the query, or in a rule"
        ));
    }
    let mut hidden = None;
    for branch in &relation.branches {
        for input in relation.filter.iter().chain(&relation.order) {
            visit_names(Owner::Collection(branch.target), input, &mut |owner, name| {
                let field = paths.catalog.find_field(owner, |field| field.name == name)?;
                if field.hidden {
                    hidden = Some(format!("{}.{name}", paths.type_name(owner)));
                }
                owner_below(field)
            });
        }
    }
    hidden.map_or(Ok(()), |name| Err(path::hidden(&name)))
}

/// Compiles the field as requests will, and bounds the relations that they then follow.
fn check_extent(paths: Paths<'_>, field: &Field) -> Result<(), String> {
    let collection = paths.catalog.collection(paths.collection).expect("the catalog has what was declared");
    let extent = Extent::of(paths.catalog, collection, field).map_err(|failure| {
        let sentence = failure.message.trim_end_matches('.');
        format!("its where or orderBy cannot be used: {sentence}")
    })?;
    if extent.in_a_row > RELATIONS_IN_A_ROW_MAX {
        return Err(format!(
            "with the computed fields that it names, it follows more than {RELATIONS_IN_A_ROW_MAX} relations in a row: \
             store a value on the way, and let a @trigger keep it current"
        ));
    }
    if extent.in_all > RELATIONS_MAX {
        return Err(format!("with the computed fields that it names, it follows more than {RELATIONS_MAX} relations"));
    }
    Ok(())
}
