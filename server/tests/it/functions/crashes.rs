//! A job during which the process ends.

use crate::app::{data, query};
use crate::harness::cluster::until;
use crate::harness::{Server, TestDir, succeed};
use serde_json::{Value, json};

const SCHEMA: &str = r#"
type Release @collection { id: ID! note: String }
type Mutation { queue: Boolean @function(role: "public") }"#;
/// The job runs until its process ends, unless it is released.
const MODULE: &str = r#"
export const queue = (_, tx) => void tx.later("hang", {});
export async function hang(_, tx) {
  const { releases } = await tx.admin("{ releases { totalCount } }");
  console.log("the job has begun");
  while (releases.totalCount === 0);
}"#;
const CONFIG: &str = "[limits]\nfunction_interrupts_max = 4000000000\nfunction_time_ms = 600000\ntimeout_ms = 600000";

fn jobs(server: &Server) -> Value {
    data(&server.post_as_admin("/admin/graphql", &query("{ jobs { attempts error } }")))["jobs"].take()
}

#[test]
fn an_attempt_that_a_crash_ends_counts_after_a_restart() {
    let dir = TestDir::new();
    let folder = dir.text("data");
    let config = dir.write("vivarium.toml", CONFIG);
    let schema = dir.write("app.graphql", SCHEMA);
    let module = dir.write("app.js", MODULE);
    let start =
        || Server::start(&["--data", &folder, "--config", &config, "--schema", &schema, "--functions", &module]);

    let first = start();
    first.data("mutation { queue }", json!({}));
    first.await_log("the job has begun");
    first.kill();

    let second = start();
    second.await_log("the job has begun");
    second.kill();

    let third = start();
    let job = until("the attempt counts", || Some(jobs(&third)[0].take()).filter(|job| !job["error"].is_null()));
    assert_eq!(job, json!({ "attempts": 1, "error": "Its node stopped, or lost the lead, during the attempt." }));

    third.data("mutation { createRelease(data: {}) { __typename } }", json!({}));
    succeed(&["jobs", "retry", "--waiting", "--url", &third.url]);
    until("the job is done", || (jobs(&third) == json!([])).then_some(()));
}
