//! Lists without a cursor. One that ends before its last row says so in `extensions.warnings`.

use async_graphql::{Context, Response, Value};
use std::sync::{Arc, Mutex, PoisonError};

/// The warnings of one request.
#[derive(Clone, Default)]
pub struct Warnings(Arc<Mutex<Vec<Value>>>);

impl Warnings {
    /// Moves them into the request's response.
    pub fn add_to(self, mut response: Response) -> Response {
        let warnings = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        if !warnings.is_empty() {
            response.extensions.insert("warnings".to_owned(), Value::List(warnings));
        }
        response
    }
}

/// The first `size` of `rows`, which have at least one more if the list goes on.
pub fn page<T>(context: &Context<'_>, mut rows: Vec<T>, size: usize) -> Vec<T> {
    if let Some(Warnings(warnings)) = context.data_opt::<Warnings>().filter(|_| rows.len() > size) {
        let warning = format!("\"{}\" is truncated after {size} rows, and there are more.", context.field().name());
        warnings.lock().unwrap_or_else(PoisonError::into_inner).push(Value::String(warning));
    }
    rows.truncate(size);
    rows
}
