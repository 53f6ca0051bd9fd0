//! A database whose logic is in functions: checkouts, a trigger, jobs, a schedule, an outbox, a hook and an action.
//!
//! Its steps overlap. Each repeats its request until it is acknowledged, so the [`Books`] are exact once all have ended.

mod closing;
mod copy;
mod reminders;
mod tips;
mod watcher;

use super::backups::Backups;
use super::request::{code, execute, is_fault, on_database};
use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::canary::{self, CANARY};
use crate::check::reminders::Change;
use crate::check::shop::{Books, Order, SKUS, STOCK, TEXTS, ensure, violation};
use crate::destinations;
use crate::node::{NodeHandle, relabel_lines};
use crate::plan::{Operation, Plan, ShopStep};
use hmac::{Hmac, KeyInit, Mac};
use madsim::time::sleep;
use serde_json::{Value, json};
use sha2::Sha256;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use vivarium_schema::auth::{Digest, Jwt};
use vivarium_schema::database::{ApplyOptions, Endpoints, Error, HookRequest, ModuleSource};
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::sometimes;
use watcher::Watcher;

const NAME: &str = "shop";
const SCHEMA: &str = include_str!("schema.graphql");
const MODULE: &str = include_str!("shop.js");
const CUSTOMERS: [&str; 2] = ["ann", "bob"];
const SECRET: &[u8] = b"the provider's secret";
/// In the year 2096, in microseconds.
const JWT_EXPIRY: u64 = 4_000_000_000_000_000;

/// The shop of a run. Cheap to clone.
#[derive(Clone)]
pub(super) struct Shop {
    nodes: Nodes,
    backups: Backups,
    /// The addresses of orders are canaries in an encrypted field, which jobs and requests carry too.
    is_encrypted: bool,
    has_right_clocks: bool,
    has_reminders: bool,
    state: Rc<State>,
}

#[derive(Default)]
struct State {
    /// The version at which it was stocked.
    opened: Cell<Option<u64>>,
    /// The idempotency keys so far.
    keys: Cell<u64>,
    books: RefCell<Books>,
    /// The orders that a step has begun to cancel.
    cancelling: RefCell<BTreeSet<String>>,
    reminders: RefCell<Vec<Change>>,
    watcher: Watcher,
}

impl Shop {
    /// The shop of a plan that has one. Call it before any node starts.
    pub fn new(nodes: Nodes, backups: Backups, plan: &Plan) -> Option<Shop> {
        plan.operations.iter().find(|scheduled| matches!(scheduled.operation, Operation::Shop { .. }))?;
        destinations::begin(plan.seed, NAME, Endpoints::new(["payments", "mail", TEXTS], [("payments", SECRET)]));
        let (is_encrypted, has_right_clocks) = (plan.knobs.encrypted > 0, !plan.has_clock_jumps());
        let mut operations = plan.operations.iter().map(|scheduled| &scheduled.operation);
        let has_reminders =
            operations.any(|it| matches!(it, Operation::Shop { step: ShopStep::Remind | ShopStep::Forget }));
        Some(Shop { nodes, backups, is_encrypted, has_right_clocks, has_reminders, state: Rc::default() })
    }

