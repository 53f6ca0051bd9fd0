//! Draws the plans of an application: which flows run, on which clients, and when.

use super::file::{self, Source};
use super::module::Module;
use super::plan::{ApplicationPlan, Migration, PlannedFlow, TIME_S};
use super::record::{APPLICATION_CHECKERS, EXCEPTION};
use super::{destination_fault, timing_faults, waits};
use crate::plan::{Calls, Cluster, Images, Plan, Profile, RunOptions};
use crate::rng::Rng;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_schema::did_you_mean;

/// The steps of a run of the default length.
const STEPS: u64 = 200;
/// The most steps of a run.
const STEPS_MAX: u64 = 2_000;
/// A large workload gets this many steps for each of its own.
const STEPS_FOR_EACH: u64 = 4;
/// The product's maximum number of voters.
const NODES_MAX: u64 = 7;
/// A wave has at most this many flows for each client.
const WAVE_FLOWS_MAX: u64 = 4;
/// The flows of a wave start within at most this time.
const WAVE_MICROS_MAX: u64 = 2_000_000;
/// The longest pause between two steps.
const PAUSE_MICROS_MAX: u64 = 200_000;
/// The clock errors of the profile `application`.
const SKEWS_MICROS: [i64; 5] = [-1_000_000, -10_000, 0, 10_000, 1_000_000];

/// An application as the command line gives it.
#[derive(Clone, Debug, Default)]
pub struct Application {
    /// The schema and the workload.
    pub files: Vec<Source>,
    /// `--functions`.
    pub functions: Option<Source>,
    /// `--migrate`.
    pub migration: Option<Source>,
    /// `--nodes`.
    pub nodes: Option<u64>,
    /// `--allow`.
    pub allow: Vec<String>,
}

/// An application whose files and options are valid.
#[derive(Clone, Debug)]
pub struct Loaded {
    given: Application,
    workload: Arc<file::Application>,
    /// `None` for a built-in application.
    outside: Option<Outside>,
}

/// What the files and the module tell about the world outside the cluster.
#[derive(Clone, Debug)]
struct Outside {
    destinations: BTreeSet<String>,
    delays_micros: BTreeSet<u64>,
}

impl Application {
    /// Parses the files, and checks the options against them.
    ///
    /// # Errors
    /// What is wrong, in lines for the user.
    pub fn load(self) -> Result<Loaded, String> {
        let workload = file::Application::parse(&self.files).map_err(|errors| errors.to_string())?;
        if let Some(next) = &self.migration {
            workload.migration(next).map_err(|errors| errors.to_string())?;
        }
        if let Some(export) = workload.catalog.logic.named_exports().next().filter(|_| self.functions.is_none()) {
            return Err(format!("The schema references the function {export}: pass its module with --functions."));
        }
        if self.nodes.is_some_and(|nodes| !(1..=NODES_MAX).contains(&nodes)) {
            return Err(format!("--nodes is a number from 1 to {NODES_MAX}."));
        }
        let module = self.functions.as_ref().map(|source| Module::of(source, &workload));
        let destinations = module.map(|module| module.endpoints.destinations.into_keys().collect()).unwrap_or_default();
        workload.routes.iter().try_for_each(|route| check_route(route, &destinations))?;
        self.allow
            .iter()
            .try_for_each(|allowed| check_allowed(&workload, self.functions.as_ref(), &destinations, allowed))?;
        let delays_micros = waits::delays(&workload, self.functions.as_ref(), self.migration.as_ref());
        Ok(Loaded { given: self, workload: Arc::new(workload), outside: Some(Outside { destinations, delays_micros }) })
    }
}

impl Loaded {
    /// Its plans get no waits and no faults of destinations: the recorded seeds of planted bugs depend on them.
    pub(super) fn into_built_in(self) -> Loaded {
        Loaded { outside: None, ..self }
    }

    /// The parsed files.
    pub fn workload(&self) -> &file::Application {
        &self.workload
    }

    /// What a run cannot tell about the module and the seed, in lines for the user.
    pub fn module_notes(&self) -> Vec<String> {
        let module = self.given.functions.as_ref().map(|source| Module::of(source, &self.workload));
        let mut notes = module.map(|module| module.notes(&self.workload)).unwrap_or_default();
        if !self.workload.records.is_empty() {
            notes.push("note: records are imported, so the checker `replay` is skipped.".to_owned());
        }
        notes
    }

