//! The demo cluster: one local process per node, which the user can kill and restart.

use super::process::{Event, NodeSpec, Process};
use super::{apply_first_schema, fill, next_steps, regions, shop_schema};
use crate::client::Client;
use crate::shutdown::ShutdownSignal;
use crate::terminal::{CliError, Exit, output};
use serde::Deserialize;
use serde_json::json;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};
use vivarium_consensus::{ClusterOptions, Token, initialise, join};
use vivarium_http::config::Settings;
use vivarium_storage::runtime::{Runtime, now};

/// The offset from a node's client port to its cluster port.
const CLUSTER_PORT_OFFSET: u16 = 100;
/// The timeout for forming the cluster: nodes replay their logs and elect a leader.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);
/// The polling interval while the cluster forms.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts the nodes, loads the shop, prints a guide, and waits for a signal or for all nodes to exit.
///
/// # Errors
/// When an address is in use, a folder has foreign contents, or the cluster does not form.
pub fn run(settings: &Settings, nodes: u16, region_count: Option<u16>) -> Result<(), CliError> {
    let mut specs = specs(settings, nodes)?;
    if let Some(count) = region_count {
        regions::place(&mut specs, count);
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))?;
    let (events, happened) = channel();
    let signals = runtime.block_on(async { ShutdownSignal::install(false) })?;
    runtime.spawn(forward_signals(signals, events.clone()));
    let mut processes = start(&specs, &runtime, &events)?;
    let leader = wait_for_cluster(&specs, region_count)?;
    load_cluster(&specs[0])?;
    for Process { spec, id, .. } in &processes {
        output::data(&format!("node {} {} pid {id}", spec.number, spec.url()))?;
    }
    let program = std::env::args().next().unwrap_or_else(|| "vivarium".to_owned());
    let distances = region_count.map(|count| regions::guide(&program, &specs, count)).unwrap_or_default();
    output::print_info(&guide(&program, &processes, &leader, &distances));
    watch(&mut processes, &happened);
    runtime.shutdown_background();
    Ok(())
}

fn specs(settings: &Settings, nodes: u16) -> Result<Vec<NodeSpec>, CliError> {
    let base = settings.listen;
    if base.port() == 0 || base.port().checked_add(CLUSTER_PORT_OFFSET + nodes).is_none() {
        let message = format!("The nodes need consecutive ports, and {base} is too high.");
        return Err(CliError::new(Exit::Usage, message));
    }
    let sql_base = settings.sql.address()?;
    // With the port 0, each node gets a free one.
    let sql_port = |first: u16, number: u16| if first == 0 { 0 } else { first.saturating_add(number - 1) };
    let spec = |number: u16| NodeSpec {
        number,
        data: settings.data.join(number.to_string()),
        listen: SocketAddr::new(base.ip(), base.port() + number - 1),
        sql_listen: sql_base.map(|first| SocketAddr::new(first.ip(), sql_port(first.port(), number))),
        cluster_listen: SocketAddr::new(base.ip(), base.port() + CLUSTER_PORT_OFFSET + number - 1),
        region: None,
        round_trips_ms: Vec::new(),
    };
    Ok((1..=nodes).map(spec).collect())
}

/// Starts one node after the other; on the first start each joins those before it.
fn start(
    specs: &[NodeSpec],
    runtime: &tokio::runtime::Runtime,
    events: &Sender<Event>,
) -> Result<Vec<Process>, CliError> {
    let first = &specs[0];
    let token = initialise(&first.data, &Runtime::system())
        .map_err(|error| crate::serve::folder_failure(&first.data, &error))?;
    let mut processes = Vec::new();
    for spec in specs {
        if spec.number != first.number {
            runtime.block_on(ensure_joined(spec, &token, first.cluster_listen))?;
        }
        processes.push(Process::start(spec.clone(), events.clone())?);
    }
    Ok(processes)
}

/// Joins the cluster, unless the folder belongs to it already.
async fn ensure_joined(spec: &NodeSpec, token: &Token, member: SocketAddr) -> Result<(), CliError> {
    let options = ClusterOptions::new(spec.cluster_listen.to_string());
    let joined =
        join(&spec.data, &options, token, &member.to_string(), &Runtime::system(), now() + STARTUP_TIMEOUT).await;
    joined.map(|_| ()).map_err(|error| crate::cli::cluster::failure(&spec.data, &error))
}

#[derive(Deserialize)]
struct ClusterResponse {
    cluster: Cluster,
}

#[derive(Deserialize)]
struct Cluster {
    leader: Option<String>,
    members: Vec<Member>,
}

#[derive(Deserialize)]
struct Member {
    part: String,
}

