//! `/admin/access`.

use super::Client;
use crate::terminal::CliError;
use serde::de::DeserializeOwned;
use serde_json::json;

impl Client {
    /// Asks why the caller of [`Client::with_view_as`] may or may not access a record.
    ///
    /// # Errors
    /// When the server is unreachable or rejects the request.
    pub fn explain_record<T: DeserializeOwned>(&self, id: &str) -> Result<T, CliError> {
        self.step("/admin/access", &json!({ "ids": [id], "why": true }), "Nothing was changed.")
    }
}
