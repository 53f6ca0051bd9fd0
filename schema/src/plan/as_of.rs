//! The arguments of `@asOf`. They are read before the operation is validated, because they select the schema.

use crate::catalog::Scalar;
use crate::{ApiError, Code, Input, scalar};
use apollo_compiler::Node;
use apollo_compiler::ast::{self, DirectiveList, VariableDefinition};
use serde_json::Value as Json;
use vivarium_storage::{Value, Version};

/// An earlier state of a database, as `@asOf` names it.
#[derive(Clone, Copy, Debug)]
pub enum Moment {
    /// A time, as the version of the same number.
    Time(Version),
    /// The version of a commit.
    Commit(Version),
}

/// The moment that the directives of a query name, given its variables as JSON.
///
/// # Errors
/// `BAD_USER_INPUT` if an argument is invalid, or both are given.
pub(crate) fn moment(
    directives: &DirectiveList,
    definitions: &[Node<VariableDefinition>],
    variables: Option<&str>,
) -> Result<Option<Moment>, ApiError> {
    let invalid = |message: &str| ApiError::new(Code::BadUserInput, format!("@asOf: {message}"));
    match ["time", "version"].map(|name| argument(directives, definitions, variables, name)) {
        [Json::Null, Json::Null] => Ok(None),
        [mut time, Json::Null] => match scalar::coerce(Scalar::DateTime, None, &Input::from_json(&mut time)) {
            Ok(Value::DateTime(micros)) => Ok(Some(Moment::Time(Version(u64::try_from(micros).unwrap_or(0))))),
            Ok(_) => unreachable!("a scalar is coerced to its own type"),
            Err(reason) => Err(invalid(&reason)),
        },
        [Json::Null, version] => {
            version.as_str().and_then(scalar::parse_version).map(Moment::Commit).map(Some).ok_or_else(|| {
                invalid("`version` must be a string of 16 digits, as in `commit { version }` and `Vivarium-Version`.")
            })
        }
        _ => Err(invalid("give either `time` or `version`, not both.")),
    }
}

fn argument(
    directives: &DirectiveList,
    definitions: &[Node<VariableDefinition>],
    variables: Option<&str>,
    name: &str,
) -> Json {
    let mut value = directives.get("asOf").and_then(|as_of| as_of.specified_argument_by_name(name));
    if let Some(variable) = value.and_then(|value| value.as_variable()) {
        let mut given: Json = variables.and_then(|text| text.parse().ok()).unwrap_or_default();
        if let Some(given) = given.get_mut(variable.as_str()) {
            return given.take();
        }
        let definition = definitions.iter().find(|definition| definition.name == *variable);
        value = definition.and_then(|definition| definition.default_value.as_ref());
    }
    match value.map(|value| &**value) {
        None | Some(ast::Value::Null) => Json::Null,
        Some(ast::Value::String(text)) => text.as_str().into(),
        Some(other) => other.to_string().into(),
    }
}