/// Waits until all nodes are voters and ready, and their regions are set up. Returns the leader.
fn wait_for_cluster(specs: &[NodeSpec], region_count: Option<u16>) -> Result<String, CliError> {
    let clients = specs.iter().map(|spec| Client::new(&spec.url())).collect::<Result<Vec<_>, _>>()?;
    let until = Instant::now() + STARTUP_TIMEOUT;
    loop {
        let response: Result<ClusterResponse, CliError> =
            clients[0].admin("{ cluster { leader members { part } } }", &json!({}));
        if let Ok(ClusterResponse { cluster: Cluster { leader: Some(leader), members } }) = response
            && members.iter().filter(|member| member.part == "VOTER").count() >= specs.len()
            && clients.iter().all(Client::is_ready)
            && region_count.is_none_or(|count| regions::prefer_first(&clients[0], count).unwrap_or(false))
        {
            return Ok(leader);
        }
        if Instant::now() >= until {
            let message = "The nodes did not find each other in time. To start over, delete the demo's directory.";
            return Err(CliError::new(Exit::Unreachable, message));
        }
        pause(POLL_INTERVAL);
    }
}

/// Sets up the shop and the to-do database, unless they exist.
fn load_cluster(spec: &NodeSpec) -> Result<(), CliError> {
    let client = Client::new(&spec.url())?;
    let schema = shop_schema();
    apply_first_schema(&client, &schema.sdl, schema.module.as_ref())?;
    fill(&client)
}

/// Suggestions for the user, with commands to paste.
fn guide(program: &str, processes: &[Process], leader: &str, distances: &str) -> String {
    let victim = processes.iter().find(|process| process.spec.number.to_string() == leader).unwrap_or(&processes[0]);
    let other = processes.iter().find(|process| process.id != victim.id).unwrap_or(victim);
    let rows: String = processes
        .iter()
        .map(|Process { spec, id, .. }| {
            let leads = if spec.number.to_string() == leader { "   leads" } else { "" };
            let region = spec.region.map(|region| format!("{region:<13}")).unwrap_or_default();
            let sql = spec.sql_listen.map(|address| format!("SQL at {address}   ")).unwrap_or_default();
            format!("    node {}   {}   {sql}{region}pid {id}{leads}\n", spec.number, spec.url())
        })
        .collect();
    let ask = |spec: &NodeSpec, query: &str| {
        let header = "-H 'content-type: application/json'";
        format!("    curl -s {}/graphql {header} -d '{{\"query\":\"{query}\"}}'\n", spec.listen)
    };
    let read = "{ customers(where: { name: { eq: \\\"Ada\\\" } }) { totalCount } }";
    let write = "mutation { createCustomer(data: { name: \\\"Ada\\\", email: \\\"ada@example.org\\\" }) { customer { customerNo } } }";
    format!(
        "\n{rows}\nWatch writes and elections at {}/#/overview\n\n\
         {distances}Any node accepts any request. In another terminal, write to one and read from another:\n\n{}{}\nKill the \
         leader. The others elect a new one and lose no data:\n\n    kill -9 {}\n{}    {program} cluster status --url \
         {}\n\nStart it again; it catches up:\n\n    {program} {}\n\n{}",
        other.spec.url(),
        ask(&victim.spec, write),
        ask(&other.spec, read),
        victim.id,
        ask(&other.spec, read),
        other.spec.url(),
        victim.spec.arguments().join(" "),
        next_steps(other.spec.listen, victim.spec.data.parent().unwrap_or(Path::new("."))),
    )
}

/// Reports node exits until all have exited. The first signal stops the nodes.
fn watch(processes: &mut [Process], happened: &Receiver<Event>) {
    let mut left = processes.len();
    let mut stopping = false;
    while left > 0
        && let Ok(event) = happened.recv()
    {
        match event {
            Event::Ended(number, status) => {
                left -= 1;
                if !stopping {
                    output::print_info(&format!("Node {number} exited ({status})."));
                }
            }
            Event::Signal => {
                stopping = true;
                output::print_info("Stopping the nodes.");
                processes.iter_mut().for_each(Process::stop);
            }
        }
    }
}

/// Forwards the first signal. A second one exits this process, which also stops the nodes.
async fn forward_signals(mut signals: ShutdownSignal, events: Sender<Event>) {
    signals.next().await;
    // The receiver may be dropped.
    let _ = events.send(Event::Signal);
    signals.next().await;
    std::process::exit(crate::serve::EXIT_AT_ONCE);
}

#[expect(clippy::disallowed_methods, reason = "nothing else runs on this thread, and the nodes are other processes")]
fn pause(time: Duration) {
    std::thread::sleep(time);
}
