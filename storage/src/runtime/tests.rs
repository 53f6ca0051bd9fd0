//! Randomness is reproducible, ids ascend regardless of the clock, and tasks end with their owner.

use super::*;
use std::sync::atomic::AtomicU32;

#[test]
fn randomness_repeats_from_its_seed() {
    let draw = |seed| {
        let runtime = Runtime::seeded(seed);
        [runtime.random(), runtime.random(), runtime.clone().random()]
    };
    assert_eq!(draw(7), draw(7));
    assert_ne!(draw(7), draw(8));
    assert_ne!(Runtime::system().random(), Runtime::system().random());
}

#[test]
fn two_copies_of_one_process_draw_different_secrets() {
    let [one, copy] = [(); 2].map(|()| {
        let runtime = Runtime::system();
        runtime.with_rng(|rng| rng.generator = StdRng::seed_from_u64(1));
        runtime
    });
    assert_eq!(one.random(), copy.random());
    assert_ne!(one.random_bytes::<16>(), copy.random_bytes::<16>());
}

#[test]
fn ids_ascend_whatever_the_clock_does() {
    let runtime = Runtime::seeded(1);
    let mut last = DocumentId([0; 16]);
    for step in 0..50_000 {
        runtime.skew([0, -3_600_000_000, 5_000_000][step % 3]);
        let id = runtime.document_id();
        assert!(last < id, "{last} < {id}");
        let uuid = uuid::Uuid::from_bytes(id.0);
        assert_eq!((uuid.get_version_num(), uuid.get_variant()), (7, uuid::Variant::RFC4122));
        last = id;
    }
}

#[test]
fn an_id_contains_its_timestamp() {
    let runtime = Runtime::seeded(1);
    let before = runtime.now_micros() / 1000;
    let (seconds, nanos) = uuid::Uuid::from_bytes(runtime.document_id().0).get_timestamp().unwrap().to_unix();
    let millis = seconds * 1000 + u64::from(nanos / 1_000_000);
    assert!((before..=runtime.now_micros() / 1000).contains(&millis));
}

#[test]
fn skew_moves_one_clock_only() {
    const HOUR: u64 = 3_600_000_000;
    let (skewed, steady) = (Runtime::seeded(1), Runtime::seeded(1));
    skewed.skew(-(HOUR as i64));
    assert!(skewed.now_micros() + HOUR / 2 < steady.now_micros());
    skewed.skew(i64::MIN);
    assert_eq!(skewed.now_micros(), 0);
}

/// Counts its drops.
struct Counted(Arc<AtomicU32>);
impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

