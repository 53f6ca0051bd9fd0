//! Request properties that are needed before validation: the operation type, and the arguments of `@asOf`.

use super::operation_kind::{OperationKind, TOKENS_MAX};
use crate::catalog::Scalar;
use crate::database::Request;
use crate::{ApiError, Code, Input, scalar};
use apollo_compiler::Node;
use apollo_compiler::ast::{self, OperationDefinition, OperationType};
use apollo_compiler::parser::Parser;
use serde_json::Value as Json;
use vivarium_storage::{Value, Version};

/// Guards the parser's stack.
const RECURSION_MAX: usize = 128;

/// An earlier state of a database, as `@asOf` names it.
#[derive(Clone, Copy, Debug)]
pub enum Moment {
    /// A time, as the version of the same number.
    Time(Version),
    /// The version of a commit.
    Commit(Version),
}

impl Request {
    /// The kind of its operation, as [`OperationKind::of`].
    pub fn kind(&self) -> Option<OperationKind> {
        OperationKind::of(&self.query, self.operation_name.as_deref())
    }

    /// Whether the operation is a subscription without syntax errors, which are reported without a stream. Only a
    /// subscription is parsed for this.
    pub fn is_subscription(&self) -> bool {
        self.kind() == Some(OperationKind::Subscription) && self.operation(TOKENS_MAX).is_some()
    }

    /// Whether its operation is a mutation.
    pub fn is_mutation(&self) -> bool {
        self.kind() == Some(OperationKind::Mutation)
    }

    /// The moment that a query's `@asOf` specifies. `None` without the directive, or if its arguments are null.
    pub(in crate::database) fn as_of(&self, tokens_max: usize) -> Result<Option<Moment>, ApiError> {
        if !self.query.contains('@') || !self.query.contains("asOf") {
            return Ok(None);
        }
        let query = self.operation(tokens_max).filter(|operation| operation.operation_type == OperationType::Query);
        let Some(query) = query else { return Ok(None) };
        let invalid = |message: &str| ApiError::new(Code::BadUserInput, format!("@asOf: {message}"));
        match ["time", "version"].map(|name| self.as_of_argument(&query, name)) {
            [Json::Null, Json::Null] => Ok(None),
            [mut time, Json::Null] => match scalar::coerce(Scalar::DateTime, None, &Input::from_json(&mut time)) {
                Ok(Value::DateTime(micros)) => Ok(Some(Moment::Time(Version(u64::try_from(micros).unwrap_or(0))))),
                Ok(_) => unreachable!("a scalar is coerced to its own type"),
                Err(reason) => Err(invalid(&reason)),
            },
            [Json::Null, version] => {
                version.as_str().and_then(scalar::parse_version).map(Moment::Commit).map(Some).ok_or_else(|| {
                    invalid(
                        "`version` must be a string of 16 digits, as in `commit { version }` and `Vivarium-Version`.",
                    )
                })
            }
            _ => Err(invalid("give either `time` or `version`, not both.")),
        }
    }

    fn as_of_argument(&self, operation: &OperationDefinition, name: &str) -> Json {
        let mut value = operation.directives.get("asOf").and_then(|as_of| as_of.specified_argument_by_name(name));
        if let Some(variable) = value.and_then(|value| value.as_variable()) {
            let mut given: Json = self.variables.as_deref().and_then(|text| text.parse().ok()).unwrap_or_default();
            if let Some(given) = given.get_mut(variable.as_str()) {
                return given.take();
            }
            let definition = operation.variables.iter().find(|definition| definition.name == *variable);
            value = definition.and_then(|definition| definition.default_value.as_ref());
        }
        match value.map(|value| &**value) {
            None | Some(ast::Value::Null) => Json::Null,
            Some(ast::Value::String(text)) => text.as_str().into(),
            Some(other) => other.to_string().into(),
        }
    }

    fn operation(&self, tokens_max: usize) -> Option<Node<OperationDefinition>> {
        let mut parser = Parser::new().token_limit(tokens_max).recursion_limit(RECURSION_MAX);
        let document = parser.parse_ast(crate::plan::without_commas(&self.query), "query").ok()?;
        let wanted = self.operation_name.as_deref().filter(|name| !name.is_empty());
        let mut operations = document.definitions.iter().filter_map(ast::Definition::as_operation_definition);
        operations.find(|operation| wanted.is_none() || operation.name.as_deref() == wanted).cloned()
    }
}
