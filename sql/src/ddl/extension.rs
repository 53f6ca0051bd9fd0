//! `CREATE EXTENSION`. Nothing is stored: what is accepted is built in.

use super::schema::Schema;
use crate::catalog::extension_version;
use sqlparser::ast::CreateExtension;
use vivarium_sql_engine::{Error, Result, SqlState, hint, identifier};

impl Schema {
    pub(super) fn create_extension(&mut self, create: &CreateExtension) -> Result<()> {
        let name = identifier(&create.name);
        let built_in = extension_version(&name);
        let built_in = built_in.ok_or_else(|| Error::unsupported("CREATE EXTENSION").with_hint(hint::EXTENSIONS))?;
        if name == "plpgsql" {
            let message = "extension \"plpgsql\" already exists";
            if !create.if_not_exists {
                return Err(Error::new(SqlState::DUPLICATE_OBJECT, message));
            }
            self.notices.push(format!("{message}, skipping"));
            return Ok(());
        }

        if let Some(version) = create.version.as_ref().map(identifier).filter(|version| version != built_in) {
            let message =
                format!("extension \"{name}\" has no installation script nor update path for version \"{version}\"");
            return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
                .with_hint(format!("Remove VERSION. The built-in version is {built_in}.")));
        }
        if let Some(schema) = create.schema.as_ref().map(identifier).filter(|schema| !self.has_namespace(schema)) {
            return Err(Error::new(SqlState::INVALID_SCHEMA_NAME, format!("schema \"{schema}\" does not exist"))
                .with_hint("Create the schema first, or remove SCHEMA."));
        }

        match name.as_str() {
            "vector" => self.notices.push("the type vector and its distances are built in".to_owned()),
            "pg_trgm" => self.notices.push("of pg_trgm, the operator class gin_trgm_ops is built in".to_owned()),
            _ => {}
        }
        Ok(())
    }
}
