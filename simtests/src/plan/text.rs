//! Writes a plan as compact TOML: one step or fault per line, inline tables, dotted keys, long values wrapped.

use super::Plan;
use crate::application::{ApplicationPlan, Source};
use serde_json::{Map, Value};

/// Arrays and long strings wrap at this column. TOML 1.0 allows a line break nowhere else in a value.
const WIDTH: usize = 160;
/// Starts a continuation line.
const WRAP: &str = "\n    ";

/// The text of a plan, which [`Plan::parse`] reads back unchanged.
pub(super) fn print(plan: &Plan) -> String {
    let Ok(Value::Object(mut fields)) = serde_json::to_value(plan) else {
        unreachable!("a plan is a struct of plain data")
    };
    let (cluster, clients) = (fields.shift_remove("cluster"), fields.shift_remove("clients"));
    fields.shift_remove("application");
    let mut writer = Writer { text: String::new(), width: WIDTH };
    writer.section("", &fields);
    if let Some(Value::Object(cluster)) = &cluster {
        writer.section("\n[cluster]\n", cluster);
    }
    for client in clients.iter().filter_map(Value::as_array).flatten().filter_map(Value::as_object) {
        writer.section("\n[[clients]]\n", client);
    }
    if let Some(application) = &plan.application {
        writer.application(application);
    }
    writer.text
}

struct Writer {
    text: String,
    width: usize,
}

impl Writer {
    fn section(&mut self, header: &str, fields: &Map<String, Value>) {
        self.text += header;
        for (key, value) in present(fields) {
            match value {
                Value::Array(rows) if rows.iter().any(Value::is_object) => {
                    self.key(key);
                    self.text += " = [\n";
                    for row in rows {
                        self.text += "  ";
                        self.value(row);
                        self.text += ",\n";
                    }
                    self.text += "]";
                }
                _ => self.entry(key, value),
            }
            self.text += "\n";
        }
    }

    /// Writes the files last, each as it is, so that they can be read and edited.
    fn application(&mut self, application: &ApplicationPlan) {
        let Ok(Value::Object(mut fields)) = serde_json::to_value(application) else {
            unreachable!("a plan is a struct of plain data")
        };
        fields.retain(|key, _| !["files", "functions", "migration"].contains(&key.as_str()));
        self.section("\n[application]\n", &fields);
        for file in &application.files {
            self.source("\n[[application.files]]\n", file);
        }
        if let Some(module) = &application.functions {
            self.source("\n[application.functions]\n", module);
        }
        if let Some(migration) = &application.migration {
            self.text += &format!("\n[application.migration]\nat_ms = {}\n", migration.at_ms);
            self.source("\n[application.migration.schema]\n", &migration.schema);
        }
    }

    fn source(&mut self, header: &str, Source { name, text }: &Source) {
        self.text.extend([header, "name = "]);
        self.scalar(&name.as_str().into());
        self.text += "\ntext = ";
        if text.contains("'''") || text.chars().any(|c| c.is_control() && c != '\n' && c != '\t') {
            self.scalar(&text.as_str().into());
        } else {
            self.text.extend(["'''\n", text, "'''"]);
        }
        self.text += "\n";
    }

    /// Writes `key = value`; a table of one field becomes a dotted key.
    fn entry(&mut self, key: &str, value: &Value) {
        self.key(key);
        if let Some([(key, value)]) = value.as_object().map(present).as_deref() {
            self.text += ".";
            self.entry(key, value);
        } else {
            self.text += " = ";
            self.value(value);
        }
    }

    fn key(&mut self, key: &str) {
        if !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-') {
            self.text += key;
        } else {
            self.scalar(&key.into());
        }
    }

    fn value(&mut self, value: &Value) {
        let needs_no_escape = |c: char| matches!(c, ' '..='~') && c != '"' && c != '\\';
        match value {
            Value::Object(fields) => {
                self.text += "{";
                for (nth, (key, value)) in present(fields).into_iter().enumerate() {
                    self.text += if nth == 0 { " " } else { ", " };
                    self.entry(key, value);
                }
                self.text += " }";
            }
            Value::Array(items) => self.array(items),
            Value::String(text) if text.len() > self.width && text.chars().all(needs_no_escape) => {
                self.long_string(text)
            }
            _ => self.scalar(value),
        }
    }

    fn array(&mut self, items: &[Value]) {
        self.text += "[";
        for (nth, item) in items.iter().enumerate() {
            let mut flat = Writer { text: String::new(), width: usize::MAX };
            flat.value(item);
            // A first item that fits no line wraps inside itself.
            let wraps = flat.text.len() > self.room() && (nth > 0 || flat.text.len() < self.width);
            if nth > 0 {
                self.text += if wraps { "," } else { ", " };
            }
            if wraps {
                self.text += WRAP;
            }
            self.value(item);
        }
        self.text += "]";
    }

    fn long_string(&mut self, mut rest: &str) {
        self.text += "\"\"\"";
        while let Some((line, later)) = rest.split_at_checked(self.room()) {
            // TOML drops spaces at the start of a continuation line, so they stay on this one.
            rest = later.trim_start();
            self.text.extend([line, &later[..later.len() - rest.len()], "\\", WRAP]);
        }
        self.text.extend([rest, "\"\"\""]);
    }

    /// JSON's numbers and strings are valid TOML, except that TOML also escapes DEL.
    fn scalar(&mut self, value: &Value) {
        self.text += &value.to_string().replace('\u{7f}', "\\u007f");
    }

    /// Bytes left on the current line.
    fn room(&self) -> usize {
        self.width.saturating_sub(self.text.rsplit('\n').next().map_or(0, str::len))
    }
}

/// TOML has no null: an absent option is left out.
fn present(fields: &Map<String, Value>) -> Vec<(&String, &Value)> {
    fields.iter().filter(|(_, value)| !value.is_null()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: &str = r#"seed = 1
profile = "swarm"
muted = ["elle"]
knobs = { segment_bytes = 1, log_cache_bytes = 2, memtable_bytes = 3, cache_bytes = 4, maintain_ms = 5 }
images.count = 2
node_faults = [
  { wait_ms = 3, fault.io.fault = { kind = "sync", files = "log", nth = 1, reason = "io" } },
]

[cluster]
nodes = 3
broken_minority = { broken = "leader", cut_off = true }
lost_majority = { at_ms = 1, survivor = "leader", stale_nodes = [2], stale_ms = 9, after_changes = 0 }
faults = [
  { wait_ms = 1, lasts_ms = 2, fault.client-partition = { clients = [1], target = "all", requests = true } },
]
"#;

    #[test]
    fn a_plan_is_printed_short() {
        assert_eq!(print(&Plan::parse(SHORT).unwrap()), SHORT);
    }

    #[test]
    fn each_saved_plan_says_what_it_guards_and_round_trips() {
        for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/regress")).unwrap() {
            let path = entry.unwrap().path();
            let text = std::fs::read_to_string(&path).unwrap();
            assert!(text.starts_with("# "), "{} must open with a comment", path.display());
            let plan = Plan::parse(&text).unwrap();
            assert_eq!(Plan::parse(&print(&plan)).unwrap(), plan, "{}", path.display());
        }
    }
}
