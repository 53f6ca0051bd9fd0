//! A real Prometheus on loopback, with the files of `deploy/monitoring`. Only their times are shortened.

use crate::harness::cluster::{free_address, until};
use crate::harness::{Reply, TestDir, pause};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::Write;
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub const RULES: &str = include_str!("../../../../deploy/monitoring/alerts.yml");
pub const DASHBOARD: &str = include_str!("../../../../deploy/monitoring/dashboard.json");
const CONFIG: &str = include_str!("../../../../deploy/monitoring/prometheus.yml");

/// Longer than any alert needs to fire or to end, with the shortened times.
const PATIENCE: Duration = Duration::from_secs(90);
/// Longer than a range and a pending period together.
const QUIET_TIME: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Killed when it is dropped.
pub struct Process(pub Child);

pub struct Prometheus {
    _process: Process,
    address: String,
    expected: RefCell<BTreeSet<String>>,
    _dir: TestDir,
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Prometheus {
    /// Scrapes the nodes at these URLs. Needs `prometheus` in the path, as from Debian's package.
    pub fn start(urls: &[String]) -> Prometheus {
        let (dir, address) = (TestDir::new(), free_address());
        let pending = |line: &str| line.split_once(" for: ").map(|(indent, _)| format!("{indent} for: 2s"));
        let rules = Vec::from_iter(RULES.lines().map(|line| pending(line).unwrap_or_else(|| line.to_owned())));
        let rules = rules.join("\n").replace("[5m]", "[10s]").replace("[1d:1m]", "[10m:1s]").replace("> 300", "> 8");
        dir.write("alerts.yml", &rules);
        // These clusters have no keys, and a schema with rules refuses a token that it does not know.
        let (head, rest) = CONFIG.split_once("authorization:").unwrap();
        assert!(rest.contains("credentials_file: monitor.key\n    static_configs:"));
        let head = format!("{head}static_configs:\n      ");
        let targets = Vec::from_iter(urls.iter().map(|url| url.trim_start_matches("http://")));
        let config = dir.write("prometheus.yml", &format!("{}- targets: {targets:?}\n", head.replace("15s", "1s")));
        let mut command = Command::new("prometheus");
        command.args(["--config.file", &config, "--storage.tsdb.path", &dir.text("data")]);
        command.args(["--web.listen-address", &address, "--log.level", "warn"]).stdin(Stdio::null());
        let process = Process(command.spawn().expect("Prometheus is installed: apt-get install prometheus"));
        let prometheus = Prometheus { _process: process, address, expected: RefCell::default(), _dir: dir };
        prometheus.await_series(&format!("sum(up) == {}", urls.len()));
        prometheus
    }

    /// Waits until exactly these alerts fire. Their names lack the prefix, and are separated by spaces.
    pub fn expect(&self, names: &str) {
        let wanted: BTreeSet<String> = names.split_whitespace().map(|name| format!("Vivarium{name}")).collect();
        let began = Instant::now();
        while let Some(firing) = Some(self.firing()).filter(|firing| *firing != wanted) {
            assert!(began.elapsed() < PATIENCE, "{firing:?} fire instead of {wanted:?}");
            pause(POLL_INTERVAL);
        }
        self.expected.borrow_mut().extend(wanted);
    }

    /// All alerts that have been expected, and so have fired.
    pub fn expected(&self) -> BTreeSet<String> {
        self.expected.borrow().clone()
    }

    pub fn assert_stays_quiet(&self) {
        let began = Instant::now();
        while began.elapsed() < QUIET_TIME {
            assert_eq!(self.firing(), BTreeSet::new());
            pause(POLL_INTERVAL);
        }
    }

    /// Waits until an expression has a result.
    pub fn await_series(&self, expression: &str) {
        until(expression, || self.query(expression).filter(|series| !series.is_empty()));
    }

    /// Evaluates every expression of the dashboard.
    pub fn assert_dashboard_has_data(&self) {
        let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
        for panel in dashboard["panels"].as_array().unwrap().iter().filter(|panel| panel["type"] != "row") {
            for target in panel["targets"].as_array().unwrap() {
                let expression = target["expr"].as_str().unwrap();
                self.await_series(&expression.replace("$job", "vivarium").replace("$__rate_interval", "10m"));
            }
        }
    }

    fn firing(&self) -> BTreeSet<String> {
        let answer = self.get("/api/v1/alerts").expect("Prometheus answers");
        let firing = answer["data"]["alerts"].as_array().unwrap().iter().filter(|alert| alert["state"] == "firing");
        let name = |alert: &Value| {
            let summary = alert["annotations"]["summary"].as_str().unwrap();
            assert!(!summary.contains("error expanding") && !summary.contains("  "), "{summary}");
            alert["labels"]["alertname"].as_str().unwrap().to_owned()
        };
        firing.map(name).collect()
    }

    fn query(&self, expression: &str) -> Option<Vec<Value>> {
        let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
        self.get(&format!("/api/v1/query?query={encoded}"))?["data"]["result"].as_array().cloned()
    }

    /// `None` until it is ready. HTTP/1.0, so that the answer is not chunked.
    fn get(&self, path: &str) -> Option<Value> {
        let mut stream = TcpStream::connect(&self.address).ok()?;
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).ok()?;
        let reply = Reply::read(stream).ok().filter(|reply| reply.status != 503)?;
        assert_eq!(reply.status, 200, "{}", reply.text());
        Some(reply.json())
    }
}
