//! One search over an interface, whose members hold copies of the posts, partly in embedded values.

use super::matches::{query, text};
use super::posts::{Caller, Post, Posts, TEAMS, schema};
use super::ranking::search;
use crate::server::run;
use serde_json::{Value as Json, json};
use vivarium_oracle::ranking::{Search, rank};
use vivarium_oracle::text::matches;

const FAMILY: &str = r#"
    interface Entry { id: ID! no: Int! team: String! }
    type Detail { body: String @search(language: "en") }
    type Label { name: String! @search(weight: 2) }
    type Article implements Entry <shared> @relation(inverse: "articles")
      title: String! @search(language: "en", weight: 3) detail: Detail
      closed: Detail @access(to: [READ], role: "staff")
    }
    type Memo implements Entry <shared> @relation(inverse: "memos") detail: Detail labels: [Label!] }
    type Plain implements Entry <shared> @relation(inverse: "plains") title: String! }
    type Rack @collection @access(to: [READ], role: "user") {
      id: ID! name: String! @unique entries: [Entry!]! @computed(expr: "union(articles, memos, plains)")
      articles: [Article!]! @relation(inverse: "rack") memos: [Memo!]! @relation(inverse: "rack")
      plains: [Plain!]! @relation(inverse: "rack")
    }"#;
const SHARED: &str = r#"@collection @access(to: [READ], role: ["user", "staff"], where: { open: { eq: true } }) {
    id: ID! no: Int! open: Boolean! team: String! rack: Rack!"#;
/// Each field of a post, with its name and weight in the family.
const FIELDS: [(&str, &str, f64); 4] = [
    ("title", "title", 3.0),
    ("body", "detail.body", 1.0),
    ("secret", "closed.body", 1.0),
    ("tags", "labels.name", 2.0),
];

/// Returns the copies in the order of their ids, each with the texts that its type searches.
async fn open(seed: u64) -> (Posts, Vec<Post>) {
    let mut posts = Posts::open(&(schema(&[]) + &FAMILY.replace("<shared>", SHARED)), seed).await;
    let racks = r#"mutation { createRacks(data: [{ name: "red" }, { name: "blue" }]) { affectedCount } }"#;
    posts.ask(Caller::Admin, racks, Json::Null).await;
    let mut copies = Vec::from_iter(posts.visible(Caller::Admin).cloned());
    for post in &mut copies {
        let detail = |field: &str| post.texts.get(field).map(|texts| json!({ "body": texts[0] }));
        let labels = post.texts.get("tags").map(|tags| Vec::from_iter(tags.iter().map(|tag| json!({ "name": tag }))));
        let title = &post.texts["title"][0];
        let (of, kept, mut data) = match post.no % 7 {
            0 => ("Plain", "", json!({ "title": title })),
            1..4 => ("Memo", "body tags", json!({ "detail": detail("body"), "labels": labels })),
            _ => (
                "Article",
                "title body secret",
                json!({ "title": title, "detail": detail("body"), "closed": detail("secret") }),
            ),
        };
        (data["no"], data["open"], data["team"]) = (json!(post.no), json!(post.is_open), json!(post.team));
        data["rack"] = json!({ "connect": { "name": post.team } });
        let create = format!("mutation ($data: {of}Create!) {{ create{of}(data: $data) {{ __typename }} }}");
        posts.ask(Caller::Admin, &create, json!({ "data": data })).await;
        post.texts.retain(|field, _| kept.contains(field));
    }
    let listed = posts.ask(Caller::Admin, "{ entries(first: 100) { nodes { no } } }", Json::Null).await;
    copies.sort_by_key(|post| listed["entries"]["nodes"].as_array().unwrap().iter().position(|it| it["no"] == post.no));
    (posts, copies)
}

