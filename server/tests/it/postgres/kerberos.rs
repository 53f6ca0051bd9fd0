//! A Kerberos realm in a temporary folder, whose KDC listens on loopback.

use super::follower::await_that;
use crate::harness::TestDir;
use crate::harness::cluster::free_address;
use std::process::{Child, Command, Stdio};

const REALM: &str = "VIVARIUM.TEST";

/// A running KDC, killed on drop.
pub struct Kerberos {
    folder: TestDir,
    kdc: Child,
}

impl Kerberos {
    /// Starts it with the service `postgres/localhost`, and gets a ticket for the user.
    pub fn start(user: &str) -> Kerberos {
        let (folder, address) = (TestDir::new(), free_address());
        let (database, stash) = (folder.text("principals"), folder.text("stash"));
        let settings = format!(
            "[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_lookup_realm = false\n\
             dns_canonicalize_hostname = false\nqualify_shortname = \"\"\nrdns = false\nudp_preference_limit = 1\n\
             [kdcdefaults]\nkdc_listen = {address}\nkdc_tcp_listen = {address}\n\
             [realms]\n{REALM} = {{\nkdc = {address}\ndatabase_name = {database}\nkey_stash_file = {stash}\n}}\n"
        );
        folder.write("krb5.conf", &settings);
        let succeeds = |program: &str, arguments: &[&str]| {
            command(&folder, program).args(arguments).output().unwrap().status.success()
        };
        assert!(succeeds("kdb5_util", &["create", "-s", "-P", "master"]));
        for (principal, keytab) in [("postgres/localhost", "service.keytab"), (user, "user.keytab")] {
            assert!(succeeds("kadmin.local", &["addprinc", "-randkey", principal]));
            assert!(succeeds("kadmin.local", &["ktadd", "-k", &folder.text(keytab), principal]));
        }
        let kdc = command(&folder, "krb5kdc").arg("-n").stderr(Stdio::null()).spawn().unwrap();
        let kerberos = Kerberos { folder, kdc };
        let arguments = ["-k", "-t", &kerberos.folder.text("user.keytab"), user];
        let kinit = || command(&kerberos.folder, "kinit").args(arguments).output().unwrap();
        await_that("the KDC gives a ticket", || kinit().status.success());
        kerberos
    }

    /// The key of the service, for PostgreSQL.
    pub fn keytab(&self) -> Vec<u8> {
        std::fs::read(self.folder.path("service.keytab")).unwrap()
    }

    /// The variables with which a program finds the realm and the ticket.
    pub fn environment(&self) -> [(&'static str, String); 3] {
        environment(&self.folder)
    }
}

impl Drop for Kerberos {
    fn drop(&mut self) {
        let _ = self.kdc.kill();
        let _ = self.kdc.wait();
    }
}

fn environment(folder: &TestDir) -> [(&'static str, String); 3] {
    [("KRB5_CONFIG", "krb5.conf"), ("KRB5_KDC_PROFILE", "krb5.conf"), ("KRB5CCNAME", "tickets")]
        .map(|(variable, file)| (variable, folder.text(file)))
}

fn command(folder: &TestDir, program: &str) -> Command {
    let mut command = Command::new(program);
    command.envs(environment(folder)).env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap()));
    command
}
