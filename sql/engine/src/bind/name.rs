//! Names of three parts, whose first must be the session's database.

use sqlparser::ast::ObjectName;

use super::Binder;
use crate::{DataSource, Error, Result, error::excerpt, object_name};

impl Binder<'_> {
    /// As [`local_name`].
    ///
    /// # Errors
    /// Those of [`local_name`].
    pub fn local_name(&self, name: &ObjectName) -> Result<Vec<String>> {
        local_name(name, self.source)
    }
}

/// Returns the parts of the name of a table, a type or a function, without that of its database.
///
/// # Errors
/// 0A000 if it names another database, 42601 if it has more than three parts.
pub fn local_name(name: &ObjectName, source: &dyn DataSource) -> Result<Vec<String>> {
    let mut path = object_name(name)?;
    let kept = without_database(&path, source)?.len();
    path.drain(..path.len() - kept);
    Ok(path)
}

pub(super) fn without_database<'p>(path: &'p [String], source: &dyn DataSource) -> Result<&'p [String]> {
    let whole = || excerpt(path.join("."));
    match path {
        [] | [_] | [_, _] => Ok(path),
        [database, _, _] if source.call("current_database", &[])? == database.as_str().into() => Ok(&path[1..]),
        [_, _, _] => Err(Error::unsupported(format_args!("a name in another database, {},", whole()))),
        _ => Err(Error::syntax(format!("improper qualified name (too many dotted names): {}", whole()))),
    }
}
