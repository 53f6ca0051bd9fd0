//! Proves once that a large type is `Send` and `Sync`.

/// Implements `Send` and `Sync` for a struct. It does not compile unless all fields are listed, and each has both traits.
///
/// The struct would have them anyway. But rustc would derive them again for each future that refers to it, through
/// every type that the fields reach (docs/decisions/builds.md#build-times).
#[macro_export]
macro_rules! thread_safe {
    ($name:ident: $($field:ident),+ $(,)?) => {
        #[allow(unsafe_code, reason = "the compiler checks every field")]
        const _: fn() -> $name = {
            // SAFETY: the closure below builds the struct from values that are `Send` and `Sync`.
            unsafe impl Send for $name {}
            unsafe impl Sync for $name {}

            fn field<T: Send + Sync>() -> T {
                unreachable!("nothing can name the constant")
            }
            || $name { $($field: field()),+ }
        };
    };
}
