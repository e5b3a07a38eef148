//! Changes through the admin API.

use super::*;
use starling_node::DrainPlan;
use std::time::Duration;

fn operator() -> String {
    format!("{}{JSON}", bearer("operator"))
}

#[tokio::test]
async fn drain_routes_have_the_documented_fields() {
    let server = server(|_| {}).await;
    let operator = operator();
    let path = |part: &str| format!("/admin/api/v1/nodes/one/{part}");
    let body = |(status, _, body): (u16, String, String)| {
        assert_eq!(status, 200, "{body}");
        serde_json::from_str::<serde_json::Value>(&body).expect("JSON")
    };
    let progress = json!({"node_id": "one", "stage": "late", "rooms_left": 1, "entries": 3, "streams_left": 0, "data_left": 3, "scale_in": false,
        "data_why": "2 chat files or reports and 1 recording may exist only on this node: no node that stays can store them",
        "rooms": [{"room": "b", "participants": 0, "why": "full"}]});

    assert_eq!(body(server.ask("POST", &path("drain"), &operator, "{\"deadline_s\": 5}").await), progress);
    assert_eq!(body(server.ask("POST", &path("drain"), &operator, "").await), progress);
    assert_eq!(body(server.ask("GET", &path("drain"), &operator, "").await), progress);
    assert_eq!(body(server.ask("POST", &path("undrain"), &operator, "").await), progress);

    let preview = json!({"node_id": "one", "fits": false, "rooms": [
        {"room": "a", "participants": 2, "to": "two", "why": null},
        {"room": "b", "participants": 0, "to": null, "why": "full"},
    ]});
    assert_eq!(body(server.ask("GET", &path("drain/preview"), &operator, "").await), preview);

    let plan = |seconds| DrainPlan {
        deadline: Duration::from_secs(seconds),
        notice: None,
        keeps_websockets: false,
        is_scale_in: false,
    };

    let drain = |seconds| format!("Drain({:?})", plan(seconds));
    let calls = server.rooms.calls.lock().expect("calls").clone();
    assert_eq!(calls, [&drain(5), &drain(60), "GetProgress", "Undrain", "PreviewDrain"]);
}

#[tokio::test]
async fn room_is_moved_or_the_reason_is_returned() {
    let server = server(|_| {}).await;
    let operator = operator();
    let path = |room: &str| format!("/admin/api/v1/rooms/{room}/move");
    let (status, _, body) = server.ask("POST", &path("a%20b"), &operator, "{\"to\": \"two\"}").await;
    let body: serde_json::Value = serde_json::from_str(&body).expect("JSON");
    assert_eq!((status, body), (200, json!({"room": "a b", "host": "two", "epoch": 7})));

    let (status, _, body) = server.ask("POST", &path("x"), &operator, "").await;
    assert_eq!((status, body.as_str()), (404, "no such room"));
    assert_eq!(server.ask("POST", &path("x"), &operator, "{\"from\": 1}").await.0, 400);
    assert_eq!(server.ask("POST", &path("x"), &bearer("operator"), "").await.0, 415);

    let nowhere = "/admin/api/v1/nodes/nine/drain";
    let (status, _, body) = server.ask("GET", nowhere, &operator, "").await;
    assert_eq!((status, body.as_str()), (404, "no living node \"nine\""));
}

#[tokio::test]
async fn changes_are_recorded_with_the_users_name() {
    let server = server(|_| {}).await;
    let operator = operator();
    let post = async |path: &str| server.ask("POST", &format!("/admin/api/v1/{path}"), &operator, "{}").await.0;
    assert_eq!(post("rooms/a%20b/close").await, 200);
    assert_eq!(post("rooms/x/close").await, 404);
    assert_eq!(post("rooms/a%20b/participants/ada/remove").await, 200);
    assert_eq!(post("rooms/a%20b/participants/bob/remove").await, 404);
    assert_eq!(post("nodes/one/cordon").await, 200);
    assert_eq!(post("nodes/nine/cordon").await, 404);

    let events = server.rooms.events.lock().expect("notes").clone();
    let recorded: Vec<_> = events.iter().map(|facts| (facts.who.as_deref(), facts.action.as_deref())).collect();
    let me = Some("key devkey");
    assert_eq!(recorded, [(me, Some("close room")), (me, Some("remove participant")), (me, Some("cordon"))]);
}

