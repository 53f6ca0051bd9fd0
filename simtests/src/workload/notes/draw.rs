//! Draws the tasks of each of these workloads. `stamp` is unique to a step.

use super::room::{COMMENTS_PER_ROOM, RoomWrite, Seat};
use super::task::{Condition, Feed, Filter, Note, Pair, Query, Revision, Subscription, Task, Viewer, Write};
use crate::rng::Rng;

/// Sizes of the key pools: small, for contention.
const NOTES: u64 = 8;
const FOLDERS: u64 = 2;
const USERS: u64 = 2;
const TOPICS: u64 = 2;
const RANKS: u64 = 4;
const KEYS: u64 = 6;
const LEASES: u64 = 6;
/// The users who get seats in rooms. The record of the first one changes, as those below [`USERS`] do.
const MEMBERS: [u64; 6] = [1, 2, 3, 4, 5, 6];
/// Those of them who may be blocked. Only the others send plain queries, which are never refused.
const BLOCKED: [u64; 2] = [2, 3];
const NEVER_BLOCKED: [u64; 4] = [1, 4, 5, 6];
/// A hidden comment or a field error ends the sharing of a room's result for good. So the first room seldom has either, and
/// the second has them often.
const SHARED_ROOM: u64 = 0;
const ODD_ROOM: u64 = 1;
/// The number of buckets.
pub const BUCKETS: u64 = 2;
/// The life of a lease that outlasts every run and every wrong clock. All others live for less than a second.
pub const LONG_LIFE_MS: u64 = 20 * 3_600_000;

/// What every run of `live` begins with: one document under different rights, a narrow range, and two rooms that their
/// members follow.
pub fn live_set_up() -> Vec<Task> {
    let viewers = [Viewer::Admin, Viewer::Guest(0), Viewer::Guest(1), Viewer::User(0)];
    let all = viewers.map(|viewer| (viewer, Query::Notes(Filter::All))).into_iter();
    let all = all.chain([(Viewer::Admin, Query::Count(Filter::Topic(0)))]);
    let mut tasks = Vec::from_iter(all.map(|(viewer, query)| Task::Subscribe(steady(viewer, Feed::Live(query)))));
    for (room, subscribers) in [(SHARED_ROOM, &MEMBERS[..]), (ODD_ROOM, &MEMBERS[..3])] {
        let seats = MEMBERS.map(|user| RoomWrite::Seat { seat: Seat { room, user }, is_active: true });
        let first = room * COMMENTS_PER_ROOM;
        let comment = |number| RoomWrite::Comment { number, stamp: 0, is_heavy: number == first };
        let comments = (first..first + COMMENTS_PER_ROOM).map(comment);
        tasks.push(Task::Write(seats.into_iter().chain(comments).map(Write::Room).collect()));
        for user in subscribers {
            let token_life_ms = if user.is_multiple_of(3) { 40 } else { 0 };
            let lasting = steady(Viewer::User(*user), Feed::Live(Query::Room(room)));
            tasks.push(Task::Subscribe(Subscription { token_life_ms, ..lasting }));
        }
    }
    tasks
}

/// The initial subscriptions of `stream`.
pub fn stream_set_up() -> Vec<Task> {
    [Filter::All, Filter::InOpenFolder]
        .map(|filter| Task::Subscribe(steady(Viewer::Admin, Feed::Changes(filter))))
        .into()
}

/// The initial subscriptions of `expiry`.
pub fn expiry_set_up() -> Vec<Task> {
    [Query::Leases, Query::LeasePairs].map(|query| Task::Subscribe(steady(Viewer::Admin, Feed::Live(query)))).into()
}

/// A step of `live`.
pub fn live(stamp: u64, rng: &mut Rng) -> Task {
    match rng.below(52) {
        0..=2 => {
            let viewer = if rng.chance(1, 3) { Viewer::User(rng.below(USERS)) } else { viewer(rng) };
            Task::Subscribe(subscription(viewer, Feed::Live(note_query(rng)), rng))
        }
        3 => revise(Revision::default(), rng),
        4 => Task::Write(vec![Write::DeleteFolder(rng.below(FOLDERS))]),
        5..=6 => Task::Read(Viewer::User(rng.below(USERS)), note_query(rng)),
        7..=31 => write_notes(stamp, rng),
        _ => room_step(stamp, rng),
    }
}

/// A step of `stream`.
pub fn stream(stamp: u64, rng: &mut Rng) -> Task {
    match rng.below(32) {
        0..=1 => Task::Subscribe(subscription(viewer(rng), Feed::Changes(filter(rng)), rng)),
        2 => revise(Revision::default(), rng),
        3 => Task::Write(vec![Write::DeleteFolder(rng.below(FOLDERS))]),
        4 => Task::Read(viewer(rng), note_query(rng)),
        5 => recall(rng),
        _ => write_notes(stamp, rng),
    }
}

/// A step of `past`. Folders are never deleted, so a restored note gets its folder back.
pub fn past(stamp: u64, rng: &mut Rng) -> Task {
    match rng.below(24) {
        0 => revise(Revision { keeps_notes: true, ..Revision::default() }, rng),
        1..=5 => Task::Read(viewer(rng), note_query(rng)),
        6..=10 => recall(rng),
        11..=12 => Task::RestoreRecent(rng.below(8) as usize),
        13 => Task::Read(Viewer::Admin, Query::Versions(rng.below(NOTES))),
        _ => write_notes(stamp, rng),
    }
}

/// A step of `expiry`.
pub fn expiry(stamp: u64, rng: &mut Rng) -> Task {
    match rng.below(8) {
        0..=1 => Task::Read(Viewer::Admin, Query::CountLeases),
        2 => Task::Read(Viewer::Admin, Query::LeasePairs),
        3 => recall(rng),
        _ => {
            let life_ms = if rng.chance(1, 3) { LONG_LIFE_MS } else { rng.spread(2, 800) };
            Task::Write(vec![Write::Lease { number: rng.below(LEASES), stamp, since: 0, life_ms }])
        }
    }
}

