//! Derived fields: `@computed` values and relations that read other records. They are kept in
//! [`Collection::derived`], so that whatever stores, copies or writes records never meets them.
//!
//! Invariant: no derived field reads itself. Catalogs contain the variant names, which therefore never change.

use super::{Catalog, Collection, Expression, Field, FieldKind, Function, ListAggregate, Owner};
use crate::Input;
use serde::{Deserialize, Serialize};
use vivarium_storage::{CollectionId, FieldId};

/// Leads from a record to a set of records.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Path {
    /// A stored or computed relation, after the embedded values that hold it.
    Field(Vec<FieldId>),
    /// One path after the other. Without any, the record itself.
    Chain(Vec<Path>),
    /// The records whose shortest distance, in repetitions of `step`, is within the bounds.
    Reach {
        /// It ends in the collection where it begins.
        step: Box<Path>,
        /// 0 includes the record itself.
        least: u32,
        /// `None` for any distance.
        most: Option<u32>,
    },
    /// The records of all these paths.
    Union(Vec<Path>),
    /// The record of the first path that has one.
    Coalesce(Vec<Path>),
}

/// An operand of an expression that is read at the end of a path.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Related {
    /// The records.
    pub path: Path,
    /// Their field, through embedded values. Empty for the records themselves.
    pub value: Vec<FieldId>,
    /// `None` if there is at most one value.
    pub aggregate: Option<ListAggregate>,
}

/// The definition of a computed relation. Its field has the kind of a reference to the first target, or of a list of them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ComputedRelation {
    /// One, unless the field has an abstract type.
    pub branches: Vec<Branch>,
    /// The interface or union that is the field's type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abstract_type: Option<String>,
    /// `where`, in the Where language of each target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<Input>,
    /// `orderBy`: chooses the record of a to-one field, and is the default order of a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<Input>,
    /// A to-one field without `orderBy` has the first record of a path that has an order of its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub takes_first: bool,
}

/// The records of one collection in a computed relation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Branch {
    /// The collection.
    pub target: CollectionId,
    /// The way there.
    pub path: Path,
}

impl Field {
    /// Whether it is one of [`Collection::derived`].
    pub fn is_derived(&self) -> bool {
        self.computed.as_ref().is_some_and(|computed| computed.expression.reads_other_records())
    }

    /// Its definition, if it is a computed relation.
    pub fn computed_relation(&self) -> Option<&ComputedRelation> {
        match &self.computed.as_ref()?.expression {
            Expression::Relation(relation) => Some(relation),
            _ => None,
        }
    }

    /// The interface or union that is its type. Such a field can only be selected.
    pub fn abstract_type(&self) -> Option<&str> {
        self.computed_relation()?.abstract_type.as_deref()
    }
}

impl Collection {
    /// Its own fields, and then the derived ones.
    pub fn all_fields(&self) -> impl Iterator<Item = &Field> + Clone {
        self.fields.iter().chain(&self.derived)
    }

    /// One of [`Collection::all_fields`] by name.
    pub fn any_field_named(&self, name: &str) -> Option<&Field> {
        self.all_fields().find(|field| field.name == name)
    }

    /// One of [`Collection::all_fields`] by number.
    pub fn any_field(&self, id: FieldId) -> Option<&Field> {
        self.all_fields().find(|field| field.id == id)
    }

    /// A derived field by number.
    pub fn derived_field(&self, id: FieldId) -> Option<&Field> {
        self.derived.iter().find(|field| field.id == id)
    }

    /// Whether a required derived field has a value whichever related records are hidden.
    pub(crate) fn survives_hidden_records(&self, field: &Field) -> bool {
        field.is_to_many() || field.computed.as_ref().is_some_and(|computed| self.has_value(&computed.expression))
    }

    fn has_value(&self, expression: &Expression) -> bool {
        match expression {
            Expression::Related(related) => match (&related.aggregate, &related.path) {
                (Some(aggregate), _) => aggregate.has_value_when_empty(),
                (None, Path::Chain(none)) if none.is_empty() => {
                    let own = self.derived_field(related.value[0]);
                    own.is_some_and(|own| own.required && self.survives_hidden_records(own))
                }
                (None, _) => false,
            },
            Expression::Apply(Function::Coalesce, operands) => operands.iter().any(|operand| self.has_value(operand)),
            Expression::Apply(Function::If, operands) => operands[1..].iter().all(|operand| self.has_value(operand)),
            Expression::Apply(Function::Divide | Function::JsonText | Function::JsonNumber, _) => false,
            Expression::Apply(_, operands) => operands.iter().all(|operand| self.has_value(operand)),
            Expression::Field(path) => path.len() == 1 && self.field(path[0]).is_some_and(|own| own.required),
            Expression::ListAggregate(aggregate, _) => aggregate.has_value_when_empty(),
            Expression::Null | Expression::Inlined(..) | Expression::Relation(_) => false,
            Expression::Boolean(_) | Expression::Whole(_) | Expression::Decimal { .. } | Expression::Text(_) => true,
        }
    }

