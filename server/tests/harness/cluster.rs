//! A cluster of real processes on this machine, and a client that fails over between its nodes.

use super::certificates::Authority;
use super::disk::SmallDisk;
use super::network::{Endpoint, Network};
use super::share::Share;
use super::slow::{FsyncDelay, SlowDisks};
use super::{BINARY, NOTES, Reply, Server, TestDir, request, succeed, vivarium, with_file_limit, without_settings};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::Write;
use std::net::TcpListener;
use std::process::{Command, ExitStatus, Output};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering};
use std::sync::{Mutex, RwLock};
use std::time::{Duration, Instant};

/// Nothing here takes this long unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The client's timeout before it tries another node. Longer than an election: a node that lost its leader finds the
/// next one by itself.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(8);
/// The polling interval of conditions.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// An unused address with a port below the ephemeral range, so that no connection takes it while its node is down.
pub fn free_address() -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    // Test processes begin at different ports, and the stride leaves the neighbours of each port free.
    let port = || 10_000 + (std::process::id() % 22_000 * 7_919 + NEXT.fetch_add(199, Ordering::Relaxed)) % 22_000;
    let mut addresses = std::iter::repeat_with(|| format!("127.0.0.1:{}", port()));
    addresses.find(|address| TcpListener::bind(address).is_ok()).unwrap()
}

/// Waits until `condition` returns a value.
#[expect(clippy::disallowed_methods, reason = "a pause between two looks at a condition of other processes")]
pub fn until<T>(what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = condition() {
            return found;
        }
        assert!(Instant::now() < deadline, "not in time: {what}");
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Where the nodes of a cluster run, and their settings.
pub struct Deployment {
    /// Small disks for the data folders, unmounted before the folders are deleted.
    pub disks: Vec<SmallDisk>,
    pub test_dir: TestDir,
    pub nodes: usize,
    /// Nodes that join later, which clients then call too.
    pub spares: usize,
    /// Zones, assigned to the nodes round-robin; empty for no zones.
    pub zones: &'static [&'static str],
    /// Regions, likewise.
    pub regions: &'static [&'static str],
    /// The simulated link between the first two entries of `regions`, the first and the third, and the last two, as
    /// `--delay-link` takes them; `None` delays nothing.
    pub links: Option<[&'static str; 3]>,
    pub schema: &'static str,
    /// Each node has an SQL port, which its endpoint names.
    pub has_sql: bool,
    /// More arguments of `serve`.
    pub arguments: Vec<String>,
    /// A network namespace for each node; `None` runs all on the host.
    pub network: Option<Network>,
    /// Injects fsync delays; `None` leaves the disks unchanged.
    pub slow_disks: Option<SlowDisks>,
    /// Signs a certificate for each node; without it nodes have none.
    pub authority: Option<Authority>,
    /// The limit of open files of each node, soft and hard.
    pub files_max: Option<usize>,
    /// The binary that nodes start with.
    pub binary: String,
}

impl Deployment {
    pub fn new(nodes: usize, schema: &'static str) -> Deployment {
        Share::Cluster.take();
        Deployment {
            disks: Vec::new(),
            test_dir: TestDir::new(),
            nodes,
            spares: 0,
            zones: &[],
            regions: &[],
            links: None,
            schema,
            has_sql: false,
            arguments: Vec::new(),
            network: None,
            slow_disks: None,
            authority: None,
            files_max: None,
            binary: BINARY.to_owned(),
        }
    }
}

/// Sends a request and reads its response, within `patience`.
pub fn post(
    endpoint: &Endpoint,
    path: &str,
    headers: &[(&str, &str)],
    body: &Value,
    patience: Duration,
) -> std::io::Result<Reply> {
    let mut stream = endpoint.connect()?;
    stream.set_read_timeout(Some(patience))?;
    let headers = [&[("content-type", "application/json")], headers].concat();
    stream.write_all(&request("POST", path, &headers, body.to_string().as_bytes()))?;
    Reply::read(stream)
}

/// A node in a view of the cluster.
pub fn member(view: &Value, number: usize) -> Option<&Value> {
    let number = number.to_string();
    view["members"].as_array()?.iter().find(|member| member["node"].as_str() == Some(&number))
}

