//! Which schemas a database passes through, what its callers see of them, and what the plan says.

use super::*;
use vivarium_schema::database::Pause;

/// Fails at the last booking, so that the database stays at the intermediate schema.
const STUCK: &str = r#"export const Booking = ({ key }) => { if (key === 1) throw new Error("stuck"); };"#;

#[test]
fn one_plan_has_the_whole_way_and_asks_only_for_what_clients_notice() {
    run(async {
        let host = app(0, 2).await;
        let plan = Commit::at(2).apply(&host.main, ApplyOptions { dry_run: true, ..ApplyOptions::default() }).await;
        let lines = Vec::from_iter(plan.unwrap().changes.iter().map(|change| format!("{:?} {change}", change.safety)));
        for line in [
            "Safe Schedule: Adds the collection.",
            "Migrate 0001-schedules: Runs on 2 User and 3 Availability records. The app keeps running.",
            "Migrate 0002-cents: Runs on 2 Booking records. The app keeps running.",
            "Breaking Availability.schedule: Adds a required field. Clients that create Availability records must supply it.",
        ] {
            assert_has(&lines.join("\n"), line);
        }

        // The unique key of Schedule and the field cents exist only for the migrations.
        let needed =
            ["Availability.schedule", "Availability.user", "Booking.duration", "Booking.price", "User.timeZone"];
        assert_eq!(coordinates(&Commit::at(2).unaccepted(&host.main).await), needed);
        Commit::at(2).accepting(&host.main, &needed).await.unwrap();
        assert_eq!(listed(&host.main, "bookings", "price").await, "2000 2100");
    });
}