    /// Whether a field lists the records of a `reach`, which have a depth.
    pub fn has_depths(&self, field: &Field) -> bool {
        let Some(relation) = field.computed_relation().filter(|_| field.is_to_many()) else { return false };
        match (&relation.branches[0].path, &relation.abstract_type) {
            (Path::Reach { .. }, None) => true,
            (Path::Field(ids), None) => self.derived_field(ids[0]).is_some_and(|other| self.has_depths(other)),
            _ => false,
        }
    }
}

impl Catalog {
    /// All fields that a derived field reads, also through other derived fields. They may repeat.
    pub fn fields_read_by(&self, collection: CollectionId, field: &Field) -> Vec<(Owner, &Field)> {
        let mut reads = Reads { catalog: self, found: Vec::new() };
        reads.definition(Owner::Collection(collection), field);
        reads.found
    }

    /// The fields that one branch of a computed relation reads, as [`Catalog::fields_read_by`].
    pub(crate) fn fields_read_in(
        &self,
        collection: CollectionId,
        relation: &ComputedRelation,
        branch: &Branch,
    ) -> Vec<(Owner, &Field)> {
        let mut reads = Reads { catalog: self, found: Vec::new() };
        reads.branch(Owner::Collection(collection), relation, branch);
        reads.found
    }

    /// The first field of a type that passes a test, derived ones included.
    pub(crate) fn find_field(&self, owner: Owner, test: impl Fn(&Field) -> bool) -> Option<&Field> {
        match owner {
            Owner::Collection(id) => self.collection(id)?.all_fields().find(|field| test(field)),
            Owner::Embedded(id) => self.embedded(id)?.fields.iter().find(|field| test(field)),
        }
    }
}

/// The type whose fields come after a field in a path.
pub fn owner_below(field: &Field) -> Option<Owner> {
    match field.kind {
        FieldKind::Embedded(id) => Some(Owner::Embedded(id)),
        _ => field.relation().map(|(target, _)| Owner::Collection(target)),
    }
}

/// Calls `visit` with each name in a filter or an order that may be a field, and with the type that would have it.
/// `visit` returns the type below the field.
pub(crate) fn visit_names(owner: Owner, input: &Input, visit: &mut dyn FnMut(Owner, &str) -> Option<Owner>) {
    const NESTING: [&str; 8] = ["and", "or", "not", "some", "every", "none", "where", "having"];
    match input {
        Input::List(parts) => parts.iter().for_each(|part| visit_names(owner, part, visit)),
        Input::Object(members) => {
            for (name, inner) in members {
                if let Some(below) = visit(owner, name) {
                    visit_names(below, inner, visit);
                }
                // A field may have the name of an operator, so both readings are tried.
                if NESTING.contains(&name.as_str()) {
                    visit_names(owner, inner, visit);
                }
            }
        }
        _ => {}
    }
}

/// Collects the fields that definitions read.
struct Reads<'c> {
    catalog: &'c Catalog,
    found: Vec<(Owner, &'c Field)>,
}

impl<'c> Reads<'c> {
    fn definition(&mut self, owner: Owner, field: &Field) {
        let Some(computed) = field.computed.as_ref().filter(|_| field.is_derived()) else { return };
        computed.expression.for_each_part(&mut |part| match part {
            Expression::Field(ids) | Expression::ListAggregate(_, ids) => {
                self.along(owner, ids);
            }
            Expression::Related(related) => {
                if let Some(end) = self.path(owner, &related.path) {
                    self.along(end, &related.value);
                }
            }
            Expression::Relation(relation) => {
                relation.branches.iter().for_each(|branch| self.branch(owner, relation, branch));
            }
            _ => {}
        });
    }

    fn branch(&mut self, owner: Owner, relation: &ComputedRelation, branch: &Branch) {
        self.path(owner, &branch.path);
        let catalog = self.catalog;
        for input in relation.filter.iter().chain(&relation.order) {
            visit_names(Owner::Collection(branch.target), input, &mut |owner, name| {
                self.add(owner, catalog.find_field(owner, |field| field.name == name)?)
            });
        }
    }

    /// Returns the type at its end.
    fn path(&mut self, owner: Owner, path: &Path) -> Option<Owner> {
        match path {
            Path::Field(ids) => self.along(owner, ids),
            Path::Chain(paths) => paths.iter().try_fold(owner, |owner, path| self.path(owner, path)),
            Path::Reach { step, .. } => self.path(owner, step),
            Path::Union(paths) | Path::Coalesce(paths) => {
                paths.iter().fold(None, |end, path| self.path(owner, path).or(end))
            }
        }
    }

    fn along(&mut self, owner: Owner, ids: &[FieldId]) -> Option<Owner> {
        let catalog = self.catalog;
        ids.iter().try_fold(owner, |owner, id| self.add(owner, catalog.find_field(owner, |field| field.id == *id)?))
    }

    fn add(&mut self, owner: Owner, field: &'c Field) -> Option<Owner> {
        let is_known = self.found.iter().any(|(of, known)| *of == owner && known.id == field.id);
        self.found.push((owner, field));
        if !is_known {
            self.definition(owner, field);
        }
        owner_below(field)
    }
}
