//! `near`, `within` and the nearest places, with and without their indexes. Most places are at a pole or at ±180°.

use super::spots::{Spot, Spots, TEAMS, fraction, schema};
use crate::rng::Rng;
use crate::server::run;
use serde_json::{Value as Json, json};
use vivarium_oracle::distance::{is_within, meters};

const INDEXES: &str = r#"@index(fields: ["at"], kind: GEO) @index(fields: ["team", "at"], kind: GEO)
    @index(fields: ["stops.at"], kind: GEO)"#;
const CENTRES: [[f64; 2]; 6] = [[180.0, 10.0], [-180.0, 10.0], [180.0, -60.0], [0.0, 90.0], [30.0, -90.0], [0.0, 0.0]];

fn sdl(indexes: &str) -> String {
    schema(indexes, "at: GeoPoint stops: [Stop!]!") + "type Stop { at: GeoPoint! }"
}

/// A third of them are on whole degrees, as the corners of polygons are.
fn place(rng: &mut Rng) -> [f64; 2] {
    let ([longitude, latitude], spread) = (*rng.pick(&CENTRES), *rng.pick(&[0.01, 4.0, 4.0]));
    let longitude = longitude + fraction(rng) * if latitude.abs() == 90.0 { 150.0 } else { spread };
    let longitude = if longitude.abs() > 180.0 { longitude - 360.0 * longitude.signum() } else { longitude };
    let place = [longitude, (latitude + fraction(rng) * spread).clamp(-90.0, 90.0)];
    if rng.percent(33) { place.map(f64::round) } else { place }
}

fn point([longitude, latitude]: [f64; 2]) -> Json {
    json!({ "latitude": latitude, "longitude": longitude })
}

fn place_of(point: &Json) -> Option<[f64; 2]> {
    Some([point["longitude"].as_f64()?, point["latitude"].as_f64()?])
}

fn data(rng: &mut Rng) -> Json {
    let stops = Vec::from_iter((0..rng.below(3)).map(|_| json!({ "at": point(place(rng)) })));
    json!({ "at": rng.percent(85).then(|| point(place(rng))), "stops": stops })
}

/// A rectangle with a hole, or a triangle.
fn polygon(rng: &mut Rng) -> Vec<Vec<[f64; 2]>> {
    let [x, y] = place(rng).map(f64::round);
    let (x, y) = (x.clamp(-177.0, 177.0), y.clamp(-87.0, 87.0));
    let ring =
        |corners: &[[f64; 2]]| Vec::from_iter(corners.iter().chain(&corners[..1]).map(|[dx, dy]| [x + dx, y + dy]));
    let square = |size: f64| ring(&[[-size, -size], [size, -size], [size, size], [-size, size]]);
    if rng.percent(50) { vec![square(3.0), square(1.0)] } else { vec![ring(&[[-3.0, -3.0], [0.0, 3.0], [3.0, 0.0]])] }
}

/// Whether a region has a place.
type Contains = Box<dyn Fn([f64; 2]) -> bool>;

/// A drawn operator, and its model.
fn region(rng: &mut Rng) -> (Json, Contains) {
    if rng.percent(45) {
        let (centre, radius) = (place(rng), *rng.pick(&[0.0, 900.0, 150e3, 400e3, 400e3, 9e6, 3e7]));
        let near = json!({ "near": { "point": point(centre), "meters": radius } });
        return (near, Box::new(move |place| meters(centre, place) <= radius));
    }
    if rng.percent(35) {
        let ([x, y], turns) = (place(rng).map(f64::round), 360.0 * *rng.pick(&[0.0, 1.0, 2.0]));
        let (west, east, south, north) = (x - 2.0, x + *rng.pick(&[0.0, 3.0, 200.0]), y - 3.0, y + 3.0);
        let sides = json!({ "west": west + turns, "south": south, "east": east, "north": north });
        let ring =
            |west: f64, east: f64| vec![[west, south], [east, south], [east, north], [west, north], [west, south]];
        let copies = [-360.0, 0.0, 360.0].map(|by| [ring(west + by, east + by)]);
        return (json!({ "within": sides }), Box::new(move |place| copies.iter().any(|rings| is_within(rings, place))));
    }
    let polygons = Vec::from_iter((0..rng.between(1, 3)).map(|_| polygon(rng)));
    let shape = match &polygons[..] {
        [one] => json!({ "type": "Polygon", "coordinates": one }),
        many => json!({ "type": "MultiPolygon", "coordinates": many }),
    };
    (json!({ "within": shape }), Box::new(move |place| polygons.iter().any(|rings| is_within(rings, place))))
}

fn assert_plans(plans: &str, steps: &[&str]) {
    steps.iter().for_each(|step| assert!(plans.contains(step), "no plan has {step}\n{plans}"));
}

#[test]
fn regions_hold_what_the_oracle_finds() {
    for seed in crate::seeds(1) {
        run(async {
            let (mut spots, mut plans) = (Spots::open(&sdl(""), seed, data).await, String::new());
            for turn in 0..40 {
                if turn == 4 {
                    spots.server.apply("with indexes", &sdl(INDEXES)).await;
                }
                let ((test, holds), team) = (region(&mut spots.rng), *spots.rng.pick(&TEAMS));
                let truth = |spot: &Spot| place_of(&spot.data["at"]).map(&holds);
                let stops = |spot: &Spot| spot.data["stops"].as_array().unwrap().clone();
                let (other, model): (Json, &dyn Fn(&Spot) -> bool) = match turn % 4 {
                    0 => (json!({ "not": { "at": test } }), &|spot| truth(spot) == Some(false)),
                    1 => (json!({ "at": test, "team": { "name": { "eq": team } } }), &|spot| {
                        truth(spot) == Some(true) && spot.team == team
                    }),
                    2 => (json!({ "stops": { "some": { "at": test } } }), &|spot| {
                        stops(spot).iter().any(|stop| holds(place_of(&stop["at"]).unwrap()))
                    }),
                    _ => (json!({ "or": [{ "at": test }, { "at": { "isNull": true } }] }), &|spot| {
                        truth(spot) != Some(false)
                    }),
                };
                plans += &spots.compare_filter(&json!({ "at": test }), |spot| truth(spot) == Some(true)).await;
                plans += &spots.compare_filter(&other, model).await;
                if turn % 10 == 9 {
                    spots.change().await;
                }
            }
            assert_eq!(spots.server.problems().await, [""; 0]);
            assert_plans(&plans, &["kind: GEO)", "index at_geo", "index team_at_geo", "index stops_at_geo"]);
        });
    }
}

#[test]
fn the_nearest_are_those_of_the_oracle() {
    for seed in crate::seeds(1) {
        run(async {
            let (mut spots, mut plans) = (Spots::open(&sdl(""), seed, data).await, String::new());
            for turn in 0..50 {
                if turn == 3 {
                    spots.server.apply("with indexes", &sdl(INDEXES)).await;
                }
                let anywhere = [180.0 * fraction(&mut spots.rng), 90.0 * fraction(&mut spots.rng)];
                let origin = if turn % 3 == 0 { anywhere } else { place(&mut spots.rng) };
                let distance = |spot: &Spot| place_of(&spot.data["at"]).map(|place| meters(origin, place));
                plans += &spots.compare_order(&json!({ "at": point(origin) }), distance).await;
                if turn % 10 == 9 {
                    spots.change().await;
                }
            }
            assert_plans(&plans, &["at_geo on Spot [in growing circles]", "[= selected, in growing circles]"]);
        });
    }
}
