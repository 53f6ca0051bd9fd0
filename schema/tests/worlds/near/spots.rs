//! Spots with drawn positions, in a database and in memory.

use crate::print::document::RequestText;
use crate::rng::Rng;
use crate::server::Server;
use serde_json::{Value as Json, json};
use vivarium_schema::Session;
use vivarium_schema::access::Principal;

pub const TEAMS: [&str; 2] = ["red", "blue"];
const SPOTS: usize = 150;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Caller {
    Admin,
    User,
}

#[derive(Clone, Debug)]
pub struct Spot {
    pub no: usize,
    pub is_open: bool,
    pub team: &'static str,
    /// The fields that hold positions.
    pub data: Json,
}

pub struct Spots {
    pub server: Server,
    pub rng: Rng,
    draw_data: fn(&mut Rng) -> Json,
    /// In the order of their ids.
    all: Vec<Spot>,
    next_no: usize,
}

/// The schema with directives on `Spot`, and its fields that hold positions.
pub fn schema(directives: &str, fields: &str) -> String {
    format!(
        r#"type Team @collection @access(to: [READ], role: "user") {{
             id: ID! name: String! @unique spots: [Spot!]! @relation(inverse: "team")
           }}
           type Spot @collection @access(to: [READ], role: "user", where: {{ open: {{ eq: true }} }}) {directives} {{
             id: ID! no: Int! @unique open: Boolean! team: Team! @relation(inverse: "spots") {fields}
           }}"#
    )
}

/// A number from -1 to 1.
pub fn fraction(rng: &mut Rng) -> f64 {
    rng.below(2_000_001) as f64 / 1e6 - 1.0
}

impl Spots {
    pub async fn open(schema: &str, seed: u64, draw_data: fn(&mut Rng) -> Json) -> Spots {
        // A multiple of 3 would encrypt fields.
        let server = Server::open("near", schema, 3 * seed + 1, 1_000).await;
        let mut spots = Spots { server, rng: Rng::new(seed), draw_data, all: Vec::new(), next_no: 0 };
        let teams = r#"mutation { createTeams(data: [{ name: "red" }, { name: "blue" }]) { affectedCount } }"#;
        spots.ask(Caller::Admin, teams, Json::Null).await;
        spots.create(SPOTS).await;
        spots
    }

    /// The data of a response, which must have no errors.
    pub async fn ask(&mut self, caller: Caller, query: &str, variables: Json) -> Json {
        let user = Principal { roles: ["user".to_owned()].into(), name: "user".to_owned(), ..Principal::default() };
        self.server.act_as(if caller == Caller::Admin { Session::admin() } else { Session::assume(user) });
        let mut answer = self.server.ask(&RequestText { query: query.to_owned(), variables: variables.clone() }).await;
        assert!(answer.get("errors").is_none(), "{query}\n{variables}\n{answer:#}");
        answer["data"].take()
    }

    pub fn visible(&self, caller: Caller) -> impl Iterator<Item = &Spot> {
        self.all.iter().filter(move |spot| spot.is_open || caller == Caller::Admin)
    }

    /// Compares a filter with its model, at the root and under each team. Returns the plan.
    pub async fn compare_filter(&mut self, filter: &Json, holds: impl Fn(&Spot) -> bool) -> String {
        let list = "spots(where: $where, first: 1000) { totalCount nodes { no } }";
        let query =
            format!("query ($where: SpotWhere) {{ {list} teams(orderBy: {{ name: DESC }}) {{ nodes {{ {list} }} }} }}");
        let (caller, variables) = (*self.rng.pick(&[Caller::User, Caller::Admin]), json!({ "where": filter }));
        let expected = |team: Option<&str>| {
            let found = self.visible(caller).filter(|spot| holds(spot) && team.is_none_or(|team| team == spot.team));
            let nodes = Vec::from_iter(found.map(|spot| json!({ "no": spot.no })));
            json!({ "totalCount": nodes.len(), "nodes": nodes })
        };
        let teams = TEAMS.map(|team| json!({ "spots": expected(Some(team)) }));
        let expected = json!({ "spots": expected(None), "teams": { "nodes": teams } });
        assert_eq!(self.ask(caller, &query, variables.clone()).await, expected, "{caller:?} {filter}");
        self.server.explain(&RequestText { query, variables }).await
    }

