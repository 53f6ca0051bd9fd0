//! The follower reaches the source with what libpq reaches it with: by its own connection, or else through psql.

use super::follower::Follower;
use super::kerberos::Kerberos;
use super::source::{PASSWORD, Postgres};
use super::target::Target;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const POLLS: &str = "polls through psql";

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
        assert!(!follower.said.contains(POLLS), "{}", follower.said);
        postgres.run("INSERT INTO items DEFAULT VALUES;");
        follower.stop();
        assert_eq!(target.sql("SELECT count(*) FROM items;"), postgres.run("SELECT count(*) FROM items;"), "{url}");
    }

    // libpq would refuse these first, so its programs get other variables than the follower.
    for program in ["psql", "pg_dump"] {
        let text = format!("#!/bin/sh\nunset PGSSLMODE PGSSLROOTCERT\nPATH=${{PATH#*:}} exec {program} \"$@\"\n");
        std::fs::set_permissions(target.folder.write(program, &text), std::fs::Permissions::from_mode(0o700)).unwrap();
    }
    let path = format!("{}:{}", target.folder.text(""), std::env::var("PATH").unwrap());
    for (mode, roots, words) in
        [("verify-full", "authority.pem", "not valid for name"), ("require", "stranger.pem", "UnknownIssuer")]
    {
        let mut command =
            target.command(&["--from", &format!("postgres://shop@127.0.0.1:{port}/postgres"), "--follow"]);
        let follower = Follower::spawn(command.env("PATH", &path).env("PGSSLMODE", mode).env("PGSSLROOTCERT", roots));
        follower.after(words).after(POLLS).after("Following").stop();
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_gssapi_and_an_encrypted_key_are_followed_through_psql() {
    let (mut postgres, target, kerberos) = (Postgres::start("logical"), Target::start(), Kerberos::start("ticketed"));
    for (name, text) in certificates() {
        postgres.write(&format!("data/{name}"), &text);
        target.folder.write(name, &text);
    }
    let arguments = "pkey -in key.pem -aes256 -passout pass:secret -out encrypted.pem".split(' ');
    assert!(Command::new("openssl").args(arguments).current_dir(target.folder.path("")).status().unwrap().success());
    target.folder.write(
        "services",
        "[holder]\nsslmode=require\nsslcert=certificate.pem\nsslkey=encrypted.pem\nsslpassword=secret\n",
    );
    postgres.run("CREATE TABLE items (id serial PRIMARY KEY, note text); CREATE USER holder SUPERUSER; CREATE USER ticketed SUPERUSER;");
    postgres.write_bytes("service.keytab", &kerberos.keytab());
    postgres.write(
        "data/pg_hba.conf",
        "local all all scram-sha-256\nhost all ticketed 127.0.0.1/32 gss include_realm=0\n\
         hostssl all holder 127.0.0.1/32 trust clientcert=verify-ca\n",
    );
    let port = postgres.listen(&format!(
        "ssl = on\nssl_cert_file = 'certificate.pem'\nssl_key_file = 'key.pem'\nssl_ca_file = 'authority.pem'\n\
         krb_server_keyfile = '{}'",
        postgres.path("service.keytab").display()
    ));
    let follow = |user: &str, parameters: &str| {
        let url = format!("postgres://{user}@localhost:{port}/postgres?hostaddr=127.0.0.1&{parameters}");
        let mut command = target.command(&["--from", &url, "--follow"]);
        command.env_remove("PGPASSWORD").env("PGSERVICEFILE", "services").envs(kerberos.environment());
        Follower::spawn(&mut command).after(POLLS).after("Following")
    };
    let rows = "SELECT count(*), sum(id), max(note) FROM items;";
    for (user, parameters) in [
        ("ticketed", "gssencmode=disable"),
        ("ticketed", "gssencmode=require"),
        ("holder", "gssencmode=disable&service=holder"),
    ] {
        let follower = follow(user, parameters);
        postgres.run("INSERT INTO items (note) VALUES (E'é\\t\\n\\\\'), ('a'); DELETE FROM items WHERE note = 'a';");
        follower.stop();
        assert_eq!(target.sql(rows), postgres.run(rows), "{user}: {parameters}");
    }

    // More messages than one call returns, and then another timeline.
    postgres
        .run("SELECT count(pg_logical_emit_message(false, 'noise', '\\xff00'::bytea)) FROM generate_series(1, 12000);");
    postgres.run("INSERT INTO items (note) VALUES ('before');");
    postgres.write("data/recovery.signal", "");
    postgres.configure("restore_command = 'false'\nhot_standby = off");
    assert_eq!(postgres.run("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8);").trim(), "00000002");
    let follower = follow("ticketed", "gssencmode=require");
    postgres.run("INSERT INTO items (note) VALUES ('after');");
    let end = postgres.run("SELECT pg_current_wal_lsn();");
    follower.stop();
    assert_eq!(target.sql(rows), postgres.run(rows));
    let is_advanced = format!("SELECT confirmed_flush_lsn >= '{}' FROM pg_replication_slots;", end.trim());
    assert_eq!(postgres.run(&is_advanced).trim(), "t");
}
