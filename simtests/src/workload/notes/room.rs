//! The rooms of `live`: a rule of membership guards their comments, so their members share the results of one live query.

use super::document::topic;
use serde::{Deserialize, Serialize};

/// The number of a comment, divided by this, is the number of its room.
pub const COMMENTS_PER_ROOM: u64 = 3;
/// The weight of a heavy comment. The sum of two is no `Decimal`, which is a field error.
pub const HEAVY: &str = "50000000000000000000000000000";
/// The variables of [`field`]. No value is sent, so its condition is omitted.
pub(super) const VARIABLES: &str = "($unsent: Int @optional)";
/// The root field that reads all rooms.
pub(super) const ALL_ROOMS: &str = "rooms(orderBy: [{ number: ASC }], first: 5) { nodes { number \
    seats(orderBy: [{ number: ASC }], first: 10) { nodes { number isActive } } \
    comments(orderBy: [{ number: ASC }], first: 10) { nodes { number stamp isShown } } } }";
/// More than there are users.
const SEATS_PER_ROOM: u64 = 10;

/// The membership of a user in a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Seat {
    /// The number of the room.
    pub room: u64,
    /// The number of the user.
    pub user: u64,
}

/// One root field of a mutation. It creates the room and the user if they are missing, and never updates them: a
/// subscriber whose record is written starts over, which would hide a stale answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the fields are those of the schema")]
pub enum RoomWrite {
    /// Upserts a seat.
    Seat { seat: Seat, is_active: bool },
    /// Deletes a seat, if it exists.
    DeleteSeat(Seat),
    /// Upserts a comment. A new one is shown. Its weight is [`HEAVY`] or 0.
    Comment { number: u64, stamp: u64, is_heavy: bool },
    /// Shows or hides a comment, if it exists, and changes no other field.
    Show { number: u64, is_shown: bool },
}

impl Seat {
    /// Its unique key.
    pub fn number(self) -> u64 {
        self.room * SEATS_PER_ROOM + self.user
    }
}

impl RoomWrite {
    pub(super) fn field(self) -> String {
        let room = |number: u64| link(&format!("number: {number}"), "");
        match self {
            RoomWrite::Seat { seat, is_active } => {
                let user = link(&format!("name: \"u{}\"", seat.user), &format!("topic: \"{}\"", topic(0)));
                let links = format!("room: {}, user: {user}", room(seat.room));
                upsert("Seat", seat.number(), &format!("isActive: {is_active}"), &links)
            }
            RoomWrite::DeleteSeat(seat) => format!("deleteSeats(where: {{ number: {{ eq: {} }} }})", seat.number()),
            RoomWrite::Comment { number, stamp, is_heavy } => {
                let weight = if is_heavy { HEAVY } else { "0" };
                let initial = format!("isShown: true, room: {}", room(number / COMMENTS_PER_ROOM));
                upsert("Comment", number, &format!("stamp: {stamp}, weight: \"{weight}\""), &initial)
            }
            RoomWrite::Show { number, is_shown } => {
                format!("updateComments(where: {{ number: {{ eq: {number} }} }}, data: {{ isShown: {is_shown} }})")
            }
        }
    }
}

/// The root field that reads the comments of one room.
pub(super) fn field(number: u64) -> String {
    let arguments = "where: { stamp: { eq: $unsent } }, orderBy: [{ number: ASC }], first: 10";
    let selection = "aggregate { weight { sum } } nodes { number stamp }";
    format!("room(by: {{ number: {number} }}) {{ comments({arguments}) {{ {selection} }} }}")
}

fn link(key: &str, other_fields: &str) -> String {
    format!("{{ connectOrCreate: {{ by: {{ {key} }}, create: {{ {key} {other_fields} }} }} }}")
}

/// Only a new record gets the `initial` fields.
fn upsert(collection: &str, number: u64, fields: &str, initial: &str) -> String {
    let key = format!("number: {number}");
    format!("upsert{collection}(by: {{ {key} }}, create: {{ {key}, {fields}, {initial} }}, update: {{ {fields} }})")
}
