//! Refusals of joins with LiveKit's status and text, response headers, and health checks.

use super::*;

#[tokio::test]
async fn refusals_have_livekits_status_and_text() {
    let server = server(|config| {
        config.room.auto_create = false;
        config.room.max_participants = 2;
    })
    .await;
    server.open_room("r").await;
    server.open_room("full").await;
    let _present =
        [server.join(&participant("ada", "full"), "").await, server.join(&participant("bob", "full"), "").await];

    let other_secret = sign(&good(), "devkey", &Secret::new("other")).expect("token");
    let other_key = sign(&good(), "nokey", &Secret::new("secret")).expect("token");

    let unsigned = {
        let signed = token(&good());
        let payload = signed.split('.').nth(1).expect("payload").to_owned();
        format!("eyJhbGciOiJub25lIn0.{payload}.")
    };

    let now = clock::now_s();
    let cases: Vec<(String, u16, &str)> = vec![
        (String::new(), 401, "permissions denied"),
        ("garbage".into(), 401, "invalid authorization token"),
        ("a.b.c".into(), 401, "invalid authorization token"),
        (unsigned, 401, "invalid authorization token: algorithm \"none\" is not HS256"),
        (other_secret, 401, "invalid token: error in cryptographic primitive"),
        (other_key, 401, "invalid API key: nokey"),
        (changed(|claims| claims.exp = now - 120), 401, "invalid token: token is expired (exp)"),
        (changed(|claims| claims.exp = 0), 401, "invalid token: expiration claim (exp) is missing"),
        (changed(|claims| claims.nbf = Some(now + 300)), 401, "invalid token: token not valid yet (nbf)"),
        (changed(|claims| claims.video.room_join = false), 401, "permissions denied"),
        (changed(|claims| claims.sub = "".into()), 400, "identity cannot be empty"),
        (changed(|claims| claims.video.room = "".into()), 400, "no room name"),
        (
            changed(|claims| claims.video.room = "r".repeat(257).into()),
            400,
            "room name length exceeds limits (max 256 bytes, got 257)",
        ),
        (
            changed(|claims| claims.sub = "i".repeat(257).into()),
            400,
            "participant identity length exceeds limits (max 256 bytes, got 257)",
        ),
        (
            changed(|claims| claims.name = "n".repeat(257)),
            400,
            "participant name length exceeds limits (max 256 bytes, got 257)",
        ),
        (changed(|claims| claims.video.room = "missing".into()), 404, "requested room does not exist"),
        (changed(|claims| claims.video.room = "full".into()), 429, "room has 2 participants, which is its limit"),
        (token(&good()), 200, "success"),
    ];

    for (token, status, text) in cases {
        let query = server.get(&format!("/rtc/validate?access_token={token}"), "").await;
        assert_eq!(query, (status, text.to_owned()), "{token}");
        let upgrade = server.connect(&format!("/rtc?access_token={token}")).await;
        match upgrade {
            Ok(_) => assert_eq!(status, 200, "{token}"),
            Err(WebSocketError::Http(response)) => {
                let body = response.body().clone().unwrap_or_default();
                assert_eq!((response.status().as_u16(), String::from_utf8_lossy(&body).as_ref()), (status, text));
            }
            Err(error) => panic!("{error}"),
        }
    }
}

#[tokio::test]
async fn attributes_of_a_join_need_the_grant() {
    let server = server(|_| {}).await;
    for (is_granted, expected) in [(true, 200), (false, 401)] {
        let token = changed(|claims| claims.video.can_update_own_metadata = Some(is_granted));
        // {"a":"b"}
        let (status, text) =
            server.get(&format!("/rtc/validate?access_token={token}&attributes=eyJhIjoiYiJ9"), "").await;
        assert_eq!((status, text.contains("canUpdateOwnMetadata")), (expected, !is_granted));
    }
}