/// Nodes by the numbers of their machines, from 1. That is also a node's id, until it loses its log and gets a new one.
pub struct Cluster {
    pub token: String,
    // Dropped before their network.
    nodes: RwLock<Vec<Node>>,
    /// Where the nodes listen for each other, also those that have not been added yet.
    addresses: Mutex<Vec<String>>,
    pub deployment: Deployment,
}

struct Node {
    binary: String,
    listen: String,
    certificate: Vec<String>,
    /// The arguments with which a new folder finds the cluster.
    seeds: Vec<String>,
    server: Option<Server>,
    paused: bool,
    removed: bool,
}

impl Cluster {
    /// Starts this many voters on this machine, with the notes schema.
    pub fn start(nodes: usize) -> Cluster {
        Cluster::bootstrap(Deployment::new(nodes, NOTES))
    }

    /// Starts the nodes and waits until all are ready voters.
    pub fn bootstrap(deployment: Deployment) -> Cluster {
        let (nodes, schema) = (deployment.nodes, deployment.schema);
        let mut cluster =
            Cluster { token: String::new(), nodes: RwLock::default(), addresses: Mutex::default(), deployment };
        cluster.add(1);
        let output = cluster.command(1).args(["cluster", "init", "--data", &cluster.data(1)]).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        cluster.token = String::from_utf8(output.stdout).unwrap().trim().to_owned();
        cluster.serve(1);
        for number in 2..=nodes {
            assert_eq!(cluster.join(1), number);
            cluster.serve(number);
        }
        let all: BTreeSet<String> = (1..=nodes).map(|number| number.to_string()).collect();
        until("all vote", || (cluster.voters(1) == all).then_some(()));
        cluster.ready(1);
        let query = "mutation ($sdl: String!) { applySchema(sdl: $sdl) { __typename } }";
        let body = json!({ "query": query, "variables": { "sdl": schema } });
        let reply = post(&cluster.endpoint(1).unwrap(), "/admin/graphql", &[], &body, TIMEOUT).unwrap();
        assert_eq!(reply.json()["data"]["applySchema"]["__typename"], "AppliedSchema", "{}", reply.text());
        for number in 1..=nodes {
            cluster.ready(number);
        }
        cluster
    }

    /// Where a node listens for others, or will.
    fn address(&self, number: usize) -> String {
        if let Some(network) = &self.deployment.network {
            return network.listen(number);
        }
        let mut addresses = self.addresses.lock().unwrap();
        let count = addresses.len().max(number);
        addresses.resize_with(count, free_address);
        addresses[number - 1].clone()
    }

    /// The arguments that put a node into its region, far from those of the others.
    fn place(&self, number: usize) -> Vec<String> {
        let Deployment { regions, links, nodes, spares, .. } = self.deployment;
        let Some(own) = (number - 1).checked_rem(regions.len()) else { return Vec::new() };
        let delay = |other: usize| {
            let theirs = Some((other - 1) % regions.len()).filter(|theirs| regions[*theirs] != regions[own])?;
            let link = links?[own + theirs - 1];
            Some(format!("--delay-link={}={link}", self.address(other)))
        };
        (1..=nodes + spares).filter_map(delay).chain([format!("--region={}", regions[own])]).collect()
    }

    /// Adds a slot for one more node.
    fn add(&self, number: usize) {
        let listen = self.address(number);
        let folder = self.deployment.test_dir.path(&format!("node-{number}"));
        std::fs::create_dir_all(&folder).unwrap();
        let host = listen.rsplit_once(':').expect("an address has a port").0;
        let certificate = self.deployment.authority.as_ref().map(|authority| authority.sign(host, &folder));
        let certificate = certificate.unwrap_or_default();
        self.nodes.write().unwrap().push(Node {
            binary: self.deployment.binary.clone(),
            listen,
            certificate,
            seeds: Vec::new(),
            server: None,
            paused: false,
            removed: false,
        });
    }

    /// The binary, on a node's machine.
    fn command(&self, number: usize) -> Command {
        let binary = self.nodes.read().unwrap()[number - 1].binary.clone();
        let mut line = Vec::new();
        if let Some(network) = &self.deployment.network {
            line.extend(["ip", "netns", "exec", network.namespace(number)]);
        }
        line.push(&binary);
        let mut command = without_settings(Command::new(line[0]));
        command.args(&line[1..]);
        match self.deployment.files_max {
            Some(files) => with_file_limit(&command, files),
            None => command,
        }
    }

