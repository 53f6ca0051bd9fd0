//! Measures what the library expands an operation to when it merges fields (5.3.2 of the specification).
//!
//! The library cannot be interrupted, and fragments can make its work exponential. So this module takes the same steps
//! first, on a document that may be invalid, and only counts them.

use super::merging::{Found, overlapping, same_arguments};
use super::required::{missing_in_field, missing_in_value};
use crate::plan::Limits;
use crate::{ApiError, Code};
use apollo_compiler::ast::Argument;
use apollo_compiler::executable::{Field, Operation, Selection, SelectionSet, Value};
use apollo_compiler::{ExecutableDocument, Name, Node, Schema};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use vivarium_storage::meter::{self, Holding};

/// The library hashes each field that it expands, with all that the field contains. This much takes about a second.
const HASHED_BYTES_MAX: usize = 2 << 30;
/// Hashing one name, value or selection takes as long as hashing so many bytes of a text.
const NODE_BYTES: usize = 64;
/// The library goes no deeper.
const DEPTH_MAX: usize = 128;
/// What the library keeps for one expanded field, for one set of them, and for one error.
const FIELD_BYTES: usize = 48;
const SET_BYTES: usize = 256;
const ERROR_BYTES: usize = 512;
/// What the meter is charged for one selection here.
const SELECTION_STEPS: usize = 256;

/// The work of the library on one operation.
pub(super) struct Expansion<'d> {
    schema: &'d Schema,
    document: &'d ExecutableDocument,
    limits: &'d Limits,
    /// The lists of fields that the library has checked already, by their addresses.
    seen: BTreeSet<(Pass, Vec<usize>)>,
    /// The results of [`Expansion::field_bytes`], by the address of the field.
    sizes: BTreeMap<usize, usize>,
    pub(super) hashed_bytes: usize,
    pub(super) memory_bytes: usize,
}

/// The library expands an operation twice.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Pass {
    /// All fields with one response key must have the same type.
    Types,
    /// Those that may apply to one object must have the same name and arguments.
    Arguments,
}