#[tokio::test]
async fn a_task_ends_with_its_owner() {
    let ended = Arc::new(AtomicU32::new(0));
    let held = Counted(ended.clone());
    let task = spawn("sleeper", async move {
        let _held = held;
        sleep(Duration::from_secs(3600)).await;
    });
    assert!(!task.is_finished());
    drop(task);
    timeout(Duration::from_secs(10), async {
        while ended.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn a_task_is_joined_or_detached() {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    spawn("sender", async move { sender.send(7).unwrap() }).detach();
    assert_eq!(receiver.await.unwrap(), 7);
    let done = Arc::new(AtomicU32::new(0));
    let counted = Counted(done.clone());
    spawn("counter", async move { drop(counted) }).join().await;
    assert_eq!(done.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn a_task_that_is_ended_is_gone_with_all_that_it_held() {
    let ended = Arc::new(AtomicU32::new(0));
    for running in [false, true] {
        let held = Counted(ended.clone());
        let task = spawn("sleeper", async move {
            let _held = held;
            sleep(Duration::from_secs(3600)).await;
        });
        if running {
            sleep(Duration::from_millis(1)).await;
        }
        let before = now();
        task.end().await;
        assert_eq!(ended.load(Ordering::SeqCst), 1 + u32::from(running));
        assert!(now() - before < Duration::from_secs(60));
    }
}

#[tokio::test]
async fn a_timeout_drops_its_future() {
    assert_eq!(timeout(Duration::from_secs(10), async { 7 }).await.unwrap(), 7);
    let before = now();
    let late = timeout(Duration::from_millis(1), sleep(Duration::from_secs(3600))).await;
    assert!(late.is_err() && now() - before >= Duration::from_millis(1));
}

#[cfg(not(madsim))]
#[test]
fn a_thread_carries_its_name() {
    let (sender, receiver) = std::sync::mpsc::channel();
    let body = move || sender.send(std::thread::current().name().map(str::to_owned)).unwrap();
    thread("log-writer", body).join().unwrap();
    assert_eq!(receiver.recv().unwrap().as_deref(), Some("log-writer"));
}

#[cfg(not(madsim))]
#[tokio::test]
async fn a_dedicated_task_may_block_and_ends_like_any_other() {
    let (go, wait) = std::sync::mpsc::channel::<()>();
    let blocked = spawn_dedicated("blocked", async move { wait.recv().unwrap() });
    // If the task blocked this test's only runtime thread, this line would never run.
    go.send(()).unwrap();
    blocked.join().await;
    let ended = Arc::new(AtomicU32::new(0));
    let sleeper = || {
        let held = Counted(ended.clone());
        spawn_dedicated("sleeper", async move {
            let _held = held;
            sleep(Duration::from_secs(3600)).await;
        })
    };
    sleeper().end().await;
    assert_eq!(ended.load(Ordering::SeqCst), 1);
    drop(sleeper());
    assert_eq!(ended.load(Ordering::SeqCst), 2, "its owner may open what it held");
    assert!(spawn_dedicated("panics", async { panic!("on purpose") }).finish().await.is_err());
}

#[cfg(not(madsim))]
#[test]
fn priority_threads_run_while_all_others_are_blocked() {
    let build = |name: &str| {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        builder.worker_threads(1).thread_name(name).enable_all().build().unwrap()
    };
    let (common, priority) = (build("common"), build("prompt"));
    let runtime = Runtime::seeded(1).with_priority_threads(Threads::of(&priority));
    let (asks, asked) = std::sync::mpsc::channel();
    let blocked = common.spawn(async move {
        runtime.priority_threads().spawn("prompt", async move { asks.send(()).unwrap() }).detach();
        // Blocks the one thread until the other one has answered.
        asked.recv_timeout(Duration::from_secs(60)).is_ok()
    });
    assert!(common.block_on(blocked).unwrap());
}

#[cfg(not(madsim))]
#[allow(clippy::disallowed_methods)]
mod offloaded {
    use super::*;

    fn thread_name() -> String {
        std::thread::current().name().unwrap_or_default().to_owned()
    }

    /// Keeps its thread busy.
    fn work(time: Duration) {
        let began = now();
        while now() - began < time {
            std::hint::spin_loop();
        }
    }

    #[tokio::test]
    async fn a_short_request_stays_and_a_long_one_goes_on_elsewhere() {
        let here = thread_name();
        let short = || async {
            tokio::task::yield_now().await;
            sleep(Duration::from_millis(5)).await;
            thread_name()
        };
        // A request that loses its core for a millisecond counts as long.
        let mut threads = Vec::new();
        for _ in 0..10 {
            threads.push(offload(Duration::ZERO, Box::pin(short())).await);
        }
        assert!(threads.contains(&here), "{threads:?}");

        let long = offload(
            Duration::ZERO,
            Box::pin(async {
                work(Duration::from_millis(2));
                let began = thread_name();
                tokio::task::yield_now().await;
                (began, thread_name())
            }),
        );
        assert_eq!(long.await, (here, "long-request".to_owned()));
        let begins_long = offload(Duration::from_millis(10), Box::pin(async { thread_name() }));
        assert_eq!(begins_long.await, "long-request");
    }

    #[tokio::test]
    async fn a_long_request_ends_with_its_owner() {
        let ended = Arc::new(AtomicU32::new(0));
        let held = Counted(ended.clone());
        let endless = offload(
            Duration::ZERO,
            Box::pin(async move {
                let _held = held;
                loop {
                    work(Duration::from_millis(2));
                    tokio::task::yield_now().await;
                }
            }),
        );
        assert!(timeout(Duration::from_millis(20), endless).await.is_err());
        let gone = async {
            while ended.load(Ordering::SeqCst) == 0 {
                sleep(Duration::from_millis(1)).await;
            }
        };
        timeout(Duration::from_secs(10), gone).await.unwrap();
    }

    #[tokio::test]
    #[should_panic(expected = "a reason")]
    async fn a_panic_propagates() {
        offload(
            Duration::ZERO,
            Box::pin(async {
                work(Duration::from_millis(2));
                tokio::task::yield_now().await;
                panic!("a reason");
            }),
        )
        .await
    }
}
