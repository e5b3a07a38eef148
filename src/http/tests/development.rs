//! Routes that exist only in development mode or with test switches.

use super::*;

#[tokio::test]
async fn development_and_test_routes_exist_only_if_enabled() {
    let strict = server(|_| {}).await;
    for path in ["/meet/token?room=r&identity=i", "/metrics", "/debug/impair", "/debug/crash?room=r"] {
        assert_eq!(strict.get(path, "").await.0, 404, "{path}");
    }
    assert_eq!(strict.get("/debug/rooms", "").await, (401, "permissions denied".into()));

    let lister = changed(|claims| claims.video.room_list = true);
    assert_eq!(strict.get(&format!("/debug/rooms?access_token={lister}"), "").await.0, 200);

    let open = server(|config| {
        config.development = true;
        config.test_switches = true;
    })
    .await;

    let (status, body) = open.get("/meet/token?room=r&identity=i&name=N", "").await;
    let answer: serde_json::Value = serde_json::from_str(&body).expect("JSON");
    assert_eq!((status, answer["url"].as_str()), (200, Some("ws://node:7880")));

    let token = answer["token"].as_str().expect("token");
    assert_eq!(open.get(&format!("/rtc/validate?access_token={token}"), "").await.0, 200);
    let (status, _, _) = open.ask("POST", "/meet/token", "", r#"{"room":"r","identity":"i"}"#).await;
    assert_eq!(status, 200);

    for (method, path, body) in [
        ("GET", "/meet/token?room=r", ""),
        ("POST", "/meet/token", "{"),
        ("POST", "/meet/token", "{}"),
        ("POST", "/debug/impair", "[]]"),
        ("POST", "/debug/crash", ""),
    ] {
        assert_eq!(open.ask(method, path, "", body).await.0, 400, "{method} {path}");
    }

    assert_eq!(open.get("/debug/rooms", "").await.0, 200);
    open.open_room("r").await;
    for (body, status, answer) in [
        (r#"{"room":"r","worker":1}"#, 200, r#"{"lost":0,"moved":0}"#),
        (r#"{"room":"r","worker":9}"#, 404, "media worker 9 does not exist"),
        (r#"{"room":"x","worker":0}"#, 404, "requested room does not exist"),
    ] {
        let (found, _, text) = open.ask("POST", "/debug/move", "", body).await;
        assert_eq!((found, text.as_str()), (status, answer));
    }

    assert_eq!(open.ask("POST", "/debug/move", "", "{}").await.0, 400);
    let forwarded = "X-Forwarded-Proto: https, http\r\n";
    let (_, body) = open.get("/meet/token?room=r&identity=i", forwarded).await;
    assert!(body.contains("wss://node:7880"), "{body}");
}
