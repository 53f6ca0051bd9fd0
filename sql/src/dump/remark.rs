//! Remarks about what an import omits or changes.

/// One source object that is omitted or changed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Remark {
    /// What it is, in the singular: `view`, `column type`.
    pub kind: String,
    /// Its name.
    pub object: String,
    /// What becomes of it.
    pub outcome: String,
}

impl Remark {
    pub(super) fn new(kind: &str, object: impl ToString, outcome: impl Into<String>) -> Remark {
        Remark { kind: kind.to_owned(), object: object.to_string(), outcome: outcome.into() }
    }
}

/// One line, whatever the names hold: it goes into comments of the SDL and onto terminals.
impl std::fmt::Display for Remark {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Remark { kind, object, outcome } = self;
        f.write_str(&format!("{kind} {object}: {outcome}").replace(char::is_control, " "))
    }
}