/// A step of `kv`.
pub fn kv(stamp: u64, rng: &mut Rng) -> Task {
    let [pair, other] = [(); 2].map(|()| Pair(rng.below(BUCKETS), rng.below(KEYS)));
    let query = *rng.pick(&[Query::Pair(pair), Query::Pair(pair), Query::Bucket(pair.0), Query::Page(pair)]);
    Task::Write(match rng.below(24) {
        0 => return Task::Subscribe(subscription(Viewer::Admin, Feed::Live(query), rng)),
        1..=8 => return Task::Read(Viewer::Admin, query),
        9..=12 => return Task::SwapRecent(stamp),
        13..=15 => vec![Write::Put(pair, stamp, Condition::Always)],
        16..=19 => vec![Write::Increment(pair), Write::Increment(other)],
        20..=21 => vec![Write::DeletePair(pair)],
        // A failed condition must also roll back the document and the other pair.
        _ => {
            vec![Write::Note(note(stamp, 0, rng)), Write::Increment(other), Write::Put(pair, stamp, Condition::Absent)]
        }
    })
}

/// A mutation of up to three records, and sometimes of a note's folder with it.
pub fn write_notes(stamp: u64, rng: &mut Rng) -> Task {
    let mut writes = Vec::new();
    for place in 0..rng.between(1, 3) {
        let (note, number) = (note(stamp, place, rng), rng.below(FOLDERS));
        let folder = Write::Folder { number, open: rng.chance(1, 2) };
        match rng.below(10) {
            0 => writes.push(Write::DeleteNote(note.number)),
            1 => writes.push(folder),
            2 => writes.push(Write::User { number: rng.below(USERS), topic: note.topic }),
            3..=5 => writes.extend([folder, Write::Note(Note { folder: Some(number), ..note })]),
            _ => writes.push(Write::Note(note)),
        }
    }
    Task::Write(writes)
}

/// A read of notes.
pub fn note_query(rng: &mut Rng) -> Query {
    match rng.below(8) {
        0 => Query::Note(rng.below(NOTES)),
        1 => Query::Folders,
        2..=3 => Query::Count(filter(rng)),
        _ => Query::Notes(filter(rng)),
    }
}

/// Most steps concern the shared room, so that its subscribers meet at a node.
fn room_step(stamp: u64, rng: &mut Rng) -> Task {
    let room = if rng.chance(1, 3) { ODD_ROOM } else { SHARED_ROOM };
    let seat = Seat { room, user: *rng.pick(&MEMBERS) };
    let number = room * COMMENTS_PER_ROOM + rng.below(COMMENTS_PER_ROOM);
    let write = match rng.below(32) {
        0..=3 => {
            let token_life_ms = if rng.chance(1, 2) { rng.spread(20, 2_000) } else { 0 };
            let lasting = subscription(Viewer::User(seat.user), Feed::Live(Query::Room(room)), rng);
            return Task::Subscribe(Subscription { token_life_ms, ..lasting });
        }
        4 => return Task::Block(*rng.pick(&BLOCKED)),
        5..=6 => return Task::Read(Viewer::User(*rng.pick(&NEVER_BLOCKED)), Query::Room(room)),
        7..=13 => RoomWrite::Seat { seat, is_active: rng.chance(2, 3) },
        14..=15 => RoomWrite::DeleteSeat(seat),
        16 => RoomWrite::Show { number, is_shown: rng.chance(2, 3) },
        17..=20 => {
            let number = ODD_ROOM * COMMENTS_PER_ROOM + rng.below(COMMENTS_PER_ROOM);
            RoomWrite::Show { number, is_shown: rng.chance(1, 2) }
        }
        _ => RoomWrite::Comment { number, stamp, is_heavy: rng.chance(1, if room == ODD_ROOM { 2 } else { 16 }) },
    };
    Task::Write(vec![Write::Room(write)])
}

fn note(stamp: u64, place: u64, rng: &mut Rng) -> Note {
    let [number, topic, rank] = [NOTES, TOPICS, RANKS].map(|bound| rng.below(bound));
    Note { number, serial: stamp * 10 + place, stamp, topic, rank, folder: None }
}

fn filter(rng: &mut Rng) -> Filter {
    let all = [Filter::All, Filter::Topic(rng.below(TOPICS)), Filter::Rank(rng.below(RANKS)), Filter::InOpenFolder];
    *rng.pick(&all)
}

fn viewer(rng: &mut Rng) -> Viewer {
    if rng.chance(1, 3) { Viewer::Guest(rng.below(TOPICS)) } else { Viewer::Admin }
}

fn recall(rng: &mut Rng) -> Task {
    Task::RecallRecent(rng.spread(1, 32) as usize - 1, rng.below(2))
}

fn revise(base: Revision, rng: &mut Rng) -> Task {
    Task::Revise(Revision { factor: rng.between(2, 99), is_indexed: rng.chance(1, 2), ..base })
}

fn subscription(viewer: Viewer, feed: Feed, rng: &mut Rng) -> Subscription {
    let (messages_max, pause_ms) = (rng.spread(2, 64), *rng.pick(&[0, 0, 30, 300]));
    Subscription { viewer, feed, messages_max, pause_ms, token_life_ms: 0 }
}

/// A subscriber that reads at once, and stays on its node for as long as that serves.
fn steady(viewer: Viewer, feed: Feed) -> Subscription {
    Subscription { viewer, feed, messages_max: 10_000, pause_ms: 0, token_life_ms: 0 }
}
