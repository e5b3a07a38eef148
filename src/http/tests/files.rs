//! Chat files.

use super::*;

fn bearer(identity: &str, room: &str) -> String {
    let video = VideoGrants { room_join: true, room: room.into(), ..VideoGrants::default() };
    let claims = Claims { sub: identity.into(), video, exp: clock::now_s() + 60, ..Claims::default() };
    format!("Authorization: Bearer {}\r\n", sign(&claims, "devkey", &Secret::new("secret")).expect("token"))
}

#[tokio::test]
async fn chat_file_needs_a_token_of_the_room_and_is_only_saved() {
    let server = server(|_| {}).await;
    let ada = bearer("ada", "r");
    let _present = server.join(&participant("ada", "r"), "").await;
    let path = "/files?name=%C3%9Cbung.html";
    assert_eq!(server.ask("POST", path, "", "hello").await.0, 401);

    let (status, _, answer) = server.ask("POST", path, &ada, "0123456789").await;
    let file: serde_json::Value = serde_json::from_str(&answer).expect(&answer);
    assert_eq!((status, &file), (201, &json!({ "bytes": 10, "id": file["id"], "name": "Übung.html" })));
    let stored = format!("/files/{}", file["id"].as_str().expect("an id"));

    let (status, _, answer) = server.ask("POST", path, &bearer("stranger", "r"), "hello").await;
    assert_eq!((status, answer.as_str()), (403, "only participants with permission to publish data can send files"));

    let (status, head, body) = server.ask("GET", &stored, &format!("{ada}Range: bytes=3-8\r\n"), "").await;
    assert_eq!((status, body.as_str()), (206, "345678"), "{head}");
    for line in [
        "content-type: application/octet-stream",
        "content-disposition: attachment; filename=\"_bung.html\"; filename*=utf-8''%c3%9cbung.html",
        "x-content-type-options: nosniff",
        "content-security-policy: default-src 'none'; sandbox",
    ] {
        assert!(head.contains(line), "{line} is not in {head}");
    }

    assert_eq!(server.ask("GET", &stored, &bearer("ada", "other"), "").await.0, 404, "a token of another room");
    assert_eq!(server.ask("GET", &stored, "", "").await.0, 401);
}

#[tokio::test]
async fn page_token_has_no_files_of_a_room_that_has_ended() {
    let server = server(|_| {}).await;
    let video = VideoGrants { room_join: true, only_room: true, room: "ended".into(), ..VideoGrants::default() };
    let claims = Claims { sub: "eve".into(), video, exp: clock::now_s() + 60, ..Claims::default() };
    let eve = format!("Authorization: Bearer {}\r\n", sign(&claims, "devkey", &Secret::new("secret")).expect("token"));
    for (method, path) in [("GET", "/files/FI_a"), ("POST", "/files?name=plan.pdf")] {
        let (status, _, why) = server.ask(method, path, &eve, "").await;
        assert_eq!((status, why.as_str()), (403, "permissions denied: the participant is not in the meeting"));
    }
}
