//! A function's arguments as JSON, with each scalar in the form in which the API shows it.

use crate::catalog::{Argument, ArgumentKind, Catalog};
use crate::enum_value::enum_value;
use crate::input_path::InputPath;
use crate::{ApiError, Code, Input, scalar};
use vivarium_storage::{Document, DocumentBuilder, FieldId};

/// The object of the arguments in `given`, with their defaults.
///
/// # Errors
/// `BAD_USER_INPUT` with `inputPath`. Validation lets through literals of custom scalars, and some nulls.
pub fn arguments_json(catalog: &Catalog, declared: &[Argument], given: &Input) -> Result<String, ApiError> {
    let mut out = Vec::new();
    write_object(catalog, declared, given, &InputPath::Root(&[]), &mut out)?;
    Ok(String::from_utf8(out).expect("JSON is text"))
}

fn write_object(
    catalog: &Catalog,
    declared: &[Argument],
    given: &Input,
    path: &InputPath<'_>,
    out: &mut Vec<u8>,
) -> Result<(), ApiError> {
    out.push(b'{');
    let present = declared.iter().filter_map(|each| Some((each, given.field(&each.name).or(each.default.as_ref())?)));
    for (at, (argument, value)) in present.enumerate() {
        out.extend((at > 0).then_some(b','));
        scalar::write_string(&argument.name, out);
        out.push(b':');
        write_argument(catalog, argument, value, &path.name(&argument.name), out)?;
    }
    out.push(b'}');
    Ok(())
}

pub(crate) fn write_argument(
    catalog: &Catalog,
    argument: &Argument,
    value: &Input,
    path: &InputPath<'_>,
    out: &mut Vec<u8>,
) -> Result<(), ApiError> {
    let Some(list) = argument.list.filter(|_| *value != Input::Null) else {
        return write_one(catalog, (&argument.kind, argument.required), value, path, out);
    };
    let elements = if let Input::List(elements) = value { elements } else { std::slice::from_ref(value) };
    out.push(b'[');
    for (at, element) in elements.iter().enumerate() {
        out.extend((at > 0).then_some(b','));
        write_one(catalog, (&argument.kind, list.element_required), element, &path.at(at), out)?;
    }
    out.push(b']');
    Ok(())
}

fn write_one(
    catalog: &Catalog,
    (kind, required): (&ArgumentKind, bool),
    value: &Input,
    path: &InputPath<'_>,
    out: &mut Vec<u8>,
) -> Result<(), ApiError> {
    let refuse = |message: String| path.fail(Code::BadUserInput, message);
    match (kind, value) {
        (_, Input::Null) if required => return Err(refuse("This cannot be null: give it a value.".to_owned())),
        (_, Input::Null) => out.extend_from_slice(b"null"),
        (ArgumentKind::Scalar(kind), value) => {
            // Only a document can lend a value, which is what scalars are printed from.
            let mut builder = DocumentBuilder::new();
            builder.set(FieldId(1), scalar::coerce(*kind, None, value).map_err(refuse)?);
            let document = builder.finish(0, None).map_err(|error| refuse(error.to_string()))?;
            scalar::write_json(*kind, Document::trusted(&document).field(FieldId(1)), out);
        }
        (ArgumentKind::Enum(id), value) => {
            enum_value(catalog, *id, value, path)?;
            let (Input::Enum(name) | Input::String(name)) = value else { unreachable!("it names a value") };
            scalar::write_string(name, out);
        }
        // The writer checks it, when the function passes it on.
        (ArgumentKind::Upload, value) => out.extend(scalar::json_text(value).map_err(refuse)?),
        (ArgumentKind::Input(name), value) => {
            write_object(catalog, &catalog.logic.input(name).fields, value, path, out)?
        }
    }
    Ok(())
}
