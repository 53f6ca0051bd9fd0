//! Users who move in with the hashes of their passwords.

use crate::app::{SCHEMA, UNLIMITED, login};
use crate::harness::{Server, TestDir};
use crate::instance::Instance;

/// From Python's bcrypt and argon2-cffi, with their passwords.
const USERS: [(&str, &str, &str); 3] = [
    ("ada@example.com", "$2a$04$IWzI0yJ6oxh1um7XkCDgyOzwUchJxjlU/VWf1C4ITRxKpKv.4YqC6", "sixsix"),
    ("bob@example.com", "$2b$05$ZIwzq2XtS6tTqjNQ8B7SheMAZJfloMwR/vfVnVYqZ.05uWJvykGqS", "pässword of bob"),
    (
        "cy@example.com",
        "$argon2id$v=19$m=64,t=1,p=2$aRXeU1vKMTjf1nmfmD7L0w$pBX5Vq9niBVg6kofIrAm2wvc1T49kvcuCCVbRv/neSc",
        "password of cy",
    ),
];

fn start() -> Instance {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data"), "--config", &dir.write("vivarium.toml", UNLIMITED)]);
    let instance = Instance { server, dir };
    instance.declare("main", SCHEMA);
    instance
}

#[test]
fn a_table_of_another_system_brings_its_passwords() {
    let instance = start();
    let rows = String::from_iter(USERS.map(|(email, hash, _)| format!("{email},\"{hash}\"\n")));
    instance.dir.write("User.csv", &format!("email,encrypted_password\n{rows}di@example.com,\"\"\n"));
    instance.cli("import User.csv --columns encrypted_password=$passwordHash").succeed();
    let status = |email, password| instance.server.post("/auth/sign-in", None, &login(email, password)).status;

    for (email, _, password) in USERS {
        assert_eq!(status(email, "another password"), 401);
        // The first sign-ins race to replace the hash.
        std::thread::scope(|scope| {
            for racer in [(); 2].map(|()| scope.spawn(move || status(email, password))) {
                assert_eq!(racer.join().unwrap(), 200, "{email}");
            }
        });
    }
    assert_eq!(status("di@example.com", ""), 401);
    assert!(!instance.cli("export --collection User").succeed().contains('$'));
}

#[test]
fn the_users_of_other_systems_keep_their_blocks_and_their_verification() {
    let instance = start();
    instance.declare(
        "other",
        r#"type User @collection @account(login: "email", verified: "verifiedAt") {
             id: ID! email: Email! @unique verifiedAt: DateTime born: Date }"#,
    );
    let (_, hash, _) = USERS[2];
    let rows = format!("a@example.com,1,t,\"argon2{hash}\"\nb@example.com,false,f,\n");
    instance.dir.write("User.csv", &format!("email,verifiedAt,$blocked,passwordHash\n{rows}"));
    let (_, message) = instance.cli("import --database other User.csv").exit(4);
    assert!(message.contains("--columns 'passwordHash=$passwordHash'"), "{message}");

    instance.dir.write("User.jsonl", r#"{"email":"c@example.com","verifiedAt":true,"born":""}"#);
    for _ in 0..2 {
        instance.cli("import --database other User.csv User.jsonl --columns passwordHash=$passwordHash").succeed();
    }
    insta::assert_snapshot!(instance.cli("export --database other --collection User").succeed(), @r#"
    {"email":"a@example.com","verifiedAt":"1970-01-01T00:00:00Z","born":null,"$blocked":true}
    {"email":"b@example.com","verifiedAt":null,"born":null}
    {"email":"c@example.com","verifiedAt":"1970-01-01T00:00:00Z","born":null}
    "#);
}

#[test]
fn an_import_says_how_many_hashes_it_did_not_use() {
    let instance = start();
    instance.dir.write("User.csv", "email\nada@example.com\nbob@example.com\n");
    instance.cli("import User.csv").succeed();

    let rows = String::from_iter(USERS.map(|(email, hash, _)| format!("{email},\"{hash}\"\n")));
    instance.dir.write("User.csv", &format!("email,hash\n{rows}"));
    let import = "import User.csv --columns hash=$passwordHash --on-conflict update";
    let (_, message) = instance.cli(import).exit(0);
    assert!(message.contains("2 password hashes were not used"), "{message}");
    assert_eq!(instance.cli(import).json()["unusedHashes"], 3);
}

#[test]
fn the_first_sign_in_replaces_a_bcrypt_hash() {
    let instance = start();
    // bcrypt reads only 72 bytes of a password, and argon2 all of it.
    let line =
        r#"{"email":"ada@example.com","$passwordHash":"$2b$04$xfE4BehquSRkHx2SwrvmUObDVMn0TB3UfziAtZzu7YfOAqzmlGTDq"}"#;
    instance.dir.write("User.jsonl", line);
    instance.cli("import User.jsonl").succeed();
    let status = |end: &str| {
        instance.server.post("/auth/sign-in", None, &login("ada@example.com", &("x".repeat(72) + end))).status
    };
    assert_eq!([status("a"), status("b"), status("a")], [200, 401, 200]);
}
