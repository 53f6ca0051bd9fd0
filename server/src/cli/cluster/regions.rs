//! `vivarium cluster regions`.

use crate::cli::server_args::ServerArgs;
use crate::terminal::{self, CliError, Exit, or_dash, output};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Show the regions, their round trips and which losses the cluster survives, or choose where the leader is.
#[derive(Args)]
pub struct Regions {
    /// Keep the leader in the first of these regions that is available; `none` removes the preference
    #[arg(long, value_name = "REGION,...", value_delimiter = ',')]
    prefer: Vec<String>,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// The control plane's `Cluster`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Survey {
    leader: Option<String>,
    preferred_regions: Vec<String>,
    region_warnings: Vec<String>,
    regions: Vec<Region>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Region {
    name: Option<String>,
    nodes: Vec<String>,
    voters: Vec<String>,
    loss: Option<String>,
    round_trips_seconds: Vec<Option<f64>>,
}

#[derive(Deserialize)]
struct Outcome {
    reason: Option<String>,
}

const SURVEY: &str =
    "{ cluster { leader preferredRegions regionWarnings regions { name nodes voters loss roundTripsSeconds } } }";
const PREFER: &str = "mutation ($regions: [String!]!) { preferRegions(regions: $regions) { __typename ... on RefusedChange { reason } } }";

impl Regions {
    /// Sets the preferred regions if asked to, and prints a row for each region.
    ///
    /// # Errors
    /// When the server is unreachable, runs a release without regions, or refuses the change.
    pub fn run(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        if !self.prefer.is_empty() {
            let regions = if self.prefer == ["none"] { &[][..] } else { &self.prefer[..] };
            if let Outcome { reason: Some(reason) } = client.admin_field(PREFER, &json!({ "regions": regions }))? {
                return Err(CliError::new(Exit::Refused, reason));
            }
        }
        let survey: Survey = client.admin_field(SURVEY, &json!({}))?;
        if self.json {
            return output::json(&survey);
        }
        output::data(&survey.table())?;
        output::print_info(&survey.summary());
        Ok(())
    }
}

impl Survey {
    fn table(&self) -> String {
        let row = |(own, region): (usize, &Region)| {
            let others =
                self.regions.iter().zip(&region.round_trips_seconds).enumerate().filter(|(nth, _)| *nth != own);
            let round_trips = others.map(|(_, (other, seconds))| {
                let time = seconds.map_or("unreachable".to_owned(), |seconds| format!("{:.0} ms", seconds * 1e3));
                format!("{} {time}", or_dash(other.name.as_ref()))
            });
            [
                or_dash(region.name.as_ref()),
                region.nodes.join(","),
                region.voters.len().to_string(),
                or_dash(self.leader.as_ref().filter(|leader| region.nodes.contains(leader))),
                if region.loss.is_none() { "survived" } else { "not survived" }.to_owned(),
                Vec::from_iter(round_trips).join(", "),
            ]
        };
        terminal::table(
            ["region", "nodes", "voters", "leader", "loss", "round trips"],
            self.regions.iter().enumerate().map(row),
        )
    }

    /// The overall state, then a line for each problem.
    fn summary(&self) -> String {
        let layout = match &self.regions[..] {
            [Region { name: None, .. }] => {
                return "No region is recorded. Start each node with --region; all of them must run this release."
                    .to_owned();
            }
            [_] => "All nodes are in one region.",
            regions if regions.iter().all(|region| region.loss.is_none()) => {
                "With all nodes up, the cluster survives the loss of any one region."
            }
            _ => "There is a region whose loss the cluster does not survive.",
        };
        let leader = match self.preferred_regions.join(", then ").as_str() {
            "" => "The leader may be in any region: choose with --prefer.".to_owned(),
            preferred => format!("The leader prefers {preferred}."),
        };
        [&[format!("{layout} {leader}")][..], &self.region_warnings[..]].concat().join("\n")
    }
}
