//! Readiness of a draining node.

use super::*;
use std::time::Duration;

#[tokio::test]
async fn draining_node_is_not_ready_but_live_and_accepts_sessions() {
    let server = server(|_| {}).await;
    let cluster = &server.rooms().node().cluster;
    server.open_room("r").await;
    assert_eq!(server.get("/ready", "").await, (200, "OK".into()));
    cluster.set_draining(true);

    // HAProxy's `disable-on-404`: no new connections, and the existing ones stay.
    for path in ["/ready", "/readyz"] {
        assert_eq!(server.get(path, "").await, (404, "node is draining".into()), "{path}");
    }
    for path in ["/live", "/livez", "/"] {
        assert_eq!(server.get(path, "").await.0, 200, "{path}");
    }

    server.joined().await;
    cluster.set_draining(false);
    assert_eq!(server.get("/ready", "").await.0, 200);
}

#[tokio::test]
async fn requests_wait_until_the_node_has_started() {
    let (server, complete_start) = starting(|_| {}).await;
    let wrong = changed(|claims| claims.exp = 1);
    assert_eq!(server.get(&format!("/rtc/validate?access_token={wrong}"), "").await.0, 401, "no request waits in vain");

    let validate = format!("/rtc/validate?access_token={}", token(&good()));
    let list = async {
        let bearer = format!("Authorization: Bearer {}\r\n{JSON}", changed(|claims| claims.video.room_list = true));
        server.ask("POST", "/twirp/livekit.RoomService/ListRooms", &bearer, "{}").await.0
    };
    let start = async {
        assert_eq!(server.get("/ready", "").await, (503, "node is starting".into()));
        complete_start();
    };
    let (_joined, valid, list, ()) = tokio::join!(server.joined(), server.get(&validate, ""), list, start);

    assert_eq!((valid.0, list), (200, 200));
}

#[tokio::test]
async fn requests_are_refused_if_the_start_takes_too_long() {
    let (server, _) = starting(|_| {}).await;
    let refused = server.state.services_within(Duration::from_millis(10)).await.map(drop);
    assert_eq!(refused.expect_err("the node never starts").to_string(), "node is starting");
}
