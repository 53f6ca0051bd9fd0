//! An online change that ends with the writes of a transaction.

use crate::auth::fixture::{Host, ask, mutate};
use crate::fixtures::node::run;
use serde_json::json;
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;
use vivarium_schema::database::{ApplyOptions, ProgressReport, resume};
use vivarium_schema::interactive::{HeldWrites, Interactive, Mode, SchemaEdit};
use vivarium_schema::sdl::Compiler;
use vivarium_schema::{Input, Session};
use vivarium_storage::runtime;

const BEFORE: &str = "type Migration @collection { id: ID! n: Int } type Note @collection { id: ID! n: Int }";
const AFTER: &str = "type Migration @collection { id: ID! n: Int } type Note @collection { id: ID! n: Int @index }";

async fn held(host: &Host) -> HeldWrites {
    let deadline = runtime::now() + Duration::from_secs(60);
    let mut open = Interactive::begin(&host.main, &Session::admin(), Mode::ReadWrite, deadline).await.unwrap();
    open.change_schema_with(SchemaEdit { sdl: AFTER, records_max: 0 }, &mut Compiler::default()).await.unwrap();
    assert!(open.postponed().is_some());
    let migrations = open.catalog().collection_named("Migration").unwrap().id;
    open.create(migrations, &[Input::Object(vec![("n".into(), Input::Int(1))])]).await.unwrap();
    open.hold_writes().await.unwrap().unwrap()
}

#[test]
fn a_change_whose_transaction_is_gone_is_rolled_back() {
    run(async {
        let host = Host::open(BEFORE).await;
        mutate(&host.main, "createNote(data: { n: 1 })").await;
        let options = || ApplyOptions { ddl_steps: Some(Vec::new()), ..ApplyOptions::default() };
        let state = async || {
            let count =
                ask(&host.main, "{ migrations { totalCount } }").await["data"]["migrations"]["totalCount"].clone();
            (host.main.schema().await.unwrap().0, count)
        };
        let newest = || host.node().store().unwrap().position().version;
        let mut call = held(&host).await.commit_with(AFTER, options());
        let before = newest();
        poll_fn(|context| if newest() == before { call.as_mut().poll(context).map(drop) } else { Poll::Ready(()) })
            .await;
        drop(call);
        resume(host.node(), host.main.id(), &ProgressReport::default()).await.unwrap();
        assert_eq!(state().await, (BEFORE.to_owned(), json!(0)));
        held(&host).await.commit_with(AFTER, options()).await.unwrap();
        assert_eq!(state().await, (AFTER.to_owned(), json!(1)));
    });
}
