//! Functions that fail, and what a migration must not do.

use super::*;

#[test]
fn a_failure_names_its_record_and_line_and_the_run_continues_after_a_fix() {
    run(async {
        let host = app(1, 12).await;
        let main = &host.main;
        mutate(main, "updateBooking(by: { key: 9 }, data: { price: 13 })").await;
        let id = values(&ask(main, "{ booking(by: { key: 9 }) { id } }").await);

        let reason = Commit::at(2).rejection(main).await;
        for part in [&format!("The migration 0002-cents failed at Booking {id}."), "an unlucky price", "migrate.js:2:"]
        {
            assert_has(&reason, part);
        }
        assert_eq!(ask(main, "{ booking(by: { key: 0 }) { cents } }").await["data"]["booking"]["cents"], 2000);

        // The function is off, so it neither rejects nor follows these writes.
        user_writes(main, "createBooking(data: { key: 12, length: 5, price: 13 })").await;
        user_writes(main, "updateBooking(by: { key: 0 }, data: { price: 1 })").await;
        Commit::at(2).with_code(&CENTS.replace("=== 13", "< 0")).force(main).await.unwrap();
        let prices = "100 2100 2200 2300 2400 2500 2600 2700 2800 1300 3000 3100 1300";
        assert_eq!(listed(main, "bookings", "price").await, prices);
    });
}

#[test]
fn a_function_that_is_not_repeatable_or_has_a_side_effect_commits_nothing() {
    run(async {
        let host = app(1, 2).await;
        let update = "await tx.admin(`mutation ($id: ID!, $price: Int) { updateBooking(by: { id: $id }, data: { price: $price }) \
                      { __typename } }`, { id, price: price * 100 });";
        for (body, expected) in [
            (update, "it is not repeatable"),
            ("await tx.admin(`mutation { createLog(data: {}) { __typename } }`);", "it is not repeatable"),
            ("tx.later('noted');", "a migration has no tx.later"),
            ("tx.send('out');", "a migration has no tx.send"),
            ("tx.env.KEY;", "a migration has no tx.env"),
            ("tx.fail('NO', 'Not this one.');", "Not this one."),
            ("await tx.admin(`{ bookings { nodes { typo } } }`);", "has an invalid operation.\nmigrate.js:1:"),
            ("}; export const Bookings = () => {", "exports Bookings, but its schema has no such collection"),
        ] {
            let code = format!("export const Booking = async ({{ id, price }}, tx) => {{ {body} }};");
            assert_has(&Commit::at(2).with_code(&code).rejection(&host.main).await, expected);
        }
        assert_eq!(listed(&host.main, "bookings", "price").await, "20 21");
        assert_eq!(values(&ask(&host.main, "{ logs { totalCount } }").await), "3");
    });
}

#[test]
fn records_that_do_not_fit_the_head_switch_the_functions_off() {
    run(async {
        let host = app(1, 2).await;
        let reason = Commit::at(2).with_code("export const Booking = () => {};").rejection(&host.main).await;
        assert_has(&reason, "The data does not fit the schema");
        assert_eq!(host.main.catalog().await.unwrap().migrations.active(), []);
        assert_eq!(listed(&host.main, "bookings", "price").await, "20 21");
    });
}
