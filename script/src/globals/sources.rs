//! The JavaScript files of the globals. A process compiles each once, when an engine first needs it.

use rquickjs::context::intrinsic::{Eval, RegExpCompiler};
use rquickjs::module::WriteOptions;
use rquickjs::{Context, Ctx, Exception, Module, Object, Result, Runtime, Value, qjs};
use std::sync::OnceLock;

/// How the names of the files begin in stack traces.
pub(crate) const FOLDER: &str = "<globals>/";

macro_rules! files {
    ($($name:literal),*) => { [$(($name, include_str!($name))),*] };
}

const FILES: [(&str, &str); 15] = files![
    "case.js",
    "clone.js",
    "collator.js",
    "crypto.js",
    "date-time-format.js",
    "encoding.js",
    "events.js",
    "headers.js",
    "index.js",
    "locale.js",
    "number-format.js",
    "phrases.js",
    "plural-rules.js",
    "rounding.js",
    "url.js"
];

/// The files that must be evaluated before this one.
pub(super) fn imports(file: &str) -> Vec<&'static str> {
    static IMPORTS: OnceLock<[Vec<&str>; FILES.len()]> = OnceLock::new();
    let imported = |line: &'static str| line.strip_prefix("import ")?.split_once("\"./")?.1.strip_suffix("\";");
    let all = IMPORTS.get_or_init(|| FILES.map(|(_, source)| source.lines().filter_map(imported).collect()));
    position(file).map(|at| all[at].clone()).unwrap_or_default()
}

/// Runs a file, and returns its exports.
#[expect(unsafe_code, reason = "the binding's own `eval` would move the base of the stack limit")]
pub(super) fn evaluate<'js>(context: &Ctx<'js>, file: &str) -> Result<Object<'js>> {
    static BYTECODE: [OnceLock<Vec<u8>>; FILES.len()] = [const { OnceLock::new() }; FILES.len()];
    let at = position(file).ok_or_else(|| Exception::throw_type(context, "unknown file"))?;
    let bytecode = BYTECODE[at].get_or_init(|| compile(file).expect("the tests compile each file"));
    let raw = context.as_raw().as_ptr();
    let owned = |value: qjs::JSValue| {
        // SAFETY: each caller passes a reference that this context has just handed out.
        let value = unsafe { Value::from_raw(context.clone(), value) };
        if value.is_exception() { Err(rquickjs::Error::Exception) } else { Ok(value) }
    };
    let flags = qjs::JS_READ_OBJ_BYTECODE as i32;
    // SAFETY: this build of the engine has written the bytes, which are never freed.
    let module = owned(unsafe { qjs::JS_ReadObject(raw, bytecode.as_ptr(), bytecode.len() as _, flags) })?;
    // SAFETY: the value is a module of this context, and the engine consumes a reference of its own.
    let finished = owned(unsafe { qjs::JS_EvalFunction(raw, qjs::JS_DupValue(raw, module.as_raw())) })?;
    // No file awaits at its top level, but an engine that can call nothing cannot settle the promise.
    let unsettled = || Err(Exception::throw_message(context, "the file was stopped"));
    finished.get::<rquickjs::Promise<'js>>()?.result::<()>().unwrap_or_else(unsettled)?;
    // SAFETY: a module's value points to its definition, which the context keeps.
    owned(unsafe { qjs::JS_GetModuleNamespace(raw, qjs::JS_VALUE_GET_PTR(module.as_raw()).cast()) })?.get()
}

fn position(file: &str) -> Option<usize> {
    FILES.iter().position(|(name, _)| *name == file)
}

/// In an engine of its own, so that the call which happens to be the first has the same heap as any other.
fn compile(file: &str) -> Result<Vec<u8>> {
    let options = WriteOptions { strip_source: true, ..WriteOptions::default() };
    Context::custom::<(Eval, RegExpCompiler)>(&Runtime::new()?)?
        .with(|context| declare(&context, file, &mut Vec::new())?.write(options))
}

fn declare<'js>(context: &Ctx<'js>, file: &str, declared: &mut Vec<&str>) -> Result<Module<'js>> {
    for imported in imports(file) {
        if !declared.contains(&imported) {
            declare(context, imported, declared)?;
            declared.push(imported);
        }
    }
    let (_, source) = FILES[position(file).expect("files import only each other")];
    Module::declare(context.clone(), format!("{FOLDER}{file}"), source)
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_file_compiles() {
        for (file, _) in super::FILES {
            assert!(super::compile(file).is_ok(), "{file}");
        }
    }
}
