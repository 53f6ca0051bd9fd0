//! A virtual network: each machine is a network namespace, and each pair has a link that can be cut in one or both
//! directions. Removed on drop.

use std::fs::File;
use std::net::TcpStream;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The prefix of namespace names, followed by the process id and a number.
const PREFIX: &str = "vivarium-test";
/// A machine listens for others on this port; it is alone in its namespace.
const PORT: u16 = 4100;
/// No interface has this address: packets to it are dropped silently.
const BLACK_HOLE: &str = "02:00:00:00:00:99";

/// A server's address, as seen from inside its network namespace.
#[derive(Clone, Debug)]
pub struct Endpoint {
    address: String,
    namespace: Option<String>,
    /// The address of its SQL port, if the deployment has given it one.
    pub sql: Option<String>,
}

impl Endpoint {
    pub fn new(address: &str, namespace: Option<&str>) -> Endpoint {
        Endpoint { address: address.to_owned(), namespace: namespace.map(str::to_owned), sql: None }
    }

    pub fn connect(&self) -> std::io::Result<TcpStream> {
        self.connect_within(super::TIMEOUT)
    }

    pub fn connect_to_sql(&self) -> std::io::Result<TcpStream> {
        Endpoint::new(self.sql.as_ref().expect("it has an SQL port"), self.namespace.as_deref()).connect()
    }

    /// Connects from inside the namespace. The socket stays in that namespace; this thread does not.
    pub fn connect_within(&self, timeout: Duration) -> std::io::Result<TcpStream> {
        let address = self.address.parse().map_err(std::io::Error::other)?;
        let Some(namespace) = &self.namespace else { return TcpStream::connect_timeout(&address, timeout) };
        let here = File::open("/proc/thread-self/ns/net")?;
        let there = File::open(format!("/run/netns/{namespace}"))?;
        enter(&there)?;
        let stream = TcpStream::connect_timeout(&address, timeout);
        enter(&here)?;
        stream
    }
}

/// Machines by their numbers, from 1.
pub struct Network {
    namespaces: Vec<String>,
}

impl Network {
    /// Creates this many fully connected machines. Needs root.
    pub fn create(machines: usize) -> Network {
        static SERIAL: AtomicUsize = AtomicUsize::new(0);
        sweep();
        let serial = SERIAL.fetch_add(1, Ordering::Relaxed);
        let name = |machine| format!("{PREFIX}-{}-{serial}-{machine}", std::process::id());
        let network = Network { namespaces: (1..=machines).map(name).collect() };
        for machine in 1..=machines {
            network.set_up(machine).expect("network namespaces need root and iproute2");
        }
        network
    }

    /// One machine, and its links to those before it.
    fn set_up(&self, machine: usize) -> Result<(), String> {
        let namespace = self.namespace(machine);
        ip(&["netns", "add", namespace])?;
        ip(&["-n", namespace, "link", "set", "lo", "up"])?;
        ip(&["-n", namespace, "address", "add", &format!("{}/32", address(machine)), "dev", "lo"])?;
        for other in 1..machine {
            let ends = [(machine, other), (other, machine)].map(|(at, to)| (self.namespace(at), link(to)));
            let [(here, mine), (there, theirs)] = &ends;
            ip(&["link", "add", mine, "netns", here, "type", "veth", "peer", "name", theirs, "netns", there])?;
            for (at, to) in [(machine, other), (other, machine)] {
                let (namespace, link) = (self.namespace(at), link(to));
                ip(&["-n", namespace, "link", "set", &link, "up"])?;
                let (to, from) = (address(to), address(at));
                ip(&["-n", namespace, "route", "add", &to, "dev", &link, "src", &from])?;
            }
        }
        Ok(())
    }

    pub fn namespace(&self, machine: usize) -> &str {
        &self.namespaces[machine - 1]
    }

    /// Where a machine's node listens for others.
    pub fn listen(&self, machine: usize) -> String {
        format!("{}:{PORT}", address(machine))
    }

    /// Drops all packets from one machine to another from now on.
    pub fn cut(&self, from: usize, to: usize) {
        let words = ["neigh", "replace", &address(to), "lladdr", BLACK_HOLE, "nud", "permanent", "dev", &link(to)];
        ip(&[&["-n", self.namespace(from)], &words[..]].concat()).unwrap();
    }

    /// Restores all links.
    pub fn heal(&self) {
        for from in 1..=self.namespaces.len() {
            for to in (1..=self.namespaces.len()).filter(|to| *to != from) {
                let _ = ip(&["-n", self.namespace(from), "neigh", "del", &address(to), "dev", &link(to)]);
            }
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for namespace in &self.namespaces {
            let _ = ip(&["netns", "del", namespace]);
        }
    }
}

/// Moves this thread into a network namespace.
#[cfg(target_os = "linux")]
fn enter(namespace: &File) -> std::io::Result<()> {
    use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
    use std::os::fd::AsFd;
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}

#[cfg(not(target_os = "linux"))]
fn enter(_namespace: &File) -> std::io::Result<()> {
    Err(std::io::Error::other("network namespaces need Linux"))
}

fn address(machine: usize) -> String {
    format!("10.77.0.{machine}")
}

/// A machine's end of the link to another one.
fn link(to: usize) -> String {
    format!("to{to}")
}

fn ip(arguments: &[&str]) -> Result<String, String> {
    let output = Command::new("ip").args(arguments).output().map_err(|error| format!("ip: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(format!("ip {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim()))
}

/// Removes the leftovers of a test that was killed.
fn sweep() {
    for line in ip(&["netns", "list"]).unwrap_or_default().lines() {
        let name = line.split_whitespace().next().unwrap_or_default();
        let owner = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').nth(1));
        if owner.is_some_and(|process| !std::path::Path::new("/proc").join(process).exists()) {
            let _ = ip(&["netns", "del", name]);
        }
    }
}