    /// The plan of a seed. Where the profile draws no cluster for clients, that of `application` stands in.
    pub fn draw(&self, seed: u64, options: &RunOptions) -> Plan {
        let mut plan = Plan::draw_with_clients(seed, options);
        if plan.cluster.as_ref().is_none_or(|cluster| cluster.founding.is_some()) {
            plan = Plan::draw_with_clients(seed, &RunOptions { profile: Profile::Application, ..options.clone() });
        }
        if let Some(cluster) = &mut plan.cluster {
            if let Some(nodes) = self.given.nodes {
                (cluster.nodes, cluster.spares) = (nodes, cluster.spares.min(NODES_MAX - nodes));
            }
            if plan.profile == Profile::Application {
                disturb_clients(cluster, &mut Rng::stream(seed, "application's faults"));
            }
        }
        self.adopt(plan)
    }

    /// Replaces the clients of a cluster's plan by flows, and drops what needs a built-in workload.
    pub fn adopt(&self, mut plan: Plan) -> Plan {
        let mut rng = Rng::stream(plan.seed, "flows");
        let time_micros = plan.time_s.max(1) * 1_000_000;
        let mut faults_micros = Vec::new();
        if let Some(cluster) = &mut plan.cluster {
            cluster.isolated_faults.clear();
            for scheduled in &cluster.faults {
                faults_micros.push(faults_micros.last().unwrap_or(&0) + scheduled.wait_ms * 1000);
            }
        }
        let mut flows = self.draw_flows(time_micros, &faults_micros, &mut rng);
        let destination_faults = self.outside.as_ref().map(|Outside { destinations, delays_micros }| {
            waits::draw(&mut flows, &self.workload, (delays_micros, time_micros), &mut Rng::stream(plan.seed, "waits"));
            let rng = &mut Rng::stream(plan.seed, "destinations' faults");
            destination_fault::draw(destinations, &self.workload.routes, &flows, rng)
        });
        let early_runs = destination_faults.as_ref().map(|faults| {
            let rng = &mut Rng::stream(plan.seed, "timing faults");
            timing_faults::disturb_webhooks(&mut flows, &self.workload, rng);
            let has_delayed_jobs = self.given.functions.as_ref().is_some_and(|module| module.text.contains("later"));
            timing_faults::early_runs(&self.workload, has_delayed_jobs, &flows, faults, rng)
        });
        // It meets some data, and some flows are still to come.
        let at_ms = flows.get(rng.between(flows.len() as u64 / 4, flows.len() as u64 * 3 / 4) as usize);
        let at_ms = at_ms.map_or(0, |flow| flow.at_micros / 1000);
        let migration = self.given.migration.clone().map(|schema| Migration { at_ms, schema });
        let (allow, files) = (self.given.allow.clone(), self.workload.sources.clone());
        plan.knobs.workload = Default::default();
        Plan {
            application: Some(ApplicationPlan {
                allow,
                flows,
                destination_faults,
                early_runs,
                files,
                functions: self.given.functions.clone(),
                migration,
            }),
            clients: Vec::new(),
            operations: Vec::new(),
            drill: None,
            images: Images::default(),
            black_box: false,
            acknowledged_min: 0,
            ..plan
        }
    }

    /// As [`Loaded::adopt`], but a longer run gets no more steps, since they cost more than the time between them.
    pub(super) fn adopt_briefly(&self, plan: Plan) -> Plan {
        let time_s = plan.time_s;
        Plan { time_s, ..self.adopt(Plan { time_s: time_s.min(TIME_S), ..plan }) }
    }

    /// One node without faults or flows, which shows whether the setup succeeds and the invariants hold after it.
    pub fn calm_plan(&self) -> Plan {
        let options = RunOptions {
            profile: Profile::Application,
            workload: None,
            time_s: TIME_S,
            mutants: Vec::new(),
            images: 0,
            black_box: false,
        };
        let mut plan = self.adopt(Plan::draw_with_clients(1, &options));
        plan.time_s = 0;
        if let Some(cluster) = &mut plan.cluster {
            (cluster.nodes, cluster.calls, cluster.faults) = (1, Calls::default(), Vec::new());
        }
        if let Some(application) = &mut plan.application {
            (application.flows, application.migration) = (Vec::new(), None);
            application.destination_faults.iter_mut().for_each(Vec::clear);
            application.early_runs.iter_mut().for_each(Vec::clear);
        }
        plan
    }

    /// The same plan with these files. A migration and accepted findings that were not given stay as they are.
    ///
    /// # Errors
    /// The plan is not an application's, or has a flow that the files lack.
    pub fn replace_files(&self, mut plan: Plan) -> Result<Plan, String> {
        let application = plan.application.as_mut().ok_or("This plan runs no application, so it takes no files.")?;
        application.files = self.workload.sources.clone();
        application.functions.clone_from(&self.given.functions);
        if self.workload.has_webhooks() || self.workload.has_final_invariants() {
            application.early_runs.get_or_insert_default();
        }
        if !self.workload.routes.is_empty() || application.early_runs.is_some() {
            application.destination_faults.get_or_insert_default();
        }
        application.allow.extend(self.given.allow.iter().cloned());
        if let Some(schema) = self.given.migration.clone() {
            let at_ms = application.migration.as_ref().map_or(0, |migration| migration.at_ms);
            application.migration = Some(Migration { at_ms, schema });
        }
        application.flows.iter().try_for_each(|flow| flow_named(&self.workload, &flow.name).map(drop))?;
        Ok(plan)
    }

