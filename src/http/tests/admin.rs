//! The admin API, and all routes before the node has joined its cluster.

use super::*;
use crate::config::{AdminRole, User};

#[tokio::test]
async fn cluster_and_rooms_have_the_documented_fields() {
    let (server, _host) = pair().await;
    let (_ada, join) = server.join(&Claims { name: "Ada".into(), ..participant("ada", "r") }, "").await;
    let viewer = bearer("viewer");
    let ask = async |path: &str| {
        let (status, body) = server.get(&format!("/admin/api/v1/{path}"), &viewer).await;
        assert_eq!(status, 200, "{body}");
        (status, serde_json::from_str::<serde_json::Value>(&body).expect("JSON"))
    };

    let (_, cluster) = ask("cluster").await;
    let member = &cluster["members"][0];
    assert_eq!(keys(&cluster), "members node_id");
    assert_eq!(
        keys(member),
        "address boot_id capacity cordoned fault http load node_id problems ready region roles rooms state version zone"
    );
    assert_eq!(keys(&member["capacity"]), "cpu_millicores egress_mbps");
    assert_eq!(
        keys(&member["load"]),
        "control_lag_ms cpu_millicores egress_kbps egress_mbps media_lag_ms participants recordings rooms shedding shedding_level"
    );
    assert_eq!(keys(&member["load"]["recordings"]), "capturing composing slots waiting work_minutes");
    assert_eq!([&cluster["node_id"], &member["node_id"], &member["state"]], ["one", "one", "serving"]);
    assert_eq!(member["http"], format!("http://{}", server.address));

    let ada = join.participant.expect("a participant");
    let rooms = json!({"missing": [], "rooms": [{
        "name": "r", "sid": join.room.expect("a room").sid, "host": "two", "epoch": 1, "standby": null, "exceeds_standby": false,
        "participants": [{"identity": "ada", "sid": ada.sid, "name": "Ada", "state": "JOINED", "entry": "one", "connected": true,
            "tracks": 0, "subscriptions": 0, "joined_at_ms": ada.joined_at_ms}],
        "recordings": [],
    }]});
    assert_eq!(ask("rooms").await, (200, rooms.clone()));
    assert_eq!(ask("rooms/r").await, (200, rooms["rooms"][0].clone()));

    for (query, found) in [("search=AD", 1), ("search=bob", 0), ("limit=0", 0)] {
        let (_, room) = ask(&format!("rooms/r?{query}")).await;
        assert_eq!(room["participants"].as_array().map(Vec::len), Some(found), "{query}");
        assert_eq!(room["participant_count"], 1, "{query}");
    }

    assert_eq!(server.get("/admin/api/v1/rooms/r?limit=many", &viewer).await.0, 400);
    assert_eq!(server.get("/admin/api/v1/rooms/x", &viewer).await, (404, "no such room".into()));
}

#[tokio::test]
async fn admin_routes_refuse_missing_and_insufficient_tokens() {
    let strict = server(|_| {}).await;
    let paths = documented(&strict).await;
    assert!(paths.len() > 18, "{paths:?}");

    let lister = changed(|claims| {
        claims.video.room_list = true;
        claims.video.room_admin = true;
    });
    let lister = format!("Authorization: Bearer {lister}\r\n{JSON}");
    let viewer = format!("{}{JSON}", bearer("viewer"));

    // Login and logout need no token.
    let is_guarded = |(method, path): &&(String, String)| method == "GET" || !path.ends_with("/session");
    for (method, path) in paths.iter().filter(is_guarded) {
        let ask = async |headers: &str| strict.ask(method, path, headers, "").await.0;
        assert_eq!(ask(JSON).await, 401, "{method} {path}");
        assert_eq!(ask(&format!("Authorization: Bearer garbage\r\n{JSON}")).await, 401, "{method} {path}");
        assert_eq!(ask(&lister).await, 403, "{method} {path}");
        let status = ask(&viewer).await;
        let needs_operator = method == "POST" || path.ends_with("/backup");
        assert_eq!(status == 403, needs_operator, "{method} {path} answered a viewer {status}");
    }

    assert!(strict.changes().is_empty() && !strict.state.drains());
    assert_eq!(strict.get("/admin/api/v1/nothing", "").await.0, 404);
}

