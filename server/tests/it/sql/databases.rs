//! `CREATE DATABASE` and `DROP DATABASE`.

use super::fixture::SqlServer;
use crate::app::{create_key, first_key};

#[test]
fn a_cluster_admin_creates_and_drops_databases() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE DATABASE \"shadow-1\" WITH ENCODING = 'UTF8' TEMPLATE template0");
    let mut inside = server.sign_in("someone", "shadow-1", "").unwrap();
    inside.run("CREATE TABLE t (n int)");
    inside.fails("DROP DATABASE \"shadow-1\"", "55006");
    for (text, code) in [
        ("CREATE DATABASE \"shadow-1\"", "42P04"),
        ("CREATE DATABASE \"Upper\"", "0A000"),
        ("CREATE DATABASE other TEMPLATE main", "0A000"),
        ("CREATE DATABASE other; SELECT 1", "25001"),
        ("BEGIN; CREATE DATABASE other", "25001"),
        ("DROP DATABASE other", "3D000"),
    ] {
        session.fails(text, code);
        session.run("ROLLBACK");
    }
    for _ in 0..2 {
        assert_eq!(session.run("DROP DATABASE IF EXISTS \"shadow-1\" WITH (FORCE)"), "DROP DATABASE");
    }
    inside.fails("SELECT * FROM t", "3D000");
    session.run("CREATE DATABASE \"shadow-1\"");
    server.sign_in("someone", "shadow-1", "").unwrap().fails("SELECT * FROM t", "42P01");

    let admin = first_key(&server);
    let key = create_key(&server, "/db/shadow-1", Some(&admin), r#"name: "owner", roles: ["admin"]"#);
    let mut owner = server.sign_in("owner", "shadow-1", &key).unwrap();
    owner.fails("CREATE DATABASE other", "42501");
    owner.fails("DROP DATABASE IF EXISTS other", "42501");
}
