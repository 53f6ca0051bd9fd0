//! The uploads among the arguments of a function.

use super::Upload;
use crate::Input;
use crate::catalog::{Argument, ArgumentKind, Catalog};

/// Corrects the name and the type of each file in base64, before the function sees them.
pub(crate) fn correct_uploads(catalog: &Catalog, declared: &[Argument], given: &mut Input) {
    let Input::Object(members) = given else { return };
    for (name, value) in members {
        let Some(argument) = declared.iter().find(|argument| argument.name == *name) else { continue };
        let values = match value {
            Input::List(elements) => elements.as_mut_slice(),
            single => std::slice::from_mut(single),
        };
        for value in values {
            match &argument.kind {
                ArgumentKind::Upload => Upload::correct(value),
                ArgumentKind::Input(input) => correct_uploads(catalog, &catalog.logic.input(input).fields, value),
                ArgumentKind::Scalar(_) | ArgumentKind::Enum(_) => {}
            }
        }
    }
}