#[tokio::test]
async fn recordings_are_started_stopped_retried_and_deleted() {
    let server = server(|_| {}).await;
    let operator = operator();
    let post = async |path: &str| {
        let (status, _, body) = server.ask("POST", &format!("/admin/api/v1/{path}"), &operator, "{}").await;
        (status, body)
    };
    let (status, begun) = post("rooms/r/record").await;
    assert!(status == 200 && begun.contains("EG_new"), "{begun}");

    let (status, same) = post("rooms/recorded/record").await;
    assert!(status == 200 && same.contains("EG_old"), "a second request does not start another recording: {same}");
    let (status, next) = post("rooms/ended/record").await;
    assert!(status == 200 && next.contains("EG_new"), "a stopped recording does not count: {next}");

    let late = "egress with status EGRESS_COMPLETE cannot be stopped";
    assert_eq!(post("recordings/EG_old/stop").await, (409, late.into()));
    assert_eq!((post("recordings/EG_new/pause").await.0, post("recordings/EG_old/resume").await.0), (200, 409));
    assert_eq!((post("recordings/EG_old/retry").await.0, post("recordings/EG_x/retry").await.0), (200, 404));
    assert_eq!((post("recordings/EG_old/delete").await.0, post("recordings/EG_x/delete").await.0), (200, 404));

    let early = "egress with status EGRESS_ACTIVE cannot be deleted";
    assert_eq!(post("recordings/EG_new/delete").await, (409, early.into()));
}

#[tokio::test]
async fn roles_are_replaced_and_unknown_ones_refused() {
    let server = server(|_| {}).await;
    let operator = operator();
    let post = async |body: &str| {
        let (status, _, body) = server.ask("POST", "/admin/api/v1/nodes/one/roles", &operator, body).await;
        (status, body)
    };
    let (status, body) = post(r#"{"roles": ["record", "transcode"]}"#).await;
    let body: serde_json::Value = serde_json::from_str(&body).expect("JSON");

    assert_eq!((status, body), (200, json!({"node_id": "one", "roles": ["record", "transcode"]})));
    assert_eq!(post(r#"{"roles": []}"#).await.0, 200, "a node without roles");
    for body in ["", "{}", r#"{"roles": ["cook"]}"#, r#"{"roles": "room"}"#] {
        assert_eq!(post(body).await.0, 400, "{body}");
    }

    let calls = server.rooms.calls.lock().expect("calls").clone();
    assert_eq!(calls, ["SetRoles({Record, Transcode})", "SetRoles({})"]);

    let events = server.rooms.events.lock().expect("notes").clone();
    assert_eq!(events[0].action.as_deref(), Some("roles record, transcode"));
}

#[tokio::test]
async fn actors_are_searched_and_their_state_is_returned() {
    let server = server(|_| {}).await;
    let ask = async |path: &str| {
        let (status, body) = server.get(&format!("/admin/api/v1/nodes/one/actors{path}"), &bearer("viewer")).await;
        (status, serde_json::from_str::<serde_json::Value>(&body).unwrap_or_default())
    };
    let room = json!({"id": "0.7", "kind": "room", "name": "r", "room": null, "waiting": 3});
    assert_eq!(ask("").await, (200, json!({"node_id": "one", "kinds": [], "actors": [room]})));
    assert_eq!(ask("?search=x").await.1["actors"], json!([]));
    assert_eq!(ask("/0.7").await, (200, json!({"node_id": "one", "answers": true, "state": {"name": "r"}})));
    assert_eq!(ask("/0.8").await, (200, json!({"node_id": "one", "answers": false, "state": null})));
    assert_eq!(ask("/0.9").await.0, 404);
}

#[tokio::test]
async fn dead_node_is_removed_and_a_living_one_refused() {
    let server = server(|_| {}).await;
    let operator = operator();
    let forget = async |node: &str| {
        let (status, _, body) =
            server.ask("POST", &format!("/admin/api/v1/nodes/{node}/forget"), &operator, "{}").await;
        (status, body)
    };

    let (status, body) = forget("gone").await;
    let body: serde_json::Value = serde_json::from_str(&body).expect("JSON");
    assert_eq!((status, body), (200, json!({"node_id": "gone", "missing": []})));
    assert_eq!(forget("nine").await, (404, "no such node".into()));

    for living in ["one", "hidden"] {
        let (status, body) = forget(living).await;
        assert!(status == 409 && body.starts_with(&format!("{living} is alive: one reaches it")), "{status} {body}");
    }
    let events = server.rooms.events.lock().expect("notes").clone();
    assert_eq!(events.iter().map(|facts| facts.action.as_deref()).collect::<Vec<_>>(), [Some("forget")]);
}
