//! The argument `search`, from indexes and from records.

use super::matches::{INDEXES, query, text};
use super::posts::{Caller, Post, Posts, TEAMS, schema};
use crate::print::document::RequestText;
use crate::server::run;
use serde_json::{Value as Json, json};
use vivarium_oracle::ranking::{Search, rank};

const WEIGHTS: [(&str, f64); 4] = [("title", 3.0), ("body", 1.0), ("tags", 2.0), ("secret", 1.0)];
const UNFINISHED: [&str; 8] = ["wvae", "shoc", "stuyd", "lay", "banndanna", "волан", "th", "w"];

/// A drawn argument.
pub fn search(posts: &mut Posts) -> Json {
    let mut text = query(posts);
    if posts.rng.percent(40) {
        text = format!("{text} {}", posts.rng.pick(&UNFINISHED));
    }
    let fields = posts.rng.pick(&[json!(null), json!(null), json!(["title", "tags"]), json!(["body"])]).clone();
    let (words, prefix, typos) =
        (*posts.rng.pick(&["ANY", "ANY", "ALL"]), posts.rng.percent(40), posts.rng.percent(80));
    json!({ "text": text, "words": words, "prefix": prefix, "typos": typos, "fields": fields })
}

/// The posts that the oracle finds, with the bits of their scores. Typos are decided within `known_to`.
fn expected<'a>(
    posts: &'a Posts,
    caller: Caller,
    search: &Json,
    team: Option<&str>,
    known_to: Option<&str>,
) -> Vec<(&'a Post, u64)> {
    let is_searched = |(name, _): &(&str, f64)| match search["fields"].as_array() {
        Some(fields) => fields.contains(&json!(name)),
        None => *name != "secret" || caller == Caller::Admin,
    };
    let (fields, weights): (Vec<_>, _) = WEIGHTS.into_iter().filter(is_searched).unzip();
    let (prefix, typos, needs_all_words) =
        (search["prefix"] == true, search["typos"] == true, search["words"] == "ALL");
    let search = Search { text: search["text"].as_str().unwrap().to_owned(), needs_all_words, prefix, typos, weights };
    let of =
        |team: Option<&str>| Vec::from_iter(posts.visible(caller).filter(|it| team.is_none_or(|team| it.team == team)));
    let texts = |post: &'a Post| Vec::from_iter(fields.iter().map(|field| text(post, field)));
    let [records, wider] = [team, known_to].map(|team| Vec::from_iter(of(team).into_iter().map(texts)));
    let scope = of(team);
    rank(&search, &records, &wider).into_iter().map(|(at, score)| (scope[at], score.to_bits())).collect()
}

fn assert_list(found: &Json, expected: &[(&Post, u64)], context: &str) {
    let hit = |edge: &Json| (edge["node"]["no"].as_u64().unwrap() as usize, edge["score"].as_f64().unwrap().to_bits());
    let hits = Vec::from_iter(found["edges"].as_array().unwrap().iter().map(hit));
    assert_eq!(hits, Vec::from_iter(expected.iter().map(|(post, score)| (post.no, *score))), "{context}");
    assert_eq!(found["totalCount"], expected.len(), "{context}");
    let open = expected.iter().filter(|(post, _)| post.is_open).count();
    let facet = found["groups"].as_array().unwrap().iter().find(|group| group["key"]["open"] == true);
    assert_eq!(facet.map_or(0, |group| group["aggregate"]["count"].as_u64().unwrap()), open as u64, "{context}");
}

#[test]
fn scores_are_those_of_the_oracle() {
    let lists = r#"query ($search: PostSearch, $team: String!) {
        posts(search: $search) { ...list }
        ofTeam: posts(search: $search, where: { team: { name: { eq: $team } } }) { ...list }
        teams(orderBy: { name: DESC }) { nodes { posts(search: $search) { ...list } } }
    }
    fragment list on PostConnection {
        totalCount edges { score node { no } } groups(by: { open: true }) { key { open } aggregate { count } }
    }"#
    .replace("search: $search", "search: $search, first: 100");
    for seed in crate::seeds(1) {
        run(async {
            let (mut posts, mut plans, mut hits) = (Posts::open(&schema(&INDEXES), seed).await, String::new(), 0);
            for turn in 0..40 {
                let (search, team) = (search(&mut posts), *posts.rng.pick(&TEAMS));
                let (caller, variables) =
                    ([Caller::User, Caller::Admin][turn % 2], json!({ "search": search, "team": team }));
                let found = posts.ask(caller, &lists, variables.clone()).await;
                let of = |team| expected(&posts, caller, &search, team, team);
                let context = format!("seed {seed}, {caller:?}: {variables}");
                assert_list(&found["posts"], &of(None), &context);
                // Only the body has a `per`.
                let per = (search["fields"][0] != "title").then_some(team);
                assert_list(&found["ofTeam"], &expected(&posts, caller, &search, Some(team), per), &context);
                for (at, team) in TEAMS.into_iter().enumerate() {
                    assert_list(&found["teams"]["nodes"][at]["posts"], &of(Some(team)), &context);
                }
                hits += found["posts"]["totalCount"].as_u64().unwrap();
                plans += &posts.server.explain(&RequestText { query: lists.clone(), variables }).await;
                if turn % 10 == 9 {
                    posts.change(|_| true).await;
                }
            }
            assert!(hits > 100, "searches find something");
            for step in ["scored from entries", "scored from records", "index body_search on Post [= parent]"] {
                assert!(plans.contains(step), "no plan has {step}\n{plans}");
            }
        });
    }
}

