//! The Vivarium server that is imported into, and the comparison of its rows with PostgreSQL's.

use super::source::{PASSWORD, Postgres, psql};
use crate::harness::{Server, TestDir, succeed, vivarium};
use std::process::{Command, Stdio};

/// Queries for every value of the shop, and some reports. A collection stores no PostgreSQL schema name, and no hours
/// beyond a day.
const QUERIES: [&str; 12] = [
    "SELECT * FROM customers ORDER BY id",
    "SELECT sku, title, price, weight, stock, picture, token, extract(epoch FROM delivery)::float8, warranty, atoms FROM products ORDER BY sku",
    "SELECT * FROM categories ORDER BY id",
    "SELECT product_sku, category_id FROM product_categories ORDER BY 1, 2",
    "SELECT * FROM orders ORDER BY id",
    "SELECT order_id, position, product_sku, quantity FROM order_lines ORDER BY 1, 2",
    "SELECT * FROM payments ORDER BY id, day",
    r#"SELECT * FROM "Page Views" ORDER BY 1, 2"#,
    "SELECT c.email, count(*), sum(l.quantity * p.price) FROM customers c JOIN orders o ON o.customer_id = c.id \
     JOIN order_lines l ON l.order_id = o.id JOIN products p ON p.sku = l.product_sku GROUP BY 1 ORDER BY 1",
    "SELECT c.name, count(l.product_sku) FROM categories c LEFT JOIN product_categories l ON l.category_id = c.id GROUP BY 1 ORDER BY 1",
    "SELECT id FROM orders WHERE status = 'in progress' AND placed_at < '2024-05-10' ORDER BY id",
    "SELECT c.id, r.email FROM customers c JOIN customers r ON r.id = c.referrer_id WHERE c.vip ORDER BY 1",
];

pub struct Target {
    pub folder: TestDir,
    pub server: Server,
    sql_url: String,
}

impl Target {
    pub fn start() -> Target {
        let folder = TestDir::new();
        let server = Server::start(&["--data", &folder.text("data"), "--sql-listen", "127.0.0.1:0"]);
        let line = server.await_log("serving SQL");
        let port: String = line.rsplit("127.0.0.1:").next().unwrap().chars().take_while(char::is_ascii_digit).collect();
        Target { folder, server, sql_url: format!("postgres://admin@127.0.0.1:{port}/main") }
    }

    /// `vivarium import`, in the test's folder.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = vivarium();
        command.args(["import", "--url", &self.server.url]).args(arguments);
        command.current_dir(self.folder.path("")).env("PGPASSWORD", PASSWORD).stdin(Stdio::null());
        command
    }

    /// Runs an import that must exit with this code, and returns its messages.
    pub fn import(&self, code: i32, arguments: &[&str]) -> String {
        let output = self.command(arguments).output().unwrap();
        let words = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {words}");
        words
    }

    pub fn sdl(&self) -> String {
        succeed(&["schema", "print", "--url", &self.server.url])
    }

    pub fn apply(&self, sdl: &str) {
        succeed(&["schema", "apply", "--url", &self.server.url, &self.folder.write("schema.graphql", sdl)]);
    }

    pub fn sql(&self, statements: &str) -> String {
        psql(&self.sql_url, statements)
    }

    pub fn assert_has_rows_of(&self, postgres: &Postgres) {
        let all: String = QUERIES.iter().map(|query| format!("\\echo {}\n{query};\n", &query[..24])).collect();
        let (here, there) = (self.sql(&all), postgres.run(&format!("SET search_path = public, audit;\n{all}")));
        here.lines().zip(there.lines()).for_each(|(here, there)| assert_eq!(here, there));
        assert_eq!(here.len(), there.len());
    }
}
