//! `livekit.RoomService` over HTTP: grants, errors, and both encodings.

use super::*;
use serde_json::Value;

fn authorization(video: VideoGrants) -> String {
    let claims = Claims { video, exp: clock::now_s() + 60, ..Claims::default() };
    format!("Authorization: Bearer {}\r\n", token(&claims))
}

/// Token of an application that administers the room `r`.
fn administrator() -> String {
    let room = "r".to_owned();
    authorization(VideoGrants {
        room_admin: true,
        room_create: true,
        room_list: true,
        room: room.into(),
        ..VideoGrants::default()
    })
}

async fn call(server: &Server, method: &str, headers: &str, body: &Value) -> (u16, Value) {
    let path = format!("/twirp/livekit.RoomService/{method}");
    let (status, _, body) = server.ask("POST", &path, &format!("{headers}{JSON}"), &body.to_string()).await;
    (status, serde_json::from_str(&body).expect("JSON"))
}

#[tokio::test]
async fn room_service_needs_the_grant_of_each_method() {
    let server = server(|_| {}).await;
    let _ada = server.join(&participant("ada", "r"), "").await;

    let other = authorization(VideoGrants {
        room_admin: true,
        room_join: true,
        room: "other".into(),
        ..VideoGrants::default()
    });

    for (method, body) in [
        ("CreateRoom", json!({"name": "r"})),
        ("ListRooms", json!({})),
        ("ListParticipants", json!({"room": "r"})),
        ("GetParticipant", json!({"room": "r", "identity": "ada"})),
        ("MutePublishedTrack", json!({"room": "r", "identity": "ada", "track_sid": "TR_x", "muted": true})),
        ("UpdateParticipant", json!({"room": "r", "identity": "ada"})),
        ("UpdateSubscriptions", json!({"room": "r", "identity": "ada"})),
        ("SendData", json!({"room": "r"})),
        ("UpdateRoomMetadata", json!({"room": "r"})),
        ("RemoveParticipant", json!({"room": "r", "identity": "ada"})),
        ("DeleteRoom", json!({"room": "r"})),
    ] {
        for headers in ["", &other] {
            let (status, error) = call(&server, method, headers, &body).await;
            assert_eq!((status, &error["code"]), (401, &json!("unauthenticated")), "{method}");
        }
        let (status, answer) = call(&server, method, &administrator(), &body).await;
        // Ada has no track.
        assert_eq!(status, if method == "MutePublishedTrack" { 404 } else { 200 }, "{method}: {answer}");
    }
}

#[tokio::test]
async fn create_room_refuses_recordings_and_agents_that_cannot_start() {
    let server = server(|_| {}).await;
    for (body, text) in [
        (json!({"name": "r", "egress": {"tracks": {"s3": {}}}}), "egress: s3.bucket must be"),
        (json!({"name": "r", "agents": [{"metadata": "x".repeat(600_000)}]}), "agent's metadata size exceeds limits"),
    ] {
        let (status, error) = call(&server, "CreateRoom", &administrator(), &body).await;
        assert!(status == 400 && error["msg"].as_str().is_some_and(|message| message.starts_with(text)), "{error}");
    }

    let local = json!({"name": "r", "egress": {"room": {}, "participant": {}, "tracks": {}}});
    assert_eq!(call(&server, "CreateRoom", &administrator(), &local).await.0, 200);
}

#[tokio::test]
async fn create_room_is_refused_if_no_node_takes_rooms() {
    let server = server(|config| config.roles.clear()).await;

    let (status, error) = call(&server, "CreateRoom", &administrator(), &json!({"name": "r"})).await;

    assert_eq!((status, &error["code"]), (429, &json!("resource_exhausted")), "{error}");
}