    /// Sets the binary of a node's next start.
    pub fn install(&self, number: usize, binary: &str) {
        binary.clone_into(&mut self.nodes.write().unwrap()[number - 1].binary);
    }

    /// Sets how much longer the fsyncs of a node take.
    pub fn delay_fsync(&self, number: usize, delay: FsyncDelay) {
        self.deployment.slow_disks.as_ref().expect("the cluster has slow disks").set(number, delay);
    }

    /// The endpoint of a running or paused node.
    pub fn endpoint(&self, number: usize) -> Option<Endpoint> {
        let nodes = self.nodes.read().unwrap();
        Some(nodes.get(number - 1)?.server.as_ref()?.endpoint.clone())
    }

    /// Joins one more node through `member`, with a new folder. Returns its number.
    pub fn join(&self, member: usize) -> usize {
        let number = self.nodes.read().unwrap().len() + 1;
        self.add(number);
        let (data, listen) = (self.data(number), self.listen(number));
        let arguments =
            ["cluster", "join", "--data", &data, "--cluster-listen", &listen, "--member", &self.listen(member)];
        let mut command = self.command(number);
        command.args(arguments).args(self.certificate(number)).env("VIVARIUM_TOKEN", &self.token);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim().parse().unwrap()
    }

    /// Runs `cluster join` and returns its output.
    pub fn try_join(&self, folder: &str, listen: &str, member: usize, token: &str) -> Output {
        let folder = self.deployment.test_dir.text(folder);
        let arguments =
            ["cluster", "join", "--data", &folder, "--cluster-listen", listen, "--member", &self.listen(member)];
        vivarium().args(arguments).env("VIVARIUM_TOKEN", token).output().unwrap()
    }

    /// Starts a node's process.
    pub fn serve(&self, number: usize) {
        self.try_serve(number).unwrap_or_else(|(status, words)| panic!("node {number}: {status}: {words}"));
    }

    /// Starts a node's process. Returns its error output if it exits before it listens.
    pub fn try_serve(&self, number: usize) -> Result<(), (ExitStatus, String)> {
        let mut command = self.command(number);
        let (data, listen) = (self.data(number), self.listen(number));
        command.args(["serve", "--data", &data, "--cluster-listen", &listen]);
        command.args(self.certificate(number)).args(&self.deployment.arguments);
        command.args(&self.nodes.read().unwrap()[number - 1].seeds);
        if let Some(zone) = self.deployment.zones.iter().cycle().nth(number - 1) {
            command.args(["--zone", zone]);
        }
        command.args(self.place(number));
        if let Some(slow_disks) = &self.deployment.slow_disks {
            slow_disks.preload(&mut command, number);
        }
        let namespace = self.deployment.network.as_ref().map(|network| network.namespace(number));
        let sql = self.deployment.has_sql.then(free_address);
        command.args(sql.iter().flat_map(|address| ["--sql-listen", address.as_str()]));
        let mut server = Server::launch(command, namespace)?;
        server.endpoint.sql = sql;
        self.nodes.write().unwrap()[number - 1].server = Some(server);
        Ok(())
    }

    /// Deletes the folder of a stopped node, and starts it with the list of all nodes, so that it replaces itself.
    pub fn replace_volume(&self, number: usize) {
        std::fs::remove_dir_all(self.data(number)).unwrap();
        let list: Vec<String> = self.members().into_iter().map(|member| self.listen(member)).collect();
        let token = self.deployment.test_dir.write("join-token", &self.token);
        self.nodes.write().unwrap()[number - 1].seeds =
            vec!["--join".into(), list.join(","), "--token-file".into(), token];
        self.serve(number);
    }

    /// The nodes that [`Cluster::remove`] has not removed.
    pub fn members(&self) -> Vec<usize> {
        (1..).zip(self.nodes.read().unwrap().iter()).filter(|(_, node)| !node.removed).map(|(n, _)| n).collect()
    }

