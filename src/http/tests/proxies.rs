//! Nodes behind proxies that change paths and hosts.

use super::*;

const TRUSTED: &str = "127.0.0.0/8";

#[tokio::test]
async fn routes_exist_with_and_without_the_path_prefix() {
    let server = server(|config| {
        config.path_prefix = "/a/video".into();
        config.development = true;
    })
    .await;

    let path = format!("/rtc?access_token={}", token(&good()));
    for prefix in ["", "/a/video"] {
        for (route, expected) in
            [("/meet", 200), ("/meet/", 200), ("/admin/rooms/x", 200), ("/live", 200), ("/nothing", 404)]
        {
            let (status, _, body) = server.ask("GET", &format!("{prefix}{route}"), "", "").await;
            assert_eq!(status, expected, "{prefix}{route}: {body}");
        }

        let (_, landing) = server.get(&format!("{prefix}/"), "Accept: text/html\r\n").await;
        assert!(landing.contains("href=\"/a/video/meet\""), "{landing}");
        let mut client = server.connect(&format!("{prefix}{path}")).await.expect("session");
        assert!(matches!(response(&mut client).await.message, Some(lk::signal_response::Message::Join(_))));

        let (_, body) = server.get(&format!("{prefix}/meet/token?room=r&identity=i"), "").await;
        assert!(body.contains("\"url\":\"ws://node:7880/a/video\""), "{body}");
    }

    assert_eq!(server.get("/a/video", "").await.0, 200);
    assert_eq!(server.get("/a/videos/live", "").await.0, 404);
}

#[tokio::test]
async fn login_works_below_a_prefix_and_with_a_replaced_host() {
    let change = |config: &mut Config| {
        config.path_prefix = "/video".into();
        config.trusted_proxies = vec![TRUSTED.into()];
    };
    let server = server(change).await;
    let claims = Claims { admin: "viewer".into(), exp: clock::now_s() + 60, ..Claims::default() };
    let login = json!({ "token": token(&claims) }).to_string();
    let (status, head, body) = server.ask_exactly("POST", "/video/admin/api/v1/session", JSON, &login).await;

    assert_eq!(status, 200, "{body}");
    let cookies: Vec<&str> = head.lines().filter_map(|line| line.strip_prefix("set-cookie: ")).collect();
    assert!(
        cookies[0].contains("; Path=/video/admin;") && cookies[1].contains("; Path=/video/recordings;"),
        "{cookies:?}"
    );

    let cookie = cookies[0].split(';').next().unwrap_or_default();
    let origin = format!("Cookie: {cookie}\r\nOrigin: https://meet.example.org\r\n");
    let forwarded = format!("{origin}X-Forwarded-Host: meet.example.org\r\n");
    assert_eq!(server.get("/admin/api/v1/session", &origin).await.0, 401);
    assert_eq!(server.get("/admin/api/v1/session", &forwarded).await.0, 200);

    let direct = super::server(|_| {}).await;
    assert_eq!(direct.get("/admin/api/v1/session", &forwarded).await.0, 401, "the sender is no trusted proxy");
}
