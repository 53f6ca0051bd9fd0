//! The web's globals and `Intl`: JavaScript modules that are loaded on first use, and the native function below them.
//!
//! Invariant: the native function is pure, keeps nothing of an engine, and calls no JavaScript through the binding.
//! Its JavaScript callers charge its work as steps, and it allocates little outside the engine's heap.

mod collation;
mod locales;
mod sources;
mod urls;

use ring::{digest, hmac};
use rquickjs::function::Rest;
use rquickjs::{Ctx, Exception, FromJs, Function, IntoJs, Result, TypedArray, Value};

pub(crate) use sources::FOLDER;

/// `TextDecoder` cuts its input into smaller pieces, since the replacement of bad bytes needs a copy.
const DECODED_BYTES_MAX: usize = 1 << 20;

/// What functions lack, and what to do instead.
const ABSENT: [(&[&str], &str); 3] = [
    (&["fetch", "Request", "Response", "XMLHttpRequest"], "use ctx.fetch in an @action, or tx.send"),
    (
        &["setTimeout", "setInterval", "setImmediate"],
        "functions have no timers; use tx.later for later work, which an action reaches through ctx.call",
    ),
    (&["Buffer", "process", "require"], "Node's own API is not available in functions; bundle with --platform=browser"),
];

/// Defines the globals. `ask` is the prelude's function for questions to the host.
pub(crate) fn install<'js>(context: &Ctx<'js>, ask: Function<'js>) -> Result<()> {
    // SAFETY: the context is alive, and locked by this thread.
    #[expect(unsafe_code, reason = "the binding has no name for atob and btoa")]
    if unsafe { rquickjs::qjs::JS_AddIntrinsicAToB(context.as_raw().as_ptr()) } < 0 {
        return Err(rquickjs::Error::Exception);
    }
    let native = Function::new(context.clone(), native)?;
    sources::evaluate(context, "index.js")?.get::<_, Function<'js>>("install")?.call((native, ask))
}

/// Adds the way out to the error for a global that functions lack. Defining it would mislead code that tests for it.
pub(crate) fn explain(message: String) -> String {
    let name = message.strip_prefix("ReferenceError: ").and_then(|rest| rest.strip_suffix(" is not defined"));
    match ABSENT.iter().find(|(names, _)| name.is_some_and(|name| names.contains(&name))) {
        Some((_, way_out)) => format!("{message}: {way_out}"),
        None => message,
    }
}

/// The arguments of a native operation, after its name.
struct Arguments<'js> {
    context: Ctx<'js>,
    values: Vec<Value<'js>>,
}

impl<'js> Arguments<'js> {
    fn get<T: FromJs<'js>>(&self, at: usize) -> Result<T> {
        let value = self.values.get(at).cloned();
        T::from_js(&self.context, value.unwrap_or_else(|| Value::new_undefined(self.context.clone())))
    }

    /// Reads a string in the engine's heap.
    fn with_text<T>(&self, at: usize, read: impl FnOnce(&str) -> Result<T>) -> Result<T> {
        read(self.get::<rquickjs::String<'js>>(at)?.to_cstring()?.validate()?.as_str())
    }

    /// Reads a `Uint8Array` in the engine's heap.
    fn with_bytes<T>(&self, at: usize, read: impl FnOnce(&[u8]) -> Result<T>) -> Result<T> {
        let array = self.get::<TypedArray<'js, u8>>(at)?;
        // SAFETY: no JavaScript runs during `read`, so nothing changes, resizes or detaches the buffer.
        #[expect(unsafe_code, reason = "a copy would lie outside the limit on the heap")]
        let bytes = unsafe { array.as_bytes() };
        read(bytes.ok_or_else(|| Exception::throw_type(&self.context, "the buffer is detached"))?)
    }

    fn bytes(&self, bytes: &[u8]) -> Result<Value<'js>> {
        TypedArray::<u8>::new_copy(self.context.clone(), bytes).map(TypedArray::into_value)
    }

    fn hash(&self, at: usize) -> Result<hmac::Algorithm> {
        match self.get::<String>(at)?.as_str() {
            "SHA-1" => Ok(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY),
            "SHA-256" => Ok(hmac::HMAC_SHA256),
            "SHA-384" => Ok(hmac::HMAC_SHA384),
            "SHA-512" => Ok(hmac::HMAC_SHA512),
            _ => Err(Exception::throw_type(&self.context, "unknown hash")),
        }
    }
}

fn native<'js>(context: Ctx<'js>, operation: String, Rest(values): Rest<Value<'js>>) -> Result<Value<'js>> {
    let arguments = Arguments { context, values };
    let context = &arguments.context;
    match operation.as_str() {
        "imports" => arguments.with_text(0, |file| sources::imports(file).into_js(context)),
        "evaluate" => arguments.with_text(0, |file| sources::evaluate(context, file)?.into_js(context)),
        "encode" => arguments.with_text(0, |text| arguments.bytes(text.as_bytes())),
        "decode" => arguments.with_bytes(0, |bytes| decode(context, bytes)),
        "isUtf8" => arguments.with_bytes(0, |bytes| str::from_utf8(bytes).is_ok().into_js(context)),
        "digest" => {
            let algorithm = arguments.hash(0)?.digest_algorithm();
            arguments.with_bytes(1, |bytes| arguments.bytes(digest::digest(algorithm, bytes).as_ref()))
        }
        "hmac" => {
            let algorithm = arguments.hash(0)?;
            let key = arguments.with_bytes(1, |key| Ok(hmac::Key::new(algorithm, key)))?;
            arguments.with_bytes(2, |bytes| arguments.bytes(hmac::sign(&key, bytes).as_ref()))
        }
        "parseUrl" => urls::parse(&arguments)?.into_js(context),
        "changeUrl" => urls::change(&arguments)?.into_js(context),
        "localeData" => arguments.with_text(0, |key| locales::entry(key).into_js(context)),
        "zoneName" => arguments.with_text(0, |name| locales::zone_name(name).into_js(context)),
        "zoneOffset" => arguments.with_text(0, |name| locales::zone_offset(name, arguments.get(1)?).into_js(context)),
        "compare" => {
            let collator = collation::Collator::new(&arguments.get::<String>(2)?, arguments.get(3)?);
            let collator = collator.ok_or_else(|| Exception::throw_type(context, "unknown order"))?;
            let order = arguments.with_text(0, |one| arguments.with_text(1, |other| Ok(collator.compare(one, other))));
            (order? as i32).into_js(context)
        }
        _ => Err(Exception::throw_type(context, "unknown operation")),
    }
}

fn decode<'js>(context: &Ctx<'js>, bytes: &[u8]) -> Result<Value<'js>> {
    if bytes.len() > DECODED_BYTES_MAX {
        return Err(Exception::throw_range(context, "too many bytes in one call"));
    }
    rquickjs::String::from_str(context.clone(), &String::from_utf8_lossy(bytes)).map(rquickjs::String::into_value)
}