    /// Removes a node through another, or itself, and waits for its process to end if it runs.
    pub fn remove(&self, number: usize, through: usize) {
        succeed(&["cluster", "remove", &number.to_string(), "--url", &self.url(through)]);
        self.nodes.write().unwrap()[number - 1].removed = true;
        if self.endpoint(number).is_some() {
            until("the removed node ends", || self.has_ended(number).then_some(()));
            let (status, words) = self.take(number).end();
            assert!(status.code() == Some(7) && words.contains("was removed"), "{status}: {words}");
        }
    }

    /// The URL of a node that runs.
    pub fn url(&self, number: usize) -> String {
        self.with(number, |server| server.url.clone())
    }

    /// Sets the number of replicas, and waits until the shards have settled.
    pub fn spread(&self, replicas: usize) {
        let first = self.members()[0];
        let arguments =
            ["cluster", "shards", "--replicas", &replicas.to_string(), "--force", "--url", &self.url(first)];
        let output = self.command(first).args(arguments).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        self.settle(replicas);
    }

    /// Waits until every shard has exactly this many reachable replicas and nothing moves. Returns that state.
    pub fn settle(&self, replicas: usize) -> Value {
        let members = self.members();
        until("the shards settle", || {
            let shards = self.shards(members[0]);
            let nodes = shards["nodes"].as_array()?;
            let held: usize = nodes.iter().map(|node| node["holds"].as_array().unwrap().len()).sum();
            let is_whole = nodes.len() == members.len() && shards["underReplicated"] == json!([]);
            (shards["settled"] == true && is_whole && held == 64 * replicas).then_some(shards)
        })
    }

    /// The shards as a node reports them; null if it cannot.
    pub fn shards(&self, number: usize) -> Value {
        let query = "{ shards { settled underReplicated nodes { node zone leaving holds copying copiedBytes } } }";
        let reply = post(&self.endpoint(number).unwrap(), "/admin/graphql", &[], &json!({ "query": query }), TIMEOUT);
        reply.unwrap().json()["data"]["shards"].take()
    }

    /// Whether a node's process has exited by itself.
    pub fn has_ended(&self, number: usize) -> bool {
        self.nodes.write().unwrap()[number - 1].server.as_mut().is_none_or(Server::has_ended)
    }

    /// The arguments that name a node's certificate.
    fn certificate(&self, number: usize) -> Vec<String> {
        self.nodes.read().unwrap()[number - 1].certificate.clone()
    }

    /// A node's folder.
    pub fn data(&self, number: usize) -> String {
        self.deployment.test_dir.text(&format!("node-{number}/data"))
    }

    /// Where a node listens for others.
    pub fn listen(&self, number: usize) -> String {
        self.nodes.read().unwrap()[number - 1].listen.clone()
    }

    /// Calls `act` with a running node's process.
    pub fn with<T>(&self, number: usize, act: impl FnOnce(&Server) -> T) -> T {
        act(self.nodes.read().unwrap()[number - 1].server.as_ref().expect("the node runs"))
    }

    /// Pauses a node's process. New clients go to other nodes.
    pub fn pause(&self, number: usize) {
        self.nodes.write().unwrap()[number - 1].paused = true;
        self.with(number, |server| server.signal("STOP"));
    }

    /// Resumes a node's process.
    pub fn resume(&self, number: usize) {
        self.with(number, |server| server.signal("CONT"));
        self.nodes.write().unwrap()[number - 1].paused = false;
    }

    /// Takes a node's process, to stop it.
    pub fn take(&self, number: usize) -> Server {
        self.nodes.write().unwrap()[number - 1].server.take().expect("the node runs")
    }

    /// Waits until a node says that it is ready.
    pub fn ready(&self, number: usize) {
        until("the node is ready", || self.is_ready(number).then_some(()));
    }

    /// Whether a node reports that it is ready; false if it has exited.
    pub fn is_ready(&self, number: usize) -> bool {
        let asked = request("GET", "/health/ready", &[], b"");
        self.with(number, |server| server.send(&asked)).is_ok_and(|reply| reply.status == 200)
    }

    /// The cluster as a node knows it.
    pub fn view(&self, number: usize) -> Value {
        let endpoint = self.with(number, |server| server.endpoint.clone());
        let query = "{ cluster { node leader members { node part matchedIndex lag reachable } } }";
        let reply = post(&endpoint, "/admin/graphql", &[], &json!({ "query": query }), TIMEOUT).unwrap();
        reply.json()["data"]["cluster"].take()
    }

