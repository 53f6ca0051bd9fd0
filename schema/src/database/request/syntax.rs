//! Request properties that are needed before validation: the operation type, and the arguments of `@asOf`.

use super::operation_kind::{OperationKind, TOKENS_MAX};
use crate::ApiError;
use crate::database::Request;
use crate::plan::as_of::{self, Moment};
use apollo_compiler::Node;
use apollo_compiler::ast::{self, OperationDefinition, OperationType};
use apollo_compiler::parser::Parser;

/// Guards the parser's stack.
const RECURSION_MAX: usize = 128;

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
        as_of::moment(&query.directives, &query.variables, self.variables.as_deref())
    }

    fn operation(&self, tokens_max: usize) -> Option<Node<OperationDefinition>> {
        let mut parser = Parser::new().token_limit(tokens_max).recursion_limit(RECURSION_MAX);
        let document = parser.parse_ast(crate::plan::without_commas(&self.query), "query").ok()?;
        let wanted = self.operation_name.as_deref().filter(|name| !name.is_empty());
        let mut operations = document.definitions.iter().filter_map(ast::Definition::as_operation_definition);
        operations.find(|operation| wanted.is_none() || operation.name.as_deref() == wanted).cloned()
    }
}
