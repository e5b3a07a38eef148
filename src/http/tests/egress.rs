//! LiveKit's egress API, and downloads of recordings.

use super::*;

fn recorder(room_record: bool) -> String {
    let video = VideoGrants { room_record, ..VideoGrants::default() };
    let claims = Claims { video, exp: clock::now_s() + 60, ..Claims::default() };
    format!("Authorization: Bearer {}\r\n", sign(&claims, "devkey", &Secret::new("secret")).expect("token"))
}

/// A node with `ada` in the room `r`, and the finished recording `EG_oldoldoldold`.
async fn with_meeting() -> (Server, Client) {
    let server = server(|_| {}).await;
    let (ada, _) = server.join(&participant("ada", "r"), "").await;
    server.store_recording().await;
    (server, ada)
}

/// Starts a recording of the room `r`, and returns its id.
async fn start(server: &Server) -> String {
    let (status, info) = call(server, "StartRoomCompositeEgress", &recorder(true), r#"{"room_name": "r"}"#).await;
    assert_eq!(status, 200, "{info}");
    info["egress_id"].as_str().expect("an id").to_owned()
}

async fn call(server: &Server, method: &str, headers: &str, body: &str) -> (u16, serde_json::Value) {
    let service = if method.contains('.') { "" } else { "livekit.Egress/" };
    let path = format!("/twirp/{service}{method}");
    let (status, _, body) = server.ask("POST", &path, &format!("{headers}{JSON}"), body).await;
    (status, serde_json::from_str(&body).unwrap_or_default())
}

#[tokio::test]
async fn egress_calls_need_the_record_grant_and_return_twirp_errors() {
    let (server, _ada) = with_meeting().await;
    let start = "{\"roomName\": \"r\", \"layout\": \"grid\"}";
    assert_eq!(call(&server, "StartRoomCompositeEgress", "", start).await.0, 401);
    assert_eq!(call(&server, "StartRoomCompositeEgress", &recorder(false), start).await.0, 401);

    let may = recorder(true);
    let (status, info) = call(&server, "StartRoomCompositeEgress", &may, start).await;
    assert_eq!(status, 200, "{info}");
    let running = json!({ "egress_id": info["egress_id"], "layout": "speaker" }).to_string();
    assert_eq!(info["room_composite"]["room_name"], "r");

    let (status, listed) = call(&server, "ListEgress", &may, "{\"room_name\": \"r\"}").await;
    assert_eq!((status, &listed["items"][0]["room_name"]), (200, &json!("r")));
    for (method, details) in [("starling.Egress/PauseEgress", "paused"), ("starling.Egress/ResumeEgress", "")] {
        let (status, info) = call(&server, method, &may, &running).await;
        assert_eq!((status, info["details"].as_str().unwrap_or_default()), (200, details));
    }
    assert_eq!(call(&server, "UpdateLayout", &may, &running).await.1["room_composite"]["layout"], "speaker");

    let refused = [
        ("StopEgress", "{\"egress_id\": \"EG_oldoldoldold\"}", 412, "failed_precondition"),
        ("StopEgress", "{\"egress_id\": \"EG_x\"}", 404, "not_found"),
        ("StopEgress", "{\"egress_id\": 7}", 400, "malformed"),
        (
            "StartTrackEgress",
            "{\"webhooks\": [{\"url\": \"http://a\", \"signing_key\": \"x\"}]}",
            400,
            "invalid_argument",
        ),
        ("UpdateStream", "{}", 404, "not_found"),
        ("StopEgress", "{}", 404, "not_found"),
        ("starling.Egress/PauseEgress", "{}", 404, "not_found"),
        ("UpdateLayout", "{\"egress_id\": \"EG_oldoldoldold\", \"layout\": \"speaker\"}", 412, "failed_precondition"),
        ("Sing", "{}", 404, "bad_route"),
        ("starling.Egress/PauseEgress", "{\"egress_id\": \"EG_oldoldoldold\"}", 412, "failed_precondition"),
        ("starling.Egress/StopEgress", "{\"egress_id\": \"EG_new\"}", 404, "bad_route"),
    ];

    for (method, body, status, code) in refused {
        let (answered, error) = call(&server, method, &may, body).await;
        assert_eq!((answered, &error["code"]), (status, &json!(code)), "{method} {body}");
    }
}

#[tokio::test]
async fn recording_is_downloaded_whole_or_in_part() {
    let (server, _ada) = with_meeting().await;
    assert_eq!(server.ask("GET", "/recordings/EG_oldoldoldold", "", "").await.0, 401);
    let may = recorder(true);
    let (status, head, body) = server.ask("GET", "/recordings/EG_oldoldoldold", &may, "").await;
    assert_eq!((status, body.as_str()), (200, "0123456789"), "{head}");

    let (status, head, body) =
        server.ask("GET", "/recordings/EG_oldoldoldold", &format!("{may}Range: bytes=3-8\r\n"), "").await;
    assert_eq!((status, body.as_str()), (206, "345678"));
    assert!(head.to_ascii_lowercase().contains("content-range: bytes 3-8/10"), "{head}");
    assert_eq!(
        server.ask("GET", "/recordings/EG_oldoldoldold", &format!("{may}Range: bytes=10-\r\n"), "").await.0,
        416
    );
    assert_eq!(server.get("/recordings/EG_unknown", &may).await, (404, "no such recording".into()));

    let (status, why) = server.get(&format!("/recordings/{}", start(&server).await), &may).await;
    assert!(status == 404 && why.starts_with("the recording has no file: its status is EGRESS_"), "{why}");
}

#[tokio::test]
async fn token_for_one_room_controls_only_recordings_of_that_room() {
    let (server, _ada) = with_meeting().await;
    let of = |room: &str| {
        let video = VideoGrants {
            room_record: true,
            room_create: true,
            only_room: true,
            room: room.into(),
            ..VideoGrants::default()
        };
        format!("Authorization: Bearer {}\r\n", changed(|claims| claims.video = video))
    };

    let running = json!({ "egress_id": start(&server).await }).to_string();
    let webhook = "{\"room_name\": \"r\", \"webhooks\": [{\"url\": \"http://a\"}]}";
    for (method, body, own, other) in [
        ("StartRoomCompositeEgress", "{\"room_name\": \"r\"}", 200, 401),
        ("StartRoomCompositeEgress", webhook, 400, 401),
        ("StartRoomCompositeEgress", r#"{"room_name": "r", "file": {"s3": {"bucket": "b"}}}"#, 400, 401),
        ("StartEgress", r#"{"room_name": "r", "template": {}, "outputs": [{"file": {}}]}"#, 200, 401),
        ("ListEgress", "{\"room_name\": \"r\"}", 200, 401),
        ("ListEgress", "{}", 401, 401),
        ("starling.Egress/PauseEgress", &running, 200, 401),
        ("StopEgress", &running, 200, 401),
        ("livekit.RoomService/DeleteRoom", "{\"room\": \"r\"}", 200, 401),
        ("livekit.RoomService/CreateRoom", "{\"name\": \"r\"}", 401, 401),
    ] {
        assert_eq!(call(&server, method, &of("r"), body).await.0, own, "{method} {body}");
        assert_eq!(call(&server, method, &of("x"), body).await.0, other, "{method} {body}, of another room");
    }

    assert_eq!(server.ask("GET", "/recordings/EG_oldoldoldold", &of("r"), "").await.0, 200);
    assert_eq!(server.ask("GET", "/recordings/EG_oldoldoldold", &of("x"), "").await.0, 404);
}

#[tokio::test]
async fn recording_is_watched_by_link_without_a_token() {
    let (server, _ada) = with_meeting().await;
    let link = async |id: &str, headers: &str, body: &str| {
        let path = format!("/recordings/{id}/links");
        let (status, _, answer) = server.ask("POST", &path, &format!("{headers}{JSON}"), body).await;
        (status, serde_json::from_str::<serde_json::Value>(&answer).unwrap_or_default())
    };

    let of = |room: &str| {
        let video = VideoGrants { room_record: true, only_room: true, room: room.into(), ..VideoGrants::default() };
        format!("Authorization: Bearer {}\r\n", changed(|claims| claims.video = video))
    };
    assert_eq!(link("EG_oldoldoldold", "", "{}").await.0, 401);
    assert_eq!(link("EG_oldoldoldold", &recorder(false), "{}").await.0, 403);
    assert_eq!(link("EG_oldoldoldold", &of("x"), "{}").await.0, 404, "of another room");
    assert_eq!(link("EG_oldoldoldold", &of("r"), "{\"expires_s\": 0}").await.0, 400);

    let (status, answer) = link("EG_oldoldoldold", &of("r"), "{}").await;
    assert_eq!(status, 200, "{answer}");
    let path = answer["path"].as_str().expect("a path");
    assert!(answer["url"].as_str().expect("a URL").ends_with(path), "{answer}");
    assert_eq!(server.ask("GET", path, "", "").await.0, 200);

    let query = path.strip_prefix("/r/EG_oldoldoldold/").expect("the id, then the link");
    let (status, _, body) =
        server.ask("GET", &format!("/recordings/EG_oldoldoldold?link={query}"), "Range: bytes=3-8\r\n", "").await;
    assert_eq!((status, body.as_str()), (206, "345678"));

    let (status, _, body) =
        server.ask("GET", &format!("/recordings/EG_oldoldoldold/status?link={query}"), "", "").await;
    let progress: serde_json::Value = serde_json::from_str(&body).expect("JSON");
    assert_eq!((status, &progress["room"], &progress["status"]), (200, &json!("r"), &json!("EGRESS_COMPLETE")));

    for path in ["/recordings/EG_x", "/recordings/EG_x/status", "/recordings/EG_oldoldoldold/status"] {
        let query = if path.contains("EG_oldoldoldold") { "x" } else { query };
        assert_eq!(server.ask("GET", &format!("{path}?link={query}"), "", "").await.0, 401, "{path}");
    }
}
