//! The nearest vectors by each metric. Many are equal, or differ by less than their sum's rounding would in `f32`.

use super::spots::{Caller, Spot, Spots, fraction, schema};
use crate::rng::Rng;
use crate::server::run;
use serde_json::{Value as Json, json};
use vivarium_oracle::distance::between;

/// Whole lanes and a rest, less than all lanes, and exactly all. The last two are approximate.
const FIELDS: [(&str, &str, usize); 5] =
    [("a", "COSINE", 37), ("b", "EUCLIDEAN", 3), ("c", "DOT", 16), ("d", "COSINE", 4), ("e", "DOT", 19)];

fn vector(rng: &mut Rng, dimensions: usize) -> Vec<f32> {
    let (centre, spread) = (rng.between(1, 3), *rng.pick(&[0.0, 1e-6, 0.002, 0.002, 0.002, 3.0]));
    (0..dimensions).map(|at| (((at + 1) * centre % 7) as f64 - 2.4 + spread * fraction(rng)) as f32).collect()
}

fn data(rng: &mut Rng) -> Json {
    FIELDS
        .iter()
        .map(|(name, _, dimensions)| (*name, json!(rng.percent(90).then(|| vector(rng, *dimensions)))))
        .collect()
}

#[test]
fn the_nearest_are_those_of_the_oracle() {
    let field = |(name, metric, dimensions): (&str, &str, usize)| {
        format!("{name}: Vector @vector(dimensions: {dimensions}, metric: {metric}, approximate: {}) ", name > "c")
    };
    for seed in crate::seeds(1) {
        run(async {
            let mut spots = Spots::open(&schema("", &FIELDS.map(field).concat()), seed, data).await;
            for turn in 0..45 {
                let (name, metric, dimensions) = FIELDS[turn % FIELDS.len()];
                let origin = vector(&mut spots.rng, dimensions);
                let distance = |spot: &Spot| {
                    let stored = spot.data[name].as_array()?.iter().map(|it| it.to_string().parse::<f32>().unwrap());
                    Some(between(metric, &origin, &Vec::from_iter(stored)))
                };
                spots.compare_order(&json!({ name: origin }), distance).await;
                if turn % 3 == 2 {
                    // Some spot lies on the border.
                    let all = Vec::from_iter(spots.visible(Caller::Admin).filter_map(distance));
                    let most = *spots.rng.pick(&all);
                    let filter = json!({ name: { "near": { "vector": origin, "distance": most } } });
                    spots.compare_filter(&filter, |spot| distance(spot).is_some_and(|it| it <= most)).await;
                }
                if turn % 6 == 4 {
                    spots.change().await;
                }
            }
            assert!(spots.server.database.memory().bytes() > 0, "the cache took part");
            assert_eq!(spots.server.problems().await, [""; 0]);
        });
    }
}
