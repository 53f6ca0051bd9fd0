//! The applications that the simulator carries, to test Vivarium itself. Each is correct, so any finding is a fault of
//! Vivarium or of a checker.

use super::{Application, Loaded, Source};

/// Their names and texts.
pub const ALL: [(&str, &str); 2] = [
    ("safe", include_str!("../../workloads/safe.graphql")),
    ("wallets", include_str!("../../workloads/wallets.graphql")),
];

/// The application of that name.
pub fn load(name: &str) -> Option<Loaded> {
    let (_, text) = ALL.iter().find(|(known, _)| *known == name)?;
    let files = vec![Source { name: format!("{name}.graphql"), text: (*text).to_owned() }];
    Some(Application { files, ..Application::default() }.load().expect("a built-in application is valid"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_is_valid_and_has_flows() {
        assert!(ALL.iter().all(|(name, _)| !load(name).unwrap().workload().flows.is_empty()));
    }
}
