//! The server's lifecycle: bind, open the folder, serve, drain, close.
//!
//! Invariant: no acknowledged write is lost, however the server stops; the exit code gives the reason.

use crate::backup::BackupThread;
use crate::disk_space::{self, SpaceMonitor};
use crate::disk_stall;
use crate::import::upload::upload;
use crate::local_servers::{self, Registration};
use crate::resources::Resources;
use crate::schema_file::{self, SchemaFile, SchemaPaths, StartError};
use crate::shutdown::{ShutdownSignal, reload_signal};
use crate::sql_port::SqlListener;
use crate::startup_keys;
use crate::terminal::{CliError, Exit, output};
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use vivarium_admin::SetupWarnings;
use vivarium_consensus::{Node, NodeOptions, Role, found_or_join, is_replicated};
use vivarium_http::config::Settings;
use vivarium_http::master_keys::{KeyLoader, KeySource};
use vivarium_http::{AppState, BindError, Handlers, HttpService, Listener, OutsideServices, ServiceOptions, Tls};
use vivarium_schema::Database;
use vivarium_schema::database;
use vivarium_storage::DataFolder;
use vivarium_storage::runtime::Threads;

/// The retry interval for opening the database while there is no leader: a fraction of an election.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long startup waits for a schema change before it serves the old schema.
const SCHEMA_WAIT_MAX: Duration = Duration::from_secs(2);
/// The interval of "still waiting" log messages.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The delay of the first such message for a wait that is normal at founding.
const FIRST_LOG_DELAY: Duration = Duration::from_secs(2);

/// Threads for Raft, peer connections and liveness probes. They never wait for an fsync; the second keeps running while
/// the first reads the log for a lagging node.
const PRIORITY_THREADS: usize = 2;

/// What requests are told during the two steps of a start that may take long.
const OPENING: &str = "This node has not opened its data directory yet. Its log shows what it is waiting for.";
const LOADING_KEYS: &str = "This node is waiting for its master keys. Its key command may take up to 30 s.";

/// The exit code after a second signal: the shell's code for an interrupted program.
pub const EXIT_AT_ONCE: i32 = 130;

/// A hook that runs once the server answers, and before it says that it is ready. `demo` and `dev` load their data
/// here. The hook may return a greeting, which is printed below the server's address.
pub type AfterStart = Box<dyn FnOnce(SocketAddr, Database) -> Result<Option<String>, CliError> + Send>;

/// Serves until a signal arrives or the node stops.
///
/// # Errors
/// When the address, the folder or the schema file is unusable, or the node stops by itself.
pub fn run(
    mut settings: Settings,
    schema: Option<SchemaFile>,
    after_start: Option<AfterStart>,
) -> Result<(), CliError> {
    // `demo` changes the settings after they are resolved.
    settings.check_exposure()?;
    let is_open_to_others = settings.is_exposed() && !settings.is_keyed_demo;
    if after_start.is_some() && (settings.http.tls.certificate.is_some() || is_open_to_others) {
        return Err(CliError::new(
            Exit::Usage,
            "The demo serves plain HTTP on this machine only. Use `vivarium serve`.",
        ));
    }
    crate::logging::install(&settings.log)?;
    crate::build_kind::warn();
    for warning in settings.http.ignored_entries() {
        tracing::warn!("{warning}");
    }
    BackupThread::check(&settings.backup)?;
    crate::ip_family::fit(&mut settings);
    Resources::detect(&settings).apply_limits(&mut settings);
    let build = |builder: &mut tokio::runtime::Builder| {
        builder
            .enable_all()
            .build()
            .map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))
    };
    let runtime = build(&mut tokio::runtime::Builder::new_multi_thread())?;
    let priority =
        build(tokio::runtime::Builder::new_multi_thread().worker_threads(PRIORITY_THREADS).thread_name("priority"))?;
    let mut options = settings.node();
    // Each wake-up of a pool also wakes a second thread. Without peers, Raft has no use for that one.
    let build_lone = || build(tokio::runtime::Builder::new_multi_thread().worker_threads(1).thread_name("raft"));
    let lone = options.cluster.is_none().then(build_lone).transpose()?;
    options.runtime = options.runtime.with_priority_threads(Threads::of(lone.as_ref().unwrap_or(&priority)));
    let ended = runtime.block_on(serve(settings, options, Threads::of(&priority), schema, after_start));
    // Only detached reads remain; they need not finish.
    runtime.shutdown_background();
    priority.shutdown_background();
    lone.into_iter().for_each(tokio::runtime::Runtime::shutdown_background);
    ended
}

