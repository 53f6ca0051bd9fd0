//! Resolves the paths of derived fields against the catalog.

use super::DerivedShape;
use super::shape::compares_references;
use crate::catalog::{Catalog, FILE_TYPE, Field, FieldKind, FileMember, Owner, Path, Scalar, owner_below};
use crate::compute::parse::Syntax;
use crate::compute::{Origin, PathTarget, ResolvedPath};
use crate::filter::Route;
use crate::sdl::computed::{scalar_target, unknown_field};
use vivarium_storage::CollectionId;

/// The records that an expression leads to.
pub(super) struct Records {
    pub(super) path: Path,
    pub(super) target: CollectionId,
    pub(super) is_list: bool,
    /// There may be none.
    pub(super) nullable: bool,
}

/// Resolves paths from the records of one collection. Errors are message fragments.
#[derive(Clone, Copy)]
pub(super) struct Paths<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) collection: CollectionId,
}

/// A dotted path, as far as fields go.
struct Walked<'a> {
    /// The relations, each with the embedded values before it.
    steps: Vec<Path>,
    /// Has the fields after the last relation.
    found: ResolvedPath,
    last: &'a Field,
    /// The coordinate of that field.
    name: String,
    /// The names after it.
    following: usize,
}

impl<'a> Paths<'a> {
    /// An operand in the expression of `reader`.
    pub(super) fn operand(self, reader: &DerivedShape<'_>, names: &[String]) -> Result<ResolvedPath, String> {
        let Walked { mut steps, mut found, last, name, following } = self.walk(names)?;
        let is_reference = last.is_stored() && !found.listed && compares_references(reader.definition, reader.uses);
        found.holds = match last.kind {
            FieldKind::Scalar(scalar) => scalar_target(&name, scalar, following)?,
            FieldKind::Enum(_) if following > 0 => return Err(format!("{name} has no fields inside")),
            FieldKind::Enum(id) => PathTarget::Enum(id),
            FieldKind::Embedded(_) => PathTarget::Embedded,
            _ if is_reference => {
                let Some(Path::Field(reference)) = steps.pop() else { unreachable!("it is the last step") };
                found.path = reference;
                PathTarget::Scalar(Scalar::Uuid)
            }
            _ => PathTarget::Record,
        };
        if !steps.is_empty() || last.is_derived() {
            found.origin = Origin::Related(chain(steps));
        }
        Ok(found)
    }

    /// The records of an expression, which are of one collection.
    pub(super) fn records(self, syntax: &Syntax) -> Result<Records, String> {
        match syntax {
            Syntax::Path(names) => {
                let Walked { steps, found, last, name, .. } = self.walk(names)?;
                let (target, _) = last.relation().ok_or_else(|| format!("{name} is a value, not a relation"))?;
                Ok(Records { path: chain(steps), target, is_list: found.listed, nullable: found.nullable })
            }
            Syntax::Call(function, operands) if function == "reach" => self.reach(operands),
            Syntax::Call(function, _) if function == "union" || function == "coalesce" => {
                let (parts, is_list, nullable) = self.alternatives(syntax)?;
                let target = parts[0].target;
                if let Some(other) = parts.iter().find(|part| part.target != target) {
                    let (one, other) = (self.name(target), self.name(other.target));
                    return Err(format!(
                        "{function}() gives {one} and {other}: make it the whole expression of a field whose type is a union or an interface of them"
                    ));
                }
                let paths = parts.into_iter().map(|part| part.path).collect();
                let path = if is_list { Path::Union(paths) } else { Path::Coalesce(paths) };
                Ok(Records { path, target, is_list, nullable })
            }
            _ => Err("a relation is computed from a path such as orders.lines, or with reach(), union() or coalesce()"
                .to_owned()),
        }
    }

