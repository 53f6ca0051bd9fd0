//! A module's source: checked when it is applied, and compiled once on each node that calls it.

use super::Meter;
use super::engine::{Claim, Engine};
use crate::catalog::Module;
use crate::database::hash::hash;
use crate::database::lock::lock;
use crate::javascript::{LazySourceMap, SourceMap, split_map_url};
use crate::plan::Limits;
use crate::sdl::SchemaError;
use crate::{ApiError, Code, Database, TransactionError, hex};
use std::sync::Arc;
use std::time::Duration;
use vivarium_script::Thrown;
use vivarium_storage::fair_queue::Party;
use vivarium_storage::runtime::{self, Instant};

/// The commit of a schema has the module twice.
const SOURCE_MAP_BYTES_MAX: usize = 2 << 20;
/// The commit of a schema has it twice, and may have 16 MiB. Its compilation must fit into the default heap.
const MODULE_BYTES_MAX: usize = 3 << 20;
const NAME_CHARS_MAX: usize = 100;
/// A module can give an error any stack, and to locate a frame takes a pass over the text.
const SEARCHED_FRAMES_MAX: usize = 64;

/// A JavaScript module, as a client gives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModuleSource {
    /// Its file's name, for stack traces. Folders are dropped.
    pub name: String,
    /// An ES module without imports.
    pub text: String,
}

impl ModuleSource {
    /// Compiles it and runs its top-level code. `None` for a blank text.
    ///
    /// # Errors
    /// The first error, with its place in the module.
    pub async fn check(&self, limits: &Limits) -> Result<Option<Module>, SchemaError> {
        let error = |message, (line, column)| SchemaError { message, line, column, rule: SchemaError::MODULE };
        let (name, text) = (self.file_name(), Arc::<str>::from(self.text.trim_start_matches('\u{feff}')));
        if text.trim().is_empty() {
            return Ok(None);
        }
        check_size(&text).map_err(|message| error(message, (1, 1)))?;
        let deadline = runtime::now() + Duration::from_millis(limits.timeout_ms);
        let source = (name.clone(), text.clone());
        let digest = hex(&hash([name.as_bytes(), text.as_bytes()].into_iter()));
        let claim = Claim::for_check(&digest);
        let exports = async move {
            let mut engine = Engine::admit(claim, Arc::new(Meter::for_top_level(limits)), deadline).await?;
            engine.step(move |host| vivarium_script::Module::compile(&source.0, &source.1, host)?.exports(host)).await
        };
        match exports.await {
            Ok(Ok(exports)) => Ok(Some(Module { name, text, digest, exports, source_map: LazySourceMap::default() })),
            Ok(Err(thrown)) => {
                let missing = thrown.message.strip_prefix("ReferenceError: ").and_then(|rest| rest.split(' ').next());
                let is_common_js = missing.is_some_and(|name| ["exports", "module", "require"].contains(&name));
                let advice = if is_common_js { " Write an ES module, with `export`, or bundle it as one." } else { "" };
                let message = format!("{}.{advice}", thrown.message.trim_end_matches('.'));
                Err(error(message, own_place(&thrown, &text).unwrap_or((1, 1))))
            }
            Err(abort) => Err(error(abort.into_failure().message, (1, 1))),
        }
    }

    fn file_name(&self) -> String {
        let last = self.name.rsplit(['/', '\\']).next().unwrap_or_default();
        let plain = last.chars().filter(|letter| !letter.is_control() && !"<>".contains(*letter));
        Some(String::from_iter(plain.take(NAME_CHARS_MAX)))
            .filter(|name| !name.is_empty())
            .unwrap_or_else(|| "app.js".into())
    }
}

/// The innermost frame outside of packages, or else the innermost.
fn own_place(thrown: &Thrown, text: &str) -> Option<(u32, u32)> {
    let own = SourceMap::inline(text).and_then(|map| {
        thrown.places().take(SEARCHED_FRAMES_MAX).find(|(line, column)| map.locate(text, *line, *column).is_own())
    });
    own.or_else(|| thrown.place())
}

fn check_size(text: &str) -> Result<(), String> {
    let code_bytes = split_map_url(text).0.len();
    let map_bytes = text.len() - code_bytes;
    if code_bytes > MODULE_BYTES_MAX {
        return Err(format!("The module has {code_bytes} bytes; the limit is {MODULE_BYTES_MAX}."));
    }
    if map_bytes > SOURCE_MAP_BYTES_MAX {
        return Err(format!(
            "The module's source map has {map_bytes} bytes; the limit is {SOURCE_MAP_BYTES_MAX}. Bundle without one."
        ));
    }
    Ok(())
}

impl Database {
    /// The bytecode of an applied module.
    pub(super) async fn compiled(
        &self,
        module: &Module,
        party: &Party,
        deadline: Instant,
    ) -> Result<vivarium_script::Module, TransactionError> {
        let known =
            || lock(&self.inner.functions.compiled).iter().find(|it| it.0 == module.digest).map(|it| it.1.clone());
        if let Some(compiled) = known() {
            return Ok(compiled);
        }
        let claim = Claim::new(self, party.clone(), &module.digest);
        let mut engine = Engine::admit(claim, Arc::new(Meter::new(self.limits(), false)), deadline).await?;
        let (database, module) = (self.clone(), module.clone());
        let compiled = engine.step(move |host| {
            // The calls that arrive together after a change of the module take turns here.
            let cache = &database.inner.functions.compiled;
            if let Some((_, compiled)) = lock(cache).iter().find(|it| it.0 == module.digest) {
                return Ok(compiled.clone());
            }
            let compiled = vivarium_script::Module::compile(&module.name, &module.text, host)?;
            let catalog = database.inner.compiled_schema.load().catalog.clone();
            let mut cache = lock(cache);
            cache.retain(|it| it.0 != module.digest && catalog.has_module(&it.0));
            cache.push((module.digest, compiled.clone()));
            Ok(compiled)
        });
        let broken = |thrown: Thrown| {
            ApiError::new(Code::InternalServerError, format!("the module does not compile: {}", thrown.message))
        };
        Ok(compiled.await?.map_err(broken)?)
    }
}
