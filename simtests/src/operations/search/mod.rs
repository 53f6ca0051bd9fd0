//! A database of posts that are searched while they are written.
//!
//! Its steps overlap. Each repeats its request until it is acknowledged, so the [`Writes`] are exact once all have ended,
//! and only then are the answers judged.

mod draw;
mod watcher;

use super::request::{code, execute, is_fault, on_database};
use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::search::{Answer, Caller, Condition, LIST, Question, Write, Writes, number, vector_of, violation};
use crate::node::NodeHandle;
use crate::plan::{Operation, Plan, SearchStep};
use crate::rng::Rng;
use draw::{CALLERS, TEAMS};
use madsim::time::{Instant, sleep};
use serde_json::{Value, json};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;
use vivarium_schema::access::Principal;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::sometimes;
use watcher::Watcher;

const NAME: &str = "blog";
const SCHEMA: &str = include_str!("schema.graphql");
/// What the schema lacks until a backfill. Only `per` changes an answer: which words are typos.
const LATE_INDEXES: [&str; 3] = [" @index(kind: TRIGRAM)", " @index(kind: GEO)", r#", per: "team""#];
/// Those of [`LIST`].
const VARIABLES: &str =
    "$search: PostSearch, $where: PostWhere, $orderBy: [PostOrder!], $first: Int!, $isCounted: Boolean!";
/// Enough for the planner to prefer an index.
const FIRST_POSTS: u64 = 20;
/// The questions of each caller in a step that reads.
const QUESTIONS: usize = 3;
/// A misspelling, and the word that the live searches wait for. No drawn text has either.
const AWAITED: [&str; 2] = ["zebar", "zebra"];
/// A live query has the newest result within this time, even if it must move to another node.
const SETTLE_TIME_MAX: Duration = Duration::from_secs(30);

/// The posts of a run. Cheap to clone.
#[derive(Clone)]
pub(super) struct Blog {
    nodes: Nodes,
    has_backfill: bool,
    /// The oracle demands the exact answers of such vectors too.
    is_approximate: bool,
    state: Rc<State>,
}

struct State {
    rng: RefCell<Rng>,
    /// The last number of a post or of an idempotency key.
    serial: Cell<u64>,
    writes: RefCell<Writes>,
    answers: RefCell<Vec<Answer>>,
    watchers: RefCell<Vec<Watcher>>,
}

impl Blog {
    /// The posts of a plan that searches.
    pub fn new(nodes: Nodes, plan: &Plan) -> Option<Blog> {
        plan.operations.iter().find(|scheduled| matches!(scheduled.operation, Operation::Search { .. }))?;
        let backfill = Operation::Search { step: SearchStep::Backfill };
        let state = State {
            rng: RefCell::new(Rng::stream(plan.seed, "posts")),
            serial: Cell::new(0),
            writes: RefCell::default(),
            answers: RefCell::default(),
            watchers: RefCell::default(),
        };
        let has_backfill = plan.operations.iter().any(|scheduled| scheduled.operation == backfill);
        Some(Blog { nodes, has_backfill, is_approximate: plan.seed % 2 == 1, state: Rc::new(state) })
    }

    /// Applies the schema, writes the first posts, and starts the live queries: a search for each caller, and the
    /// nearest vectors.
    pub async fn open(self) -> Result<(), Violation> {
        let late = LATE_INDEXES.iter().filter(|_| self.has_backfill);
        self.apply(late.fold(self.schema(), |sdl, index| sdl.replace(index, ""))).await?;
        let posts = Vec::from_iter((0..FIRST_POSTS).map(|_| self.new_post()));
        self.write(Caller::Admin, Write::Create(posts)).await?;
        for caller in CALLERS {
            let text = format!("{} {}", self.draw(|rng| draw::text(rng, 2)), AWAITED[1]);
            let condition = Condition::Search { text, needs_all_words: false, prefix: false, typos: true, field: None };
            let question = Question { caller, team: Some(TEAMS[0]), condition };
            self.watch(question);
        }
        let condition = Condition::NearestVectors(self.draw(draw::vector));
        self.watch(Question { caller: Caller::User, team: None, condition });
        Ok(())
    }

    /// Takes a step, once there are posts.
    pub async fn take(&self, step: SearchStep) -> Result<(), Violation> {
        while self.newest() == 0 {
            sleep(RETRY_DELAY).await;
        }
        note(&format!("{step:?} among the posts"));
        match step {
            SearchStep::Write => self.change().await,
            SearchStep::Read => self.read(None).await,
            SearchStep::ReadPast => {
                let versions = Vec::from_iter(self.state.writes.borrow().0.keys().copied());
                self.read(Some(self.draw(|rng| *rng.pick(&versions)))).await
            }
            SearchStep::Backfill => {
                let before = self.newest();
                self.apply(self.schema()).await?;
                if self.newest() > before {
                    sometimes("indexes of texts are built beside writes");
                }
                Ok(())
            }
        }
    }

    /// Judges all answers and the indexes. Call it when all steps have ended.
    pub async fn close(&self) -> Result<(), Violation> {
        let watchers = self.state.watchers.take();
        // The violation that kept it from opening is reported already.
        if watchers.is_empty() {
            return Ok(());
        }
        self.read(None).await?;
        self.read_close_vectors().await?;
        self.check(&self.state.answers.take())?;
        self.settle(&watchers).await?;
        // Each of these writes only entries in ranges that the live searches have found empty.
        for title in AWAITED {
            let post = json!({ "no": self.next_serial(), "team": TEAMS[0], "open": true, "title": title });
            self.write(Caller::Admin, Write::Create(vec![post])).await?;
            self.settle(&watchers).await?;
        }
        sometimes("a live search finds a new word");
        self.check(&self.state.answers.take())?;
        watchers.into_iter().try_for_each(|watcher| self.check(&watcher.answers()))?;
        self.read_deleted_vector().await?;
        match self.insist(|database| async move { database.verify().await.ok() }).await.problems.first() {
            Some(problem) => Err(violation("inconsistent", problem.clone())),
            None => Ok(()),
        }
    }

    fn schema(&self) -> String {
        SCHEMA.replace("EUCLIDEAN", &format!("EUCLIDEAN, approximate: {}", self.is_approximate))
    }

    fn watch(&self, question: Question) {
        self.state.watchers.borrow_mut().push(Watcher::start(self.nodes.clone(), question));
    }

    async fn apply(&self, sdl: String) -> Result<(), Violation> {
        let apply = |database: Database| async move {
            match database.apply_schema(&sdl, ApplyOptions::default()).await {
                Err(error @ (Error::Schema(_) | Error::Breaking(_))) => {
                    Some(Err(violation("refused", format!("{error:?}"))))
                }
                applied => applied.ok().map(|_| Ok(())),
            }
        };
        self.insist(apply).await
    }

    async fn change(&self) -> Result<(), Violation> {
        let posts = self.state.writes.borrow().posts_at(u64::MAX);
        let no = self.draw(|rng| number(rng.pick(&posts)));
        match self.draw(|rng| rng.below(8)) {
            0 => self.write(Caller::Admin, Write::Delete(no)).await,
            1 => self.write(Caller::Admin, Write::Create(vec![self.new_post()])).await,
            2 | 3 => {
                let mut post = self.new_post();
                post["open"] = json!(true);
                post.as_object_mut().expect("a post is an object").remove("secret");
                self.write(Caller::User, Write::Create(vec![post])).await
            }
            4 => self.write(Caller::Admin, Write::Update(no, json!({ "open": false }))).await,
            _ => self.write(Caller::Admin, Write::Update(no, self.draw(draw::edit))).await,
        }
    }

    /// Writes, and asks a drawn question in the same transaction.
    async fn write(&self, caller: Caller, mut write: Write) -> Result<(), Violation> {
        let question = self.draw(|rng| draw::question_after(rng, caller, &write));
        let mut variables = question.variables();
        let (declared, field, selected) = match &write {
            Write::Create(posts) => {
                variables["data"] = json!(posts);
                ("$data: [PostCreate!]!", "createPosts(data: $data)", "posts { id }")
            }
            Write::Update(no, data) => {
                (variables["no"], variables["data"]) = (json!(no), data.clone());
                ("$no: Int!, $data: PostUpdate!", "updatePosts(where: { no: { eq: $no } }, data: $data)", "")
            }
            Write::Delete(no) => {
                variables["no"] = json!(no);
                ("$no: Int!", "deletePosts(where: { no: { eq: $no } })", "")
            }
        };
        let query =
            format!("mutation ({VARIABLES}, {declared}) {{ write: {field} {{ {selected} query {{ {LIST} }} }} }}");
        let (mut data, version) = self.ask(caller, query, &variables).await?;
        let answer = Answer { question, version, present_min: None, list: data["write"]["query"]["posts"].take() };
        if let Write::Create(posts) = &mut write {
            for (post, created) in posts.iter_mut().zip(data["write"]["posts"].as_array().into_iter().flatten()) {
                post["id"] = created["id"].clone();
            }
        }
        if matches!(&write, Write::Update(no, _) if answer.has(*no)) {
            sometimes("a mutation finds the post that it has written");
        }
        self.state.answers.borrow_mut().push(answer);
        match self.state.writes.borrow_mut().0.insert(version, write) {
            Some(other) => Err(violation("version", format!("{variables} and {other:?} both commit at {version}"))),
            None => Ok(()),
        }
    }

    /// Asks drawn questions of the present, or of a past version.
    async fn read(&self, past: Option<u64>) -> Result<(), Violation> {
        for caller in CALLERS.repeat(QUESTIONS) {
            self.record_answer(self.draw(|rng| draw::question(rng, caller)), past).await?;
            if past.is_some_and(|past| caller == Caller::User && self.hides_since(past)) {
                sometimes("a user searches a past in which a hidden post was open");
            }
        }
        Ok(())
    }

    /// Asks one question, and keeps its answer for the checker.
    async fn record_answer(&self, question: Question, past: Option<u64>) -> Result<(), Violation> {
        let acknowledged = self.newest();
        let (list, version) = self.list(&question, past).await?;
        if past.is_none() && version < acknowledged {
            return Err(violation("stale", format!("{question:?} reads {version} after a write at {acknowledged}")));
        }
        let (version, present_min) = (past.unwrap_or(version), past.map(|_| acknowledged));
        self.state.answers.borrow_mut().push(Answer { question, version, present_min, list });
        Ok(())
    }

    async fn read_close_vectors(&self) -> Result<(), Violation> {
        let posts = self.state.writes.borrow().posts_at(u64::MAX);
        for known in posts.iter().filter_map(vector_of) {
            for question in self.draw(|rng| draw::close_questions(rng, &known)) {
                let (list, version) = self.list(&question, None).await?;
                self.check(&[Answer { question, version, present_min: None, list }])?;
            }
        }
        Ok(())
    }

    /// Searches the past for the vector of a deleted post, while searches of the present drop it from the caches.
    async fn read_deleted_vector(&self) -> Result<(), Violation> {
        let before = self.newest();
        let posts = self.state.writes.borrow().posts_at(before);
        let Some((no, vector)) = posts.iter().find_map(|post| Some((number(post), vector_of(post)?))) else {
            return Ok(());
        };
        self.write(Caller::Admin, Write::Delete(no)).await?;
        for past in [None, Some(before)].repeat(QUESTIONS) {
            let condition = Condition::NearestVectors(vector.clone());
            self.record_answer(Question { caller: Caller::Admin, team: None, condition }, past).await?;
        }
        self.check(&self.state.answers.take())
    }

    /// The posts that a question finds now or at a past version, and the version of the response.
    async fn list(&self, question: &Question, past: Option<u64>) -> Result<(Value, u64), Violation> {
        let as_of = past.map(|version| format!(r#"@asOf(version: "{version:016}")"#)).unwrap_or_default();
        let query = format!("query ({VARIABLES}) {as_of} {{ {LIST} }}");
        let (mut data, version) = self.ask(question.caller, query, &question.variables()).await?;
        Ok((data["posts"].take(), version))
    }

    /// Whether a post that was open at a version is not open now.
    fn hides_since(&self, version: u64) -> bool {
        let [then, now] = [version, u64::MAX].map(|version| self.state.writes.borrow().posts_at(version));
        let is_hidden = |post: &Value| now.iter().any(|later| later["id"] == post["id"] && later["open"] == false);
        then.iter().any(|post| post["open"] == true && is_hidden(post))
    }

    /// Waits until the last result of each live search is right for the newest posts.
    async fn settle(&self, watchers: &[Watcher]) -> Result<(), Violation> {
        let since = Instant::now();
        for watcher in watchers {
            let check = || match watcher.answers().pop() {
                Some(last) => self.check(&[Answer { version: self.newest(), ..last }]).map_err(|found| found.detail),
                None => Err("it has no result".to_owned()),
            };
            while let Err(detail) = check() {
                if since.elapsed() > SETTLE_TIME_MAX {
                    return Err(violation("live-stale", format!("a live search stays behind: {detail}")));
                }
                sleep(RETRY_DELAY).await;
            }
        }
        Ok(())
    }

    fn check(&self, answers: &[Answer]) -> Result<(), Violation> {
        answers.iter().try_for_each(|answer| self.state.writes.borrow().check(answer, self.has_backfill))
    }

    /// The data of the first response that is not the error of a fault, and its version.
    async fn ask(&self, caller: Caller, query: String, variables: &Value) -> Result<(Value, u64), Violation> {
        let idempotency_key = query.starts_with("mutation").then(|| format!("k{}", self.next_serial()));
        let request = Request {
            query: query.clone(),
            variables: Some(variables.to_string()),
            idempotency_key,
            ..Request::default()
        };
        let ask = move |database: Database| async move { Some(execute(&database, request, &session(caller)).await) };
        let attempt = async |handle: NodeHandle| {
            on_database(&handle, NAME, ask.clone()).await.filter(|(answer, _)| !is_fault(code(answer), &handle))
        };
        let (mut answer, version) = self.nodes.insist(attempt).await;
        crate::trace::event("operator", &format!("the posts answer at {version}"), answer.to_string().as_bytes());
        if !answer["errors"].is_null() {
            return Err(violation("refused", format!("{query} with {variables} answers {caller:?} {answer}")));
        }
        Ok((answer["data"].take(), version))
    }

    async fn insist<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
        &self,
        work: impl FnOnce(Database) -> F + Clone + Send + 'static,
    ) -> T {
        self.nodes.insist(async |handle: NodeHandle| on_database(&handle, NAME, work.clone()).await).await
    }

    fn new_post(&self) -> Value {
        self.draw(|rng| draw::post(rng, self.next_serial()))
    }

    fn newest(&self) -> u64 {
        self.state.writes.borrow().newest()
    }

    fn next_serial(&self) -> u64 {
        self.state.serial.set(self.state.serial.get() + 1);
        self.state.serial.get()
    }

    fn draw<T>(&self, draw: impl FnOnce(&mut Rng) -> T) -> T {
        draw(&mut self.state.rng.borrow_mut())
    }
}

fn session(caller: Caller) -> Session {
    match caller {
        Caller::Admin => Session::admin(),
        Caller::User => Session::assume(Principal {
            roles: ["user".to_owned()].into(),
            name: "ann".to_owned(),
            ..Principal::default()
        }),
    }
}