    /// Flows come in waves, so that they overlap; half of the waves meet the start of a fault.
    fn draw_flows(&self, time_micros: u64, faults_micros: &[u64], rng: &mut Rng) -> Vec<PlannedFlow> {
        let all = &self.workload.flows;
        let mut enabled: Vec<&file::Flow> = all.iter().filter(|_| rng.chance(3, 4)).collect();
        if enabled.is_empty() || rng.chance(1, 3) {
            enabled = all.iter().collect();
        }
        let weights: u64 = enabled.iter().map(|flow| u64::from(flow.weight)).sum();
        let by_size = STEPS_FOR_EACH * enabled.iter().map(|flow| flow.steps.len() as u64).sum::<u64>();
        let mut steps = (STEPS * time_micros / (TIME_S * 1_000_000)).max(by_size).min(STEPS_MAX);
        let clients = rng.between(2, 8);
        let (mut flows, mut wave_micros) = (Vec::new(), 0);
        'waves: loop {
            let length_micros = rng.spread(1_000, WAVE_MICROS_MAX);
            for _ in 0..rng.between(clients, clients * WAVE_FLOWS_MAX) {
                let mut place = rng.below(weights);
                let is_drawn = |flow: &&&file::Flow| {
                    let is_drawn = place < u64::from(flow.weight);
                    place = place.saturating_sub(flow.weight.into());
                    is_drawn
                };
                let Some(flow) = enabled.iter().find(is_drawn) else { break 'waves };
                let Some(left) = steps.checked_sub(flow.steps.len() as u64) else { break 'waves };
                steps = left;
                flows.push(PlannedFlow {
                    client: rng.between(1, clients),
                    name: flow.name.clone(),
                    at_micros: wave_micros + rng.below(length_micros),
                    pause_micros: rng.spread(1_000, PAUSE_MICROS_MAX),
                    stream: rng.below(1 << 32),
                    wait: None,
                    leaves_before: None,
                    webhook_fault: None,
                });
            }
            wave_micros = match faults_micros {
                [_, ..] if rng.chance(1, 2) => rng.pick(faults_micros).saturating_sub(rng.below(100_000)),
                _ => rng.below(time_micros * 9 / 10),
            };
        }
        flows.sort_by_key(|flow| flow.at_micros);
        flows
    }
}

/// The index of the flow that a plan names.
pub(super) fn flow_named(workload: &file::Application, name: &str) -> Result<usize, String> {
    workload.flows.iter().position(|flow| flow.name == name).ok_or_else(|| {
        let meant = did_you_mean(name, workload.flows.iter().map(|flow| flow.name.as_str()));
        format!("The plan runs the flow \"{name}\", which is missing from these files.{meant}")
    })
}

fn check_route(route: &file::Route, destinations: &BTreeSet<String>) -> Result<(), String> {
    let name = &route.destination;
    let advice = match destinations.is_empty() {
        _ if destinations.contains(name) => return Ok(()),
        true => " Give the module that does with --functions.".to_owned(),
        false => did_you_mean(name, destinations.iter().map(String::as_str)),
    };
    Err(file::Error::new(
        &route.position,
        format!("No tx.send or ctx.fetch references the destination \"{name}\".{advice}"),
    )
    .to_string())
}

fn check_allowed(
    workload: &file::Application,
    module: Option<&Source>,
    destinations: &BTreeSet<String>,
    allowed: &str,
) -> Result<(), String> {
    let (checker, subject) = allowed.split_once(':').map_or((allowed, None), |(checker, name)| (checker, Some(name)));
    if !APPLICATION_CHECKERS.contains(&checker) {
        let (all, meant) = (APPLICATION_CHECKERS.join(", "), did_you_mean(checker, APPLICATION_CHECKERS));
        return Err(format!("--allow {allowed}: the checkers of an application are {all}.{meant}"));
    }
    if checker == EXCEPTION {
        let is_apart = |letter: char| !letter.is_alphanumeric() && !matches!(letter, '_' | '$');
        let words = || module.into_iter().flat_map(|module| module.text.split(is_apart));
        let unknown = subject.filter(|name| words().all(|word| word != *name));
        let refusal =
            |name| format!("--allow {allowed}: the module has no function {name}.{}", did_you_mean(name, words()));
        return unknown.map(refusal).map_or(Ok(()), Err);
    }
    let names: Vec<&str> =
        workload.operations().map(|operation| &operation.name).chain(destinations).map(String::as_str).collect();
    match subject.filter(|subject| !names.contains(subject)) {
        Some(name) => {
            Err(format!("--allow {allowed}: the files have no operation {name}.{}", did_you_mean(name, names)))
        }
        None => Ok(()),
    }
}

/// Loses answers in three seeds of four, and sets clocks slightly off.
fn disturb_clients(cluster: &mut Cluster, rng: &mut Rng) {
    cluster.calls.answers_lost = if rng.chance(3, 4) { rng.between(10, 80) } else { 0 };
    if rng.chance(1, 2) {
        cluster.skews_micros = (0..cluster.nodes).map(|_| *rng.pick(&SKEWS_MICROS)).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"type Item @collection { id: ID! n: Int! }
mutation Add($n: Int!) @step(weight: 3) { createItem(data: { n: $n }) { commit { version } } }
query List @step(flow: "two") { items { nodes { n } } }
query Again @step(flow: "two") { items { nodes { n } } }
"#;

    fn application(text: &str) -> Application {
        Application { files: vec![Source { name: "a.graphql".into(), text: text.into() }], ..Application::default() }
    }

    fn options(profile: Profile) -> RunOptions {
        RunOptions { profile, workload: None, time_s: TIME_S, mutants: Vec::new(), images: 20, black_box: false }
    }

    #[test]
    fn a_plan_has_its_steps_and_survives_being_kept_as_text() {
        let schema =
            Source { name: "next.graphql".into(), text: "# '''\r\ntype Item @collection { id: ID! n: Int }".into() };
        let functions = Some(Source { name: "app.js".into(), text: "export const a = `\\n`;\n".into() });
        let loaded = Application { migration: Some(schema), functions, ..application(FILE) }.load().unwrap();
        for (seed, profile) in (0..60).zip([Profile::Application, Profile::Swarm, Profile::Shards].iter().cycle()) {
            let plan = loaded.draw(seed, &options(*profile));
            assert_eq!(Plan::parse(&plan.print()).unwrap(), plan, "seed {seed}");
            let flows = plan.application.unwrap().flows;
            let steps: u64 = flows.iter().map(|flow| if flow.name == "two" { 2 } else { 1 }).sum();
            assert!((STEPS - 1..=STEPS).contains(&steps) && flows.is_sorted_by_key(|flow| flow.at_micros));
            assert!(plan.cluster.is_some() && plan.clients.is_empty() && plan.images.count == 0);
        }
    }

    #[test]
    fn some_seeds_switch_a_flow_off_and_most_lose_answers() {
        let loaded = application(FILE).load().unwrap();
        let plans: Vec<Plan> = (0..100).map(|seed| loaded.draw(seed, &options(Profile::Application))).collect();
        let adds = |plan: &&Plan| plan.application.iter().flat_map(|it| &it.flows).any(|flow| flow.name == "Add");
        assert!((70..100).contains(&plans.iter().filter(adds).count()));
        let losing = plans.iter().flat_map(|plan| &plan.cluster).filter(|cluster| cluster.calls.answers_lost > 0);
        assert!((60..90).contains(&losing.count()));
    }

    #[test]
    fn unknown_names_are_refused_with_the_nearest() {
        let allowing = |allowed: &str| Application { allow: vec![allowed.into()], ..application(FILE) }.load();
        assert!(allowing("duplicate:Add").is_ok() && allowing("duplicate").is_ok());
        assert!(allowing("duplicat:Add").unwrap_err().contains("Did you mean"));
        assert!(allowing("duplicate:Ad").unwrap_err().contains("no operation Ad."));
        let functions = Some(Source { name: "app.js".into(), text: "tx.send('payments')".into() });
        let declaring = |name: &str| {
            let text = format!("{FILE}extend schema @destination(name: \"{name}\")");
            let allow = vec!["duplicate:payments".into()];
            Application { functions: functions.clone(), allow, ..application(&text) }.load()
        };
        assert!(declaring("payments").is_ok());
        assert!(
            declaring("payment")
                .unwrap_err()
                .starts_with("a.graphql:5:15: No tx.send or ctx.fetch references the destination")
        );
        let loaded = application(FILE).load().unwrap();
        let plan = (0..).map(|seed| loaded.draw(seed, &options(Profile::Application)));
        let renamed = application(&FILE.replace("two", "twos")).load().unwrap();
        let refusal = plan.take(10).find_map(|plan| renamed.replace_files(plan).err());
        assert!(refusal.unwrap().contains("the flow \"two\""));
    }
}
