//! Changes through the admin API.

use super::*;
use serde_json::Value;

/// A request of an operator. An answer that is not JSON is returned as a string.
async fn operate(server: &Server, method: &str, path: &str, body: &str) -> (u16, Value) {
    let headers = format!("{}{JSON}", bearer("operator"));
    let (status, _, body) = server.ask(method, &format!("/admin/api/v1/{path}"), &headers, body).await;
    (status, serde_json::from_str(&body).unwrap_or(Value::String(body)))
}

async fn post(server: &Server, path: &str) -> (u16, Value) {
    operate(server, "POST", path, "{}").await
}

#[tokio::test]
async fn drain_routes_have_the_documented_fields() {
    let server = server(|_| {}).await;
    let _ada = server.join(&participant("ada", "r"), "").await;
    let (_, preview) = operate(&server, "GET", "nodes/one/drain/preview", "").await;
    let room = &preview["rooms"][0];
    assert_eq!(keys(&preview), "fits node_id rooms");
    assert_eq!((&preview["fits"], &room["room"], &room["participants"]), (&json!(false), &json!("r"), &json!(1)));
    assert!(room["to"].is_null() && room["why"].is_string(), "{room}");

    for (method, path, body, drains) in [
        ("POST", "drain", r#"{"deadline_s": 5}"#, true),
        ("POST", "drain", "", true),
        ("GET", "drain", "", true),
        ("POST", "undrain", "", false),
    ] {
        let (status, progress) = operate(&server, method, &format!("nodes/one/{path}"), body).await;
        assert_eq!((status, server.state.drains()), (200, drains), "{progress}");
        assert_eq!(keys(&progress), "data_left data_why entries node_id rooms rooms_left scale_in stage streams_left");
        assert_eq!(progress["rooms_left"], 1);
    }
}

#[tokio::test]
async fn room_is_moved_or_the_reason_is_returned() {
    let (server, host) = pair().await;
    server.open_room("a b").await;
    assert_eq!(operate(&server, "POST", "nodes/one/roles", r#"{"roles": ["room"]}"#).await.0, 200);
    host.rooms().view().wait_for(|view| view.living().all(|member| member.takes_rooms())).await.expect("a view");

    let moved = operate(&server, "POST", "rooms/a%20b/move", r#"{"to": "one"}"#).await;
    assert_eq!(moved, (200, json!({"room": "a b", "host": "one", "epoch": 2})));
    assert_eq!(operate(&server, "POST", "rooms/x/move", "").await, (404, json!("no such room")));
    assert_eq!(operate(&server, "POST", "rooms/x/move", r#"{"from": 1}"#).await.0, 400);
    assert_eq!(server.ask("POST", "/admin/api/v1/rooms/x/move", &bearer("operator"), "").await.0, 415);
    assert_eq!(operate(&server, "GET", "nodes/nine/drain", "").await, (404, json!("no living node \"nine\"")));
}

#[tokio::test]
async fn changes_are_recorded_with_the_users_name() {
    let server = server(|_| {}).await;
    let _ada = server.join(&participant("ada", "a b"), "").await;
    for (path, status) in [
        ("rooms/a%20b/participants/bob/remove", 404),
        ("rooms/a%20b/participants/ada/remove", 200),
        ("rooms/a%20b/close", 200),
        ("rooms/x/close", 404),
        ("nodes/one/cordon", 200),
        ("nodes/nine/cordon", 404),
    ] {
        assert_eq!(post(&server, path).await.0, status, "{path}");
    }

    let changes = server.changes();
    let recorded: Vec<_> = changes.iter().map(|facts| (facts.who.as_deref(), facts.action.as_deref())).collect();
    let me = Some("key devkey");
    assert_eq!(recorded, [(me, Some("remove participant")), (me, Some("close room")), (me, Some("cordon"))]);
}

#[tokio::test]
async fn recordings_are_started_stopped_and_deleted() {
    let server = server(|_| {}).await;
    let _ada = server.join(&participant("ada", "r"), "").await;
    server.store_recording().await;
    let record = async || {
        let (status, begun) = post(&server, "rooms/r/record").await;
        assert_eq!(status, 200, "{begun}");
        begun["id"].as_str().expect("an id").to_owned()
    };
    let order = async |id: &str, action: &str| post(&server, &format!("recordings/{id}/{action}")).await;

    let id = record().await;
    assert_eq!(record().await, id, "a second request does not start another recording");
    let (status, early) = order(&id, "delete").await;
    assert!(status == 409 && early.to_string().contains("cannot be deleted"), "{early}");
    assert_eq!([order(&id, "pause").await.0, order(&id, "stop").await.0], [200, 200]);
    assert_ne!(record().await, id, "a stopped recording does not count");

    assert_eq!(
        order("EG_oldoldoldold", "stop").await,
        (409, json!("egress with status EGRESS_COMPLETE cannot be stopped"))
    );
    assert_eq!([order("EG_oldoldoldold", "resume").await.0, order("EG_x", "retry").await.0], [409, 404]);
    assert_eq!([order("EG_oldoldoldold", "delete").await.0, order("EG_x", "delete").await.0], [200, 404]);
}

#[tokio::test]
async fn roles_are_replaced_and_unknown_ones_refused() {
    let server = server(|_| {}).await;
    let set = async |body: &str| operate(&server, "POST", "nodes/one/roles", body).await;
    let roles = async || operate(&server, "GET", "cluster", "").await.1["members"][0]["roles"].clone();

    let answer = set(r#"{"roles": ["record", "transcode"]}"#).await;
    assert_eq!(answer, (200, json!({"node_id": "one", "roles": ["record", "transcode"]})));
    assert_eq!(roles().await, json!(["record", "transcode"]));
    assert_eq!(set(r#"{"roles": []}"#).await.0, 200, "a node without roles");
    for body in ["", "{}", r#"{"roles": ["cook"]}"#, r#"{"roles": "room"}"#] {
        assert_eq!(set(body).await.0, 400, "{body}");
    }

    assert_eq!(roles().await, json!([]));
    assert_eq!(server.changes()[0].action.as_deref(), Some("roles record, transcode"));
}

#[tokio::test]
async fn actors_are_searched_and_their_state_is_returned() {
    let server = server(|_| {}).await;
    server.open_room("maths").await;
    let ask = async |path: &str| operate(&server, "GET", &format!("nodes/one/actors{path}"), "").await;

    let (_, found) = ask("?search=maths").await;
    let id = &found["actors"][0]["id"];
    assert_eq!(keys(&found), "actors kinds node_id");
    assert_eq!(found["actors"], json!([{"id": id, "kind": "room", "name": "maths", "room": null, "waiting": 0}]));
    assert_eq!(ask("?search=xyz").await.1["actors"], json!([]));

    let (_, actor) = ask(&format!("/{}", id.as_str().expect("an id"))).await;
    assert_eq!(
        (&actor["node_id"], &actor["answers"], &actor["state"]["name"]),
        (&json!("one"), &json!(true), &json!("maths"))
    );
    assert_eq!(ask("/0.999999").await.0, 404);
}

#[tokio::test]
async fn living_and_unknown_nodes_are_not_removed() {
    let server = server(|_| {}).await;
    assert_eq!(post(&server, "nodes/nine/forget").await, (404, json!("no such node")));

    let (status, why) = post(&server, "nodes/one/forget").await;
    assert!(status == 409 && why.to_string().contains("one is alive: one reaches it"), "{status} {why}");
    assert!(server.changes().is_empty());
}
