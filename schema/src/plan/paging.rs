//! Paging arguments: `first`, `last`, `after`, `before` and `offset`.

use super::Limits;
use super::template::Template;
use super::tree::ListSlot;
use super::unsized_list::whole_size;
use super::variables::Variables;
use crate::error::bad_argument;
use crate::query::order::OrderLeaf;
use crate::query::{Cursor, Order, Window};
use crate::{ApiError, Code, Input};

/// The maximum offset: skipping records costs as much as reading them. Use a cursor instead.
const OFFSET_MAX: i64 = 1_000_000;

/// Reads the arguments of a connection.
///
/// # Errors
/// `BAD_USER_INPUT`, `PAGE_TOO_LARGE`, `INVALID_CURSOR`.
pub(super) fn window(
    slot: &ListSlot,
    order: &Order,
    limits: &Limits,
    variables: &Variables,
) -> Result<Window, ApiError> {
    let first = number("first", slot.first.as_ref(), variables)?;
    let last = number("last", slot.last.as_ref(), variables)?;
    let offset = number("offset", slot.offset.as_ref(), variables)?.unwrap_or(0);
    let after = cursor("after", slot.after.as_ref(), order, variables)?;
    let before = cursor("before", slot.before.as_ref(), order, variables)?;
    if first.is_some() && last.is_some() {
        return Err(bad_argument("last", "Give first or last, not both."));
    }
    if offset > OFFSET_MAX {
        return Err(bad_argument("offset", &format!("An offset is at most {OFFSET_MAX}: page with a cursor instead.")));
    }
    // A window with only an end bound is read backwards.
    let backward = last.is_some() || (first.is_none() && before.is_some() && after.is_none());
    let count = match first.or(last) {
        Some(asked) => page_size(if backward { "last" } else { "first" }, asked, limits)?,
        None if slot.is_unsized(variables) && !is_ranked(slot, order, variables) => whole_size(limits),
        None => limits.page_default,
    };
    let offset = usize::try_from(offset).unwrap_or(usize::MAX);
    Ok(Window { backward, count, offset, after, before })
}

/// Whether the list has the best or some random records first, so that its beginning is the intended result.
fn is_ranked(slot: &ListSlot, order: &Order, variables: &Variables) -> bool {
    let first_key = order.keys.first().map(|key| &key.leaf);
    slot.has_search(variables) || matches!(first_key, Some(OrderLeaf::Distance(..) | OrderLeaf::Random(_)))
}

/// The size that the argument `name` requests.
pub(super) fn page_size(name: &str, asked: i64, limits: &Limits) -> Result<usize, ApiError> {
    let count = usize::try_from(asked).unwrap_or(usize::MAX);
    if count > limits.page_max {
        let most = limits.page_max;
        let message =
            format!("A page holds at most {most} records (limits.page_max): ask for fewer and page with a cursor.");
        let failure = ApiError::new(Code::PageTooLarge, message);
        return Err(failure.with("limit", limits.page_max).with("inputPath", vec![name]));
    }
    Ok(count)
}

/// An argument that is a count.
pub(super) fn number(
    name: &'static str,
    template: Option<&Template>,
    variables: &Variables,
) -> Result<Option<i64>, ApiError> {
    match template.and_then(|template| template.bind(variables)).as_deref() {
        None | Some(Input::Null) => Ok(None),
        Some(&Input::Int(number)) if number < 0 => Err(bad_argument(name, &format!("{name} cannot be negative."))),
        Some(&Input::Int(number)) => Ok(Some(number)),
        Some(_) => Err(bad_argument(name, &format!("{name} is a whole number."))),
    }
}

fn cursor(
    name: &'static str,
    template: Option<&Template>,
    order: &Order,
    variables: &Variables,
) -> Result<Option<Cursor>, ApiError> {
    match template.and_then(|template| template.bind(variables)).as_deref() {
        None | Some(Input::Null) => Ok(None),
        // Clients that merge pages (Apollo's relayStylePagination) keep "" as the cursor of a list that has no records yet.
        Some(Input::String(text)) if text.is_empty() => Ok(None),
        Some(Input::String(text)) => {
            Cursor::parse(order, text).map(Some).map_err(|failure| failure.with("inputPath", vec![name]))
        }
        Some(_) => Err(bad_argument(name, &format!("{name} must be a cursor returned with a page."))),
    }
}
