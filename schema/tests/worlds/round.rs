//! One round: a random world, held by the model and by two databases (one without indexes), mutated and queried.

use crate::compare::{Mismatch, compare, substitute_placeholders};
use crate::generate::filter::Generator;
use crate::generate::query::QueryGenerator;
use crate::generate::restricted::Restricted;
use crate::generate::transaction::random_writes;
use crate::model::query::Evaluator;
use crate::model::world::World;
use crate::mutation::Write;
use crate::print::mutation::print_mutation;
use crate::print::rule::{directive, with_rules};
use crate::query::{Arguments, List, Operation, Selection, leaf, select, select_with};
use crate::rng::Rng;
use crate::rule::Rule;
use crate::schema::{Kind, Object, SCHEMA, SDL, without_indexes};
use crate::server::Server;
use crate::shrink::shrink;
use std::collections::{BTreeMap, BTreeSet};

/// Fragments of plans that identify access paths. A default run covers each.
pub const ACCESS_PATHS: [&str; 22] = [
    "accesses all lead to",
    "accesses leads to",
    "merged from 2 accesses",
    " streams",
    " ids",
    "scan of all",
    "links of each parent",
    "that selected records refer to",
    "linked to selected records",
    "unique index",
    "  index",
    "[= parent",
    "[= selected",
    "[in ",
    "begins with",
    "[>= ",
    "[< ",
    "reversed in order",
    "then filter",
    "sort by",
    "aggregate from entries alone",
    "0 from entries alone",
];

/// The model and the two databases.
pub struct Round {
    pub seed: u64,
    /// Operations compared so far, including paginations and writes.
    pub operations: usize,
    /// Mutations that committed, and mutations that failed as expected.
    pub written: [usize; 2],
    /// Access paths that the planner chose.
    pub paths: BTreeSet<&'static str>,
    pub rng: Rng,
    /// There are more records than the server reads at once.
    many: bool,
    /// The second server has the indexes.
    swapped: bool,
    pub world: World,
    /// The access rules of both schemas.
    pub rules: Vec<Rule>,
    pub servers: [Server; 2],
}

impl Round {
    pub async fn open(seed: u64) -> Round {
        Round::open_with(seed, "without indexes", &without_indexes()).await
    }

    /// A round whose second server has this name and schema.
    pub async fn open_with(seed: u64, name: &'static str, schema: &str) -> Round {
        let mut rng = Rng::new(seed);
        // Worlds are small, so only a low limit makes plans switch to their fallback.
        let gather_max = *rng.pick(&[0, 1, 3, 5_000]);
        let first = Server::open("with indexes", SDL, seed, gather_max).await;
        // Another seed, so that the second server never generates an id that it was given from the first.
        let second = Server::open(name, schema, !seed, gather_max).await;
        Round {
            seed,
            operations: 0,
            written: [0; 2],
            paths: BTreeSet::new(),
            rng,
            many: false,
            swapped: false,
            world: World::default(),
            rules: Vec::new(),
            servers: [first, second],
        }
    }

    /// Fills the world.
    pub async fn fill(&mut self) {
        let size = *self.rng.pick(&[1, 2, 2, 3]);
        self.fill_to_scale(size).await;
    }

    /// Creates about 50 records per unit of `size`, and those nested in them.
    pub async fn fill_to_scale(&mut self, size: usize) {
        let counts = [("Shelf", 4), ("Label", 4), ("Item", 14), ("Card", 5), ("Note", 20), ("Item", 4), ("Shelf", 1)];
        for (collection, count) in counts {
            let mut left = count * size;
            // Some creates violate a unique key.
            for _ in 0..200 {
                if left == 0 {
                    break;
                }
                let batch = self.rng.between(1, left.min(6));
                let object = SCHEMA.object(collection);
                let generator = Generator { world: &self.world };
                let Some(write) = Write::create(generator, object, batch, &mut self.rng) else { break };
                if self.write(vec![write]).await {
                    left -= batch;
                }
            }
        }
    }

