//! The result of `cluster backup`, `restore` or `recover`, as text and as JSON.

use serde_json::Value;

pub struct Report {
    pub text: String,
    /// A JSON object. Revisions are strings, as in the API.
    pub fields: Value,
    /// Standard output may carry the backup, so the report must go to standard error.
    pub to_stderr: bool,
}

impl Report {
    pub(super) fn new(text: String, fields: Value) -> Self {
        Self { text, fields, to_stderr: false }
    }

    /// The fields, and the text as `done`.
    pub fn into_json(mut self) -> Value {
        self.fields["done"] = self.text.into();
        self.fields
    }
}
