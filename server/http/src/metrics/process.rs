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
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    for (name, help, label) in SIZES {
        let size = status.lines().find_map(|line| line.strip_prefix(label)?.trim().strip_suffix(" kB"));
        if let Some(kibibytes) = size.and_then(|size| size.parse::<i64>().ok()) {
            registry.register(name, help, ConstGauge::new(kibibytes << 10));
        }
    }
}