    /// The operands of `union` or `coalesce`, or else the expression itself; whether it is a list; whether it may be empty.
    pub(super) fn alternatives(self, syntax: &Syntax) -> Result<(Vec<Records>, bool, bool), String> {
        let (function, operands) = match syntax {
            Syntax::Call(function, operands) if function == "union" || function == "coalesce" => (function, operands),
            other => {
                let only = self.records(other)?;
                let (is_list, nullable) = (only.is_list, only.nullable);
                return Ok((vec![only], is_list, nullable));
            }
        };
        if operands.len() < 2 {
            return Err(format!("{function}() takes at least two relations"));
        }
        let parts = operands.iter().map(|operand| self.records(operand)).collect::<Result<Vec<_>, _>>()?;
        if function == "coalesce" && parts.iter().any(|part| part.is_list) {
            return Err("coalesce() takes relations to one record: unite lists with union()".to_owned());
        }
        let nullable = parts.iter().all(|part| part.nullable || part.is_list);
        Ok((parts, function == "union", nullable))
    }

    /// Whether the records at the end of a path have an order other than that of their ids.
    pub(super) fn has_order(self, path: &Path) -> bool {
        let collection = self.catalog.collection(self.collection).expect("the catalog has what was declared");
        matches!(Route::in_order(self.catalog, collection, path), Ok(Some(_)))
    }

    pub(super) fn name(self, collection: CollectionId) -> &'a str {
        self.type_name(Owner::Collection(collection))
    }

    pub(super) fn type_name(self, owner: Owner) -> &'a str {
        let name = match owner {
            Owner::Collection(id) => self.catalog.collection(id).map(|each| &each.name),
            Owner::Embedded(id) => self.catalog.embedded(id).map(|each| &each.name),
        };
        name.expect("a catalog resolves its own types")
    }

    fn reach(self, operands: &[Syntax]) -> Result<Records, String> {
        let usage =
            || "reach() takes a relation, and then the least and the most steps: reach(parent, 1, 3)".to_owned();
        let steps = |bound: &Syntax| match bound {
            Syntax::Number(digits) => digits.parse::<u32>().map_err(|_| usage()),
            _ => Err(usage()),
        };
        let (step, least, most) = match operands {
            [step] => (step, 1, None),
            [step, least] => (step, steps(least)?, None),
            [step, least, most] => (step, steps(least)?, Some(steps(most)?)),
            _ => return Err(usage()),
        };
        if let Some(most) = most.filter(|most| least > *most) {
            return Err(format!("reach() would take at least {least} steps and at most {most}: give the lesser first"));
        }
        let Records { path, target, .. } = self.records(step)?;
        if target != self.collection {
            let (own, other) = (self.name(self.collection), self.name(target));
            return Err(format!("reach() repeats a path from {own} to {own}, and this one ends at {other}"));
        }
        Ok(Records { path: Path::Reach { step: Box::new(path), least, most }, target, is_list: true, nullable: true })
    }

    fn walk(self, names: &[String]) -> Result<Walked<'a>, String> {
        let mut steps = Vec::new();
        let mut found = ResolvedPath::empty();
        let mut owner = Owner::Collection(self.collection);
        for (depth, name) in names.iter().enumerate() {
            let field = self.catalog.find_field(owner, |field| field.name == *name);
            let last = field.ok_or_else(|| unknown_field(self.type_name(owner), name))?;
            let name = format!("{}.{name}", self.type_name(owner));
            if last.hidden && !steps.is_empty() {
                return Err(hidden(&name));
            }
            if (owner, last.id) == (Owner::Embedded(FILE_TYPE), FileMember::URL) {
                return Err(format!("{name} depends on the version that is read: select it through the relation"));
            }
            if let Some(abstract_type) = last.abstract_type() {
                return Err(format!(
                    "{name} is a {abstract_type}, which can only be selected: name the relations behind it"
                ));
            }
            found.path.push(last.id);
            found.nullable |= !last.required;
            found.listed |= last.list.is_some() || last.is_to_many();
            if last.relation().is_some() {
                steps.push(Path::Field(std::mem::take(&mut found.path)));
            }
            let following = names.len() - depth - 1;
            match owner_below(last) {
                Some(below) if following > 0 => owner = below,
                _ => return Ok(Walked { steps, found, last, name, following }),
            }
        }
        unreachable!("a path has a name")
    }
}

pub(super) fn hidden(name: &str) -> String {
    format!("{name} is @hidden, and another record would reveal it: remove @hidden, or give it @access rules instead")
}

fn chain(mut steps: Vec<Path>) -> Path {
    if steps.len() == 1 { steps.remove(0) } else { Path::Chain(steps) }
}
