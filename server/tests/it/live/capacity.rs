//! What connected users take of a node, and what a full node does with the next one.

use super::clients::*;
use super::fixture::*;

#[test]
fn a_full_node_closes_the_next_socket_and_serves_the_others() {
    let app = start("limits.subscription_memory_bytes_max = 400000");
    let admitted = std::iter::from_fn(|| {
        let mut socket = Socket::connect(&app).init(credentials(Some(&app.admin)));
        if let Err(code) = socket.receive() {
            assert_eq!(code, 1013);
            return None;
        }
        socket.subscribe("1", LIVE).expect("next");
        Some(socket)
    });
    let mut sockets: Vec<Socket> = admitted.take(100).collect();
    assert!((20..100).contains(&sockets.len()), "{} sockets", sockets.len());
    let bearer = format!("Bearer {}", app.admin);
    let stream = Stream::open(&app, LIVE, &[SSE, ("authorization", &bearer)]);
    assert_eq!((stream.head.status.as_u16(), stream.head.headers["retry-after"].to_str().unwrap()), (429, "1"));

    // Those who are there have room for a further subscription, and for a result that grows.
    sockets[0].subscribe("2", "subscription { notes { nodes { text } } }").expect("next");
    app.add_note(&"x".repeat(10_000));
    sockets[0].expect("next");
    for socket in &mut sockets {
        socket.expect("next");
    }
    sockets.truncate(10);
    app.await_metric("websockets", 10);
    Socket::open(&app, Some(&app.admin)).subscribe("1", LIVE).expect("next");
    drop(sockets);
    app.await_metric("memory_bytes", 0);
}

#[test]
fn a_socket_that_has_been_served_since_before_its_first_ping_keeps_its_subscriptions() {
    let app = start("limits.subscriptions_max = 1\nhttp.idle_ms_max = 3000");
    let mut socket = Socket::open(&app, None);
    socket.subscribe("1", LIVE).expect("next");
    assert!(socket.0.read().unwrap().is_ping());
    assert_eq!(socket.subscribe("2", LIVE).error_code(), "RATE_LIMITED");
    app.add_note("a");
    socket.expect("next");
}

/// Adds connections to a node, and returns the resident and the counted bytes for each.
fn growth<T>(app: &App, connect: impl Fn(usize) -> T) -> [u64; 2] {
    const WARM_UP: usize = 30;
    const MEASURED: usize = 150;
    let sizes = || {
        let counted = app.metric("memory_bytes").unwrap();
        let status = std::fs::read_to_string(format!("/proc/{}/status", app.id())).unwrap();
        let kibibytes = status.lines().find_map(|line| line.strip_prefix("RssAnon:")?.trim().strip_suffix(" kB"));
        [kibibytes.unwrap().parse::<u64>().unwrap() << 10, counted]
    };
    let mut open = Vec::from_iter((0..WARM_UP).map(&connect));
    sizes();
    let before = sizes();
    open.extend((WARM_UP..WARM_UP + MEASURED).map(&connect));
    let after = sizes();
    drop(open);
    [0, 1].map(|nth| after[nth].saturating_sub(before[nth]) / MEASURED as u64)
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn the_counted_memory_of_subscribers_is_near_their_resident_size() {
    // With budgets below 2 GiB, the allocator uses no huge pages and keeps no free ones.
    let config = "storage.cache_bytes = 16000000\nhttp = { answers_bytes_max = 16000000, long_queries_max = 1 }";
    let distinct = "subscription ($text: String!) { notes(where: { text: { eq: $text } }) { totalCount } }";
    let mut sizes = Vec::new();
    for kind in ["shared", "distinct", "changes"] {
        let app = start(config);
        let connect = |user: usize| {
            let mut socket = Socket::open(&app, Some(&app.admin));
            for id in ["a", "b", "c"] {
                let payload = match kind {
                    "shared" => query(LIVE),
                    "distinct" => {
                        serde_json::json!({ "query": distinct, "variables": { "text": format!("{id}{user}") } })
                    }
                    _ => query(CHANGES),
                };
                socket.send(serde_json::json!({ "type": "subscribe", "id": id, "payload": payload }));
                socket.expect("next");
            }
            socket
        };
        sizes.push((kind, growth(&app, connect)));
    }
    for format in [SSE, NDJSON] {
        let app = start(config);
        let bearer = format!("Bearer {}", app.admin);
        let connect = |_| {
            let mut stream = Stream::open(&app, LIVE, &[format, ("authorization", &bearer)]);
            stream.result();
            stream
        };
        sizes.push((format.1, growth(&app, connect)));
    }
    println!("{sizes:?}");
    // The resident size moves in pages of the allocator's threads, so the bounds leave room.
    let is_near = |[resident, counted]: [u64; 2]| 2 * resident <= 3 * counted && counted <= 2 * resident;
    assert!(sizes.iter().all(|(_, sizes)| is_near(*sizes)), "resident and counted bytes: {sizes:?}");
}
