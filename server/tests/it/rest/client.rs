//! A REST client for tests, and a shop with a few records.

use crate::app::{App, UNLIMITED};
use crate::harness::{Reply, Server, TestDir};
use serde_json::{Value, json};

pub const SHOP: &str = include_str!("shop.graphql");

/// Sends requests with the same headers.
#[derive(Clone)]
pub struct Client<'a> {
    server: &'a Server,
    headers: Vec<(&'static str, String)>,
}

impl<'a> Client<'a> {
    pub fn anonymous(server: &'a Server) -> Client<'a> {
        Client { server, headers: Vec::new() }
    }

    pub fn of(server: &'a Server, token: &str) -> Client<'a> {
        Client::anonymous(server).with("authorization", &format!("Bearer {token}"))
    }

    pub fn admin(app: &'a App) -> Client<'a> {
        Client::of(app, &app.admin)
    }

    pub fn with(&self, name: &'static str, value: &str) -> Client<'a> {
        let mut client = self.clone();
        client.headers.push((name, value.to_owned()));
        client
    }

    /// Sends a raw body, as JSON unless a header overrides that.
    pub fn send(&self, method: &str, path: &str, body: &str) -> Reply {
        let mut headers: Vec<(&str, &str)> = self.headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
        if !body.is_empty() && headers.iter().all(|(name, _)| *name != "content-type") {
            headers.push(("content-type", "application/json"));
        }
        self.server.request(method, &path.replace('"', "%22").replace(' ', "%20"), &headers, body.as_bytes())
    }

    pub fn get(&self, path: &str) -> Reply {
        self.send("GET", path, "")
    }

    pub fn post(&self, path: &str, body: Value) -> Reply {
        self.send("POST", path, &body.to_string())
    }

    pub fn put(&self, path: &str, body: Value) -> Reply {
        self.send("PUT", path, &body.to_string())
    }

    pub fn patch(&self, path: &str, body: Value) -> Reply {
        self.send("PATCH", path, &body.to_string())
    }

    pub fn delete(&self, path: &str) -> Reply {
        self.send("DELETE", path, "")
    }

    /// Creates a record, and returns its path.
    #[track_caller]
    pub fn create(&self, path: &str, body: Value) -> String {
        let reply = self.post(path, body);
        answer(&reply, 201);
        reply.header("location").unwrap().to_owned()
    }

    #[track_caller]
    pub fn read(&self, path: &str) -> Value {
        answer(&self.get(path), 200)
    }

    /// One field of each record of a list, separated by spaces.
    #[track_caller]
    pub fn column(&self, path: &str, field: &str) -> String {
        column(&self.read(path), field)
    }
}

pub fn start(schema: &str) -> App {
    App::start_in(TestDir::new(), schema, UNLIMITED)
}

/// Ann has the orders 1 and 2, Bob has 3, and Cy has none.
pub fn shop() -> App {
    let app = start(SHOP);
    let admin = Client::admin(&app);
    answer(&admin.post("/rest/coupons", json!([{ "code": "A" }, { "code": "B" }])), 201);
    let customers = json!([
        { "email": "ann@example.com", "name": "Ann", "country": "DE", "tags": ["vip", "old"], "secret": "s",
          "address": { "street": "Main", "city": "Bonn" }, "preferences": { "size": { "width": 7 }, "zip": "5" } },
        { "email": "bob+1@example.com", "name": "Bob", "first": "B, b", "country": "FR", "preferences": { "zip": 5 } },
        { "email": "cy@example.com", "name": "Cy" },
    ]);
    answer(&admin.post("/rest/customers", customers), 201);
    let [ann, bob] = ["ann", "bob+1"].map(|name| json!({ "email": format!("{name}@example.com") }));
    let orders = json!([
        { "customer": ann, "total": "10.50", "status": "PAID", "weight": 1.5, "coupons": [{ "code": "A" }] },
        { "customer": ann, "total": 200, "urgent": true, "lines": [{ "quantity": 3 }] },
        { "customer": bob, "total": "300", "status": "PAID", "slot": 4 },
    ]);
    answer(&admin.post("/rest/orders", orders), 201);
    app
}

pub fn id_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap()
}

pub fn column(page: &Value, field: &str) -> String {
    let text = |node: &Value| node[field].as_str().map_or_else(|| node[field].to_string(), str::to_owned);
    Vec::from_iter(page["nodes"].as_array().unwrap().iter().map(text)).join(" ")
}

/// Asserts a status, and returns the body; null if there is none.
#[track_caller]
pub fn answer(reply: &Reply, status: u16) -> Value {
    assert_eq!(reply.status, status, "{}", reply.text());
    if reply.body.is_empty() { Value::Null } else { reply.json() }
}

/// Asserts a well-formed problem, and returns it.
#[track_caller]
pub fn problem(reply: &Reply, status: u16, code: &str) -> Value {
    let problem = answer(reply, status);
    assert_eq!(reply.header("content-type"), Some("application/problem+json"));
    assert_eq!([&problem["code"], &problem["status"]], [&json!(code), &json!(status)], "{problem}");
    assert_eq!(problem["type"], format!("urn:vivarium:{code}"));
    assert_eq!(problem["requestId"].as_str(), reply.header("x-request-id"));
    assert!(problem["title"].is_string() && problem["retryable"].is_boolean(), "{problem}");
    assert!(!detail(&problem).contains("variable $") && problem.get("inputPath").is_none(), "{problem}");
    problem
}

#[track_caller]
pub fn bad_input(reply: &Reply) -> Value {
    problem(reply, 400, "BAD_USER_INPUT")
}

pub fn detail(problem: &Value) -> &str {
    problem["detail"].as_str().unwrap()
}
