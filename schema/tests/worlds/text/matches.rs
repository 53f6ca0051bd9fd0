//! `matches` over indexes of words.

use super::posts::{Post, Posts, TEAMS, schema};
use crate::server::run;
use serde_json::{Value as Json, json};
use vivarium_oracle::text::{Text, matches};

pub const INDEXES: [(&str, &str); 4] = [
    ("title", r#"@search(language: "en", weight: 3)"#),
    ("body", r#"@search(language: "en", per: "team")"#),
    ("tags", "@search(weight: 2) @index"),
    ("secret", r#"@search(language: "en")"#),
];

/// A field of a post as the oracle takes it.
pub fn text<'a>(post: &'a Post, field: &str) -> Text<'a> {
    Text { values: post.texts.get(field).map_or(&[], Vec::as_slice), is_english: field != "tags" }
}

/// Words, sometimes with a phrase or an exclusion.
pub fn query(posts: &mut Posts) -> String {
    let (words, other) = (posts.text(2), posts.text(2));
    match posts.rng.below(10) {
        0 => format!("\"{words}\""),
        1 => format!("{words} \"{other}"),
        2 => format!("{words} -{other}"),
        3 => format!("-\"{other}\" {words}"),
        4 if posts.rng.percent(30) => "- ? \"".to_owned(),
        _ => words,
    }
}

/// A drawn condition on a field, and its model: `None` for null.
fn condition(posts: &mut Posts, field: &'static str) -> (Json, impl Fn(&Post) -> Option<bool> + use<>) {
    let query = query(posts);
    let filter = json!({ field: { "matches": query } });
    (filter, move |post: &Post| post.texts.contains_key(field).then(|| matches(&query, &text(post, field))))
}

#[test]
fn words_find_what_the_oracle_finds() {
    for seed in crate::seeds(1) {
        run(async {
            let (mut posts, mut plans) = (Posts::open(&schema(&[]), seed).await, String::new());
            posts.server.apply("words", &schema(&INDEXES)).await;
            for _ in 0..3 {
                for _ in 0..4 {
                    let (title, in_title) = condition(&mut posts, "title");
                    let (tags, in_tags) = condition(&mut posts, "tags");
                    let (body, in_body) = condition(&mut posts, "body");
                    let team = *posts.rng.pick(&TEAMS);
                    plans += &posts.compare(&title, |post| in_title(post) == Some(true)).await;
                    let either = |post: &Post| [in_title(post), in_tags(post)].contains(&Some(true));
                    plans += &posts.compare(&json!({ "or": [title, tags] }), either).await;
                    plans += &posts.compare(&json!({ "not": body }), |post| in_body(post) == Some(false)).await;
                    plans += &posts.compare(&body, |post| in_body(post) == Some(true)).await;
                    let of_team = json!({ "and": [body, { "team": { "name": { "eq": team } } }] });
                    plans += &posts.compare(&of_team, |post| post.team == team && in_body(post) == Some(true)).await;
                }
                posts.change(|_| true).await;
            }
            for step in ["index title_search", "index tags_search", "index body_search", "scan of all Post"] {
                assert!(plans.contains(step), "no plan has {step}\n{plans}");
            }
        });
    }
}

#[test]
fn entries_follow_their_records() {
    run(async {
        let mut posts = Posts::open(&schema(&INDEXES), 1).await;
        for _ in 0..3 {
            posts.change(|_| true).await;
        }
        posts.verify().await;
    });
}
