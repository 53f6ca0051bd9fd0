//! Whether an operation is within a limit on cost depends only on the records that it returns. The oracle is the size of
//! its response without a limit, which has neither hidden records nor the unused parts of pages.

use crate::fixtures::rng::Rng;
use crate::live::fixture::*;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const SCHEMA: &str = r#"
    interface Part { id: ID! name: String! }
    type Lane @collection @access(to: [READ], role: "public", where: { isOpen: { eq: true } }) {
      id: ID! name: String! @unique isOpen: Boolean!
      cards: [Card!]! @relation(inverse: "lane")
      tags: [Tag!]! @relation(inverse: "lanes")
      usedTags: [Tag!]! @computed(expr: "cards.tags")
      parts: [Part!]! @computed(expr: "union(cards, tags)")
    }
    type Card implements Part @collection @access(to: [READ], role: "public", where: { isOpen: { eq: true } }) {
      id: ID! name: String! @unique isOpen: Boolean! kind: Int! text: String @search
      lane: Lane @relation(inverse: "cards")
      tags: [Tag!]! @relation(inverse: "cards")
    }
    type Tag implements Part @collection @access(to: [READ], role: "public", where: { isOpen: { eq: true } }) {
      id: ID! name: String! @unique isOpen: Boolean!
      cards: [Card!]! @relation(inverse: "tags")
      lanes: [Lane!]! @relation(inverse: "tags")
    }
    type Visit @collection @access(to: [READ, CREATE], role: "public") { id: ID! number: Int! }"#;
const LANES: usize = 4;
const CARDS: usize = 12;
const TAGS: usize = 5;
const OPERATIONS: u64 = 60;
/// Each list, with the type of its records.
const ROOT_LISTS: [(&str, &str); 4] = [("lanes", "Lane"), ("cards", "Card"), ("tags", "Tag"), ("parts", "Part")];
const LANE_LISTS: [(&str, &str); 4] = [("cards", "Card"), ("tags", "Tag"), ("usedTags", "Tag"), ("parts", "Part")];
const TAG_LISTS: [(&str, &str); 2] = [("cards", "Card"), ("lanes", "Lane")];

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::costs::";
        cost_assumes_full_pages: "an_operation_is_answered_exactly_if_its_response_is_within_the_limit",
        shared_record_costs_once: "an_operation_is_answered_exactly_if_its_response_is_within_the_limit",
    }
}

#[derive(Clone, Copy, Debug)]
enum Way {
    Query,
    LiveQuery,
    /// In the payload of a mutation, which has an idempotency key.
    Payload,
}

#[tokio::test]
async fn an_operation_is_answered_exactly_if_its_response_is_within_the_limit() {
    let limits = Limits { cost_max: u64::MAX, subscription_cost_max: u64::MAX, depth_max: 30, ..Limits::default() };
    for seed in law_seeds(1, OPERATIONS) {
        let rng = &mut Rng::new(seed);
        let Server { database: db, .. } = &Server::with(SCHEMA, limits.clone()).await;
        fill(db, rng).await;
        for turn in 0..OPERATIONS {
            let session = if rng.percent(70) { Session::assume(Default::default()) } else { Session::admin() };
            let (name, kind) = *rng.pick(&ROOT_LISTS);
            let field = list(rng, name, kind, 2);
            let unlimited = ask(db, &session, &format!("{{ {field} }}")).await;
            assert_eq!(unlimited.get("errors"), None, "seed {seed}: {field}");
            let size = records_in(&unlimited["data"]);
            let way = *rng.pick(&[Way::Query, Way::LiveQuery, Way::Payload]);
            let context = format!("seed {seed}, {way:?} of {size} records: {field}");
            let within = |limit: u64| Request {
                cost_max: Some(limit),
                idempotency_key: Some(format!("turn {turn}")),
                ..way.request(&field)
            };
            if size > 0 {
                let before = visits(db).await;
                let refused = way.send(db, &session, within(rng.below(size as usize) as u64)).await;
                assert_eq!(refused["errors"][0]["extensions"]["code"], "QUERY_TOO_COMPLEX", "{context}");
                let refused = way.send(db, &session, within(size - 1)).await;
                assert_eq!(refused["errors"][0]["extensions"]["code"], "QUERY_TOO_COMPLEX", "{context}");
                assert_eq!(visits(db).await, before, "{context}");
            }
            let answered = way.send(db, &session, within(size)).await;
            assert_eq!(answered.get("errors"), None, "{context}");
            assert_eq!(way.data(&answered), &unlimited["data"], "{context}");
            assert_eq!(answered["extensions"]["cost"], size, "{context}");
        }
    }
}

