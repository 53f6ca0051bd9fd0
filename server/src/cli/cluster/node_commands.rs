//! Builds matching, ready-to-paste `join` and `serve` commands for a node.

use std::path::Path;
use vivarium_http::config::PeerTlsFiles;

/// The placeholder for an address that was not given.
pub const HOST_PORT: &str = "HOST:PORT";

/// The arguments of a new node's commands.
pub struct NodeCommands<'a> {
    pub data: &'a Path,
    pub cluster_listen: &'a str,
    pub advertise: Option<&'a str>,
    pub zone: Option<&'a str>,
    pub region: Option<&'a str>,
    pub tls: &'a PeerTlsFiles,
}

impl NodeCommands<'_> {
    /// The command that joins the folder to the cluster of `member`.
    pub fn join(&self, member: &str) -> String {
        let location_flags = self.location_flags();
        format!(
            "vivarium cluster join {location_flags} --member {} --token-file token{}",
            quoted(member),
            self.certificates()
        )
    }

    /// The command that starts the node.
    pub fn serve(&self) -> String {
        let zone = self.zone.map(|zone| format!(" --zone {}", quoted(zone))).unwrap_or_default();
        let region = self.region.map(|region| format!(" --region {}", quoted(region))).unwrap_or_default();
        format!("vivarium serve {}{region}{zone}{}", self.location_flags(), self.certificates())
    }

    fn location_flags(&self) -> String {
        let advertise = self.advertise.map(|advertise| format!(" --advertise {}", quoted(advertise)));
        format!(
            "--data {} --cluster-listen {}{}",
            quoted(&self.data.display().to_string()),
            quoted(self.cluster_listen),
            advertise.unwrap_or_default()
        )
    }

    fn certificates(&self) -> String {
        let PeerTlsFiles { certificate, key, authority } = self.tls;
        let files = [("certificate", certificate), ("key", key), ("authority", authority)];
        let flag = |(name, file): (&str, &Option<std::path::PathBuf>)| {
            let file = quoted(&file.as_ref()?.display().to_string());
            Some(format!(" --cluster-{name} {file}"))
        };
        files.into_iter().filter_map(flag).collect()
    }
}

/// Quotes a word for the shell.
fn quoted(word: &str) -> String {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:[]@%+=,".contains(letter);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_repeat_the_given_options() {
        let tls = PeerTlsFiles {
            certificate: Some("tls/node 2.pem".into()),
            key: Some("tls/it's.key".into()),
            authority: Some("tls/ca.pem".into()),
        };
        let commands = NodeCommands {
            data: Path::new("./node-2"),
            cluster_listen: "0.0.0.0:4100",
            advertise: Some("db2.example:4100"),
            zone: Some("rack-2"),
            region: Some("eu"),
            tls: &tls,
        };
        insta::assert_snapshot!([commands.join("db1.example:4100"), commands.serve()].join("\n"), @r"
        vivarium cluster join --data ./node-2 --cluster-listen 0.0.0.0:4100 --advertise db2.example:4100 --member db1.example:4100 --token-file token --cluster-certificate 'tls/node 2.pem' --cluster-key 'tls/it'\''s.key' --cluster-authority tls/ca.pem
        vivarium serve --data ./node-2 --cluster-listen 0.0.0.0:4100 --advertise db2.example:4100 --region eu --zone rack-2 --cluster-certificate 'tls/node 2.pem' --cluster-key 'tls/it'\''s.key' --cluster-authority tls/ca.pem
        ");
        let plain =
            NodeCommands { advertise: None, zone: None, region: None, tls: &PeerTlsFiles::default(), ..commands };
        insta::assert_snapshot!([plain.join("[::1]:4100"), plain.serve()].join("\n"), @r"
        vivarium cluster join --data ./node-2 --cluster-listen 0.0.0.0:4100 --member [::1]:4100 --token-file token
        vivarium serve --data ./node-2 --cluster-listen 0.0.0.0:4100
        ");
    }
}