#[tokio::test]
async fn refused_calls_have_livekits_codes_and_texts() {
    let server = server(|_| {}).await;
    let _ada = server.join(&participant("ada", "r"), "").await;
    let may = administrator();
    let long = "x".repeat(600_000);
    let cases = [
        ("CreateRoom", json!({}), 400, "invalid_argument", "no room name"),
        ("CreateRoom", json!({"name": long}), 400, "invalid_argument", "room name length exceeds limits"),
        ("CreateRoom", json!({"name": "r", "room_preset": "x"}), 400, "invalid_argument", "unknown room configuration"),
        ("CreateRoom", json!({"name": 7}), 400, "malformed", "the request could not be decoded"),
        ("DeleteRoom", json!({"room": "gone"}), 404, "not_found", "requested room does not exist"),
        ("GetParticipant", json!({"room": "r", "identity": "eve"}), 404, "not_found", "participant does not exist"),
        (
            "MutePublishedTrack",
            json!({"room": "r", "identity": "ada", "track_sid": "TR_a"}),
            412,
            "failed_precondition",
            "remote unmute not enabled",
        ),
        (
            "MutePublishedTrack",
            json!({"room": "r", "identity": "ada", "track_sid": "TR_x", "muted": true}),
            404,
            "not_found",
            "track is not found",
        ),
        (
            "UpdateParticipant",
            json!({"room": "r", "identity": "ada", "metadata": long}),
            400,
            "invalid_argument",
            "metadata size exceeds limits",
        ),
        (
            "RemoveParticipant",
            json!({"room": "r", "identity": "ada", "revoke_token_ts": 1_800_000_000_000_i64}),
            400,
            "invalid_argument",
            "revoke_token_ts",
        ),
        ("SendData", json!({"room": "r", "nonce": "AAAA"}), 400, "invalid_argument", "nonce should be 16-bytes"),
        (
            "MoveParticipant",
            json!({"room": "r", "identity": "ada", "destination_room": "s"}),
            401,
            "unauthenticated",
            "permissions denied: the token needs the grant destinationRoom",
        ),
        ("Sing", json!({}), 404, "bad_route", "no handler for path"),
    ];

    for (method, body, status, code, text) in cases {
        let (answered, error) = call(&server, method, &may, &body).await;
        assert_eq!((answered, &error["code"]), (status, &json!(code)), "{method}: {error}");
        assert!(error["msg"].as_str().expect("text").starts_with(text), "{method}: {error}");
    }

    let (status, _, body) = server.ask("GET", "/twirp/livekit.RoomService/ListRooms", &may, "").await;
    assert!(status == 404 && body.contains("bad_route"), "{body}");
    let (status, _, body) = server
        .ask("POST", "//twirp/livekit.RoomService/ListRooms", &format!("{may}{JSON}"), r#"{"names":["x"]}"#)
        .await;
    assert_eq!((status, body.as_str()), (200, "{\"rooms\":[]}"));

    let (status, _, body) = server.ask("POST", "/twirp/livekit", &may, "").await;
    assert!(status == 404 && body.contains("bad_route"), "{body}");
}

#[tokio::test]
async fn protobuf_requests_have_protobuf_answers() {
    let server = server(|_| {}).await;
    let headers = format!("{}Content-Type: application/protobuf\r\n", administrator());
    let body = String::from_utf8(lk::CreateRoomRequest { name: "r".into(), ..Default::default() }.encode_to_vec());
    let path = "/twirp/livekit.RoomService/CreateRoom";
    let (head, body) = server.ask_bytes("POST", path, &headers, &body.expect("ASCII")).await;
    assert!(head.starts_with("HTTP/1.1 200") && head.contains("application/protobuf"), "{head}");
    assert_eq!(lk::Room::decode(body.as_slice()).expect("a room").name, "r");
}

#[tokio::test]
async fn empty_fields_of_an_update_keep_the_current_values() {
    let server = server(|_| {}).await;
    let attributes = [("seat".to_owned(), "7".to_owned()), ("team".to_owned(), "red".to_owned())].into();
    let claims = Claims { name: "Ada".into(), metadata: "first".into(), attributes, ..participant("ada", "r") };
    let _ada = server.join(&claims, "").await;

    let request = json!({"room": "r", "identity": "ada", "name": "", "attributes": {"seat": "", "aB": "c"}});
    let (_, ada) = call(&server, "UpdateParticipant", &administrator(), &request).await;
    assert_eq!([&ada["name"], &ada["metadata"]], ["Ada", "first"]);
    assert_eq!(ada["attributes"], json!({"aB": "c", "team": "red"}));
    assert_eq!(ada["permission"]["can_publish"], true);
}
