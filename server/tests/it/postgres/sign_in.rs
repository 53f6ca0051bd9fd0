//! The replication connection reaches the source with what libpq reaches it with.

use super::follower::Follower;
use super::source::{PASSWORD, Postgres};
use super::target::Target;
use crate::harness::certificates::Authority;
use std::os::unix::fs::PermissionsExt;

#[test]
#[ignore = "needs PostgreSQL"]
fn long_each_way_to_sign_in_is_followed() {
    let (mut postgres, target, authority) = (Postgres::start("logical"), Target::start(), Authority::new());
    let file = |name: &str| std::fs::read_to_string(target.folder.path(name)).unwrap();
    authority.sign("localhost", &target.folder.path(""));
    ["certificate.pem", "key.pem", "authority.pem"]
        .iter()
        .for_each(|name| postgres.write(&format!("data/{name}"), &file(name)));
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
}
