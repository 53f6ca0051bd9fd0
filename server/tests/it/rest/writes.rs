//! Creates, patches, replacements and deletes, with their conditions and errors.

use super::client::*;
use serde_json::{Value, json};

fn path_of(admin: &Client<'_>, plural: &str, filter: &str) -> String {
    format!("/rest/{plural}/{}", admin.column(&format!("/rest/{plural}?{filter}"), "id"))
}

#[test]
fn a_patch_merges_and_a_put_replaces() {
    let app = shop();
    let admin = Client::admin(&app);
    let ann = path_of(&admin, "customers", "name=Ann");
    let mut expected = admin.read(&ann);
    assert_eq!(answer(&admin.patch(&ann, json!({})), 200), expected);
    let patch = json!({ "country": null, "tags": ["a"], "address": { "city": "Köln" }, "preferences": { "zip": null, "size": { "height": 2 } } });
    let patched = answer(&admin.with("content-type", "application/merge-patch+json").patch(&ann, patch), 200);
    (expected["country"], expected["tags"], expected["address"]["city"]) = (Value::Null, json!(["a"]), json!("Köln"));
    expected["preferences"] = json!({ "size": { "width": 7, "height": 2 } });
    assert_eq!(patched, expected);

    let mut whole = admin.read(&format!("{ann}?fields=*,_meta"));
    whole["first"] = json!("A");
    expected["first"] = json!("A");
    assert_eq!(answer(&admin.put(&ann, whole), 200), expected);

    let replaced = answer(&admin.put(&ann, json!({ "email": "a@example.com", "name": "A" })), 200);
    let reset = json!({
        "id": id_of(&ann), "email": "a@example.com", "name": "A", "first": null, "country": null, "tags": ["new"],
        "address": null, "preferences": null, "createdAt": expected["createdAt"], "label": "A",
    });
    assert_eq!(replaced, reset);
    assert_eq!(admin.column(&format!("/rest/orders?customer={}", id_of(&ann)), "number"), "1 2");
    assert_eq!(bad_input(&admin.put(&ann, json!({ "name": "A" })))["pointer"], "/email");
    assert_eq!(bad_input(&admin.patch(&ann, json!({ "id": "other" })))["pointer"], "/id");
    assert_eq!(bad_input(&admin.patch(&ann, json!({ "label": "x" })))["pointer"], "/label");
}

#[test]
fn a_put_brings_a_deleted_record_back_under_its_id() {
    let app = shop();
    let admin = Client::admin(&app);
    let coupon = admin.column("/rest/coupons?code=B", "id");
    let order = path_of(&admin, "orders", "number=3");
    let saved = answer(&admin.patch(&order, json!({ "lines": [{ "quantity": 1, "coupon": coupon }] })), 200);
    assert_eq!(saved["lines"], json!([{ "quantity": 1, "coupon": { "id": coupon } }]));
    problem(&admin.with("if-none-match", "*").put(&order, saved.clone()), 412, "PRECONDITION_FAILED");
    assert_eq!(answer(&admin.delete(&order), 204), Value::Null);
    problem(&admin.get(&format!("{order}/coupons")), 404, "NOT_FOUND");
    for reply in [admin.get(&order), admin.delete(&order), admin.patch(&order, json!({ "slot": 1 }))] {
        problem(&reply, 404, "NOT_FOUND");
    }
    problem(&admin.with("if-match", "*").put(&order, saved.clone()), 404, "NOT_FOUND");
    let statuses = std::thread::scope(|scope| {
        [(); 4].map(|()| scope.spawn(|| admin.put(&order, saved.clone()).status)).map(|put| put.join().unwrap())
    });
    assert_eq!(statuses.iter().sum::<u16>(), 201 + 3 * 200, "{statuses:?}");
    assert_eq!(admin.read(&order), saved);
}

#[test]
fn relations_are_written_by_id_by_key_and_nested() {
    let app = shop();
    let admin = Client::admin(&app);
    let (a, b) = (admin.column("/rest/coupons?code=A", "id"), json!({ "code": "B" }));
    let customer = json!({ "create": { "email": "di@example.com", "name": "Di" } });
    let order = admin
        .create("/rest/orders", json!({ "total": 1, "customer": customer, "coupons": [a], "region": "n", "slot": 1 }));
    let patch = |body| answer(&admin.patch(&format!("{order}?fields=customer.name,coupons.code"), body), 200);
    let coupons = |body| column(&patch(json!({ "coupons": body }))["coupons"], "code");
    assert_eq!(patch(json!({}))["customer"]["name"], "Di");
    assert_eq!(coupons(json!({ "connect": [b], "create": [{ "code": "C" }] })), "A B C");
    assert_eq!(coupons(json!({ "disconnect": [a] })), "B C");
    assert_eq!(coupons(json!([a, b])), "A B");
    assert_eq!(coupons(json!([])), "");
    let found = json!({ "by": a, "create": { "code": "A" }, "update": { "code": "A2" } });
    let missing = json!({ "by": { "code": "D" }, "create": { "code": "D" } });
    assert_eq!(coupons(json!({ "connectOrCreate": [found, missing] })), "A2 D");
    let flo = json!({ "by": { "email": "flo@example.com" }, "create": { "email": "flo@example.com", "name": "Flo" } });
    assert_eq!(patch(json!({ "customer": { "connectOrCreate": flo } }))["customer"]["name"], "Flo");
    let cy = admin.column("/rest/customers?name=Cy", "id");
    assert_eq!(patch(json!({ "customer": cy }))["customer"]["name"], "Cy");
    let orders = json!({ "connect": [{ "region_slot": { "region": "n", "slot": 1 } }], "create": [{ "total": 2, "coupons": [b] }] });
    let eve = admin.create("/rest/customers", json!({ "email": "eve@example.com", "name": "Eve", "orders": orders }));
    assert_eq!(column(&admin.read(&format!("{eve}?fields=orders.total"))["orders"], "total"), "1 2");
}