impl Way {
    fn request(self, field: &str) -> Request {
        let operation = match self {
            Way::Query => format!("{{ {field} }}"),
            Way::LiveQuery => format!("subscription {{ {field} }}"),
            Way::Payload => format!("mutation {{ createVisit(data: {{ number: 1 }}) {{ query {{ {field} }} }} }}"),
        };
        request(&operation, Json::Null)
    }

    async fn send(self, db: &Database, session: &Session, request: Request) -> Json {
        match self {
            Way::Query | Way::Payload => json(&db.execute(request.into(), session).await),
            Way::LiveQuery => match db.subscribe(request, session).await {
                Ok(mut subscription) => serde_json::from_slice(&subscription.next().await.unwrap().body).unwrap(),
                Err(refused) => json(&refused),
            },
        }
    }

    fn data(self, response: &Json) -> &Json {
        match self {
            Way::Query | Way::LiveQuery => &response["data"],
            Way::Payload => &response["data"]["createVisit"]["query"],
        }
    }
}

/// The elements of all lists in a response, and its aggregates.
fn records_in(value: &Json) -> u64 {
    match value {
        Json::Array(elements) => elements.len() as u64 + elements.iter().map(records_in).sum::<u64>(),
        Json::Object(fields) => {
            u64::from(fields.contains_key("aggregate")) + fields.values().map(records_in).sum::<u64>()
        }
        _ => 0,
    }
}

async fn visits(db: &Database) -> String {
    values(&ask(db, &Session::admin(), "{ visits { totalCount } }").await)
}

async fn fill(db: &Database, rng: &mut Rng) {
    let tags = Vec::from_iter((0..TAGS).map(|number| format!(r#"{{ name: "t{number}" }}"#)));
    for number in 0..TAGS {
        create(db, "Tag", &format!("t{number}"), &format!("isOpen: {}", rng.percent(75))).await;
    }
    for number in 0..LANES {
        let fields = format!("isOpen: {} tags: {{ connect: [{}] }}", rng.percent(75), rng.some(&tags, 4).concat());
        create(db, "Lane", &format!("l{number}"), &fields).await;
    }
    for number in 0..CARDS {
        let fields = format!(
            r#"isOpen: {} kind: {} text: {:?} lane: {{ connect: {{ name: "l{}" }} }} tags: {{ connect: [{}] }}"#,
            rng.percent(75),
            rng.below(3),
            rng.pick(&["red", "red chair", "table"]),
            rng.below(LANES),
            rng.some(&tags, 5).concat(),
        );
        create(db, "Card", &format!("c{number}"), &fields).await;
    }
}

/// A list, below whose records `depth` more lists are nested.
fn list(rng: &mut Rng, name: &str, kind: &str, depth: usize) -> String {
    let first = *rng.pick(&[2, 3, 20, 400, 1000]);
    let arguments = match kind {
        "Card" => {
            *rng.pick(&["", "orderBy: { name: DESC }", "where: { kind: { gt: 0 } }", r#"search: { text: "red" }"#])
        }
        "Part" => "",
        _ => *rng.pick(&["", "orderBy: { name: DESC }", "offset: 1"]),
    };
    let selection = match rng.below(8) {
        0 => format!("totalCount edges {{ cursor node {{ {} }} }}", record(rng, kind, depth)),
        1 if kind != "Part" => format!("aggregate {{ count }} nodes {{ {} }}", record(rng, kind, depth)),
        2 if kind == "Card" => {
            format!("groups(by: {{ kind: true }}) {{ nodes(first: 2) {{ {} }} }}", record(rng, kind, depth))
        }
        3 if kind == "Card" => {
            format!("groups(by: {{ lane: true }}) {{ key {{ lane {{ {} }} }} }}", record(rng, "Lane", depth))
        }
        4 if depth == 0 => "totalCount pageInfo { hasNextPage }".to_owned(),
        _ => format!("nodes {{ {} }}", record(rng, kind, depth)),
    };
    format!("{name}(first: {first} {arguments}) {{ {selection} }}")
}

fn record(rng: &mut Rng, kind: &str, depth: usize) -> String {
    if depth == 0 {
        return "name".to_owned();
    }
    let (name, target) = match kind {
        "Part" => {
            let member = *rng.pick(&["Card", "Tag"]);
            return format!("... on {member} {{ {} }}", record(rng, member, depth));
        }
        "Card" if rng.percent(50) => return format!("name lane {{ {} }}", record(rng, "Lane", depth)),
        "Card" => ("tags", "Tag"),
        "Lane" => *rng.pick(&LANE_LISTS),
        _ => *rng.pick(&TAG_LISTS),
    };
    format!("name {}", list(rng, name, target, depth - 1))
}
