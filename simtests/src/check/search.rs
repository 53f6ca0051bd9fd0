//! Searches: each answer is what the oracle finds among the posts that its caller may read at its version.
//!
//! The posts of a version follow from the acknowledged writes alone, and the oracle has no index.

use super::Violation;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use vivarium_oracle::distance::{between, meters};
use vivarium_oracle::ranking::{Search, rank};
use vivarium_oracle::text::{Text, matches};

/// The list that takes the variables of a [`Question`].
pub const LIST: &str = "posts(search: $search, where: $where, orderBy: $orderBy, first: $first) { \
                        totalCount @include(if: $isCounted) edges { score distance node { no } } }";
/// The page of an order by distance. So few let the reader stop early, unless it has to count.
const NEAREST: usize = 2;
/// The fields with `@search`, as the schema orders and weighs them.
const WEIGHTS: [(&str, f64); 3] = [("title", 3.0), ("body", 1.0), ("secret", 2.0)];

/// Who asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// Reads everything.
    Admin,
    /// Reads open posts, without their `secret`.
    User,
}

/// What a caller asks of the posts.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    /// Who asks.
    pub caller: Caller,
    /// The only team whose posts count.
    pub team: Option<&'static str>,
    /// What they must have.
    pub condition: Condition,
}

/// A condition or an order. A place is a longitude and a latitude.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "named after the arguments")]
pub enum Condition {
    Search { text: String, needs_all_words: bool, prefix: bool, typos: bool, field: Option<&'static str> },
    Matches { field: &'static str, text: String },
    TitleContains { pattern: &'static str, ignore_case: bool },
    Near([f64; 2], f64),
    NearestPlaces([f64; 2]),
    NearestVectors(Vec<f32>),
    NearVector(Vec<f32>, f64),
    Hybrid(String, Vec<f32>),
}

/// A write of posts, which are JSON objects of their fields.
#[derive(Clone, Debug)]
pub enum Write {
    /// Adds these, with their ids.
    Create(Vec<Value>),
    /// Sets fields of the post with this number, if it exists.
    Update(u64, Value),
    /// Deletes the post with this number, if it exists.
    Delete(u64),
}

/// The data of [`LIST`] in a response.
#[derive(Clone, Debug)]
pub struct Answer {
    /// What was asked.
    pub question: Question,
    /// The version that it read, or at which it committed.
    pub version: u64,
    /// For `@asOf`: the last write that was acknowledged before it was sent. The present is not older.
    pub present_min: Option<u64>,
    /// What was found.
    pub list: Value,
}

/// The acknowledged writes by their versions.
#[derive(Debug, Default)]
pub struct Writes(pub BTreeMap<u64, Write>);

/// The number of each post of a list, and its score or its distance.
type Hits = Vec<(u64, Option<f64>)>;

impl Question {
    /// The variables of [`LIST`].
    pub fn variables(&self) -> Value {
        let mut variables = match &self.condition {
            Condition::Search { text, needs_all_words, prefix, typos, field } => {
                let (words, fields) = (if *needs_all_words { "ALL" } else { "ANY" }, field.map(|field| [field]));
                json!({ "search": { "text": text, "words": words, "prefix": prefix, "typos": typos, "fields": fields } })
            }
            Condition::Matches { field, text } => json!({ "where": { *field: { "matches": text } } }),
            Condition::TitleContains { pattern, ignore_case } => {
                json!({ "where": { "title": { "contains": pattern, "ignoreCase": ignore_case } } })
            }
            Condition::Near(centre, radius) => {
                json!({ "where": { "at": { "near": { "point": place_json(*centre), "meters": radius } } } })
            }
            Condition::NearestPlaces(origin) => json!({ "orderBy": [{ "distance": { "at": place_json(*origin) } }] }),
            Condition::NearestVectors(origin) => json!({ "orderBy": [{ "distance": { "embedding": origin } }] }),
            Condition::NearVector(origin, most) => {
                json!({ "where": { "embedding": { "near": { "vector": origin, "distance": most } } } })
            }
            Condition::Hybrid(text, origin) => json!({ "search": { "text": text, "near": { "embedding": origin } } }),
        };
        variables["first"] = json!(if self.is_counted() { 100 } else { NEAREST });
        variables["isCounted"] = json!(self.is_counted());
        if let Some(team) = self.team {
            variables["where"]["team"] = json!({ "eq": team });
        }
        variables
    }

    /// Whether it asks for all posts that match, and their number.
    fn is_counted(&self) -> bool {
        !matches!(self.condition, Condition::NearestPlaces(_) | Condition::NearestVectors(_))
    }

    /// What the oracle finds among these posts, if the body is searched `per` team or not.
    fn hits(&self, mut posts: Vec<Value>, is_per_team: bool) -> Hits {
        posts.retain(|post| self.caller.may_read(post));
        let visible = posts.clone();
        posts.retain(|post| self.team.is_none_or(|team| post["team"] == team));
        let filter = |holds: &dyn Fn(&Value) -> bool| {
            posts.iter().filter(|post| holds(post)).map(|post| (number(post), None)).collect()
        };
        match self.condition.clone() {
            Condition::Search { text, needs_all_words, prefix, typos, field } => {
                let is_searched = |(name, _): &(&str, f64)| {
                    field.is_none_or(|field| field == *name) && (*name != "secret" || self.caller == Caller::Admin)
                };
                let (fields, weights): (Vec<_>, _) = WEIGHTS.into_iter().filter(is_searched).unzip();
                let values = |post: &Value| Vec::from_iter(fields.iter().map(|field| texts(post, field)));
                // The body's `per` keeps the decision on typos within the team.
                let wider = if is_per_team && fields.contains(&"body") { &posts } else { &visible };
                let values = [&posts, wider].map(|posts| Vec::from_iter(posts.iter().map(values)));
                let [records, wider] = values.each_ref().map(|posts| {
                    Vec::from_iter(posts.iter().map(|fields| Vec::from_iter(fields.iter().map(|it| english(it)))))
                });
                let ranked = rank(&Search { text, needs_all_words, prefix, typos, weights }, &records, &wider);
                ranked.into_iter().map(|(at, score)| (number(&posts[at]), Some(score))).collect()
            }
            Condition::Matches { field, text } => filter(&|post| matches(&text, &english(&texts(post, field)))),
            Condition::TitleContains { pattern, ignore_case } => {
                let fold = |text: &str| if ignore_case { text.to_lowercase() } else { text.to_owned() };
                filter(&|post| texts(post, "title").iter().any(|title| fold(title).contains(&fold(pattern))))
            }
            Condition::Near(centre, radius) => {
                filter(&|post| place_of(post).is_some_and(|at| meters(centre, at) <= radius))
            }
            Condition::NearestPlaces(origin) => {
                by_distance(&posts, |post| Some(meters(origin, place_of(post)?))).take(NEAREST).collect()
            }
            Condition::NearestVectors(origin) => by_vector(&posts, &origin).take(NEAREST).collect(),
            Condition::NearVector(origin, most) => {
                filter(&|post| vector_of(post).is_some_and(|vector| between("EUCLIDEAN", &origin, &vector) <= most))
            }
            Condition::Hybrid(text, origin) => {
                let condition =
                    Condition::Search { text, needs_all_words: false, prefix: false, typos: true, field: None };
                let by_text = Question { condition, ..*self }.hits(visible, is_per_team);
                fused(&posts, [by_text, by_vector(&posts, &origin).filter(|hit| hit.1.is_some()).collect()])
            }
        }
    }
}

/// Nulls come last, and equal distances stay in the order of the posts.
fn by_distance(posts: &[Value], distance: impl Fn(&Value) -> Option<f64>) -> <Hits as IntoIterator>::IntoIter {
    let mut hits = Vec::from_iter(posts.iter().map(|post| (number(post), distance(post))));
    hits.sort_by(|one, other| one.1.unwrap_or(f64::INFINITY).total_cmp(&other.1.unwrap_or(f64::INFINITY)));
    hits.into_iter()
}

fn by_vector(posts: &[Value], origin: &[f32]) -> <Hits as IntoIterator>::IntoIter {
    by_distance(posts, |post| Some(between("EUCLIDEAN", origin, &vector_of(post)?)))
}

/// The posts of two rankings by the sum of their reciprocal ranks.
fn fused(posts: &[Value], rankings: [Hits; 2]) -> Hits {
    let share = |no, ranking: &Hits| Some(1.0 / (61.0 + ranking.iter().position(|hit| hit.0 == no)? as f64));
    let score = |no| (no, rankings.iter().filter_map(|ranking| share(no, ranking)).sum::<f64>());
    let mut hits = Vec::from_iter(posts.iter().map(number).map(score).filter(|(_, score)| *score > 0.0));
    hits.sort_by(|one, other| other.1.total_cmp(&one.1));
    hits.into_iter().map(|(no, score)| (no, Some(score))).collect()
}

impl Caller {
    fn may_read(self, post: &Value) -> bool {
        self == Caller::Admin || post["open"] == true
    }
}

impl Answer {
    /// Whether it lists the post with this number.
    pub fn has(&self, no: u64) -> bool {
        self.hits().iter().any(|hit| hit.0 == no)
    }

    fn hits(&self) -> Hits {
        let edges = self.list["edges"].as_array().into_iter().flatten();
        edges.map(|edge| (number(&edge["node"]), edge["score"].as_f64().or(edge["distance"].as_f64()))).collect()
    }
}

impl Writes {
    /// The version of the last write.
    pub fn newest(&self) -> u64 {
        self.0.last_key_value().map_or(0, |(version, _)| *version)
    }

    /// The posts of a version, ascending by id.
    pub fn posts_at(&self, version: u64) -> Vec<Value> {
        let mut posts = Vec::new();
        for (_, write) in self.0.range(..=version) {
            match write {
                Write::Create(created) => posts.extend(created.iter().cloned()),
                Write::Update(no, data) => {
                    for post in posts.iter_mut().filter(|post| number(post) == *no) {
                        data.as_object().into_iter().flatten().for_each(|(name, value)| post[name] = value.clone());
                    }
                }
                Write::Delete(no) => posts.retain(|post| number(post) != *no),
            }
        }
        posts.sort_by_cached_key(id_digits);
        posts
    }

    /// Judges an answer. No write may be under way. With a backfill, the body gets its `per` at some time of the run.
    ///
    /// # Errors
    /// Its posts, their order, a score, a distance or the count is not the oracle's.
    pub fn check(&self, answer: &Answer, has_backfill: bool) -> Result<(), Violation> {
        let Answer { question, version, present_min, list } = answer;
        // A read of the past hides what its caller may not read now, and does not tell which version that is.
        let presents = match present_min.filter(|_| question.caller == Caller::User) {
            Some(least) => Vec::from_iter(self.0.range(least..).map(|(present, _)| *present)),
            None => vec![*version],
        };
        let expected = |present: u64, is_per_team: bool| {
            let (mut posts, mut hidden) = (self.posts_at(*version), self.posts_at(present));
            hidden.retain(|post| !question.caller.may_read(post));
            posts.retain(|post| hidden.iter().all(|other| other["id"] != post["id"]));
            question.hits(posts, is_per_team)
        };
        // No score or distance is -0 or NaN, so equal ones have equal bits.
        let found = answer.hits();
        let has_count = list["totalCount"] == json!(question.is_counted().then_some(found.len()));
        let is_right = |is_per_team| presents.iter().any(|present| expected(*present, is_per_team) == found);
        if has_count && (is_right(true) || has_backfill && is_right(false)) {
            return Ok(());
        }
        let (count, right) = (&list["totalCount"], presents.first().map(|present| expected(*present, true)));
        let when = if present_min.is_some() { "as of" } else { "at" };
        let detail = format!("{question:?} {when} {version} counts {count} and finds {found:?}; the oracle: {right:?}");
        Err(violation("answer", detail))
    }
}

/// A violation of this checker.
pub fn violation(class: &str, detail: String) -> Violation {
    Violation::new("search", class, detail)
}

/// The `no` of a post; 0, which no post has, if it lacks one.
pub fn number(post: &Value) -> u64 {
    post["no"].as_u64().unwrap_or(0)
}

/// A place as a `GeoPoint`.
pub fn place_json([longitude, latitude]: [f64; 2]) -> Value {
    json!({ "latitude": latitude, "longitude": longitude })
}

/// The `embedding` of a post.
pub fn vector_of(post: &Value) -> Option<Vec<f32>> {
    post["embedding"].as_array()?.iter().map(|component| Some(component.as_f64()? as f32)).collect()
}

fn place_of(post: &Value) -> Option<[f64; 2]> {
    Some([post["at"]["longitude"].as_f64()?, post["at"]["latitude"].as_f64()?])
}

/// Ids are ordered by their bytes, and their text is base64url, whose digits do not ascend in ASCII.
fn id_digits(post: &Value) -> Vec<Option<usize>> {
    const DIGITS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    post["id"].as_str().unwrap_or_default().chars().map(|digit| DIGITS.find(digit)).collect()
}

fn texts(post: &Value, field: &str) -> Vec<String> {
    Vec::from_iter(post[field].as_str().map(str::to_owned))
}

fn english(values: &[String]) -> Text<'_> {
    Text { values, is_english: true }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two posts at version 10. The second is hidden at 20.
    fn writes() -> Writes {
        let post = |no: u64, title| json!({ "id": no.to_string(), "no": no, "open": true, "title": title });
        let create = Write::Create(vec![post(1, "wave"), post(2, "waves of shock")]);
        Writes([(10, create), (20, Write::Update(2, json!({ "open": false })))].into())
    }

    fn answer(version: u64, hits: &Hits) -> Answer {
        let text = "wave".to_owned();
        let condition = Condition::Search { text, needs_all_words: false, prefix: false, typos: true, field: None };
        let edges = Vec::from_iter(hits.iter().map(|(no, score)| json!({ "score": score, "node": { "no": no } })));
        let list = json!({ "totalCount": hits.len(), "edges": edges });
        Answer { question: Question { caller: Caller::User, team: None, condition }, version, present_min: None, list }
    }

    fn check(answer: &Answer) -> Result<(), Violation> {
        writes().check(answer, false)
    }

    fn right(version: u64) -> Hits {
        answer(version, &Vec::new()).question.hits(writes().posts_at(version), true)
    }

    #[test]
    fn an_answer_is_wrong_by_its_version_its_count_or_one_bit() {
        assert_eq!(check(&answer(15, &right(10))), Ok(()));
        assert!(check(&answer(20, &right(10))).is_err());
        assert!(check(&answer(20, &vec![(1, right(20)[0].1.map(f64::next_up))])).is_err());
        let mut miscounted = answer(20, &right(20));
        miscounted.list["totalCount"] = json!(2);
        assert!(check(&miscounted).is_err());
    }

    #[test]
    fn the_past_lacks_what_is_hidden_now() {
        let past = |present_min, hits| check(&Answer { present_min: Some(present_min), ..answer(10, &hits) });
        assert_eq!(past(10, right(10)).and(past(10, right(20))).and(past(20, right(20))), Ok(()));
        assert!(past(20, right(10)).is_err());
    }
}
