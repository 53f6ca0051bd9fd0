//! The values that cross into and out of a function, checked against its declared types.

mod arguments;
mod result;

pub use arguments::arguments_json;
pub(crate) use arguments::write_argument;
pub use result::result_value;