#[tokio::test]
async fn authorization_header_needs_the_scheme_bearer() {
    let server = server(|_| {}).await;
    let good = format!("Authorization: Bearer {}\r\n", token(&good()));
    assert_eq!(server.get("/rtc/validate", &good).await, (200, "success".into()));
    let (status, text) = server.get("/rtc/validate", "Authorization: Basic abc\r\n").await;
    assert_eq!((status, text.as_str()), (401, "invalid authorization header. Must start with Bearer "));
}

#[tokio::test]
async fn too_large_metadata_and_attributes_are_refused() {
    let server = server(|config| {
        config.limit.max_metadata_size = 10;
        config.limit.max_attributes_size = 10;
    })
    .await;

    let metadata = changed(|claims| claims.metadata = "m".repeat(11));
    let attributes = changed(|claims| claims.attributes = [("k".to_owned(), "v".repeat(10))].into());
    for (token, what) in [(metadata, "metadata size"), (attributes, "attributes size")] {
        let (status, text) = server.get(&format!("/rtc/validate?access_token={token}"), "").await;
        assert_eq!((status, text), (400, format!("{what} exceeds limits (max 10 bytes, got 11)")));
    }
}

#[tokio::test]
async fn v1_requires_a_valid_join_request() {
    let server = server(|_| {}).await;
    let token = token(&good());
    for (query, text) in [
        ("", "join_request is required"),
        ("&join_request=%25%25", "cannot base64 decode join_request"),
        ("&join_request=_____w", "cannot unmarshal wrapped join_request"),
    ] {
        let answer = server.get(&format!("/rtc/v1/validate?access_token={token}{query}"), "").await;
        assert_eq!(answer, (400, text.to_owned()));
    }

    let answer = server.get(&format!("/rtc/validate?access_token={token}&attributes=%25"), "").await;
    assert_eq!(answer, (400, "cannot decode attributes".to_owned()));

    // An empty join request has all default values.
    let answer = server.get(&format!("/rtc/v1/validate?access_token={token}&join_request=CAA"), "").await;
    assert_eq!(answer, (200, "success".to_owned()));
}

#[tokio::test]
async fn request_line_of_60000_bytes_is_accepted() {
    let server = server(|_| {}).await;
    let path = format!("/rtc/validate?access_token={}&x={}", token(&good()), "y".repeat(60_000));
    assert_eq!(server.get(&path, "").await.0, 200);
}

#[tokio::test]
async fn rtc_paths_without_an_upgrade_return_404() {
    let server = server(|_| {}).await;
    for path in ["/rtc", "/rtc/v1"] {
        assert_eq!(server.get(path, "").await, (404, String::new()));
        assert_eq!(server.ask("POST", path, "", "").await.0, 404);
    }
}

#[tokio::test]
async fn validate_has_cors_headers() {
    let server = server(|_| {}).await;
    for (method, path, status) in [("GET", "/rtc/validate", 401), ("OPTIONS", "/rtc/v1/validate", 204)] {
        let (found, head, _) = server.ask(method, path, "Origin: https://app.example.org\r\n", "").await;
        assert_eq!(found, status);
        assert!(head.contains("access-control-allow-origin: *"), "{head}");
    }
}

#[tokio::test]
async fn root_returns_ok_or_a_page_for_browsers() {
    let server = server(|_| {}).await;
    assert_eq!(server.get("/", "").await, (200, "OK".into()));
    assert_eq!(server.ask("HEAD", "/", "", "").await.0, 200);

    for method in ["GET", "POST"] {
        let (_, head, _) = server.ask(method, "/", "Origin: https://app.example.org\r\n", "").await;
        assert!(head.contains("access-control-allow-origin: https://app.example.org"), "{head}");
    }

    let (_, page) = server.get("/", "Accept: text/html,*/*\r\n").await;
    assert!(page.contains("href=\"/meet\"") && page.contains("href=\"/admin\""));
    server.state.stop();
    assert_eq!(server.get("/", "").await.0, 406);
    assert_eq!(server.get("/ready", "").await.0, 503);
    assert_eq!(server.get("/live", "").await.0, 200);

    let validate = server.get(&format!("/rtc/validate?access_token={}", token(&good())), "").await;
    assert_eq!(validate, (503, "node is shutting down".into()));
}