#[test]
fn an_online_run_shows_users_nothing_of_its_waypoint() {
    run(async {
        let host = app(2, 2).await;
        let main = &host.main;
        let api = async || main.api_for(&role("user")).await.unwrap().0;
        let before = api().await;

        // It opens Log, as a snapshot from before that rule was revoked would.
        let waypoint = Shape {
            user: r#"schedules: [Schedule!]! @relation(inverse: "user") note: Note mood: Mood secret: String @unique"#,
            schedule: r#"user: User! @relation(inverse: "schedules") timeZone: String!"#,
            ..LABELED
        };
        let waypoint = waypoint.text().replace("type Log @collection", &format!("type Log @collection {RULES}"));
        let waypoint = waypoint.replace("duration: Int!", "duration: Int! @index")
            + &format!("type Note {{ text: String }} enum Mood {{ GOOD }} type Room @collection {RULES} {{ id: ID! }}");
        let code = r#"export const Booking = async ({ id, key }, tx) => {
          if (key === 1) throw new Error("stuck");
          await tx.admin(`mutation ($id: ID!) { updateBooking(by: { id: $id }, data: { label: "new" }) { __typename } }`, { id });
        };"#;
        let mut commit = Commit::at(3);
        commit.migrations[2] = migration(NAMES[2], &waypoint, code);
        assert_has(&commit.rejection(main).await, "The app keeps its previous schema");

        assert!(api().await == before, "the API of users has changed");
        assert_has(&main.api().await.unwrap().0, "secret");
        assert_eq!(values(&ask(main, "{ booking(by: { key: 0 }) { label } }").await), "new");
        let early = as_user(main, "updateBooking(by: { key: 1 }, data: { kind: LONG })").await;
        assert_eq!(early["errors"][0]["extensions"]["code"], "GRAPHQL_VALIDATION_FAILED");
        user_writes(main, r#"createSchedule(data: { timeZone: "CET", user: { connect: { name: "ann" } } })"#).await;
        user_writes(main, r#"createSchedule(data: { timeZone: "EET", user: { create: { name: "cy" } } })"#).await;
        let query = r#"{ user(by: { name: "cy" }) { schedules { nodes { timeZone } } } }"#;
        assert_eq!(values(&ask(main, query).await), "EET");
    });
}

#[test]
fn an_offline_run_needs_consent_and_serves_only_admins() {
    run(async {
        let host = app(1, 2).await;
        let main = &host.main;
        let commit = Commit::at(3).with_code(STUCK);
        let open = commit.unaccepted(main).await;
        assert_eq!(coordinates(&open), ["0003-labels", "Booking.duration", "Booking.price"]);
        assert_has(
            &open[0],
            "Takes the database offline until all migrations have run, because it renames or converts",
        );

        assert_has(&commit.rejection(main).await, "The database stays offline");
        let response = ask_as(main, &role("user"), "{ bookings { totalCount } }").await;
        assert_eq!(response["errors"][0]["extensions"]["code"], "UNAVAILABLE");
        assert_eq!(main.job_status().await.unwrap().pause, Some(Pause::ByAdmin));
        assert_eq!(listed(main, "bookings", "price").await, "2000 2100");

        // The migration before it has lost its fields, and does not run again.
        Commit::at(3).accepting(main, &[]).await.unwrap();
        assert_eq!(listed(main, "bookings", "label").await, "30 for 2000 60 for 2100");
        assert_eq!(main.job_status().await.unwrap().pause, None);
        user_writes(main, r#"createTag(data: { name: "back" })"#).await;
    });
}

#[test]
#[ignore = "make long"]
fn long_an_offline_run_leaves_a_paused_queue_paused() {
    run(async {
        let host = app(1, 2).await;
        host.main.pause_jobs(&vivarium_schema::Session::admin()).await.unwrap();
        Commit::at(3).force(&host.main).await.unwrap();
        assert_eq!(host.main.job_status().await.unwrap().pause, Some(Pause::ByAdmin));
    });
}

#[test]
fn a_waypoint_from_before_a_merge_destroys_nothing() {
    run(async {
        // Another branch has renamed length, and has been deployed.
        let host = app(0, 2).await;
        let renamed =
            |shape| Shape { booking: r#"duration: Int! @rename(from: "length") price: Int!"#, ..shape }.text();
        Commit::of(&renamed(FIRST), Vec::new()).force(&host.main).await.unwrap();
        let merged = Commit::of(&renamed(SCHEDULED), Commit::at(1).migrations);
        let reason = merged.rejection(&host.main).await;
        assert_has(&reason, "still has Booking.length, which this database has renamed to Booking.duration");
        assert_eq!(listed(&host.main, "bookings", "duration").await, "30 60");

        // Another branch has added a field. Online it stays, and offline the waypoint would remove it.
        let noted = |shape: Shape| shape.text().replace("kind: Kind", "kind: Kind note: String");
        let host = app(0, 2).await;
        Commit::of(&noted(FIRST), Vec::new()).force(&host.main).await.unwrap();
        mutate(&host.main, r#"updateBooking(by: { key: 0 }, data: { note: "kept" })"#).await;
        let reason = Commit::of(&noted(LABELED), Commit::at(3).migrations).rejection(&host.main).await;
        assert_has(&reason, "Copy these declarations into its schema.graphql:\n  Booking.note String");
        Commit::of(&noted(SCHEDULED), Commit::at(1).migrations).force(&host.main).await.unwrap();
        assert_eq!(ask(&host.main, "{ booking(by: { key: 0 }) { note } }").await["data"]["booking"]["note"], "kept");
    });
}

#[test]
fn the_earlier_commit_abandons_a_run_only_with_consent_to_its_losses() {
    run(async {
        let host = app(2, 2).await;
        let api = host.main.api().await.unwrap().0;
        Commit::at(3).with_code(STUCK).rejection(&host.main).await;

        assert_eq!(coordinates(&Commit::at(2).unaccepted(&host.main).await), ["Booking.label", "Kind.LONG"]);
        Commit::at(2).force(&host.main).await.unwrap();
        assert_eq!(host.main.api().await.unwrap().0, api);
        assert_eq!(host.main.catalog().await.unwrap().migrations.run, None);
    });
}
