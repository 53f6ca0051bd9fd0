//! Key-value buckets, through `Database::kv` and through GraphQL.

mod access;
mod graphql;
mod operations;

use crate::live::fixture::{Code, Database, Session, Version};
use vivarium_schema::kv::{self, Change, Condition, List, Operation, Outcome, Write};

/// A bucket, as one caller uses it.
#[derive(Clone)]
struct Bucket {
    database: Database,
    session: Session,
    name: String,
    idempotency_key: Option<String>,
}

impl Bucket {
    fn new(database: &Database, session: Session, name: &str) -> Bucket {
        Bucket { database: database.clone(), session, name: name.to_owned(), idempotency_key: None }
    }

    async fn send(&self, operation: Operation) -> Result<kv::Response, Code> {
        let (bucket, idempotency_key) = (self.name.clone(), self.idempotency_key.clone());
        let request = kv::Request { bucket, operation, idempotency_key, timeout: None };
        self.database.kv(&request, &self.session).await.map_err(|abort| abort.into_failure().code)
    }

    async fn write_if(&self, key: &str, change: Change, condition: Condition) -> Result<Version, Code> {
        Ok(self.send(Operation::Write(Write { key: key.to_owned(), change, condition })).await?.version)
    }

    async fn write(&self, key: &str, change: Change) -> Result<Version, Code> {
        self.write_if(key, change, Condition::Always).await
    }

    /// The value; empty if there is none.
    async fn get(&self, key: &str) -> Result<String, Code> {
        let Outcome::Entry(entry) = self.send(Operation::Get { key: key.to_owned() }).await?.outcome else { panic!() };
        Ok(entry.map(|entry| String::from_utf8(entry.value).unwrap()).unwrap_or_default())
    }

    /// The keys of all pages, with `|` between pages.
    async fn pages(&self, prefix: &str, first: usize) -> Result<String, Code> {
        let (mut list, mut pages) = (List { prefix: prefix.to_owned(), after: None, first }, Vec::new());
        loop {
            let Outcome::Page(page) = self.send(Operation::List(list.clone())).await?.outcome else { panic!() };
            let mut keys: Vec<String> = page.entries.into_iter().map(|entry| entry.key).collect();
            pages.push(keys.join(" "));
            if !page.has_more {
                return Ok(pages.join(" | "));
            }
            list.after = keys.pop();
        }
    }
}

fn put(value: &str) -> Change {
    Change::Put { value: value.into(), ttl: None }
}

fn add(by: i64) -> Change {
    Change::Increment { by, ttl: None }
}