    /// The nodes that vote, as a node knows it.
    pub fn voters(&self, number: usize) -> BTreeSet<String> {
        let view = self.view(number);
        let members = view["members"].as_array().cloned().unwrap_or_default();
        let voters = members.iter().filter(|member| member["part"] == "VOTER");
        voters.map(|member| member["node"].as_str().unwrap().to_owned()).collect()
    }

    /// The leader, once each of these nodes knows the same one of them.
    pub fn leader(&self, among: &[usize]) -> usize {
        until("one leads", || self.agreed_leader(among))
    }

    /// The leader, if each of these nodes knows the same one of them now.
    pub fn agreed_leader(&self, among: &[usize]) -> Option<usize> {
        let views: Vec<Value> = among.iter().map(|number| self.view(*number)).collect();
        let leaders: BTreeSet<&str> = views.iter().map(|view| view["leader"].as_str()).collect::<Option<_>>()?;
        let leader = leaders.first().filter(|_| leaders.len() == 1)?;
        Some(among[views.iter().position(|view| view["node"] == *leader)?])
    }

    /// The leader, once every member has applied what it had applied, and knows it. Until then a member may refuse
    /// calls: one that is far behind finds its leader, reopens to install a checkpoint, and must find it again.
    pub fn converge(&self) -> usize {
        let members = self.members();
        let target = self.applied_index(self.leader(&members));
        for number in &members {
            until("a member applies the log", || (self.applied_index(*number) >= target).then_some(()));
        }
        self.leader(&members)
    }

    fn applied_index(&self, number: usize) -> u64 {
        let body = json!({ "query": "{ status { appliedIndex } }" });
        until("the node gives its status", || {
            let reply = post(&self.endpoint(number).unwrap(), "/admin/graphql", &[], &body, TIMEOUT).unwrap();
            reply.json()["data"]["status"]["appliedIndex"].as_str()?.parse().ok()
        })
    }

    /// Waits until a node has caught up with the leader's state at the time of the call.
    pub fn caught_up(&self, number: usize, leader: usize) {
        until("it has caught up", || {
            let view = self.view(leader);
            let member = member(&view, number)?;
            (member["part"] == "VOTER" && member["lag"].as_str()?.parse::<u64>().ok()? < 50).then_some(())
        });
    }

    fn endpoints(&self) -> Vec<Endpoint> {
        let nodes = self.nodes.read().unwrap();
        let awake = nodes.iter().filter(|node| !node.paused);
        awake.filter_map(|node| Some(node.server.as_ref()?.endpoint.clone())).collect()
    }

    /// All stored numbers, read through a node.
    pub fn numbers(&self, number: usize) -> BTreeSet<i64> {
        self.with(number, |server| {
            let mut found = BTreeSet::new();
            let mut after = Value::Null;
            loop {
                let query = "query ($after: String) { notes(first: 1000, after: $after) { nodes { number } pageInfo { hasNextPage endCursor } } }";
                let page = server.data(query, json!({ "after": after }))["notes"].take();
                for node in page["nodes"].as_array().unwrap() {
                    assert!(found.insert(node["number"].as_i64().unwrap()), "{node} is there twice");
                }
                if page["pageInfo"]["hasNextPage"] != true {
                    return found;
                }
                after = page["pageInfo"]["endCursor"].clone();
            }
        })
    }

    /// Stops all nodes cleanly and checks their folders.
    pub fn stop_and_check(self, numbers: &[usize]) {
        for number in numbers {
            self.with(*number, |server| server.signal("TERM"));
        }
        for number in numbers {
            let (status, words) = self.take(*number).end();
            assert!(status.success(), "node {number}: {status}: {words}");
            assert!(!words.contains("panicked"), "{words}");
        }
        for number in numbers {
            succeed(&["check", "--data", &self.data(*number)]);
        }
    }
}

/// An acknowledged write.
#[derive(Clone, Copy, Debug)]
pub struct Acknowledged {
    pub number: i64,
    pub began: Instant,
    pub ended: Instant,
}