/// Why serving ends.
#[derive(Clone, Debug)]
enum StopReason {
    Signal(&'static str),
    Node(String),
}

async fn serve(
    settings: Settings,
    options: NodeOptions,
    threads: Threads,
    schema: Option<SchemaFile>,
    after_start: Option<AfterStart>,
) -> Result<(), CliError> {
    let tls = Tls::load(&settings.http.tls, settings.http.arrival_max())?;
    let mut services = OutsideServices::load(&settings)?;
    if settings.auth.dev {
        services.mailer.print_tokens();
    }
    let mut reloading: JoinSet<()> = tls.iter().cloned().map(Tls::watch).collect();
    reloading.spawn(services.auth.clone().keep_fresh());
    // A package manager passes the options of its script to the app's command, and not to `vivarium dev`.
    let option = if settings.is_project { "the environment variable VIVARIUM_LISTEN=" } else { "--listen " };
    let socket = listen(settings.listen, option).await?;
    let sql = match settings.sql.address()? {
        Some(address) => Some(SqlListener::new(listen(address, "--sql-listen ").await?, &settings, tls.clone())),
        None => None,
    };
    // Opening a folder can be slow, and liveness probes must succeed meanwhile.
    let mut listener = Listener::open(socket, &settings.http, tls, &threads)
        .map_err(|error| CliError::new(Exit::Address, error.to_string()))?;
    let signals = ShutdownSignal::install(settings.until_input_ends)?.with_hangup()?;
    // A reload would give a temporary server the real destinations and secrets.
    let hangup = reload_signal()?.filter(|_| !settings.is_temporary);
    // A new folder may wait for its peers indefinitely, and scripts wait for this line.
    if settings.join_token.is_some() {
        announce(listener.address(), &settings)?;
    }
    let (opening, opened) = oneshot::channel();
    let signals = tokio::spawn(exit_on_signal(signals, opened));
    let keys = KeyLoader::new(settings.key_source.clone());
    let node = listener.refuse_during(open(&settings, options), OPENING, &settings.http).await?;
    // Without its keys the node still replicates and votes. The loader has logged the error, and tries again.
    let _ = listener.refuse_during(keys.load(&node), LOADING_KEYS, &settings.http).await;
    drop(opening);
    if let Some(mode) = DataFolder::exposed_mode(&settings.data).filter(|mode| !is_group_volume(&settings.data, *mode))
    {
        let (path, mode) = (settings.data.display(), format!("{mode:o}"));
        tracing::warn!(%path, mode, "other users of this machine can read the data directory: restrict access with \
                                     `chmod 700`");
    }
    if let Some(path) = settings.key_source.as_ref().and_then(KeySource::exposed_file) {
        tracing::warn!(path = %path.display(), "other users of this machine can read the key file: restrict access \
                                                with `chmod 600`");
    }
    let signals = signals.await.expect("waiting for a signal does not panic");
    let state = AppState::new(node.clone(), settings.limits.clone(), &settings.data, keys);
    // Before the first request, whose function may name a destination or a secret.
    state.databases().main().start_jobs(services.functions.endpoints());
    if settings.is_project {
        state.databases().main().trust_clock();
    }
    if settings.is_temporary {
        state.databases().main().skip_schedules();
    }
    let metrics = listener.metrics();
    metrics.certificates.set_peers(settings.cluster.as_ref().and_then(|cluster| cluster.tls.as_ref()));
    // Both go on while the node closes, on threads that no read can block.
    let stall_max = Duration::from_millis(settings.storage.stall_ms_max);
    let _space = threads.spawn("disk space", SpaceMonitor::start(&settings, node.clone(), metrics.clone()).await.run());
    let (stop, _) = watch::channel(None);
    let stall_stop = stop.clone();
    let stop_serving = move |reason| drop(stall_stop.send_replace(Some(StopReason::Node(reason))));
    let exit = disk_stall::exit_when_stalled(node.clone(), settings.data.clone(), stall_max, stop_serving);
    let _stall = threads.spawn("stall", exit);
    let handlers = Handlers {
        admin: vivarium_admin::handler(state.clone(), &metrics, &services),
        upload: |file| Box::pin(upload(file)),
    };
    let service = HttpService::new(state, handlers, metrics, services, ServiceOptions::of(&settings));
    let backup = BackupThread::start(&settings.backup, &service);
    if let Some(hangup) = hangup {
        let store_key = backup.as_ref().map(BackupThread::key);
        reloading.spawn(crate::reload::on_signal(hangup, settings.reload.clone(), service.clone(), store_key));
    }
    let sql = sql.map(|listener| tokio::spawn(listener.serve(service.clone())));
    let ended = serve_node(&settings, schema, after_start, listener, service.clone(), (signals, stop)).await;
    // Serving may have failed before a stop was requested.
    service.stop();
    if let Some(sql) = sql {
        sql.await.expect("the SQL listener does not panic");
    }
    if let Some(backup) = backup {
        backup.finish().await;
    }
    // Also after a failure: a clean close spares the next start a replay.
    let closed = node.close().await;
    ended?;
    closed.map_err(|error| CliError::new(Exit::Stopped, format!("The node did not shut down cleanly: {error}.")))
}

async fn serve_node(
    settings: &Settings,
    schema: Option<SchemaFile>,
    after_start: Option<AfterStart>,
    listener: Listener,
    service: HttpService,
    (signals, stop): (ShutdownSignal, watch::Sender<Option<StopReason>>),
) -> Result<(), CliError> {
    let address = listener.address();
    let (state, warnings) = (service.state().clone(), SetupWarnings::new(service.services()));
    let stopping = stop.subscribe();
    let mut tasks = JoinSet::new();
    tasks.spawn(service.clone().maintain());
    tasks.spawn(crate::allocator::purge_periodically());
    tasks.spawn(vivarium_http::functions::deliver(service.clone()));
    tasks.spawn(supervise(state.node().clone(), settings.data.clone(), signals, stop.clone()));
    tasks.spawn(service.metrics().shards.watch(state.clone()));
    tasks.spawn(state.keys().clone().watch(state.databases().clone()));
    tasks.spawn(vivarium_admin::audit_members(state.clone()));
    let registration = if settings.is_temporary { None } else { local_servers::register(address, &settings.data) };
    let shutdown_requested = Box::pin(shutdown_requested(stopping.clone(), service.clone(), registration));
    let server = tokio::spawn(vivarium_http::serve(listener, service, shutdown_requested, settings.http.drain_max()));

    // A cluster node announces itself now, even if it still waits for peers. A standalone node first completes the
    // steps that can fail, and so does a node that has data to load.
    let announces_early = settings.cluster.is_some() && after_start.is_none();
    if announces_early && settings.join_token.is_none() {
        announce(address, settings)?;
    }
    let mut stopped = stopping.clone();
    let watched = SchemaPaths::of(settings).filter(|_| settings.dev).zip(schema.clone());
    let started = tokio::select! {
        started = start(settings, schema, after_start, address, &state) => started,
        _ = stopped.wait_for(Option::is_some) => Ok(None),
    };
    // If the node stopped, report that rather than the resulting startup error.
    if started.is_err() && state.node().status().stopped.is_some() {
        // `supervise` sees the stop too, and always publishes it before exiting.
        let _ = stopped.wait_for(Option::is_some).await;
    }
    // A signal interrupts the start hook; that is not a failure.
    let started = if stopping.borrow().is_some() { Ok(None) } else { started };
    match (&started, state.database()) {
        (Ok(greeting), Some(database)) => {
            tasks.spawn(warnings.clone().log(state.clone()));
            if let Some((paths, applied)) = watched {
                tasks.spawn(schema_file::watch(paths, applied, database.clone(), warnings));
            }
            if !announces_early && settings.join_token.is_none() {
                announce(address, settings)?;
            }
            if let Some(greeting) = greeting {
                output::print_info(greeting);
            }
            // Skip the hints when another program started the server.
            if !settings.until_input_ends {
                explain_empty(&url(address, settings), database).await;
            }
        }
        (Ok(_), None) => {}
        (Err(_), _) => {
            stop.send_replace(Some(StopReason::Signal("a failed start")));
        }
    }
    let served = server.await.expect("the server does not panic");
    served.map_err(|error| CliError::new(Exit::Address, format!("Cannot serve on {address}: {error}.")))?;
    started?;
    let ended = stopping.borrow().clone();
    match ended {
        Some(StopReason::Node(reason)) => Err(CliError::new(
            Exit::Stopped,
            format!("The node stopped by itself, and nothing acknowledged is lost: {reason}"),
        )),
        _ => Ok(()),
    }
}

/// Opens the database, applies the schema and runs the start hook. Returns the hook's greeting.
async fn start(
    settings: &Settings,
    schema: Option<SchemaFile>,
    after_start: Option<AfterStart>,
    address: SocketAddr,
    state: &AppState,
) -> Result<Option<String>, CliError> {
    if after_start.is_some() {
        state.begin_seeding();
    }
    if settings.join_token.is_some() {
        wait_until_replicated(state.node()).await;
    }
    let began = Instant::now();
    let mut logged_at = None::<Instant>;
    loop {
        match open_database(settings, schema.as_ref(), state).await {
            Ok(()) => break,
            Err(StartError::Fatal(failure)) => return Err(failure),
            Err(StartError::Transient(error)) => {
                if logged_at.is_none_or(|logged_at| logged_at.elapsed() >= LOG_INTERVAL) {
                    logged_at = Some(Instant::now());
                    let reason = state.not_ready_reason().unwrap_or_else(|| error.to_string());
                    tracing::warn!(reason, waited_s = began.elapsed().as_secs(), "waiting for the cluster");
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }
    if logged_at.is_some() || settings.cluster.is_some() {
        let status = state.node().status();
        tracing::info!(node = status.node, leader = status.leader, "caught up with the cluster");
    }
    let Some(after_start) = after_start else { return Ok(None) };
    let database = state.databases().main().clone();
    let hook = tokio::task::spawn_blocking(move || after_start(address, database));
    let greeting = hook.await.expect("the start hook does not panic")?;
    state.end_seeding();
    Ok(greeting)
}

/// Keeps the database closed while its cluster has a single voter.
async fn wait_until_replicated(node: &Node) {
    let mut log_at = Instant::now() + FIRST_LOG_DELAY;
    while !is_replicated(&node.status()) {
        if Instant::now() >= log_at {
            log_at = Instant::now() + LOG_INTERVAL;
            if node.status().role == Role::Leader {
                tracing::warn!(
                    "waiting for a second voter: with a join token, a cluster of one serves no clients. Start the other \
                     nodes, or serve this one without the token"
                );
            } else {
                tracing::warn!("waiting to catch up with the cluster that this node has joined");
            }
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

async fn open_database(settings: &Settings, schema: Option<&SchemaFile>, state: &AppState) -> Result<(), StartError> {
    state.require_floor().await.map_err(|error| match error {
        // The operator can still upgrade or remove the older members.
        vivarium_consensus::Error::Refused(_) => StartError::Transient(error),
        error => StartError::of(error.into(), |error| database_failure(&settings.data, error)),
    })?;

    let opened = state.databases().open_main().await;
    let database = opened.map_err(|error| StartError::of(error, |error| database_failure(&settings.data, error)))?;
    startup_keys::secure(settings, state).await?;
    // In a cluster the other nodes answer while the schema changes, and so does this one.
    if settings.cluster.is_some() && database.schema_version() > 0 {
        state.open(database.clone());
    }
    if let Some(schema) = schema {
        apply(settings, schema, (state, &database)).await?;
    }
    startup_keys::finish(settings, state).await?;
    state.open(database);
    Ok(())
}

/// Applies the startup schema. Most changes are quick, and clients see only the new API; during a long backfill they
/// are served the old one.
async fn apply(
    settings: &Settings,
    schema: &SchemaFile,
    (state, database): (&AppState, &Database),
) -> Result<(), StartError> {
    let applying = async {
        // In development, reverting the file to an earlier version is intentional.
        if settings.dev { schema.apply(database).await } else { schema.apply_at_start(database).await }
    };
    let mut applying = std::pin::pin!(applying);
    if let Ok(applied) = tokio::time::timeout(SCHEMA_WAIT_MAX, &mut applying).await {
        return applied.map_err(|error| error.with_cause(state.keys().problem()));
    }
    if database.schema_version() > 0 && state.database().is_none() {
        tracing::info!("the schema is being changed: requests use the old one until the change is complete");
        state.open(database.clone());
    }
    applying.await
}

async fn listen(address: SocketAddr, option: &str) -> Result<TcpListener, CliError> {
    vivarium_http::bind(address).await.map_err(|BindError { in_use, source }| {
        let message = if in_use {
            format!(
                "Port {} on {} is in use. Stop the program that uses it, or choose another port with {option}{}:0, \
                 which picks a free one.",
                address.port(),
                address.ip(),
                address.ip()
            )
        } else {
            format!("Cannot listen on {address}: {source}.")
        };
        CliError::new(Exit::Address, message)
    })
}

async fn open(settings: &Settings, options: NodeOptions) -> Result<Node, CliError> {
    if let Some((cluster, token)) = options.cluster.as_ref().zip(settings.join_token.as_ref()) {
        let joined = found_or_join(&options.dir, cluster, token, &options.runtime).await;
        joined.map_err(|error| folder_failure(&settings.data, &error))?;
    }
    let node = Node::open(options).await.map_err(|error| folder_failure(&settings.data, &error))?;
    if let Err(error) = vivarium_storage::crashes::count(&settings.data) {
        tracing::warn!(%error, "crashes of background work are not counted");
    }
    node.limit_conflict_window(settings.storage.conflict_window_bytes);
    let status = node.status();
    let lacks_shards = node.store().is_ok_and(|store| !store.snapshot().holdings().is_complete());
    if settings.cluster.is_none() && (status.voters != [status.node] || lacks_shards) {
        // A close error must not mask the usage error.
        let _ = node.close().await;
        let message = format!(
            "The data directory {} holds node {} of a multi-node cluster. Pass --cluster-listen HOST:PORT, the address \
             on which it listens for other nodes.",
            settings.data.display(),
            status.node
        );
        return Err(CliError::new(Exit::Usage, message));
    }
    tracing::info!(
        data = %settings.data.display(),
        node = status.node,
        version = status.version.0,
        "data directory open"
    );
    if settings.cluster.is_none() && node.token().is_ok_and(|token| token.is_some()) {
        tracing::warn!("other nodes cannot join: --cluster-listen is not set");
    }
    Ok(node)
}

/// Converts an error of opening the database to a failure with advice.
pub fn database_failure(dir: &Path, error: &database::Error) -> CliError {
    match error {
        database::Error::Consensus(below) => folder_failure(dir, below),
        other => CliError::new(Exit::Folder, format!("The database in {} cannot be opened: {other}.", dir.display())),
    }
}

/// Converts an error of opening the data folder to a failure with advice.
pub fn folder_failure(dir: &Path, error: &vivarium_consensus::Error) -> CliError {
    use vivarium_storage::Error as Storage;
    let dir = dir.display();
    let message = match error {
        vivarium_consensus::Error::Storage(Storage::Locked { .. }) => format!(
            "The data directory {dir} is in use by another process. Stop that process, or choose another directory \
             with --data."
        ),
        vivarium_consensus::Error::Storage(error @ Storage::Newer { .. }) => format!(
            "The data directory {dir} needs a newer release than this one, {}: {error}. Nothing was changed. Serve it \
             with the release that wrote it, or a later one.",
            env!("CARGO_PKG_VERSION")
        ),
        vivarium_consensus::Error::Storage(Storage::Foreign { path, .. }) if DataFolder::has_lost_format(path) => {
            format!(
                "The data directory {dir} holds a node, but its file `FORMAT` is missing. Nothing was changed. Copy \
             that file from another data directory of the release that last served this one; `vivarium cluster init` \
             on a new directory makes one."
            )
        }
        vivarium_consensus::Error::Storage(Storage::StrayFile { name, .. }) => format!(
            "In the directory log/ of {dir}, {name} is not a log segment. Nothing was changed. Move it elsewhere, or \
             give it its name back if it is a segment that was renamed."
        ),
        vivarium_consensus::Error::Storage(Storage::Foreign { detail, .. }) => format!(
            "The folder {dir} is not a data folder of this release: {detail}. Nothing was changed. Choose another folder \
             with --data."
        ),
        vivarium_consensus::Error::Storage(error @ Storage::Corrupt { .. }) => format!(
            "The data directory {dir} is corrupt: {error}. Nothing was changed. Keep a copy of the directory, and \
             check the disk."
        ),
        vivarium_consensus::Error::Listen { address, reason } => {
            let message = format!(
                "Cannot listen on {address} for other nodes: {reason}. Stop the program that uses it, or choose \
                 another address with --cluster-listen."
            );
            return CliError::new(Exit::Address, message);
        }
        vivarium_consensus::Error::Storage(error @ Storage::Io { source, .. })
            if source.kind() == std::io::ErrorKind::PermissionDenied =>
        {
            format!(
                "The data directory {dir} cannot be opened: {error}. Run this command as the directory's owner. If a \
                 command under `sudo` was killed there, give its files to that owner with `chown -R`."
            )
        }
        other => format!("The data directory {dir} cannot be opened: {other}."),
    };
    CliError::new(Exit::Folder, message)
}

/// Whether the server reaches the folder by its group, and no other user does: Kubernetes mounts a volume so.
fn is_group_volume(folder: &Path, mode: u32) -> bool {
    let user = rustix::process::geteuid();
    let is_foreign = folder.metadata().is_ok_and(|metadata| metadata.uid() != user.as_raw());
    is_foreign && !user.is_root() && mode & 0o007 == 0
}

fn url(address: SocketAddr, settings: &Settings) -> String {
    format!("{}://{address}", if settings.http.tls.certificate.is_some() { "https" } else { "http" })
}

/// Prints the server's URL on standard output, for scripts, and tells systemd that the start has succeeded.
fn announce(address: SocketAddr, settings: &Settings) -> Result<(), CliError> {
    output::data(&format!("Vivarium {} listening on {}", env!("CARGO_PKG_VERSION"), url(address, settings)))?;
    tracing::info!(%address, data = %settings.data.display(), dev = settings.dev, "serving");
    crate::systemd::notify_ready();
    Ok(())
}

/// Prints first steps if the database is empty.
async fn explain_empty(url: &str, database: &Database) {
    if let Ok((_, 0)) = database.schema().await {
        output::print_info(&format!(
            "This database is empty. Declare its first collection in a file, schema.graphql:\n\n    \
             type Artist @collection {{\n      id: ID!\n      name: String! @unique\n    }}\n\nand apply it:\n\n    \
             vivarium schema apply --url {url} schema.graphql\n\nor open {url} in a browser."
        ));
    }
}

/// Exits if a signal arrives before the sender of `opened` is dropped; opening a folder is crash-safe. The default
/// action is not enough: the kernel does not apply it to a container's first process.
async fn exit_on_signal(mut signals: ShutdownSignal, opened: oneshot::Receiver<()>) -> ShutdownSignal {
    tokio::select! {
        name = signals.next() => {
            tracing::info!(signal = name, "stopping before the data directory is open");
            crate::folder_owner::exit(0)
        }
        _ = opened => signals,
    }
}

/// Waits for a reason to stop, then for a second signal, which exits immediately.
async fn supervise(node: Node, data: PathBuf, mut signals: ShutdownSignal, stop: watch::Sender<Option<StopReason>>) {
    let reason = tokio::select! {
        name = signals.next() => StopReason::Signal(name),
        reason = node.stopped() => StopReason::Node(disk_space::explain_stop(&data, reason).await),
    };
    match &reason {
        StopReason::Signal(name) => tracing::info!(signal = name, "stopping: finishing in-flight requests"),
        StopReason::Node(reason) => tracing::error!(reason, "the node stopped by itself"),
    }
    stop.send_replace(Some(reason));
    let name = signals.next().await;
    tracing::warn!(signal = name, "stopping immediately");
    crate::folder_owner::exit(EXIT_AT_ONCE);
}

async fn shutdown_requested(
    mut stopping: watch::Receiver<Option<StopReason>>,
    service: HttpService,
    registration: Option<Registration>,
) {
    // A dropped sender also means shutdown.
    let _ = stopping.wait_for(Option::is_some).await;
    // Before the address is released to other programs.
    drop(registration);
    service.stop();
}