#[test]
fn boosts_and_orders_by_score_are_those_of_the_oracle() {
    let lists = r#"query ($search: PostSearch, $boosted: PostSearch) {
        best: posts(search: $search, orderBy: [{ score: DESC }, { no: DESC }], first: 3, offset: 1) { ...list }
        closedFirst: posts(search: $search, orderBy: [{ open: ASC }, { score: ASC }, { no: ASC }], first: 100) { ...list }
        boosted: posts(search: $boosted, first: 100) { ...list }
    }
    fragment list on PostConnection { totalCount edges { score node { no } } }"#;
    run(async {
        let mut posts = Posts::open(&schema(&INDEXES), 1).await;
        for turn in 0..12 {
            let (search, caller) = (search(&mut posts), [Caller::User, Caller::Admin][turn % 2]);
            let mut boosted = search.clone();
            boosted["boost"] = json!([{ "field": "no", "pivot": 10, "weight": 2 }]);
            let found = posts.ask(caller, lists, json!({ "search": search, "boosted": boosted })).await;
            let hits = |list: &str| {
                let hit =
                    |edge: &Json| (edge["node"]["no"].as_u64().unwrap() as usize, edge["score"].as_f64().unwrap());
                Vec::from_iter(found[list]["edges"].as_array().unwrap().iter().map(hit))
            };
            let mut all = expected(&posts, caller, &search, None, None);
            let plain =
                |all: &[(&Post, u64)]| Vec::from_iter(all.iter().map(|(post, bits)| (post.no, f64::from_bits(*bits))));
            // The bits of positive floats sort like them.
            all.sort_by_key(|(post, bits)| std::cmp::Reverse((*bits, post.no)));
            assert_eq!(hits("best"), Vec::from_iter(plain(&all).into_iter().skip(1).take(3)), "{search}");
            all.sort_by_key(|(post, bits)| (post.is_open, *bits, post.no));
            assert_eq!(hits("closedFirst"), plain(&all), "{search}");
            let (raised, before) = (hits("boosted"), plain(&all));
            assert!(raised.len() == all.len() && found["best"]["totalCount"] == all.len(), "{search}");
            assert!(raised.is_sorted_by(|one, next| one.1 >= next.1), "{search}");
            for (no, score) in raised {
                let own = before.iter().find(|(other, _)| *other == no).unwrap().1;
                let factor = 1.0 + 2.0 * vivarium_oracle::ranking::saturation(no as f64, 10.0);
                assert!((score / own - factor).abs() < 1e-12, "{search}: {no}");
            }
        }
    });
}

#[test]
fn what_is_hidden_changes_no_answer() {
    let list = "query ($search: PostSearch) { posts(search: $search, first: 5) {
        totalCount edges { cursor score highlights(words: 4) { field parts { text match } } node { no } }
    } }";
    run(async {
        let mut posts = Posts::open(&schema(&INDEXES), 1).await;
        let mut searches = Vec::from_iter((0..10).map(|_| search(&mut posts)));
        // A word with one typo is corrected if it is rare, and a word with two only if no record has it.
        searches.extend(["stcok", "warehuosse", "wave"].map(|text| json!({ "text": text, "fields": ["title"] })));
        let answers = async |posts: &mut Posts| {
            let mut answers = Vec::new();
            for search in &searches {
                answers.push(posts.ask(Caller::User, list, json!({ "search": search })).await);
            }
            answers
        };
        let show = r#"mutation {
            createPost(data: { no: 998, open: true, title: "stock wave warehouses", team: { connect: { name: "red" } } }) { post { no } }
        }"#;
        posts.ask(Caller::Admin, show, Json::Null).await;
        let before = answers(&mut posts).await;
        assert!(before.iter().all(|answer| !answer.to_string().contains("secret")), "{before:?}");
        assert_ne!(before[10]["posts"]["totalCount"], 0, "the typo is corrected");
        assert_ne!(before[11]["posts"]["totalCount"], 0, "the two typos are corrected");
        posts.change(|post| !post.is_open).await;
        let hide = r#"mutation {
            secrets: updatePosts(where: { no: { gt: 0 } }, data: { secret: "wave stcok" }, maxAffected: 100) { affectedCount }
            createPost(data: { no: 999, open: false, title: "stcok wave warehuosse", team: { connect: { name: "red" } } }) { post { no } }
        }"#;
        posts.ask(Caller::Admin, hide, Json::Null).await;
        assert_eq!(answers(&mut posts).await, before);
    });
}
