//! The replication connection reaches the source with what libpq reaches it with.

use super::follower::Follower;
use super::source::{PASSWORD, Postgres};
use super::target::Target;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use std::os::unix::fs::PermissionsExt;

/// An authority, one that has signed nothing, and a certificate that has `localhost` only as its common name.
fn certificates() -> [(&'static str, String); 4] {
    let named = |name: &str, is_ca: IsCa| {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.is_ca = is_ca;
        (parameters, KeyPair::generate().unwrap())
    };
    let [(authority, signing), (stranger, other)] =
        ["authority", "stranger"].map(|name| named(name, IsCa::Ca(BasicConstraints::Unconstrained)));
    let (own, key) = named("localhost", IsCa::ExplicitNoCa);
    [
        ("stranger.pem", stranger.self_signed(&other).unwrap().pem()),
        ("authority.pem", authority.self_signed(&signing).unwrap().pem()),
        ("certificate.pem", own.signed_by(&key, &Issuer::new(authority, signing)).unwrap().pem()),
        ("key.pem", key.serialize_pem()),
    ]
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_each_way_to_sign_in_is_followed() {
    let (mut postgres, target) = (Postgres::start("logical"), Target::start());
    for (name, text) in certificates() {
        postgres.write(&format!("data/{name}"), &text);
        target.folder.write(name, &text);
    }
    postgres.run(&format!(
        "CREATE TABLE items (id serial PRIMARY KEY); CREATE USER plain SUPERUSER PASSWORD '{PASSWORD}'; CREATE USER holder SUPERUSER;
         SET password_encryption = md5; CREATE USER old SUPERUSER PASSWORD '{PASSWORD}';"
    ));
    postgres.write(
        "data/pg_hba.conf",
        "local all all scram-sha-256\nhostssl all shop 127.0.0.1/32 scram-sha-256\nhostnossl all old 127.0.0.1/32 md5\n\
         hostssl all plain 127.0.0.1/32 password\nhostssl all holder 127.0.0.1/32 trust clientcert=verify-ca\n",
    );
    let port = postgres
        .listen("ssl = on\nssl_cert_file = 'certificate.pem'\nssl_key_file = 'key.pem'\nssl_ca_file = 'authority.pem'");
    target.folder.write(".pgpass", &format!("other:*:*:*:wrong\n*:{port}:postgres:*:{PASSWORD}\n"));
    let service = "user=plain\ndbname=postgres\nsslmode=verify-ca\nsslrootcert=authority.pem";
    target.folder.write("services", &format!("[shop]\nhost=127.0.0.1\nport={port}\n{service}\n"));
    for name in [".pgpass", "key.pem"] {
        std::fs::set_permissions(target.folder.path(name), std::fs::Permissions::from_mode(0o600)).unwrap();
    }
    for url in [
        format!("shop@127.0.0.1:{port}/postgres"),
        format!(
            "shop@localhost:{port}/postgres?hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=authority.pem&channel_binding=require"
        ),
        format!("old@127.0.0.1:{port}/postgres"),
        format!("holder@127.0.0.1:{port}/postgres?sslmode=require&sslcert=certificate.pem&sslkey=key.pem"),
        "?service=shop".to_owned(),
    ] {
        let mut command = target.command(&["--from", &format!("postgres://{url}"), "--follow"]);
        command.env_remove("PGPASSWORD").env("PGPASSFILE", ".pgpass").env("PGSERVICEFILE", "services");
        let follower = Follower::spawn(&mut command).after("Following");
        postgres.run("INSERT INTO items DEFAULT VALUES;");
        follower.stop();
        assert_eq!(target.sql("SELECT count(*) FROM items;"), postgres.run("SELECT count(*) FROM items;"), "{url}");
    }

    // psql would refuse these first, so it gets other variables than the follower.
    let script =
        target.folder.write("psql", "#!/bin/sh\nunset PGSSLMODE PGSSLROOTCERT\nPATH=${PATH#*:} exec psql \"$@\"\n");
    std::fs::set_permissions(script, std::fs::Permissions::from_mode(0o700)).unwrap();
    let path = format!("{}:{}", target.folder.text(""), std::env::var("PATH").unwrap());
    for (mode, roots, words) in
        [("verify-full", "authority.pem", "not valid for name"), ("require", "stranger.pem", "UnknownIssuer")]
    {
        let mut command =
            target.command(&["--from", &format!("postgres://shop@127.0.0.1:{port}/postgres"), "--follow"]);
        Follower::spawn(command.env("PATH", &path).env("PGSSLMODE", mode).env("PGSSLROOTCERT", roots)).end(3, words);
    }
}
