//! The metrics of the process, from Linux's `/proc`. Other systems do not have them.

use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

/// A metric's name, its help text, and its line in `/proc/self/status`.
const SIZES: [(&str, &str, &str); 2] = [
    ("resident_memory_bytes", "Memory of the process that is in RAM", "VmRSS:"),
    ("resident_memory_peak_bytes", "The most memory that the process has had in RAM", "VmHWM:"),
];

/// Adds the current values, with the prefix `vivarium_process`.
pub fn register(registry: &mut Registry) {
    let registry = registry.sub_registry_with_prefix("process");
    let status = status();
    for (name, help, label) in SIZES {
        if let Some(bytes) = listed_bytes(&status, label) {
            registry.register(name, help, ConstGauge::new(bytes));
        }
    }
}

/// The memory in RAM that belongs to no file.
pub fn anonymous_bytes() -> Option<usize> {
    usize::try_from(listed_bytes(&status(), "RssAnon:")?).ok()
}

fn status() -> String {
    std::fs::read_to_string("/proc/self/status").unwrap_or_default()
}

fn listed_bytes(status: &str, label: &str) -> Option<i64> {
    let size = status.lines().find_map(|line| line.strip_prefix(label)?.trim().strip_suffix(" kB"))?;
    Some(size.parse::<i64>().ok()? << 10)
}
