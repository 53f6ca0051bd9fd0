//! `contains` and `endsWith` over trigram indexes.

use super::posts::{Post, Posts, TEAMS, schema};
use crate::server::run;
use serde_json::{Value as Json, json};

const INDEXES: [(&str, &str); 2] =
    [("title", "@index(kind: TRIGRAM)"), ("Post", r#"@index(fields: ["team", "body"], kind: TRIGRAM)"#)];

/// A drawn condition on a field, and its model.
fn pattern(posts: &mut Posts, field: &'static str) -> (Json, impl Fn(&Post) -> bool + use<>) {
    let text = Vec::from_iter(posts.text(2).chars());
    let start = posts.rng.below(text.len().min(4));
    let part = String::from_iter(text[start..].iter().take(posts.rng.between(2, 12)));
    let (operator, ignores_case) = (*posts.rng.pick(&["contains", "contains", "endsWith"]), posts.rng.percent(50));
    let filter = json!({ field: { operator: part, "ignoreCase": ignores_case } });
    let end = if operator == "endsWith" { "$" } else { "" };
    let regex = regex::RegexBuilder::new(&(regex::escape(&part) + end)).case_insensitive(ignores_case).build().unwrap();
    (filter, move |post: &Post| post.texts.get(field).is_some_and(|texts| regex.is_match(&texts[0])))
}

#[test]
fn patterns_find_what_the_oracle_finds() {
    for seed in crate::seeds(1) {
        run(async {
            let (mut posts, mut plans) = (Posts::open(&schema(&[]), seed).await, String::new());
            posts.server.apply("trigrams", &schema(&INDEXES)).await;
            for _ in 0..3 {
                for _ in 0..6 {
                    let (title, in_title) = pattern(&mut posts, "title");
                    let (other, in_other) = pattern(&mut posts, "title");
                    let (body, in_body) = pattern(&mut posts, "body");
                    let team = *posts.rng.pick(&TEAMS);
                    plans += &posts.compare(&title, &in_title).await;
                    plans += &posts.compare(&json!({ "or": [title, other] }), |it| in_title(it) || in_other(it)).await;
                    let of_team = json!({ "and": [body, { "team": { "name": { "eq": team } } }] });
                    plans += &posts.compare(&of_team, |post| post.team == team && in_body(post)).await;
                }
                posts.change(|_| true).await;
            }
            posts.verify().await;
            for step in ["index title_trigram", "index team_body_trigram", "accesses all lead to", "accesses leads to"]
            {
                assert!(plans.contains(step), "no plan has {step}\n{plans}");
            }
        });
    }
}
