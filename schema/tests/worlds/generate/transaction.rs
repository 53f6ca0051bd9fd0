//! Random mutations of one or several fields.

use super::filter::Generator;
use super::mutation::client_id;
use crate::model::world::World;
use crate::mutation::{Action, Write};
use crate::query::leaf;
use crate::rng::Rng;
use crate::schema::{Object, SCHEMA};

/// The fields of a mutation; possibly none.
pub fn random_writes(world: &World, rng: &mut Rng) -> Vec<Write> {
    let count = rng.between(1, 3);
    let mut writes = Vec::new();
    // Tracks updates and deletes, so that later fields name existing records. Created records have no ids yet.
    let mut ahead = world.clone();
    ahead.policy = None;
    for _ in 0..count {
        let objects: Vec<&Object> = SCHEMA.collections().collect();
        let object = objects[*rng.pick(&[0, 0, 0, 1, 2, 3, 4, 4])];
        let generator = Generator { world: &ahead };
        if rng.percent(10)
            && let Some(exchange) = Write::exchange(generator, object, rng)
        {
            exchange.iter().for_each(|write| drop(write.apply(&mut ahead)));
            writes.extend(exchange);
            continue;
        }
        let write = match rng.below(12) {
            10 | 11 => Write::upsert(generator, object, rng),
            0..3 => {
                let count = rng.between(1, 3);
                Write::create(generator, object, count, rng)
            }
            3..7 => Write::update(generator, object, rng),
            7 => Write::update_many(generator, object, rng),
            8 if rng.percent(50) => Write::delete_many(generator, object, rng),
            _ => Write::delete(generator, object, rng),
        };
        let Some(write) = write else { continue };
        let fits = write.is_create() || write.apply(&mut ahead).is_ok();
        writes.push(write);
        if !fits {
            break;
        }
    }
    writes
}

/// A create, update or delete of one record, whose outcome depends on no id that the server generates.
pub fn random_write_with_ids(world: &World, rng: &mut Rng) -> Option<Write> {
    let objects: Vec<&Object> = SCHEMA.collections().collect();
    let (generator, object) = (Generator { world }, *rng.pick(&objects));
    let mut write = match rng.below(4) {
        0 => Write::create(generator, object, 1, rng),
        1 => Write::delete(generator, object, rng),
        _ => Write::update(generator, object, rng),
    }?;
    match &mut write.action {
        Action::CreateOne(id, _) => *id = Some(client_id(world, object, rng)?),
        Action::Create(records, _) => records[0].0 = Some(client_id(world, object, rng)?),
        _ => {}
    }
    Some(Write { condition: None, selections: vec![leaf("id")], query: Vec::new(), ..write })
}
