//! An exception that no code has caught.

use crate::globals;
use rquickjs::{Coerced, Ctx, Value};

/// What a module or a call has thrown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Thrown {
    /// The exception as text: "TypeError: not a function".
    pub message: String,
    /// The frames in the module, innermost first: "at checkout (app.js:3:9)".
    pub stack: Vec<String>,
    /// If it is the error of an operation, the number of that operation in its call, from 0.
    pub operation: Option<usize>,
}

impl Thrown {
    pub(crate) fn new(message: impl Into<String>) -> Thrown {
        Thrown { message: globals::explain(message.into()), stack: Vec::new(), operation: None }
    }

    pub(crate) fn with_stack(self, stack: &str) -> Thrown {
        let frames = stack.lines().map(str::trim).filter(|frame| place(frame).is_some());
        Thrown { stack: frames.map(str::to_owned).collect(), ..self }
    }

    pub(crate) fn caught(context: &Ctx<'_>, error: &rquickjs::Error) -> Thrown {
        if !error.is_exception() {
            return Thrown::new(error.to_string());
        }
        let exception = context.catch();
        let text = |value: &Value<'_>| value.get::<Coerced<String>>().map(|text| text.0).unwrap_or_default();
        let stack = exception.as_object().and_then(|error| error.get::<_, Value<'_>>("stack").ok());
        Thrown::new(text(&exception)).with_stack(&stack.as_ref().map(text).unwrap_or_default())
    }

    /// The line and the column of the innermost frame, from 1.
    pub fn place(&self) -> Option<(u32, u32)> {
        place(self.stack.first()?)
    }

    /// The line and the column of each frame that has them, innermost first.
    pub fn places(&self) -> impl Iterator<Item = (u32, u32)> {
        self.stack.iter().map(String::as_str).filter_map(place)
    }
}

/// Frames of built-ins and of the prelude have none.
fn place(frame: &str) -> Option<(u32, u32)> {
    let mut parts = frame.trim_end_matches(')').rsplit(':');
    let (column, line, file) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?, parts.next()?);
    let is_built_in = file.ends_with(crate::module::PRELUDE_NAME) || file.contains(globals::FOLDER);
    (line > 0 && !is_built_in).then_some((line, column))
}