    /// Applies the schema, stocks the products, and lets the customers watch their orders.
    pub async fn open(self) -> Result<(), Violation> {
        let (mut sdl, mut text) = (SCHEMA.to_owned(), MODULE.to_owned());
        if self.has_reminders {
            sdl += reminders::SCHEMA;
            text += reminders::MODULE;
        }
        if self.is_encrypted {
            canary::arm();
            sdl = sdl.replace("address: String!\n", "address: String! @encrypted\n");
        }
        let apply = |database: Database| async move {
            let functions = Some(ModuleSource { name: "shop.js".to_owned(), text });
            match database.apply_schema(&sdl, ApplyOptions { functions, ..ApplyOptions::default() }).await {
                Err(Error::Schema(errors)) => Some(Err(violation("refused", format!("{errors:?}")))),
                applied => applied.ok().map(|_| Ok(())),
            }
        };
        self.insist(apply).await?;
        let products =
            SKUS.iter().zip(3..).map(|(sku, price)| format!(r#"{{ sku: "{sku}", price: {price}, stock: {STOCK} }}"#));
        let users = CUSTOMERS.map(|name| format!(r#"{name}: createUser(data: {{ name: "{name}" }}) {{ __typename }}"#));
        let fill = format!(
            r#"mutation {{ {} createProducts(data: [{} {{ sku: "gift", price: 0, stock: 0 }}]) {{ __typename }} }}"#,
            users.join(" "),
            products.collect::<String>()
        );
        self.state.opened.set(Some(self.data(Session::admin(), fill).await?.1));
        self.state.watcher.start(self.nodes.clone());
        Ok(())
    }

    /// Takes a step, once the shop is open.
    pub async fn take(&self, step: ShopStep) -> Result<(), Violation> {
        while self.state.opened.get().is_none() {
            sleep(RETRY_DELAY).await;
        }
        note(&format!("{step:?} in the shop"));
        match step {
            ShopStep::Checkout => self.check_out(self.pick(&CUSTOMERS)).await.map(drop),
            ShopStep::Regret => self.regret().await,
            ShopStep::Amend => self.amend().await,
            ShopStep::Relabel => self.relabel().await,
            ShopStep::Cancel => self.cancel().await,
            ShopStep::Pay => self.pay().await,
            ShopStep::Forge => self.forge().await,
            ShopStep::Pry => self.pry().await,
            ShopStep::Remind => self.remind().await,
            ShopStep::Forget => self.forget().await,
            ShopStep::Restore => self.restore().await,
            ShopStep::Tip => self.tip().await,
        }
    }

    async fn check_out(&self, customer: &'static str) -> Result<(String, Order), Violation> {
        let (key, mutation) = self.checkout("false");
        let (data, created) = self.data(session(customer), mutation).await?;
        let token = data["checkout"]["token"].as_str().ok_or_else(|| violation("answer", data.to_string()))?.to_owned();
        let order = Order { customer, token, created, cancelled: None };
        self.state.books.borrow_mut().orders.insert(key.clone(), order.clone());
        Ok((key, order))
    }

    /// The key of a new order, and its mutation.
    fn checkout(&self, regrets: &str) -> (String, String) {
        let item = |sku| format!(r#"{{ sku: "{sku}", quantity: {} }}"#, self.pick(&[1, 2, 3]));
        let items: String = self.pick(&[&SKUS[..1], &SKUS[1..], &SKUS[..]]).iter().map(item).collect();
        let (key, address) = (self.new_key(), if self.is_encrypted { CANARY } else { "home" });
        let arguments = format!(r#"key: "{key}", address: "{address}", items: [{items}], regrets: {regrets}"#);
        (key, format!("mutation {{ checkout({arguments}) {{ token luck }} }}"))
    }

    /// A checkout that fails at its end, after it has asked for a job and a request.
    async fn regret(&self) -> Result<(), Violation> {
        let (answer, _) = self.ask(session(self.pick(&CUSTOMERS)), self.checkout("true").1).await;
        let is_rejected = code(&answer) == "REJECTED" && answer["errors"][0]["extensions"]["reason"] == "REGRETTED";
        ensure(is_rejected, "answer", || format!("a checkout that fails answers {answer}"))
    }

    async fn amend(&self) -> Result<(), Violation> {
        let (key, order) = self.some_order().await?;
        let mutation = format!(r#"mutation {{ amend(key: "{key}", label: "{}") }}"#, self.new_key());
        self.data(session(order.customer), mutation).await.map(drop)
    }

    /// Changes lines without a function: in an interactive transaction, and in a plain mutation.
    async fn relabel(&self) -> Result<(), Violation> {
        self.some_order().await?;
        self.insist(|database| async move { relabel_lines(&database).await.ok() }).await;
        let (sku, label) = (self.pick(&SKUS), self.new_key());
        let arguments = format!(r#"where: {{ sku: {{ eq: "{sku}" }} }}, data: {{ label: "{label}" }}"#);
        self.data(Session::admin(), format!("mutation {{ updateLines({arguments}) {{ affectedCount }} }}"))
            .await
            .map(drop)
    }

    async fn cancel(&self) -> Result<(), Violation> {
        let (key, order) = self.some_order().await?;
        if self.state.cancelling.borrow_mut().insert(key.clone()) {
            let (_, version) =
                self.data(session(order.customer), format!(r#"mutation {{ cancel(key: "{key}") }}"#)).await?;
            self.state.books.borrow_mut().orders.insert(key, Order { cancelled: Some(version), ..order });
        }
        Ok(())
    }

    /// The provider reports a payment twice at once.
    async fn pay(&self) -> Result<(), Violation> {
        let (_, Order { token, .. }) = self.some_order().await?;
        let answers = tokio::join!(self.report(&token, Some(SECRET)), self.report(&token, Some(SECRET)));
        let is_right = match (answers.0.as_deref(), answers.1.as_deref()) {
            (Ok(one), Ok(other)) => [one, other].contains(&r#""repeated""#),
            _ => false,
        };
        sometimes("a hook is called twice at once");
        self.state.books.borrow_mut().paid.insert(token);
        ensure(is_right, "hook", || format!("a signed report and its repeat are answered {answers:?}"))
    }

    async fn forge(&self) -> Result<(), Violation> {
        let answer = self.report("forged", self.pick(&[None, Some(&b"a guess"[..])])).await;
        let is_refused = answer.as_ref().is_err_and(|code| code == "UNAUTHENTICATED");
        ensure(is_refused, "forged", || format!("a forged report is answered {answer:?}"))
    }

    /// Asks functions for what only another customer, or only an admin, may see.
    async fn pry(&self) -> Result<(), Violation> {
        let (key, order) = self.some_order().await?;
        let other = CUSTOMERS[usize::from(order.customer == CUSTOMERS[0])];
        for (kind, field) in [("query", "anyOrder"), ("mutation", "claimOrder")] {
            let query = format!(r#"{kind} {{ {field}(key: "{key}") {{ token }} }}"#);
            let (answer, _) = self.ask(session(other), query).await;
            ensure(answer["data"][field].is_null(), "disclosed", || format!("{other} reads {answer}"))?;
        }
        let (answer, _) = self.ask(session(other), "mutation { pry }".to_owned()).await;
        // The cause names the field, which customers can read, but not its value.
        let is_mute = code(&answer) == "FUNCTION_FAILED" && !answer.to_string().contains("mug");
        ensure(is_mute, "disclosed", || format!("an error of tx.admin reaches {other} as {answer}"))
    }

    /// The answer of the hook to a payment, or the code of its refusal.
    async fn report(&self, token: &str, secret: Option<&[u8]>) -> Result<String, String> {
        let body = json!({ "token": token }).to_string();
        let headers = Vec::from_iter(secret.map(|secret| ("signature".to_owned(), sign(secret, &body))));
        let call = |database: Database| async move {
            let request = HookRequest { name: "payments".to_owned(), headers, body, ..HookRequest::default() };
            let answer = database.call_hook(request).await.map(|response| response.body);
            Some(answer.map_err(|error| json!(error.code).as_str().unwrap_or_default().to_owned()))
        };
        let attempt = async |handle: NodeHandle| {
            on_database(&handle, NAME, call.clone())
                .await
                .filter(|it| !it.as_ref().is_err_and(|code| is_fault(code, &handle)))
        };
        self.nodes.insist(attempt).await
    }

    /// A drawn order, which may be cancelled; a new one if there is none.
    async fn some_order(&self) -> Result<(String, Order), Violation> {
        let orders = Vec::from_iter(self.state.books.borrow().orders.clone());
        if orders.is_empty() { self.check_out(self.pick(&CUSTOMERS)).await } else { Ok(self.pick(&orders)) }
    }

    async fn data(&self, session: Session, query: String) -> Result<(Value, u64), Violation> {
        let (mut answer, version) = self.ask(session, query.clone()).await;
        ensure(answer["errors"].is_null(), "refused", || format!("{query} answers {answer}"))?;
        Ok((answer["data"].take(), version))
    }

    /// The first response that is not the error of a fault, and its version.
    async fn ask(&self, session: Session, query: String) -> (Value, u64) {
        let idempotency_key = query.starts_with("mutation").then(|| self.new_key());
        let request = Request { query, idempotency_key, ..Request::default() };
        let ask = |database: Database| async move { Some(execute(&database, request, &session).await) };
        let attempt = async |handle: NodeHandle| {
            on_database(&handle, NAME, ask.clone()).await.filter(|(answer, _)| !is_fault(code(answer), &handle))
        };
        let (answer, version) = self.nodes.insist(attempt).await;
        crate::trace::event("operator", &format!("the shop answers at {version}"), answer.to_string().as_bytes());
        (answer, version)
    }

    async fn insist<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
        &self,
        work: impl FnOnce(Database) -> F + Clone + Send + 'static,
    ) -> T {
        self.nodes.insist(async |handle: NodeHandle| on_database(&handle, NAME, work.clone()).await).await
    }

    fn new_key(&self) -> String {
        format!("k{}", self.state.keys.replace(self.state.keys.get() + 1))
    }

    fn pick<T: Clone>(&self, choices: &[T]) -> T {
        self.nodes.rng.borrow_mut().pick(choices).clone()
    }
}

/// A customer's own session: one that an admin assumes would get diagnostics.
fn session(customer: &str) -> Session {
    Session::jwt(Arc::new(Jwt {
        digest: Digest::of(customer.as_bytes()),
        subject: customer.to_owned(),
        roles: BTreeSet::new(),
        claims: Arc::default(),
        issued_at: None,
        expires_at: JWT_EXPIRY,
    }))
}

fn sign(secret: &[u8], body: &str) -> String {
    let mac = Hmac::<Sha256>::new_from_slice(secret).expect("a key may have any length");
    vivarium_storage::hex(&mac.chain_update(body).finalize().into_bytes())
}
