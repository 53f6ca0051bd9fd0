//! Value rules that the library does not enforce: object fields are unique (5.6.3), and every variable is defined
//! (5.8.3), even inside an object literal for a scalar.

use super::{CHECK_STEPS, ERRORS_MAX, Violation, offset};
use crate::suggest::did_you_mean;
use apollo_compiler::ast::{Argument, Directive};
use apollo_compiler::executable::{Operation, Selection, SelectionSet, Value};
use apollo_compiler::{ExecutableDocument, Name, Node};
use std::collections::BTreeSet;
use vivarium_storage::meter;

/// Checks all values of one operation, including those in the fragments that it spreads.
struct Values<'d> {
    document: &'d ExecutableDocument,
    operation: &'d Operation,
    spread: BTreeSet<&'d str>,
    mistakes: Vec<Violation>,
}

pub(super) fn check(document: &ExecutableDocument) -> Vec<Violation> {
    let mut mistakes = Vec::new();
    for operation in document.operations.iter() {
        let mut values = Values { document, operation, spread: BTreeSet::new(), mistakes: Vec::new() };
        for variable in &operation.variables {
            variable.default_value.iter().for_each(|value| values.value(value));
            values.directives(&variable.directives);
        }
        values.directives(&operation.directives);
        values.selections(&operation.selection_set);
        // Report the errors of a fragment once, even if several operations use it.
        for mistake in values.mistakes {
            if !mistakes.contains(&mistake) {
                mistakes.push(mistake);
            }
        }
        if mistakes.len() >= ERRORS_MAX {
            break;
        }
    }
    mistakes
}

impl<'d> Values<'d> {
    fn selections(&mut self, set: &'d SelectionSet) {
        meter::charge(set.selections.len() * CHECK_STEPS);
        for selection in &set.selections {
            self.directives(selection.directives());
            match selection {
                Selection::Field(field) => {
                    self.arguments(&field.arguments);
                    field.selection_set.iter().for_each(|below| self.selections(below));
                }
                Selection::InlineFragment(fragment) => self.selections(&fragment.selection_set),
                Selection::FragmentSpread(spread) => {
                    let document = self.document;
                    let Some(fragment) = document.fragments.get(&spread.fragment_name) else { continue };
                    if self.spread.insert(fragment.name.as_str()) {
                        self.directives(&fragment.directives);
                        self.selections(&fragment.selection_set);
                    }
                }
            }
        }
    }

    fn directives(&mut self, directives: &[Node<Directive>]) {
        directives.iter().for_each(|directive| self.arguments(&directive.arguments));
    }

    fn arguments(&mut self, arguments: &[Node<Argument>]) {
        arguments.iter().for_each(|argument| self.value(&argument.value));
    }

    fn value(&mut self, value: &Node<Value>) {
        if self.mistakes.len() >= ERRORS_MAX {
            return;
        }
        meter::charge(CHECK_STEPS + self.operation.variables.len());
        match &**value {
            Value::Variable(name) if !self.operation.variables.iter().any(|known| known.name == *name) => {
                let known = self.operation.variables.iter().map(|known| known.name.as_str());
                let meant = did_you_mean(name, known);
                let message = format!(
                    "The variable ${name} is not defined: declare it with its type after the operation name.{meant}"
                );
                self.mistakes.push(Violation { offset: offset(value.location()), message });
            }
            Value::List(elements) => elements.iter().for_each(|element| self.value(element)),
            Value::Object(fields) => {
                let mut seen: BTreeSet<&Name> = BTreeSet::new();
                for (name, value) in fields {
                    if !seen.insert(name) && self.mistakes.len() < ERRORS_MAX {
                        let message = format!("\"{name}\" is given twice in one object: leave one of them out.");
                        self.mistakes.push(Violation { offset: offset(name.location()), message });
                    }
                    self.value(value);
                }
            }
            _ => {}
        }
    }
}