#[tokio::test]
async fn development_mode_accepts_only_same_origin_local_requests() {
    const HERE: &str = "Host: localhost:7880\r\n";

    let open = server(|config| config.development = true).await;
    let cluster = "/admin/api/v1/cluster";
    assert_eq!(open.get(cluster, HERE).await.0, 200);
    assert_eq!(open.get(cluster, &format!("{HERE}Origin: https://evil.example\r\n")).await.0, 403);
    assert_eq!(open.get(cluster, &format!("{HERE}Origin: http://localhost:3000\r\n")).await.0, 401);
    assert_eq!(open.get(cluster, &format!("{HERE}Sec-Fetch-Site: cross-site\r\n")).await.0, 401);

    assert_eq!(
        open.get(cluster, "Host: evil.example\r\n").await.0,
        403,
        "a foreign name that resolves to this machine"
    );

    let joiner = format!("{HERE}Authorization: Bearer {}\r\n", token(&good()));
    assert_eq!(open.get(cluster, &joiner).await.0, 403);
    let drain = "/admin/api/v1/nodes/one/drain";
    assert_eq!(open.ask("POST", drain, HERE, "").await.0, 415, "a form of another site has no JSON");
    assert_eq!(open.ask("POST", drain, &format!("{HERE}{JSON}"), "").await.0, 200);
}

#[tokio::test]
async fn login_sets_an_http_only_cookie_and_limits_attempts() {
    let user = |name: &str, role| User { name: name.into(), password_hash: Secret::new(hash()), role };
    let server = server(|config| {
        config.admin.users = vec![user("ada", AdminRole::Operator), user("vic", AdminRole::Viewer)];
    })
    .await;
    let log_in = async |user: &str, password: &str| {
        let body = json!({"user": user, "password": password}).to_string();
        server.ask_exactly("POST", "/admin/api/v1/session", JSON, &body).await
    };
    let (status, head, body) = log_in("ada", "correct horse").await;

    assert_eq!(status, 200, "{body}");
    let line = head.lines().find_map(|line| line.strip_prefix("set-cookie: ")).expect("a cookie");
    assert!(line.contains("; HttpOnly; SameSite=Strict; Max-Age="), "{line}");

    let cookie = format!("Cookie: {}\r\n", line.split(';').next().unwrap_or_default());
    let (status, body) = server.get("/admin/api/v1/session", &cookie).await;
    assert_eq!(status, 200, "{body}");
    assert!(body.contains("\"name\":\"ada\"") && body.contains("\"role\":\"operator\""), "{body}");
    assert_eq!(server.get("/admin/api/v1/cluster", &format!("{cookie}Origin: http://evil\r\n")).await.0, 401);

    let (_, head, _) = log_in("vic", "correct horse").await;
    let line = head.lines().find_map(|line| line.strip_prefix("set-cookie: ")).expect("a cookie");
    let viewer = format!("Cookie: {}\r\n{JSON}", line.split(';').next().unwrap_or_default());
    assert_eq!(server.get("/admin/api/v1/cluster", &viewer).await.0, 200);
    assert_eq!(server.ask("POST", "/admin/api/v1/nodes/one/drain", &viewer, "").await.0, 403);
    assert_eq!(log_in("ada", "wrong").await.0, 401);
    assert_eq!(log_in("nobody", "correct horse").await.0, 401);

    let mut last = 0;
    for _ in 0..12 {
        last = log_in("ada", "wrong").await.0;
    }
    assert_eq!(last, 429);
    assert_eq!(log_in("ada", "correct horse").await.0, 429, "the correct password is refused too");
}