#[test]
fn an_error_points_into_the_body() {
    let app = shop();
    let admin = Client::admin(&app);
    let (ann, gone) = (json!({ "email": "ann@example.com" }), admin.create("/rest/coupons", json!({ "code": "gone" })));
    answer(&admin.delete(&gone), 204);
    for (member, value, status, code, pointer) in [
        ("total", json!(-1), 422, "CHECK_VIOLATION", "/total"),
        ("total", json!("x"), 400, "BAD_USER_INPUT", "/total"),
        ("number", json!(1), 409, "UNIQUE_VIOLATION", "/number"),
        ("a/b c", json!(1), 400, "BAD_USER_INPUT", "/a~1b c"),
        ("lines", json!([{ "quantity": 1 }, {}]), 400, "BAD_USER_INPUT", "/lines/1/quantity"),
        ("customer", json!({ "email": "no@example.com" }), 422, "NOT_FOUND", "/customer"),
        ("customer", json!({ "email": "ann@example.com", "id": "x" }), 400, "BAD_USER_INPUT", "/customer"),
        ("customer", json!({ "create": { "name": "N" } }), 400, "BAD_USER_INPUT", "/customer/create/email"),
        ("coupons", json!([{ "code": "A" }, id_of(&gone)]), 422, "NOT_FOUND", "/coupons/1"),
        ("coupons", json!({ "deleteMany": {} }), 400, "BAD_USER_INPUT", "/coupons/deleteMany"),
    ] {
        let mut order = json!({ "customer": ann, "total": 1 });
        order[member] = value;
        assert_eq!(problem(&admin.post("/rest/orders", order.clone()), status, code)["pointer"], pointer, "{order}");
        let list = json!([{ "customer": ann, "total": 1 }, order]);
        assert_eq!(problem(&admin.post("/rest/orders", list), status, code)["pointer"], format!("/1{pointer}"));
    }
    assert_eq!(admin.column("/rest/orders", "number"), "1 2 3");
    let several = bad_input(&admin.post("/rest/customers", json!({ "email": "x" })));
    let pointers = Vec::from_iter(several["errors"].as_array().unwrap().iter().map(|error| &error["pointer"]));
    assert_eq!(pointers, ["/email", "/name"]);
    let referred = problem(&admin.delete(&path_of(&admin, "customers", "name=Ann")), 409, "REFERENCE_VIOLATION");
    assert_eq!(referred["constraint"], "Order.customer");
    assert_eq!(problem(&admin.delete(&gone), 404, "NOT_FOUND")["typeName"], "Coupon");
}

