//! A search with `near`: the fusion of the ranking by text alone with the oracle's order by distance.

use super::spots::{Caller, Spot, Spots, TEAMS, fraction, schema};
use crate::rng::Rng;
use crate::server::run;
use serde_json::{Value as Json, json};
use vivarium_oracle::distance::meters;

const WORDS: [&str; 5] = ["inn", "inn", "bar", "spa", "gym"];

fn data(rng: &mut Rng) -> Json {
    let name = Vec::from_iter((0..rng.between(1, 5)).map(|_| *rng.pick(&WORDS))).join(" ");
    json!({ "name": name, "at": rng.percent(80).then(|| place(rng)) })
}

fn place(rng: &mut Rng) -> Json {
    json!({ "latitude": 50.0 + fraction(rng), "longitude": fraction(rng) })
}

fn hits(list: &Json) -> Vec<(u64, f64)> {
    let hit = |edge: &Json| (edge["node"]["no"].as_u64().unwrap(), edge["score"].as_f64().unwrap());
    list["edges"].as_array().unwrap().iter().map(hit).collect()
}

fn distance(spot: &Spot, search: &Json) -> Option<f64> {
    let position = |place: &Json| Some([place["longitude"].as_f64()?, place["latitude"].as_f64()?]);
    Some(meters(position(&search["near"]["at"])?, position(&spot.data["at"])?))
}

/// `scope` is in the order of the ids.
fn fused(scope: &[&Spot], by_text: &[(u64, f64)], search: &Json) -> Vec<(u64, f64)> {
    let mut nearest = Vec::from_iter(scope.iter().filter_map(|spot| Some((distance(spot, search)?, spot.no as u64))));
    nearest.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    let share = |weight: &str, at: Option<usize>| {
        let at = at.filter(|at| (*at as u64) < search["depth"].as_u64().unwrap_or(100));
        at.map_or(0.0, |at| search[weight].as_f64().unwrap_or(1.0) / (61.0 + at as f64))
    };
    let score = |no: u64| {
        share("textWeight", by_text.iter().position(|hit| hit.0 == no))
            + share("nearWeight", nearest.iter().position(|it| it.1 == no))
    };
    let mut all = Vec::from_iter(scope.iter().map(|spot| (spot.no as u64, score(spot.no as u64))));
    all.retain(|(_, score)| *score > 0.0);
    all.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    all
}

#[test]
fn scores_are_the_sums_of_reciprocal_ranks() {
    let query = "query ($search: SpotSearch, $team: String) {
          spots(search: $search, first: 1000) { ...list }
          ofTeam: spots(search: $search, first: 1000, where: { team: { name: { eq: $team } } }) { ...list }
          teams(orderBy: { name: DESC }) { nodes { spots(search: $search, first: 1000) { ...list } } }
        }
        fragment list on SpotConnection { totalCount edges { score distance node { no } } }";
    for seed in crate::seeds(1) {
        run(async {
            let schema = schema("", "name: String! @search at: GeoPoint @index(kind: GEO)");
            let mut spots = Spots::open(&schema, seed, data).await;
            for text in ["inn bar spa", "gym", "inn -spa", ""] {
                for caller in [Caller::Admin, Caller::User] {
                    let (origin, team) = (place(&mut spots.rng), *spots.rng.pick(&TEAMS));
                    let mut variables = json!({ "search": { "text": text }, "team": team });
                    let by_text = spots.ask(caller, query, variables.clone()).await;
                    variables["search"]["near"] = json!({ "at": origin });
                    if caller == Caller::User && text.len() > 3 {
                        let search = &mut variables["search"];
                        (search["depth"], search["textWeight"], search["nearWeight"]) =
                            (json!(9), json!(0.5), json!(3));
                    }
                    let (found, search) = (spots.ask(caller, query, variables.clone()).await, &variables["search"]);
                    for (list, team) in [
                        ("/spots", None),
                        ("/ofTeam", Some(team)),
                        ("/teams/nodes/0/spots", Some(TEAMS[0])),
                        ("/teams/nodes/1/spots", Some(TEAMS[1])),
                    ] {
                        let scope = spots.visible(caller).filter(|spot| team.is_none_or(|team| team == spot.team));
                        let expected = fused(&Vec::from_iter(scope), &hits(by_text.pointer(list).unwrap()), search);
                        let found = found.pointer(list).unwrap();
                        assert_eq!(hits(found), expected, "{caller:?} {list} {variables}");
                        assert_eq!(found["totalCount"], expected.len());
                        for edge in found["edges"].as_array().unwrap() {
                            let spot = spots.visible(caller).find(|spot| edge["node"]["no"] == spot.no).unwrap();
                            assert_eq!(edge["distance"].as_f64(), distance(spot, search), "{edge}");
                        }
                    }
                }
                spots.change().await;
            }
        });
    }
}
