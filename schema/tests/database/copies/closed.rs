//! A copy opens no data that its source has closed.

use super::*;
use crate::fixtures::server::{json, request};
use vivarium_consensus::Consistency;
use vivarium_schema::Code;
use vivarium_schema::auth::{Origin, Scope, ViewAs};
use vivarium_schema::control::{Accounts, Users};

const OPEN: &str = r#"
    type User @collection @history @account(login: "email")
      @access(to: [CREATE, READ], where: { id: { eq: "$user.id" } }) { id: ID! email: Email! @unique }
    type Patient @collection @history @access(to: [READ], role: "public", where: { isListed: { eq: true } }) {
      id: ID! isListed: Boolean! ssn: String
    }"#;
const SSN: &str = "078-05-1120";

/// A patient whom every caller can read.
async fn clinic() -> Host {
    let host = Host::without_tasks().await;
    apply(&host.main, OPEN).await;
    mutate(&host.main, &format!(r#"createPatient(data: {{ isListed: true, ssn: "{SSN}" }})"#)).await;
    host
}

async fn reads(database: &Database, session: &Session) -> bool {
    let query = request("{ patients { nodes { ssn } } }", Value::Null);
    json(&database.execute(query.into(), session).await).to_string().contains(SSN)
}

fn visitor() -> Session {
    Session::anonymous(Origin::Remote)
}

#[tokio::test]
async fn a_copy_with_data_is_closed_until_it_is_opened() {
    let host = clinic().await;
    let then = newest(&host.main);
    assert!(reads(&host.main, &visitor()).await);
    assert!(!reads(&copy(&host, "twin", of("main")).await, &visitor()).await);
    let empty = copy(&host, "empty", CopyOptions { is_schema_only: true, ..of("main") }).await;
    empty.identify(&visitor(), Consistency::Strong).await.unwrap();

    mutate(&host.main, "updatePatients(where: { isListed: { eq: true } }, data: { isListed: false })").await;
    assert!(!reads(&copy(&host, "same-rules", of_main_at(then)).await, &visitor()).await);

    apply(&host.main, &OPEN.replace(r#""public""#, r#""staff""#).replace("ssn: String", "ssn: String @encrypted"))
        .await;
    let begun = start(&host.databases, "before", of_main_at(then)).await.unwrap();
    assert_eq!(code(host.databases.open_copy(&Session::admin(), "before").await), Code::PreconditionFailed);
    let before = finish(&host.databases, "before").await;
    assert!(!reads(&before, &visitor()).await && reads(&before, &Session::admin()).await);
    assert_eq!(begun.origin.unwrap().unencrypted_fields, ["Patient.ssn"]);
    assert!(!reads(&copy(&host, "second", of("before")).await, &visitor()).await);

    host.databases.open_copy(&Session::admin(), "before").await.unwrap();
    assert!(reads(&before, &visitor()).await);
}

#[tokio::test]
async fn a_closed_copy_serves_admins_and_its_own_keys() {
    let host = clinic().await;
    host.sign_up(ANN).await;
    let twin = copy(&host, "twin", of("main")).await;
    assert!(reads(&twin, &Session::anonymous(Origin::Local)).await);
    let root = host.close().await;
    let as_visitor = root.clone().view_as(ViewAs::Roles(["public".to_owned()].into()));
    let own = key(&twin, Scope::Database, "reports", "reports").await;
    for session in [&root, &as_visitor, &own] {
        assert!(reads(&twin, session).await, "{session:?}");
    }
    let backup = key(&host.main, Scope::Cluster, "backup", "@backup").await;
    twin.identify(&backup, Consistency::Strong).await.unwrap();

    let password = Accounts::of(&twin).password_of_login(ANN).await.unwrap().unwrap();
    let ann = bearer(&Accounts::of(&twin).sign_in(&password).await.unwrap().token);
    let of_cluster = key(&host.main, Scope::Cluster, "reports", "reports").await;
    let others = [visitor(), Session::anonymous(Origin::Local), ann, of_cluster];
    for session in &others {
        assert!(!reads(&twin, session).await, "{session:?}");
        assert_eq!(code(twin.identify(session, Consistency::Strong).await), Code::Forbidden);
    }
    assert_eq!(code(host.databases.open_copy(&own, "twin").await), Code::Unauthenticated);
    host.databases.open_copy(&root, "twin").await.unwrap();
    for session in &others {
        assert!(reads(&twin, session).await, "{session:?}");
    }
}

#[tokio::test]
async fn a_page_of_another_origin_is_no_admin_of_a_copy_without_rules() {
    let host = Host::without_tasks().await;
    apply(&host.main, "type Patient @collection @history { id: ID! isListed: Boolean! ssn: String }").await;
    mutate(&host.main, &format!(r#"createPatient(data: {{ isListed: false, ssn: "{SSN}" }})"#)).await;
    let page = Session::anonymous(Origin::ForeignPage);
    assert!(reads(&host.main, &page).await);
    assert!(!reads(&copy(&host, "twin", of("main")).await, &page).await);
}

#[tokio::test]
async fn the_copies_that_have_a_user_unblocked_are_named() {
    let host = clinic().await;
    let admin = Session::admin();
    copy(&host, "earlier", of("main")).await;
    host.sign_up(ANN).await;
    let twin = copy(&host, "twin", of("main")).await;
    copy(&host, "second", of("twin")).await;
    let names = async || {
        let copies = host.databases.copies_with_user(&admin, &host.main, ANN).await.unwrap();
        Vec::from_iter(copies.into_iter().map(|info| info.name))
    };
    Users::of(&host.main).block(&admin, ANN).await.unwrap();
    assert_eq!(names().await, ["twin", "second"]);
    Users::of(&twin).block(&admin, ANN).await.unwrap();
    assert_eq!(names().await, ["second"]);
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "copies::closed::";
        copy_stays_open: "a_copy_with_data_is_closed_until_it_is_opened",
        closed_copy_serves_every_caller: "a_closed_copy_serves_admins_and_its_own_keys",
    }
}