    /// Adds notes without an author, which no unique key limits.
    pub async fn add_notes(&mut self, notes: usize) {
        self.many = true;
        let mut left = notes;
        while left > 0 {
            let batch = left.min(250);
            let generator = Generator { world: &self.world };
            let write = Write::notes(generator, batch, &mut self.rng).expect("there are items");
            assert!(self.write(vec![write]).await, "notes without an author violate no constraint");
            left -= batch;
        }
    }

    /// Runs a random mutation of a few fields.
    pub async fn mutate(&mut self) {
        if let Some(writes) = self.draw_mutation() {
            self.write(writes).await;
        }
    }

    /// A random mutation that is valid in the caller's API.
    pub fn draw_mutation(&mut self) -> Option<Vec<Write>> {
        match self.world.policy {
            Some(_) => Restricted::new(&self.world, &self.world.visible(), &mut self.rng).mutation(),
            None => Some(random_writes(&self.world, &mut self.rng)).filter(|writes| !writes.is_empty()),
        }
    }

    /// Runs a mutation everywhere and returns whether it committed. The second server is given the first one's ids.
    pub async fn write(&mut self, mut writes: Vec<Write>) -> bool {
        let style = self.rng.next();
        let mut done = false;
        self.operations += 1;
        for at in 0..self.servers.len() {
            let text = print_mutation(&writes, style);
            let answer = self.servers[at].ask(&text).await;
            self.servers[at].forget_cursors();
            let code = answer["errors"][0]["extensions"]["code"].as_str().map(str::to_owned);
            if code.is_none() {
                for (number, write) in writes.iter_mut().enumerate() {
                    write.adopt_ids(&answer["data"][format!("w{number}")]);
                }
            }
            let outcome = self.world.after(&writes);
            let refused = outcome.as_ref().err().copied();
            let mut found = answer["data"].clone();
            let expected = match &outcome {
                Ok((_, payloads)) => {
                    substitute_placeholders(payloads, &mut found, &mut BTreeMap::new());
                    payloads.to_string()
                }
                Err(code) => code.to_string(),
            };
            // The database reports every error of the failing field's input; the model stops at one of them.
            let errors = answer["errors"].as_array().into_iter().flatten();
            let mut of_field = errors.filter(|error| error["path"] == answer["errors"][0]["path"]);
            let is_reported = refused.is_some_and(|code| of_field.any(|error| error["extensions"]["code"] == code));
            let shown = match code {
                Some(_) if is_reported => expected.clone(),
                Some(code) => code,
                None => found.to_string(),
            };
            assert!(
                expected == shown,
                "{}: a mutation was answered wrongly {}\n{text}\nexpected {expected}\nfound    {shown}\nwhole    {answer}",
                self.context(),
                self.servers[at].name,
            );
            done = refused.is_none();
            if let (Ok((world, _)), true) = (outcome, at + 1 == self.servers.len()) {
                self.world = world;
            }
        }
        self.written[usize::from(!done)] += 1;
        done
    }

    /// Checks a random query.
    pub async fn query(&mut self) {
        self.operations += 1;
        let seed = self.rng.next();
        let generator = Generator { world: &self.world };
        let generator = QueryGenerator::new(generator, Rng::new(seed));
        let operation = if self.many { generator.for_large_world().operation() } else { generator.operation() };
        self.check_against(&self.world.clone(), operation).await;
    }

    /// Compares every field and relation of every record with the model.
    pub async fn check_contents(&mut self) {
        let mut number = 0;
        let selections = SCHEMA.collections().map(|object| {
            let mut fields = all_fields(object, &mut number);
            fields.push(leaf("id"));
            whole_list(object.root_fields().1, object, fields, &mut number)
        });
        self.check_against(&self.world.clone(), Operation { selections: selections.collect(), style: 0 }).await;
    }

    /// Panics with a shrunk query if a response differs from the model's on `world`.
    pub async fn check_against(&mut self, world: &World, operation: Operation) {
        let Some(mut mismatch) = self.difference(world, &operation).await else { return };
        let mut smallest = operation;
        loop {
            let (mut at, mut shrunk) = (0, false);
            while let Some(smaller) = shrink(&smallest, at) {
                match self.difference(world, &smaller).await {
                    // A different error code would be a different bug.
                    Some(found) if found.refused == mismatch.refused => {
                        (smallest, mismatch, shrunk) = (smaller, found, true);
                    }
                    _ => at += 1,
                }
            }
            if !shrunk {
                break;
            }
        }
        panic!("{}", self.report(&mismatch));
    }