/// The oracle's edges for the copies of a team, with the typos of those of another. `None` stands for all teams.
fn expected(copies: &[Post], caller: Caller, search: &Json, teams: [Option<&str>; 2]) -> Vec<Json> {
    let fields = Vec::from_iter(FIELDS.into_iter().filter(|(field, name, _)| match search["fields"].as_array() {
        Some(chosen) => chosen.contains(&json!(name)),
        None => *field != "secret" || caller == Caller::Admin,
    }));
    let search = Search {
        text: search["text"].as_str().unwrap().to_owned(),
        needs_all_words: search["words"] == "ALL",
        prefix: search["prefix"] == true,
        typos: search["typos"] == true,
        weights: fields.iter().map(|(.., weight)| *weight).collect(),
    };
    let visible = || copies.iter().filter(|post| post.is_open || caller == Caller::Admin);
    let scopes = teams.map(|team| Vec::from_iter(visible().filter(|post| team.is_none_or(|team| post.team == team))));
    let [records, wider] = scopes.each_ref().map(|scope| {
        Vec::from_iter(scope.iter().map(|post| Vec::from_iter(fields.iter().map(|(field, ..)| text(post, field)))))
    });
    let edge = |(at, score): (usize, f64)| json!({ "score": score, "node": { "no": scopes[0][at].no } });
    rank(&search, &records, &wider).into_iter().map(edge).collect()
}

#[test]
fn several_collections_rank_as_one() {
    let lists = r#"query ($search: EntrySearch) {
        entries(search: $search, first: 100) { ...list }
        worst: entries(search: $search, last: 3, offset: 1) { ...list }
        red: entries(search: $search, first: 100, where: { team: { eq: "red" } }) { ...list }
        racks(orderBy: { name: DESC }) { nodes { entries(search: $search, first: 100) { ...list } } }
    }
    fragment list on EntryConnection { totalCount edges { score node { no } } }"#;
    for seed in crate::seeds(1) {
        run(async {
            let ((mut posts, copies), mut hits) = (open(seed).await, 0);
            for turn in 0..24 {
                let (mut search, caller) = (search(&mut posts), [Caller::User, Caller::Admin][turn % 2]);
                for chosen in search["fields"].as_array_mut().into_iter().flatten() {
                    *chosen = json!(FIELDS.iter().find(|(field, ..)| *chosen == *field).unwrap().1);
                }
                let list = |teams| {
                    let edges = expected(&copies, caller, &search, teams);
                    json!({ "totalCount": edges.len(), "edges": edges })
                };
                let all = expected(&copies, caller, &search, [None; 2]);
                let worst = &all[all.len().saturating_sub(4)..all.len().saturating_sub(1)];
                let right = json!({
                    "entries": { "totalCount": all.len(), "edges": all },
                    "worst": { "totalCount": all.len(), "edges": worst },
                    "red": list([Some("red"), None]),
                    "racks": { "nodes": TEAMS.map(|team| json!({ "entries": list([Some(team); 2]) })) },
                });
                let found = posts.ask(caller, lists, json!({ "search": search })).await;
                assert_eq!(found, right, "seed {seed}, {caller:?}: {search}");
                hits += all.len();
            }
            assert!(hits > 40, "searches find something");
        });
    }
}

#[test]
fn an_element_of_a_list_matches_by_its_own_words() {
    let list =
        "query ($text: String) { memos(where: { labels: { some: { name: { matches: $text } } } }) { nodes { no } } }";
    run(async {
        let ((mut posts, copies), mut hits) = (open(1).await, 0);
        for _ in 0..30 {
            let query = query(&mut posts);
            let has = |post: &&Post| {
                let tags = text(post, "tags");
                tags.values.chunks(1).any(|values| matches(&query, &vivarium_oracle::text::Text { values, ..tags }))
            };
            let nodes = Vec::from_iter(copies.iter().filter(has).map(|post| json!({ "no": post.no })));
            let found = posts.ask(Caller::Admin, list, json!({ "text": query })).await;
            assert_eq!(found["memos"]["nodes"], json!(nodes), "{query}");
            hits += nodes.len();
        }
        assert!(hits > 0, "filters find something");
        posts.verify().await;
    });
}
