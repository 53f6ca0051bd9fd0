//! What a schema change does to the JavaScript module.

use super::Error;
use crate::Catalog;
use crate::catalog::Module;
use crate::database::functions::ModuleSource;
use crate::plan::Limits;
use crate::sdl::{self, SchemaError};

pub(super) enum ModuleChange {
    Keep,
    /// `None` removes it.
    Replace(Option<Module>),
}

impl ModuleChange {
    /// Compiles the source, if there is one, and runs its top-level code.
    pub(super) async fn check(source: Option<&ModuleSource>, limits: &Limits) -> Result<ModuleChange, Error> {
        let Some(source) = source else { return Ok(ModuleChange::Keep) };
        source.check(limits).await.map(ModuleChange::Replace).map_err(|error| Error::Schema(vec![error]))
    }

    /// The successor of `previous` with its module, which must export all that the SDL names.
    pub(super) fn apply(
        &self,
        declared: Result<Catalog, Vec<SchemaError>>,
        previous: &Catalog,
    ) -> Result<Catalog, Vec<SchemaError>> {
        let mut target = declared?;
        if let ModuleChange::Replace(module) = self
            && target.logic.module != *module
        {
            target.logic.module.clone_from(module);
            target.version = target.version.max(previous.version + 1);
        }
        sdl::check_exports(&target).map(|()| target)
    }
}
