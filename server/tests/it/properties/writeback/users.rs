//! The same for users: no way to write one back changes its identities or its block.

use super::draw::Dice;
use super::without_nulls;
use crate::rest::client::{Client, answer};
use crate::sql;
use serde_json::{Value, json};

pub const SDL: &str = r#"
type User @collection @account(login: "login", verified: "verifiedAt", methods: [PROVIDER]) {
  id: ID! login: String @unique verifiedAt: DateTime name: String
}"#;

#[derive(Clone, Copy, Debug)]
enum Way {
    Put,
    Patch,
    Sql,
    Import,
}

pub fn write_back(dice: &Dice, admin: &Client<'_>, session: &mut sql::client::Client, seed: u64) {
    for (number, way) in [Way::Put, Way::Patch, Way::Sql, Way::Import].into_iter().enumerate() {
        let mut line = draw_user(dice, number);
        assert_eq!(import(admin, &line)["created"], 1, "seed {seed}: {line}");
        let mut exported = export(admin);
        line["id"] = exported["id"].clone();
        let path = format!("/rest/users/{}", line["id"].as_str().unwrap());
        let name = dice.pick(&["old", "new"]);
        let mut read = admin.read(&path);
        read.as_object_mut().unwrap().shift_remove("id");
        for record in [&mut read, &mut exported, &mut line] {
            record["name"] = name.into();
        }
        match way {
            Way::Put => drop(answer(&admin.put(&path, read), 200)),
            Way::Patch => drop(answer(&admin.patch(&path, read), 200)),
            Way::Sql => {
                let update = format!("UPDATE users SET login = login, verified_at = verified_at, name = '{name}'");
                assert_eq!(session.query(&update).texts(b'C'), ["UPDATE 1"]);
            }
            Way::Import => drop(import(admin, &exported)),
        }
        assert_eq!(export(admin), line, "seed {seed}, {way:?}");
        answer(&admin.delete(&path), 204);
    }
}

fn draw_user(dice: &Dice, number: usize) -> Value {
    let identity = |nth: usize| {
        let email = dice.percent(50).then(|| format!("{nth}@example.org"));
        let (id, provider) = (format!("{number:032}{nth:032}"), dice.pick(&["sso", "github"]));
        json!({ "id": id, "provider": provider, "email": email, "createdAt": "2025-01-01T00:00:00Z" })
    };
    without_nulls(json!({
        "login": format!("user-{number}"),
        "name": "old",
        "verifiedAt": dice.percent(50).then_some("2025-01-01T00:00:00Z"),
        "$blocked": dice.percent(50).then_some(true),
        "$identities": Value::from_iter((0..=dice.below(3)).map(identity)),
    }))
}

fn import(admin: &Client<'_>, line: &Value) -> Value {
    let batch = json!({ "collection": "User", "onConflict": "UPDATE", "rows": [{ "record": line }] });
    answer(&admin.post("/admin/import", batch), 200)
}

/// The line of the only user.
fn export(admin: &Client<'_>) -> Value {
    let reply = admin.get("/admin/export?collection=User&withIds=true");
    without_nulls(serde_json::from_str(reply.text().lines().find(|line| line.starts_with('{')).unwrap()).unwrap())
}
