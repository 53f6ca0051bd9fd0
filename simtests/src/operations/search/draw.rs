//! Drawn posts, edits and questions. Their words are few and their places close, so that writes and searches meet.

use crate::check::search::{Caller, Condition, Question, Write, place_json, vector_of};
use crate::rng::Rng;
use serde_json::{Value, json};

pub(super) const CALLERS: [Caller; 2] = [Caller::User, Caller::Admin];
pub(super) const TEAMS: [&str; 2] = ["red", "blue"];
/// Forms of a few stems, near misses, stop words, accents and several scripts.
const WORDS: &str = "wave waves Wavelet shock shocked stock study studies wing swing the of Café cafe волна 东京都";
/// Few posts have these, and often only hidden ones. Each is one edit from a word above.
const RARE_WORDS: [&str; 3] = ["wvae", "shoc", "stuyd"];
const PREFIXES: [&str; 5] = ["wav", "st", "sho", "th", "w"];
/// Some titles have all trigrams of one, but not the pattern. The last is too short for the index.
const PATTERNS: [&str; 7] = ["wave", "Wave", "ock", "caf", "ve stu", "ing", "es"];
/// The components of vectors are its multiples, so the squares of their distances are exact.
const VECTOR_STEP: f32 = 1.0 / 64.0;

pub(super) fn post(rng: &mut Rng, no: u64) -> Value {
    let (title, body, secret) = (text(rng, 4), rng.chance(4, 5).then(|| text(rng, 12)), text(rng, 3));
    let (team, open) = (rng.pick(&TEAMS), rng.chance(3, 5));
    let (at, embedding) = (rng.chance(5, 6).then(|| place_json(place(rng))), rng.chance(5, 6).then(|| vector(rng)));
    json!({
        "no": no, "team": team, "open": open, "title": title, "body": body, "secret": secret,
        "at": at, "embedding": embedding,
    })
}

/// New values for some fields of a post.
pub(super) fn edit(rng: &mut Rng) -> Value {
    let choices: [&[&str]; 4] =
        [&["title", "body", "embedding"], &["body", "secret", "at"], &["team", "title", "embedding"], &["open", "at"]];
    let drawn = post(rng, 0);
    rng.pick(&choices).iter().map(|field| (*field, drawn[field].clone())).collect()
}

pub(super) fn question(rng: &mut Rng, caller: Caller) -> Question {
    let condition = match rng.below(12) {
        0 => Condition::Matches { field: if rng.chance(1, 2) { "title" } else { "body" }, text: query(rng) },
        1 => Condition::TitleContains { pattern: rng.pick::<&str>(&PATTERNS), ignore_case: rng.chance(1, 3) },
        2 => Condition::Near(place(rng), rng.between(1_000, 30_000) as f64),
        3 => Condition::NearestPlaces(place(rng)),
        4 | 5 => Condition::NearestVectors(vector(rng)),
        6 => Condition::NearVector(vector(rng), 1.25),
        7 => Condition::Hybrid(query(rng), vector(rng)),
        _ => {
            let (mut text, prefix) = (query(rng), rng.chance(1, 3));
            if prefix || rng.chance(1, 2) {
                text = format!("{text} {}", rng.pick(if prefix { &PREFIXES[..] } else { &RARE_WORDS }));
            }
            let field = *rng.pick(&[None, None, Some("title"), Some("body")]);
            Condition::Search { text, needs_all_words: rng.chance(1, 4), prefix, typos: rng.chance(4, 5), field }
        }
    };
    Question { caller, team: rng.chance(2, 3).then(|| *rng.pick(&TEAMS)), condition }
}

/// A question for the transaction of a write. Many look for the vector that it writes.
pub(super) fn question_after(rng: &mut Rng, caller: Caller, write: &Write) -> Question {
    let written = match write {
        Write::Create(posts) => posts.first().and_then(vector_of),
        Write::Update(_, data) => vector_of(data),
        Write::Delete(_) => None,
    };
    match written.filter(|_| rng.chance(1, 3)) {
        Some(vector) => Question { caller, team: None, condition: Condition::NearestVectors(vector) },
        None => question(rng, caller),
    }
}

/// Two questions about a drawn vector. One has a radius that ends just beyond `known`, so any rounding must be allowed for.
pub(super) fn close_questions(rng: &mut Rng, known: &[f32]) -> [Question; 2] {
    let origin = vector(rng);
    let square: f32 = origin.iter().zip(known).map(|(one, other)| (one - other) * (one - other)).sum();
    let radius = f64::from(square + VECTOR_STEP * VECTOR_STEP / 2.0).sqrt();
    let conditions = [Condition::NearestVectors(origin.clone()), Condition::NearVector(origin, radius)];
    conditions.map(|condition| Question { caller: Caller::Admin, team: None, condition })
}

/// They share one large component, and differ so little that the cache's rounding changes their order.
pub(super) fn vector(rng: &mut Rng) -> Vec<f32> {
    [100.0].into_iter().chain((0..3).map(|_| rng.below(128) as f32 * VECTOR_STEP)).collect()
}

/// Within 30 km of a point on the antimeridian.
fn place(rng: &mut Rng) -> [f64; 2] {
    let (inward, latitude) = (rng.below(256) as f64 / 1024.0, rng.below(256) as f64 / 1024.0);
    [if rng.chance(1, 2) { 180.0 - inward } else { inward - 180.0 }, latitude]
}

pub(super) fn text(rng: &mut Rng, words_max: u64) -> String {
    let words = Vec::from_iter(WORDS.split(' '));
    let count = rng.between(1, words_max);
    let word = |_| if rng.chance(1, 16) { *rng.pick(&RARE_WORDS) } else { *rng.pick(&words) };
    Vec::from_iter((0..count).map(word)).join(" ")
}

/// Words, sometimes as a phrase or with an exclusion.
fn query(rng: &mut Rng) -> String {
    let (words, other) = (text(rng, 2), text(rng, 1));
    match rng.below(6) {
        0 => format!("\"{words} {other}\""),
        1 => format!("{words} -{other}"),
        _ => words,
    }
}
