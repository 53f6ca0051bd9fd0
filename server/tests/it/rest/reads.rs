//! Lists, filters, pages, `fields`, and conditional reads.

use super::client::*;
use serde_json::{Value, json};

fn without_ids(mut value: Value) -> Value {
    match &mut value {
        Value::Object(members) => {
            members.shift_remove("id");
            members.values_mut().for_each(|member| *member = without_ids(member.take()));
        }
        Value::Array(elements) => elements.iter_mut().for_each(|element| *element = without_ids(element.take())),
        _ => {}
    }
    value
}

#[test]
fn filters_and_orders_find_the_right_records() {
    let app = shop();
    let admin = Client::admin(&app);
    let ann = admin.column("/rest/customers?name=Ann", "id");
    for (query, numbers) in [
        ("", "1 2 3"),
        ("status=PAID&total.gte=100", "3"),
        ("status.in=NEW,PAID&number.notIn=1%2C3", "2"),
        ("status.in=", ""),
        ("total.gt=10.5&total.lt=300", "2"),
        ("weight=1.5", "1"),
        ("urgent=true", "2"),
        ("slot.isNull=false", "3"),
        (&format!("customer={ann}"), "1 2"),
        ("customer.country=FR", "3"),
        ("customer.address.city=Bonn&orderBy=-total", "2 1"),
        ("coupons.some.code=A", "1"),
        ("coupons.count=0", "2 3"),
        ("lines.some.quantity.gte=3", "2"),
        ("orderBy=-customer.name,-number", "3 2 1"),
        (r#"where={"or":[{"slot":{"eq":4}},{"urgent":{"eq":true}}]}"#, "2 3"),
        (r#"status=PAID&where={"or":[{"slot":{"eq":4}},{"urgent":{"eq":true}}]}"#, "3"),
        ("consistency=stale&maxStaleness=PT5S&offset=2", "3"),
    ] {
        assert_eq!(admin.column(&format!("/rest/orders?{query}"), "number"), numbers, "{query}");
    }
    for (query, names) in [
        ("email=bob%2B1@example.com", "Bob"),
        ("first.eq=B,+b", "Bob"),
        ("name.startsWith=a", ""),
        ("name.startsWith=a&name.ignoreCase=true", "Ann"),
        (r#"name=") { id } x: customers(first: 1"#, ""),
        ("tags.has=vip", "Ann"),
        ("tags.hasAny=old,new&tags.length.lt=2", "Bob Cy"),
        ("tags.some.startsWith=V&tags.some.ignoreCase=true", "Ann"),
        (r#"where={"preferences":{"path":["zip"],"text":{"startsWith":"5"}}}"#, "Ann"),
        (r#"name=Cy&orderBy={"_random":7}"#, "Cy"),
        ("address.isNull=true", "Bob Cy"),
        ("orders.some.status=PAID&orders.some.total.gt=100", "Bob"),
        ("orderBy=orders.count", "Cy Bob Ann"),
        ("preferences.zip=5", "Bob"),
        (r#"preferences.zip="5"&preferences.size.width.gte=7"#, "Ann"),
        ("preferences.hasKey=size", "Ann"),
        (r#"filter={"preferences.zip":"5"}"#, "Ann"),
        (r#"name=Bob&filter={"first.in":["B, b"],"first":"B, b","orders.count":1}"#, "Bob"),
        ("preferences.isNull=true", "Cy"),
    ] {
        assert_eq!(admin.column(&format!("/rest/customers?{query}"), "name"), names, "{query}");
    }
}

#[test]
fn fields_choose_what_a_record_has() {
    let app = shop();
    let admin = Client::admin(&app);
    let first = |path: &str| admin.read(path)["nodes"][0].take();
    let order = first("/rest/orders");
    let ann = first("/rest/customers");
    let expected = json!({
        "id": order["id"], "number": "1", "status": "PAID", "total": "10.50", "weight": 1.5, "urgent": null,
        "region": null, "slot": null, "customer": { "id": ann["id"] }, "lines": [],
    });
    assert_eq!(order, expected);
    assert_eq!(admin.read(&format!("/rest/orders/{}", order["id"].as_str().unwrap())), expected);
    assert_eq!((&ann["label"], ann.get("secret"), ann.get("orders")), (&json!("ANN"), None, None));
    assert_eq!(first("/rest/orders?fields=customer.*"), json!({ "id": order["id"], "customer": ann }));
    assert_eq!(
        without_ids(first("/rest/orders?fields=customer.address.city,number")),
        json!({ "number": "1", "customer": { "address": { "city": "Bonn" } } })
    );
    let orders = first("/rest/customers?fields=orders.total")["orders"].take();
    assert_eq!((column(&orders, "total"), &orders["pageInfo"]["hasNextPage"]), ("10.50 200".into(), &json!(false)));
    let meta = first("/rest/orders?fields=*,_meta")["_meta"].take();
    assert_eq!(Vec::from_iter(meta.as_object().unwrap().keys()), ["version", "createdAt", "updatedAt"]);
    admin.read("/rest/customers?first=1&fields=orders.coupons.orders.coupons.code");
}

#[test]
fn links_lead_through_all_pages_and_back() {
    let app = shop();
    let admin = Client::admin(&app);
    let follow = |start: &str, relation: &str| {
        let (mut path, mut pages) = (Some(start.to_owned()), Vec::new());
        while let Some(next) = path {
            let reply = admin.get(&next);
            pages.push(column(&answer(&reply, 200), "number"));
            let mut links = reply.header("link").unwrap_or_default().split(", ");
            path =
                links.find_map(|link| link.strip_suffix(&format!(">; rel=\"{relation}\""))).map(|url| url[1..].into());
        }
        pages
    };
    assert_eq!(follow("/db/main/rest/orders?first=1&orderBy=-total&customer.name.ne=a%26b", "next"), ["3", "2", "1"]);
    assert_eq!(follow("/rest/orders?first=1&offset=1&consistency=snapshot", "next"), ["2", "3"]);
    assert_eq!(follow("/rest/orders?last=2", "prev"), ["2 3", "1"]);
    let ann = admin.column("/rest/customers?name=Ann", "id");
    assert_eq!(follow(&format!("/rest/customers/{ann}/orders?first=1&orderBy=-total&total.gt=1"), "next"), ["2", "1"]);
    let page = admin.read("/rest/orders?first=1&status=PAID&totalCount=true");
    assert_eq!((&page["totalCount"], &page["pageInfo"]["hasNextPage"]), (&json!(2), &json!(true)));
    assert_eq!(admin.read("/rest/orders").get("totalCount"), None);
}

#[test]
fn a_tag_holds_until_the_answer_changes() {
    let app = shop();
    let admin = Client::admin(&app);
    let order = format!("/rest/orders/{}?fields=customer.name", admin.column("/rest/orders?number=1", "id"));
    let tag = admin.get(&order).header("etag").unwrap().to_owned();
    let unchanged = admin.with("if-none-match", &format!("\"1\", W/{tag}")).get(&order);
    assert_eq!((unchanged.status, unchanged.header("etag"), unchanged.text()), (304, Some(tag.as_str()), ""));
    let head = admin.send("HEAD", &order, "");
    assert_eq!((head.status, head.header("etag"), head.text()), (200, Some(tag.as_str()), ""));
    answer(&admin.patch("/rest/customers?name=Ann", json!({ "name": "Anna" })), 200);
    assert_eq!(answer(&admin.with("if-none-match", &tag).get(&order), 200)["customer"]["name"], "Anna");
    answer(&admin.with("if-match", &tag).get(&order), 200);
    problem(&admin.with("if-match", "\"1\"").get(&order), 412, "PRECONDITION_FAILED");
}

#[test]
fn a_bad_parameter_is_refused_by_its_name() {
    let app = shop();
    let admin = Client::admin(&app);
    let (deep, many) = (["orders.customer"; 3].join("."), ["name"; 201].join(","));
    for (query, parameter, words) in [
        ("nmae=Ann", "nmae", "Did you mean name?"),
        ("limit=5", "limit", "Did you mean first?"),
        ("secret=s", "secret", "no field secret"),
        ("name=a&name=b", "name", "twice"),
        ("name=a&name.eq=b", "name.eq", "repeats"),
        ("name.like=a", "name.like", "Did you mean contains?"),
        ("name.eq.x=a", "name.eq.x", "must end with eq"),
        ("name..eq=a", "name..eq", "empty name"),
        ("tags=vip", "tags", "has, hasAny"),
        ("address=x", "address", "a field of Address"),
        ("orders.total=1", "orders.total", "some, every, none or count"),
        ("orders.some.slot=x", "orders.some.slot", "The parameter orders.some.slot does not fit"),
        ("orders.some.status.in=NEW,OLD", "orders.some.status.in", "not a value of Status"),
        ("name.regex=(", "name.regex", ""),
        ("preferences.zip.in=1,2", "preferences.zip.in", "not a JSON operator"),
        (r#"filter={"nmae":1}"#, "filter", "Did you mean name?"),
        (r#"filter={"name":1}"#, "filter", "filter.name.eq does not fit"),
        (r#"filter={"name.gt":null}"#, "filter", "isNull"),
        ("where=[]", "where", "not a JSON object"),
        (r#"name=a&where={"nmae":{}}"#, "where", "The parameter where.nmae is not a field"),
        ("orderBy=nmae", "orderBy", "Did you mean name?"),
        ("orderBy=", "orderBy", "empty name"),
        ("first=many", "first", "The parameter first does not fit"),
        ("first=-1", "first", ""),
        ("totalCount=1", "totalCount", "true or false"),
        ("consistency=fast", "consistency", "strong, stale or snapshot"),
        ("maxStaleness=PT1S", "maxStaleness", "consistency=stale"),
        ("consistency=stale&maxStaleness=1", "maxStaleness", "does not fit"),
        ("maxAffected=1", "maxAffected", "not supported by this request"),
        ("fields=secret", "fields", "does not have"),
        ("fields=name.x", "fields", "continues past name"),
        ("fields=name}", "fields", "does not have"),
        ("fields=", "fields", "empty name"),
        (&format!("fields={deep}"), "fields", "more than 4 relations"),
        (&format!("fields={deep}.{deep}"), "fields", "more than 10 steps"),
        (&format!("fields={many}"), "fields", "more than 200 paths"),
    ] {
        let problem = bad_input(&admin.get(&format!("/rest/customers?{query}")));
        assert!(problem["parameter"] == parameter && detail(&problem).contains(words), "{query}: {problem}");
    }
    assert_eq!(problem(&admin.get("/rest/customers?first=1001"), 400, "PAGE_TOO_LARGE")["parameter"], "first");
    assert_eq!(problem(&admin.get("/rest/customers?after=x"), 400, "INVALID_CURSOR")["parameter"], "after");
    problem(&admin.get(&format!("/rest/customers?name.in={}", "a,".repeat(9_000))), 414, "BAD_USER_INPUT");
    bad_input(&admin.get("/rest/customers?name=%ff"));
    bad_input(&admin.get(&format!("/rest/customers?where={}", "{\"not\":".repeat(200))));
    let filters = Vec::from_iter((0..101).map(|number| format!("preferences.k{number}=1"))).join("&");
    assert!(detail(&bad_input(&admin.get(&format!("/rest/customers?{filters}")))).contains("100 parameters"));
    bad_input(&admin.with("prefer-version", "9000000000000000").get("/rest/customers?consistency=stale"));
}

#[test]
fn what_is_not_there_is_404_or_405() {
    let app = shop();
    let admin = Client::admin(&app);
    let (ann, order) = (admin.column("/rest/customers?first=1", "id"), admin.column("/rest/orders?first=1", "id"));
    for path in ["/rest", "/rest/", "/rest/orders/", "/rest/orders/7", "/db/none/rest/orders"] {
        problem(&admin.get(path), 404, "NOT_FOUND");
    }
    assert_eq!(problem(&admin.get(&format!("/rest/orders/{ann}")), 404, "NOT_FOUND")["typeName"], "Order");
    assert_eq!(problem(&admin.get("/rest/none"), 404, "NOT_FOUND").get("typeName"), None);
    problem(&admin.get(&format!("/rest/orders/{order}/customer")), 404, "NOT_FOUND");
    assert!(detail(&problem(&admin.get("/rest/order"), 404, "NOT_FOUND")).ends_with("Did you mean orders?"));
    assert_eq!(bad_input(&admin.get(&format!("/rest/orders/{order}?status=NEW")))["parameter"], "status");
    for (reply, allowed) in [
        (admin.delete("/rest/events?text=a"), "GET, HEAD, POST"),
        (admin.put("/rest/orders", json!({})), "GET, HEAD, POST, PATCH, DELETE"),
        (admin.post(&format!("/rest/orders/{order}"), json!({})), "GET, HEAD, PUT, PATCH, DELETE"),
        (admin.delete(&format!("/rest/orders/{order}/coupons")), "GET, HEAD"),
        (admin.post("/openapi.json", json!({})), "GET, HEAD"),
    ] {
        problem(&reply, 405, "OPERATION_NOT_ALLOWED");
        assert_eq!(reply.header("allow"), Some(allowed));
    }
}

#[test]
fn lists_are_searched_unless_a_field_has_that_name() {
    let app = start(
        r#"type Post @collection { id: ID! no: Int body: String @search(language: "en") }
           type Bookmark @collection(plural: "saved") { id: ID! no: Int search: String @search }"#,
    );
    let admin = Client::admin(&app);
    answer(&admin.post("/rest/posts", json!([{ "no": 1, "body": "a wave" }, { "no": 2, "body": "shock waves" }])), 201);
    answer(&admin.post("/rest/saved", json!([{ "no": 1, "search": "a wave" }, { "no": 2, "search": "wave" }])), 201);
    assert_eq!(admin.column("/rest/posts?search=shock+wave", "no"), "2 1");
    let edges = &answer(&admin.get("/rest/posts?search=shock+wave"), 200)["edges"];
    assert!(edges[0]["score"].as_f64().unwrap() > edges[1]["score"].as_f64().unwrap(), "{edges}");
    assert_eq!(admin.column("/rest/posts?search=wave&no=1", "no"), "1");
    assert_eq!(admin.column("/rest/posts?body.matches=shock+wave", "no"), "2");
    assert_eq!(admin.column("/rest/saved?search=wave", "no"), "2");
    let pasted = String::from_iter((0..64).map(|number| format!("+w{number}")));
    assert_eq!(admin.column(&format!("/rest/posts?search=shock+wave{pasted}"), "no"), "2 1");
    bad_input(&admin.delete("/rest/posts?search=wave&maxAffected=9"));
}

#[test]
fn the_document_gives_every_read_the_headers_of_consistency() {
    let app = start("type Post @collection { id: ID! no: Int }");
    let document = answer(&Client::admin(&app).get("/openapi.json"), 200);
    for name in ["Prefer-Version", "Prefer-Staleness"] {
        assert_eq!(document["components"]["parameters"][name]["in"], "header");
        let reference = json!({ "$ref": format!("#/components/parameters/{name}") });
        for path in ["/rest/posts", "/rest/posts/{id}"] {
            assert!(document["paths"][path]["get"]["parameters"].as_array().unwrap().contains(&reference), "{path}");
        }
    }
}
