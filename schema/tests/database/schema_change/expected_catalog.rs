//! A node does not decode the catalog that one of its own transactions has committed.

use crate::auth::fixture::Host;
use crate::fixtures::node::run;
use std::sync::Arc;
use std::time::Duration;
use vivarium_schema::Session;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::interactive::{Interactive, Mode, SchemaEdit};
use vivarium_schema::sdl::Compiler;
use vivarium_storage::runtime;

fn notes(fields: &str) -> String {
    format!("type Note @collection {{ id: ID! {fields} }}")
}

#[test]
fn a_node_serves_its_own_catalog_only_while_that_is_the_stored_one() {
    run(async {
        let host = Host::open(&notes("a: Int")).await;
        let deadline = runtime::now() + Duration::from_secs(60);
        let mut compiler = Compiler::default();
        let mut open = Interactive::begin(&host.main, &Session::admin(), Mode::ReadWrite, deadline).await.unwrap();
        let own = notes("a: Int b: Int");
        open.change_schema_with(SchemaEdit { sdl: &own, records_max: 10 }, &mut compiler).await.unwrap();
        let (edited, uncommitted_bytes) = (open.whole_catalog().clone(), compiler.memory_bytes());
        open.commit(None, deadline).await.unwrap();
        assert!(Arc::ptr_eq(&host.main.catalog().await.unwrap(), &edited));
        assert!(compiler.memory_bytes() > uncommitted_bytes + serde_json::to_vec(&*edited).unwrap().len());
        let other = notes("a: Int b: Int c: Int");
        host.main.apply_schema(&other, ApplyOptions::default()).await.unwrap();
        assert_eq!(host.main.catalog().await.unwrap().sdl, other);
    });
}