#[test]
fn a_malformed_body_is_refused() {
    let app = shop();
    let admin = Client::admin(&app);
    for body in ["{", "7", "null", "[7]", "{} {}", r#"{"text":"\ud83d"}"#, &"[".repeat(100_000)] {
        bad_input(&admin.send("POST", "/rest/events", body));
    }
    for depth in 120..130 {
        let body = format!(r#"{{"preferences":{}1{}}}"#, "[".repeat(depth), "]".repeat(depth));
        bad_input(&admin.send("PATCH", "/rest/customers?name=Ann", &body));
    }
    bad_input(&admin.patch("/rest/customers?name=Ann", json!([])));
    problem(&admin.post("/rest/events", vec![json!({ "text": "" }); 1_001].into()), 400, "PAGE_TOO_LARGE");
    problem(&admin.post("/rest/events", json!({ "text": "x".repeat(1 << 20) })), 413, "BAD_USER_INPUT");
    assert_eq!(answer(&admin.post("/rest/events", json!([])), 201), json!([]));
    assert_eq!(admin.column("/rest/events", "text"), "");
}

#[test]
fn a_bulk_write_needs_a_filter_that_filters() {
    let app = shop();
    let admin = Client::admin(&app);
    for query in [
        "",
        "maxAffected=9",
        "where={}",
        "filter={}",
        "where=null",
        r#"where={"and":[]}"#,
        "region.contains=",
        "region.ignoreCase=true",
        "status.notIn=",
        "stauts=NEW",
        "status=NEW&first=1",
    ] {
        bad_input(&admin.delete(&format!("/rest/orders?{query}")));
        bad_input(&admin.patch(&format!("/rest/orders?{query}"), json!({ "slot": 9 })));
    }
    problem(&admin.delete("/rest/orders/?status=PAID"), 404, "NOT_FOUND");
    bad_input(&admin.send("DELETE", "/rest/orders?status=PAID", r#"{"slot":4}"#));
    bad_input(&admin.with("if-match", "\"1\"").delete("/rest/orders?status=PAID"));
    let exceeded = problem(&admin.delete("/rest/orders?status=PAID&maxAffected=1"), 409, "AFFECTED_LIMIT_EXCEEDED");
    assert_eq!((&exceeded["affected"], &exceeded["parameter"]), (&json!(2), &json!("maxAffected")));
    assert_eq!(admin.column("/rest/orders", "slot"), "null null 4");
    assert_eq!(
        answer(&admin.patch("/rest/orders?status=PAID", json!({ "slot": 9 })), 200),
        json!({ "affectedCount": 2 })
    );
    assert_eq!(admin.column("/rest/orders", "slot"), "9 null 9");
    assert_eq!(answer(&admin.delete("/rest/orders?id.isNull=false"), 200), json!({ "affectedCount": 3 }));
}

#[test]
fn if_match_keeps_a_write_from_overwriting_another() {
    let app = shop();
    let admin = Client::admin(&app);
    let created = admin.post("/rest/coupons", json!({ "code": "C" }));
    let (coupon, old) = (created.header("location").unwrap(), created.header("etag").unwrap());
    assert_eq!(admin.get(coupon).header("etag"), Some(old));
    let (stale, body) = (admin.with("if-match", old), json!({ "code": "D" }));
    let written = stale.patch(coupon, body.clone());
    let version = written.header("vivarium-version").unwrap();
    for reply in [stale.patch(coupon, body.clone()), stale.put(coupon, body.clone()), stale.delete(coupon)] {
        assert_eq!(problem(&reply, 412, "PRECONDITION_FAILED")["currentVersion"], version);
    }
    for (name, value) in [("if-match", "x"), ("if-match", ""), ("if-match", "\"1\", \"2\""), ("if-none-match", "*")] {
        bad_input(&admin.with(name, value).delete(coupon));
    }
    answer(&admin.with("if-match", &format!("\"{version}\"")).delete(coupon), 204);
}

#[test]
fn a_repeated_write_gets_its_first_answer_also_after_a_schema_change() {
    let app = shop();
    let admin = Client::admin(&app);
    let once = admin.with("idempotency-key", "create");
    let first = once.send("POST", "/rest/coupons", r#"{"code":"C","validOn":"2026-01-31"}"#);
    let (coupon, record) = (first.header("location").unwrap(), answer(&first, 201));
    let (delete, put) = (admin.with("idempotency-key", "delete"), admin.with("idempotency-key", "put"));
    answer(&delete.delete(coupon), 204);
    answer(&put.put(coupon, record.clone()), 201);
    let grown = json!(SHOP.replace("token: UUID", "token: UUID note: String"));
    app.administer("", &format!("mutation {{ applySchema(sdl: {grown}) {{ __typename }} }}"));
    let again = once.send("POST", "/rest/coupons", r#"{ "validOn": "2026-01-31", "code": "C" }"#);
    assert_eq!((answer(&again, 201), again.header("location")), (record.clone(), Some(coupon)));
    assert_eq!(answer(&put.put(coupon, record.clone()), 201), record);
    answer(&delete.delete(coupon), 204);
    assert_eq!(admin.read(coupon).get("note"), Some(&Value::Null));
    assert!(detail(&bad_input(&once.post("/rest/coupons", json!({ "code": "D" })))).contains("idempotency key"));
    assert_eq!(once.column("/rest/coupons", "code"), "A B C");
}

#[test]
fn refusals_speak_of_the_rest_request() {
    let app = start("type Item @collection { id: ID! name: String at: DateTime }");
    let admin = Client::admin(&app);
    for (reply, words) in [
        (
            admin.delete("/rest/items?name.contains="),
            "The parameter name.contains is empty, which matches every record",
        ),
        (admin.patch("/rest/items", json!([{ "name": "a" }])), "PATCH does not take a list"),
        (admin.patch("/rest/items?name=a", json!([{ "name": "a" }])), "PATCH does not take a list"),
        (admin.get("/rest/items?at.gt=2026-01-31T14:30:00+02:00"), "%2B"),
        (admin.get(r#"/rest/items?where={"at":{"gt":"2026-01-31T14:30:00+02:00"}}"#), "%2B"),
    ] {
        assert!(detail(&bad_input(&reply)).contains(words), "{}", reply.text());
    }
}