#[tokio::test]
async fn wrong_passwords_of_one_client_behind_a_proxy_do_not_lock_out_others() {
    let server = server(|config| config.trusted_proxies = vec!["127.0.0.0/8".into()]).await;
    let log_in = async |client: &str| {
        let headers = format!("{JSON}X-Forwarded-For: {client}\r\n");
        server.ask("POST", "/admin/api/v1/session", &headers, r#"{"user":"ada","password":"wrong"}"#).await.0
    };

    let mut last = 0;
    for _ in 0..12 {
        last = log_in("203.0.113.5").await;
    }
    assert_eq!((last, log_in("203.0.113.6").await), (429, 401));
}

#[tokio::test]
async fn admin_page_has_security_headers_and_the_api_allows_cors() {
    let server = server(|_| {}).await;
    let (_, head, _) = server.ask("GET", "/admin/rooms/x", "", "").await;
    for part in ["content-security-policy: default-src 'none'; script-src 'self'", "x-frame-options: deny"] {
        assert!(head.contains(part), "{head}");
    }
    let (status, head, _) = server.ask("OPTIONS", "/admin/api/v1/cluster", "Origin: http://n2\r\n", "").await;
    assert!(status == 204 && head.contains("access-control-allow-headers: authorization, content-type"), "{head}");
    assert!(!head.contains("allow-credentials"), "{head}");
}

#[tokio::test]
async fn live_stream_starts_with_a_snapshot_and_a_ticket() {
    let server = server(|_| {}).await;
    let _alice = server.joined().await;
    let claims = Claims { admin: "viewer".into(), exp: crate::http::clock::now_s() + 60, ..Claims::default() };
    let ticket = sign(&claims, "devkey", &Secret::new("secret")).expect("ticket");

    let mut request = tokio_tungstenite::tungstenite::client::IntoClientRequest::into_client_request(format!(
        "ws://{}/admin/api/v1/live",
        server.address
    ))
    .expect("request");

    let protocols = format!("starling.admin, ticket.{ticket}").parse().expect("header");
    request.headers_mut().insert("sec-websocket-protocol", protocols);
    let (mut client, _) = connect_async(request).await.expect("stream");

    let mut kinds = Vec::new();
    while kinds.len() < 3 {
        let Some(Ok(Message::Text(text))) = client.next().await else { panic!("the stream ended after {kinds:?}") };
        let message: serde_json::Value = serde_json::from_str(&text).expect("JSON");
        if message["type"] == "snapshot" {
            assert_eq!(message["rooms"]["r@one"]["participants"], 1);
            assert_eq!(message["nodes"]["one"]["state"], "serving");
            assert_eq!(message["missing"], json!([]));
        }
        kinds.push(message["type"].as_str().unwrap_or_default().to_owned());
    }

    assert_eq!(kinds, ["snapshot", "ticket", "alive"]);
    let (status, _) = server.get("/admin/api/v1/live", &bearer("viewer")).await;
    assert_eq!(status, 426);
}

/// Hash of `correct horse`, with parameters that make it cheap.
pub(super) fn hash() -> String {
    use argon2::{Algorithm, Argon2, Params, PasswordHasher, Version};
    let params = Params::new(8, 1, 1, None).expect("parameters");
    let hasher = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    hasher.hash_password(b"correct horse").expect("hash").to_string()
}

/// Method and path of every route in the OpenAPI document, with example names.
async fn documented(server: &Server) -> Vec<(String, String)> {
    let (status, body) = server.get("/admin/api/v1/openapi.json", &bearer("viewer")).await;
    assert_eq!(status, 200, "{body}");
    let document: serde_json::Value = serde_json::from_str(&body).expect("JSON");

    let mut found = Vec::new();
    for (path, item) in document["paths"].as_object().expect("paths") {
        let path =
            path.replace("{node}", "one").replace("{room}", "r").replace("{identity}", "ada").replace("{actor}", "0.7");
        for method in ["get", "post", "delete"].into_iter().filter(|method| !item[*method].is_null()) {
            found.push((method.to_uppercase(), path.clone()));
        }
    }

    found
}

#[tokio::test]
async fn routes_return_503_before_the_node_has_joined_its_cluster() {
    let (server, complete_start) = starting(|config| config.development = true).await;
    for path in ["/ready", "/admin/api/v1/cluster", "/admin/api/v1/rooms", "/debug/rooms"] {
        let (status, head, body) = server.ask("GET", path, "Host: localhost\r\n", "").await;
        assert_eq!((status, body.as_str()), (503, "node is starting"), "{path}");
        assert!(head.contains("retry-after: 1"), "{head}");
    }

    assert_eq!(server.get("/live", "").await.0, 200);
    assert_eq!(server.get("/", "").await.0, 406);
    complete_start();
    assert_eq!(server.get("/ready", "").await.0, 200);
    server.joined().await;
}