    pub fn report(&self, mismatch: &Mismatch) -> String {
        let mut records = String::new();
        for (collection, of) in &self.world.records {
            if mismatch.text.query.to_lowercase().contains(&collection.to_lowercase()[..4]) {
                for (id, record) in of {
                    records.push_str(&format!("{collection} {id} {record:?}\n"));
                }
            }
        }
        format!(
            "{}: answered wrongly {}; run again with VIVARIUM_DIFFERENTIAL_SEED={} VIVARIUM_DIFFERENTIAL_ROUNDS=1\n\
             records:\n{records}links: {:?}\nplan:\n{}\n{}\nvariables {}\nexpected {}\nfound    {}",
            self.context(),
            mismatch.by,
            self.seed,
            self.world.links,
            mismatch.plan,
            mismatch.text.query,
            mismatch.text.variables,
            mismatch.expected,
            mismatch.found
        )
    }

    /// The mismatch in an operation's response, if any.
    async fn difference(&mut self, world: &World, operation: &Operation) -> Option<Mismatch> {
        let expected = Evaluator::new(world).query(&operation.selections);
        for server in &mut self.servers {
            let text = server.print(operation).await;
            if self.rules.is_empty() {
                let plan = server.explain(&text).await;
                self.paths.extend(ACCESS_PATHS.iter().filter(|path| plan.contains(**path)));
            }
            if let Some(mismatch) = compare(server, text, &expected, &mut BTreeMap::new()).await {
                return Some(mismatch);
            }
        }
        None
    }

    /// Moves the indexes from one server to the other.
    pub async fn swap_indexes(&mut self) {
        self.swapped = !self.swapped;
        self.apply_schemas().await;
    }

    /// Applies the current rules, and the indexes to the server that is to have them.
    pub async fn apply_schemas(&mut self) {
        let [one, other] = &mut self.servers;
        let (one, other) = if self.swapped { (other, one) } else { (one, other) };
        one.apply("with indexes", &with_rules(SDL, &self.rules)).await;
        other.apply("without indexes", &with_rules(&without_indexes(), &self.rules)).await;
    }

    /// For the message of a failure: the caller's rules, if any, and the seed.
    pub fn context(&self) -> String {
        let Some(policy) = &self.world.policy else { return format!("seed {}", self.seed) };
        let line =
            |rule: &Rule| format!("{} {} {}\n", rule.collection, rule.field.unwrap_or_default(), directive(rule));
        let rules: String = policy.rules.iter().map(line).collect();
        format!("{:?}\n{rules}hidden: {:?}\nseed {}", policy.caller, self.world.hidden(), self.seed)
    }

    /// Checks the integrity of both stores.
    pub async fn verify(&self) {
        for server in &self.servers {
            assert_eq!(server.problems().await, Vec::<String>::new(), "seed {} {}", self.seed, server.name);
        }
    }

    /// How many records there are.
    pub fn size(&self) -> usize {
        self.world.records.values().map(BTreeMap::len).sum()
    }
}

/// Selects every field of a type, and the ids of related records.
fn all_fields(object: &Object, number: &mut usize) -> Vec<Selection> {
    let selections = object.fields.iter().map(|field| match field.kind {
        Kind::Scalar | Kind::Enum => leaf(&field.name),
        Kind::Embedded => select(&field.name, all_fields(field.target(), number)),
        Kind::Reference { .. } | Kind::InverseToOne { .. } => select(&field.name, vec![leaf("id")]),
        Kind::InverseToMany { .. } | Kind::Links { .. } => {
            whole_list(&field.name, field.target(), vec![leaf("id")], number)
        }
    });
    selections.collect()
}

fn whole_list(name: &str, object: &Object, fields: Vec<Selection>, number: &mut usize) -> Selection {
    *number += 1;
    let list = List { number: *number, collection: object.name.clone(), first: Some(1_000), ..List::default() };
    select_with(name, Arguments::List(Box::new(list)), vec![select("nodes", fields)])
}