impl<'d> Expansion<'d> {
    /// Measures an operation, and waits until the node has the memory to validate it.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX`.
    pub(super) fn of(
        schema: &'d Schema,
        document: &'d ExecutableDocument,
        operation: &'d Operation,
        limits: &'d Limits,
    ) -> Result<Expansion<'d>, ApiError> {
        let mut expansion = Expansion {
            schema,
            document,
            limits,
            seen: BTreeSet::new(),
            sizes: BTreeMap::new(),
            hashed_bytes: 0,
            memory_bytes: 0,
        };
        for variable in &operation.variables {
            if let Some(default) = &variable.default_value {
                expansion.memory_bytes += missing_in_value(schema, &variable.ty, default) * ERROR_BYTES;
            }
        }
        for pass in [Pass::Types, Pass::Arguments] {
            expansion.merge(pass, VecDeque::from([&operation.selection_set]), 0)?;
        }
        if expansion.memory_bytes > meter::UNCOUNTED_BYTES {
            meter::hold_now(Holding::Input, expansion.memory_bytes);
        }
        Ok(expansion)
    }

    /// Counts the selections at one response position, and recursively all below them.
    fn merge(&mut self, pass: Pass, sets: VecDeque<&'d SelectionSet>, depth: usize) -> Result<(), ApiError> {
        let fields = self.expand(sets);
        self.check()?;
        let addresses = fields.iter().map(|(_, field)| address(field)).collect();
        if depth > DEPTH_MAX || !self.seen.insert((pass, addresses)) {
            return Ok(());
        }
        self.memory_bytes += SET_BYTES;

        let mut by_key: BTreeMap<&str, Vec<Found<'d>>> = BTreeMap::new();
        for (parent, field) in fields {
            by_key.entry(field.response_name().as_str()).or_default().push((parent, field));
        }
        for fields in by_key.into_values() {
            let groups = if pass == Pass::Types { vec![fields] } else { overlapping(self.schema, fields) };
            for group in groups {
                self.compare(pass, &group)?;
                let below = VecDeque::from_iter(group.iter().filter_map(|(_, field)| field.selection_set.as_ref()));
                if !below.is_empty() {
                    self.merge(pass, below, depth + 1)?;
                }
            }
        }
        Ok(())
    }

    /// The fields of `sets` and of their fragments, in the library's order.
    fn expand(&mut self, mut sets: VecDeque<&'d SelectionSet>) -> Vec<Found<'d>> {
        let mut fields = Vec::new();
        let mut spread = BTreeSet::new();
        while let Some(set) = sets.pop_front() {
            meter::charge(set.selections.len() * SELECTION_STEPS);
            self.hashed_bytes += set.selections.len() * NODE_BYTES;
            for selection in &set.selections {
                match selection {
                    Selection::Field(field) => {
                        meter::charge(field.response_name().len());
                        self.hashed_bytes += self.field_bytes(field);
                        fields.push((&set.ty, field));
                    }
                    Selection::InlineFragment(fragment) => sets.push_back(&fragment.selection_set),
                    Selection::FragmentSpread(found) => {
                        let name = found.fragment_name.as_str();
                        meter::charge(name.len());
                        self.hashed_bytes += name.len();
                        let fragment = self.document.fragments.get(name).filter(|_| spread.insert(name));
                        sets.extend(fragment.map(|fragment| &fragment.selection_set));
                    }
                }
            }
        }
        self.memory_bytes += fields.len() * FIELD_BYTES;
        fields
    }

    /// Counts the errors that the library makes of fields that conflict with the first of their group.
    fn compare(&mut self, pass: Pass, group: &[Found<'d>]) -> Result<(), ApiError> {
        let Some(((_, first), others)) = group.split_first() else { return Ok(()) };
        for (_, other) in others {
            match pass {
                Pass::Types if first.ty() != other.ty() => self.memory_bytes += ERROR_BYTES,
                Pass::Types => {}
                Pass::Arguments => {
                    let bytes = NODE_BYTES + arguments_bytes(&other.arguments);
                    meter::charge(bytes);
                    self.hashed_bytes += bytes;
                    // The error has a copy of both values.
                    if first.name != other.name || !same_arguments(first, other) {
                        self.memory_bytes += ERROR_BYTES + arguments_bytes(&first.arguments) + bytes;
                    }
                }
            }
            self.check()?;
        }
        Ok(())
    }

    fn check(&self) -> Result<(), ApiError> {
        let exceeded = |what: String, limit: usize| {
            let message = format!("The document expands to {what}: spread its fragments in fewer places.");
            Err(ApiError::new(Code::QueryTooComplex, message).with("limit", limit))
        };
        if self.hashed_bytes > HASHED_BYTES_MAX {
            return exceeded(format!("more than {HASHED_BYTES_MAX} bytes of names and values"), HASHED_BYTES_MAX);
        }
        let bytes_max = self.limits.memory_bytes_max.max(meter::UNCOUNTED_BYTES);
        if self.memory_bytes > bytes_max {
            return exceeded("more memory than limits.memory_bytes_max allows".to_owned(), bytes_max);
        }
        Ok(())
    }

    /// The size of a field with all that it contains. Fragments are not spread.
    fn field_bytes(&mut self, field: &Node<Field>) -> usize {
        if let Some(bytes) = self.sizes.get(&address(field)) {
            return *bytes;
        }
        let own_bytes = field.response_name().len() + arguments_bytes(&field.arguments);
        meter::charge(own_bytes);
        // The library validates the arguments of a field once for each operation, and so this counts them once.
        self.memory_bytes += missing_in_field(self.schema, field) * ERROR_BYTES;
        let bytes = own_bytes + field.selection_set.as_ref().map_or(0, |below| self.set_bytes(below));
        let bytes = bytes + directives_bytes(&field.directives);
        self.sizes.insert(address(field), bytes);
        bytes
    }

    fn set_bytes(&mut self, set: &SelectionSet) -> usize {
        let bytes = |selection: &Selection| match selection {
            Selection::Field(field) => self.field_bytes(field),
            Selection::InlineFragment(fragment) => {
                directives_bytes(&fragment.directives) + self.set_bytes(&fragment.selection_set)
            }
            Selection::FragmentSpread(spread) => directives_bytes(&spread.directives) + spread.fragment_name.len(),
        };
        set.selections.len() * NODE_BYTES + set.selections.iter().map(bytes).sum::<usize>()
    }
}

fn address(field: &Node<Field>) -> usize {
    std::ptr::from_ref::<Field>(field).addr()
}

fn directives_bytes(directives: &[Node<apollo_compiler::ast::Directive>]) -> usize {
    directives.iter().map(|directive| NODE_BYTES + directive.name.len() + arguments_bytes(&directive.arguments)).sum()
}

fn arguments_bytes(arguments: &[Node<Argument>]) -> usize {
    arguments.iter().map(|argument| member_bytes(&argument.name, &argument.value)).sum()
}

fn member_bytes(name: &Name, value: &Value) -> usize {
    name.len() + value_bytes(value)
}

fn value_bytes(value: &Value) -> usize {
    let inner_bytes = match value {
        Value::Null | Value::Boolean(_) => 0,
        Value::Enum(name) | Value::Variable(name) => name.len(),
        Value::String(text) => text.len(),
        Value::Float(number) => number.as_str().len(),
        Value::Int(number) => number.as_str().len(),
        Value::List(elements) => elements.iter().map(|element| value_bytes(element)).sum(),
        // Two objects are compared member by member.
        Value::Object(members) => {
            members.len().pow(2) + members.iter().map(|(name, value)| member_bytes(name, value)).sum::<usize>()
        }
    };
    NODE_BYTES + inner_bytes
}