/// Writers that record which writes were acknowledged.
pub struct Load<'a> {
    cluster: &'a Cluster,
    next: AtomicI64,
    acknowledged: Mutex<Vec<Acknowledged>>,
    enough: AtomicBool,
}

impl<'a> Load<'a> {
    pub fn new(cluster: &'a Cluster) -> Load<'a> {
        Load { cluster, next: AtomicI64::new(0), acknowledged: Mutex::default(), enough: AtomicBool::new(false) }
    }

    /// Runs this many writers while `act` runs.
    pub fn during(&self, writers: i64, act: impl FnOnce()) {
        self.enough.store(false, Ordering::Relaxed);
        std::thread::scope(|scope| {
            for _ in 0..writers {
                scope.spawn(|| {
                    while !self.enough.load(Ordering::Relaxed) {
                        let number = self.next.fetch_add(1, Ordering::Relaxed);
                        self.write(number, number as usize);
                    }
                });
            }
            // Stop the writers on a panic too, or they would run forever.
            let _end = StopGuard(&self.enough);
            act();
        });
    }

    /// Writes one note, first through the node at `first`, then through others, until it is acknowledged.
    pub fn write(&self, number: i64, first: usize) {
        let query = "mutation ($n: Int!) { createNote(data: { number: $n, text: \"text\" }) { note { number } } }";
        let body = json!({ "query": query, "variables": { "n": number } });
        let key = format!("note-{number}");
        let began = Instant::now();
        let mut attempt = first;
        until("a write is acknowledged", || {
            let endpoints = self.cluster.endpoints();
            let endpoint = &endpoints[attempt % endpoints.len()];
            attempt += 1;
            let reply = post(endpoint, "/graphql", &[("idempotency-key", &key)], &body, ANSWER_TIME_MAX).ok()?;
            // A process that is killed may leave half an answer.
            let answer: Value = serde_json::from_slice(&reply.body).ok()?;
            if answer.get("errors").is_none() {
                assert_eq!(answer["data"]["createNote"]["note"]["number"], number, "{answer}");
                return Some(());
            }
            let code = answer["errors"][0]["extensions"]["code"].as_str().unwrap_or_default();
            let again = ["UNAVAILABLE", "TRANSACTION_CONFLICT", "DEADLINE_EXCEEDED"].contains(&code);
            assert!(again, "only what may be sent again fails: {answer}");
            None
        });
        self.acknowledged.lock().unwrap().push(Acknowledged { number, began, ended: Instant::now() });
    }

    /// Waits until `count` writes started after this call are acknowledged. Returns how long the first took.
    pub fn resumes(&self, count: usize) -> Duration {
        let since = Instant::now();
        let ended = until("writes are acknowledged", || {
            let acknowledged = self.acknowledged.lock().unwrap();
            let after = acknowledged.iter().filter(|each| each.began >= since).map(|each| each.ended);
            let ended: BTreeSet<Instant> = after.collect();
            (ended.len() >= count).then(|| ended.first().copied()).flatten()
        });
        ended - since
    }

    /// The longest gap between acknowledgements since `since`.
    pub fn longest_pause(&self, since: Instant) -> Duration {
        let acknowledged = self.acknowledged.lock().unwrap();
        let mut moments: Vec<Instant> = acknowledged.iter().map(|each| each.ended).filter(|at| *at >= since).collect();
        moments.extend([since, Instant::now()]);
        moments.sort_unstable();
        moments.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    }

    /// All numbers that were acknowledged.
    pub fn acknowledged(&self) -> BTreeSet<i64> {
        self.acknowledged.lock().unwrap().iter().map(|each| each.number).collect()
    }

    /// Asserts that each of these nodes returns every acknowledged number, and that all agree.
    pub fn assert_kept(&self, nodes: &[usize]) {
        let acknowledged = self.acknowledged();
        for node in nodes {
            let found = self.cluster.numbers(*node);
            let lost: Vec<_> = acknowledged.difference(&found).collect();
            assert!(lost.is_empty(), "acknowledged and not on node {node}: {lost:?}");
            // Each writer retries a number until it is acknowledged.
            let more: Vec<_> = found.difference(&acknowledged).collect();
            assert!(more.is_empty(), "on node {node} and never acknowledged: {more:?}");
        }
    }
}

struct StopGuard<'a>(&'a AtomicBool);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
