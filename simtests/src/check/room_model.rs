//! The reference model of the rooms in `workload/notes`. It answers each user's query by itself, and so shares nothing.

use crate::workload::notes::room::{COMMENTS_PER_ROOM, HEAVY, RoomWrite, Seat};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// All rooms, seats and comments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoomState {
    rooms: BTreeSet<u64>,
    /// Whether each seat is active.
    seats: BTreeMap<Seat, bool>,
    /// By number.
    comments: BTreeMap<u64, Comment>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Comment {
    stamp: u64,
    is_heavy: bool,
    is_shown: bool,
}

impl RoomState {
    /// Applies one write. None is ever refused.
    pub fn write(&mut self, write: RoomWrite) {
        match write {
            RoomWrite::Seat { seat, is_active } => {
                self.rooms.insert(seat.room);
                self.seats.insert(seat, is_active);
            }
            RoomWrite::DeleteSeat(seat) => _ = self.seats.remove(&seat),
            RoomWrite::Comment { number, stamp, is_heavy } => {
                self.rooms.insert(number / COMMENTS_PER_ROOM);
                let is_shown = self.comments.get(&number).is_none_or(|old| old.is_shown);
                self.comments.insert(number, Comment { stamp, is_heavy, is_shown });
            }
            RoomWrite::Show { number, is_shown } => {
                self.comments.entry(number).and_modify(|comment| comment.is_shown = is_shown);
            }
        }
    }

    /// A room as a user sees it, with the paths of the response's errors.
    pub fn read(&self, room: u64, user: u64) -> Value {
        if !self.rooms.contains(&room) {
            return Value::Null;
        }
        let is_member = self.seats.get(&Seat { room, user }) == Some(&true);
        let shown = Vec::from_iter(self.comments_of(room).filter(|(_, comment)| is_member && comment.is_shown));
        let nodes = Value::from_iter(shown.iter().map(|(number, it)| json!({ "number": number, "stamp": it.stamp })));
        let heavy = shown.iter().filter(|(_, comment)| comment.is_heavy).count();
        let sum = match heavy {
            0 if !shown.is_empty() => Some("0"),
            1 => Some(HEAVY),
            _ => None,
        };
        let errors = Vec::from_iter((heavy > 1).then_some(["result", "comments", "aggregate", "weight", "sum"]));
        let comments = json!({ "aggregate": { "weight": { "sum": sum } }, "nodes": nodes });
        json!({ "comments": comments, "errors": errors })
    }

    /// All rooms as an admin sees them.
    pub fn read_all(&self) -> Value {
        let show = |room: &u64| {
            let seats = self.seats.iter().filter(|(seat, _)| seat.room == *room);
            let seats = seats.map(|(seat, is_active)| json!({ "number": seat.number(), "isActive": is_active }));
            let comments = self.comments_of(*room);
            let comments =
                comments.map(|(number, it)| json!({ "number": number, "stamp": it.stamp, "isShown": it.is_shown }));
            let seats = Value::from_iter(seats);
            let comments = Value::from_iter(comments);
            json!({ "number": room, "seats": { "nodes": seats }, "comments": { "nodes": comments } })
        };
        json!({ "nodes": Value::from_iter(self.rooms.iter().map(show)) })
    }

    fn comments_of(&self, room: u64) -> impl Iterator<Item = (&u64, &Comment)> {
        self.comments.range(room * COMMENTS_PER_ROOM..(room + 1) * COMMENTS_PER_ROOM)
    }
}
