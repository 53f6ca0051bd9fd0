//! Tries to break a schema's access rules, for `vivarium access probe`. Ann is the victim, and Bob the attacker.
//!
//! 1. An admin builds two worlds, Ann's and Bob's. Each has one record of every collection (`world.rs`).
//! 2. Bob takes each place that the rules tell apart: a visitor, a stranger, a member of Ann's team (`place.rs`).
//! 3. In each place, the records take each combination of values that the rules tell apart (`variation.rs`), and
//!    each form that their checks allow (`alternatives.rs`).
//! 4. In each such scene, the rules give Bob rights to Ann's records (`rights.rs`).
//! 5. He tries the writes that his API offers (`candidates.rs`), each from a fresh copy of the scene. After one that can
//!    change his rights, these are compared, and he tries those that were refused before (`search.rs`).
//! 6. Each record that names a user is given to him in turn, to see what he may do with his own (`own.rs`).
//! 7. What he has, gains and writes in all scenes (`findings.rs`) becomes lines (`lines.rs`, `condition.rs`, `wording.rs`).
//!
//! Invariant: a step that fails for another reason than a rule, and whatever no step can reach (`gaps.rs`), becomes a line
//! of the kind `untried`. Nothing is committed, and the same schema gives the same report.

mod alternatives;
mod branches;
mod candidates;
mod condition;
mod findings;
mod gaps;
mod labels;
mod lines;
mod model;
mod own;
mod place;
mod report;
mod rights;
mod scene;
mod search;
pub mod stand_ins;
mod variation;
mod wording;
mod world;
mod write;

pub use report::{Line, Report, Story};
pub use wording::list;

use findings::Findings;
use model::Model;
use own::Ownership;
use place::Place;
use rights::Rights;
use scene::Scene;
use search::Search;
use tokio::runtime::Handle;
use variation::Variations;
use vivarium_schema::database::Sandbox;
use vivarium_schema::{ApiError, Catalog, Database, TransactionError};
use write::Standing;

/// Probes the schema of a database, which it leaves as it is. It blocks, so it must not run on a thread of `runtime`.
///
/// # Errors
/// Those of the node.
pub fn run(database: &Database, catalog: &Catalog, runtime: &Handle) -> Result<Report, ApiError> {
    let model = Model::new(catalog, runtime);
    let mut findings = Findings::new(&model);
    let sandbox = runtime.block_on(Sandbox::begin(database)).map_err(TransactionError::into_failure)?;
    let mut worlds = Scene::new(&model, sandbox);
    world::build(&mut worlds, &mut findings);
    alternatives::complete(&mut worlds, &mut findings);
    world::promote_bob(&mut worlds)?;
    let worlds_steps = std::mem::take(&mut worlds.steps);

    let places = Place::all(&worlds);
    findings.add_places(&places);
    let ownerships = Ownership::all(&worlds, &places);
    let variations = Variations::new(&worlds, &places, &mut findings);
    for (index, place) in places.iter().enumerate() {
        let Some(placed) = place.enter(&worlds, &mut findings) else { continue };
        for variation in variations.of(place, &mut findings) {
            let Some(mut scene) = variations.apply(place, &placed, &variation, &mut findings) else { continue };
            if place.is_stranger() {
                scene.sign_in(scene.user(Standing::Anns))?;
                let rights = Rights::measure(&mut scene)?;
                findings.note_held_rules(&mut scene, &rights)?;
            }
            place.sign_in(&mut scene)?;
            for ownership in &ownerships {
                ownership.examine((index, place), &variations, &variation, &scene, &mut findings)?;
            }
            Search::new(index, &variation, &variations, &mut findings).run(scene, place.owned(&model))?;
        }
    }

    gaps::note(&worlds, &mut findings)?;
    Ok(Report {
        lines: lines::all(&findings, &model, &variations),
        writes_tried: findings.writes_tried,
        collections: catalog.collections.len(),
        collections_built: worlds.of(Standing::Anns).count(),
        functions: catalog.logic.functions.iter().map(|function| function.field.name.clone()).collect(),
        worlds: worlds_steps,
    })
}
