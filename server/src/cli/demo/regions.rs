//! The regions of the demo cluster: their names, and the distances that its nodes simulate.

use super::process::NodeSpec;
use crate::client::Client;
use crate::terminal::CliError;
use serde_json::{Value, json};

/// The most regions of the demo.
pub const REGIONS_MAX: u16 = 3;
/// The leader prefers them in this order.
const NAMES: [&str; REGIONS_MAX as usize] = ["eu-central", "eu-west", "us-west"];
/// The round trips between them, in milliseconds.
const ROUND_TRIPS_MS: [[u16; NAMES.len()]; NAMES.len()] = [[0, 30, 150], [30, 0, 120], [150, 120, 0]];

/// Deals the nodes to `count` regions, and delays the links between those.
pub fn place(specs: &mut [NodeSpec], count: u16) {
    let region_of = |spec: &NodeSpec| usize::from((spec.number - 1) % count);
    let peers = Vec::from_iter(specs.iter().map(|spec| (region_of(spec), spec.cluster_listen)));
    for spec in specs {
        let own = region_of(spec);
        let distant = peers.iter().filter(|(region, _)| *region != own);
        spec.region = Some(NAMES[own]);
        spec.round_trips_ms = distant.map(|(region, address)| (*address, ROUND_TRIPS_MS[own][*region])).collect();
    }
}

/// Makes the leader prefer the first of `count` regions, unless the user has chosen. False until all are recorded.
pub fn prefer_first(client: &Client, count: u16) -> Result<bool, CliError> {
    let cluster: Value = client.admin_field("{ cluster { preferredRegions regions { name } } }", &json!({}))?;
    let regions = &NAMES[..usize::from(count)];
    let recorded = cluster["regions"].as_array().map_or(&[][..], Vec::as_slice);
    if !regions.iter().all(|name| recorded.iter().any(|region| region["name"] == *name)) {
        return Ok(false);
    }
    if cluster["preferredRegions"] == json!([]) {
        let prefer = "mutation ($regions: [String!]!) { preferRegions(regions: $regions) { __typename } }";
        client.admin::<Value>(prefer, &json!({ "regions": regions }))?;
    }
    Ok(true)
}

/// Commands that show what distance costs, at the node that is farthest from the first.
pub fn guide(program: &str, specs: &[NodeSpec], count: u16) -> String {
    let far = &specs[usize::from(count) - 1];
    let timed = |query: &str| {
        let options = "-w ' %{time_total} s\\n' -H 'content-type: application/json'";
        format!("    curl -s {}/graphql {options} -d '{{\"query\":\"{query}\"}}'\n", far.listen)
    };
    format!(
        "The links between the regions are delayed. See their round trips at {url}/#/cluster, or here:\n\n    \
         {program} cluster regions --url {url}\n\nIn {}, a read asks the leader once. One that accepts five seconds of \
         staleness is local:\n\n{}{}\n",
        far.region.unwrap_or_default(),
        timed("{ products { totalCount } }"),
        timed("query @consistency(level: STALE, maxStaleness: \\\"PT5S\\\") { products { totalCount } }"),
        url = far.url(),
    )
}