    /// Compares three pages of an order by distance with its model, under a drawn filter. Returns the first page's plan.
    pub async fn compare_order(&mut self, origin: &Json, distance: impl Fn(&Spot) -> Option<f64>) -> String {
        let (caller, team, least) =
            (*self.rng.pick(&[Caller::User, Caller::Admin]), *self.rng.pick(&TEAMS), self.rng.below(SPOTS));
        let (filter, holds): (Json, &dyn Fn(&Spot) -> bool) = match self.rng.below(5) {
            0 => (json!({ "team": { "name": { "eq": team } } }), &|spot| spot.team == team),
            1 => (json!({ "no": { "gt": least } }), &|spot| spot.no > least),
            2 => (json!({ "open": { "eq": true } }), &|spot| spot.is_open),
            _ => (Json::Null, &|_| true),
        };
        let sorted = |holds: &dyn Fn(&Spot) -> bool| {
            let mut all = Vec::from_iter(self.visible(caller).filter(|it| holds(it)).map(|it| (it.no, distance(it))));
            all.sort_by(|(_, one), (_, other)| one.unwrap_or(f64::MAX).total_cmp(&other.unwrap_or(f64::MAX)));
            all
        };
        let (all, of_team) = (sorted(holds), sorted(&|spot| spot.team == team));
        let (size, offset) = (*self.rng.pick(&[1, 1, 2, 3, 7, 60]), *self.rng.pick(&[0, 0, 2]));
        let total = if self.rng.percent(15) { "totalCount" } else { "" };
        let query = format!(
            "query ($where: SpotWhere, $from: SpotDistanceOrder!, $after: String) {{
               spots(where: $where, orderBy: {{ distance: $from }}, first: {size}, offset: {offset}, after: $after) {{
                 {total} edges {{ distance node {{ no }} }} pageInfo {{ hasNextPage hasPreviousPage endCursor }} }} }}"
        );
        let mut variables = json!({ "where": filter, "from": origin });
        let context = format!("{caller:?} {size} {offset} {variables}");
        let plan = self.server.explain(&RequestText { query: query.clone(), variables: variables.clone() }).await;
        for start in (offset..all.len()).step_by(size + offset).take(3) {
            let page = self.ask(caller, &query, variables.clone()).await["spots"].take();
            assert_eq!(edges(&page), all[start..all.len().min(start + size)], "{context} from {start}");
            let (info, has_next) = (&page["pageInfo"], start + size < all.len());
            assert!(info["hasNextPage"] == has_next && info["hasPreviousPage"] == (start > 0), "{context} {info}");
            assert!(total.is_empty() || page["totalCount"] == all.len(), "{context}");
            variables["after"] = info["endCursor"].clone();
        }
        let others = "query ($where: SpotWhere, $from: SpotDistanceOrder!, $team: String!) {
            spots(where: $where, orderBy: { distance: $from }, last: 40) { edges { distance node { no } } }
            team(by: { name: $team }) { spots(orderBy: { distance: $from }, first: 3) { edges { distance node { no } } } } }";
        let found = self.ask(caller, others, json!({ "where": filter, "from": origin, "team": team })).await;
        assert_eq!(edges(&found["spots"]), all[all.len().saturating_sub(40)..], "{context}");
        assert_eq!(edges(&found["team"]["spots"]), of_team[..3], "{context}");
        plan
    }

    /// Moves, deletes and adds some spots.
    pub async fn change(&mut self) {
        for _ in 0..6 {
            let at = self.rng.below(self.all.len());
            let no = self.all[at].no;
            if self.rng.percent(25) {
                self.all.remove(at);
                let delete = format!("mutation {{ deleteSpot(by: {{ no: {no} }}) {{ deletedId }} }}");
                self.ask(Caller::Admin, &delete, Json::Null).await;
                continue;
            }
            self.all[at].data = (self.draw_data)(&mut self.rng);
            let update =
                "mutation ($no: Int!, $data: SpotUpdate!) { updateSpot(by: { no: $no }, data: $data) { spot { no } } }";
            self.ask(Caller::Admin, update, json!({ "no": no, "data": self.all[at].data })).await;
        }
        self.create(4).await;
    }

    async fn create(&mut self, count: usize) {
        let mut rows = Vec::new();
        for _ in 0..count {
            self.next_no += 1;
            let (is_open, team) = (self.rng.percent(60), *self.rng.pick(&TEAMS));
            let spot = Spot { no: self.next_no, is_open, team, data: (self.draw_data)(&mut self.rng) };
            let mut row = spot.data.clone();
            (row["no"], row["open"], row["team"]) =
                (json!(spot.no), json!(is_open), json!({ "connect": { "name": team } }));
            rows.push(row);
            self.all.push(spot);
        }
        let create = "mutation ($data: [SpotCreate!]!) { createSpots(data: $data) { affectedCount } }";
        self.ask(Caller::Admin, create, json!({ "data": rows })).await;
        let listed = self.ask(Caller::Admin, "{ spots(first: 1000) { nodes { no } } }", Json::Null).await;
        let nodes = listed["spots"]["nodes"].as_array().unwrap();
        self.all.sort_by_cached_key(|spot| nodes.iter().position(|node| node["no"] == spot.no).unwrap());
    }
}

fn edges(list: &Json) -> Vec<(usize, Option<f64>)> {
    let edge = |edge: &Json| (edge["node"]["no"].as_u64().unwrap() as usize, edge["distance"].as_f64());
    list["edges"].as_array().unwrap().iter().map(edge).collect()
}
