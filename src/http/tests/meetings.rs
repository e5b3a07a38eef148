//! Meetings without a token from an application: access modes, links, and logins with a password.

use super::*;
use crate::config::{MeetingAccess, MeetingUser};
use starling_protocol::token::verify;

pub(super) async fn meetings(access: MeetingAccess) -> Server {
    let hash = Secret::new(admin::hash());
    server(|config| {
        config.meetings.access = access;
        config.meetings.users =
            ["ada", "bob"].map(|name| MeetingUser { name: name.into(), password_hash: hash.clone() }).into();
    })
    .await
}

/// Sends a `POST` with JSON; the answer is `null` without a body.
pub(super) async fn post(
    server: &Server,
    path: &str,
    headers: &str,
    body: serde_json::Value,
) -> (u16, serde_json::Value) {
    let (status, _, answer) = server.ask_exactly("POST", path, &format!("{JSON}{headers}"), &body.to_string()).await;
    (status, serde_json::from_str(&answer).unwrap_or_default())
}

/// Role of the token that the node answers, or the code of its refusal.
async fn join(server: &Server, headers: &str, room: &str, link: Option<&str>) -> String {
    let (status, answer) =
        post(server, "/meet/join", headers, json!({ "room": room, "name": "Eve", "link": link })).await;
    let Some(token) = answer["token"].as_str() else {
        return answer["code"].as_str().map_or_else(|| status.to_string(), str::to_owned);
    };

    let claims = verify(token, &KeyRing::single("devkey", "secret"), clock::now_s()).expect("a token");
    let VideoGrants { room_admin, room_create, room_record, .. } = claims.video;
    assert!(claims.sub.starts_with("eve-") && claims.name == "Eve" && claims.exp <= clock::now_s() + 600);
    assert!(claims.video.room_join && claims.video.room == room && claims.video.only_room && claims.admin.is_empty());
    assert_eq!([room_admin, room_create, room_record], [answer["role"] == "host"; 3]);
    answer["role"].as_str().expect("a role").to_owned()
}

/// Lets somebody into a room of the meeting page, if the access mode has any way in.
async fn enter(server: &Server, room: &str, access: MeetingAccess, link: &str) -> Option<Client> {
    let login = if access == MeetingAccess::Login { log_in_as(server, "bob").await } else { String::new() };
    let (_, answer) = post(server, "/meet/join", &login, json!({ "room": room, "name": "First", "link": link })).await;
    let mut client =
        server.connect(&format!("/rtc?access_token={}", answer["token"].as_str()?)).await.expect("a session");
    response(&mut client).await;
    Some(client)
}

async fn log_in(server: &Server) -> String {
    log_in_as(server, "ada").await
}

pub(super) async fn log_in_as(server: &Server, user: &str) -> String {
    let body = json!({ "user": user, "password": "correct horse" }).to_string();
    let (status, head, _) = server.ask_exactly("POST", "/meet/session", JSON, &body).await;
    let line = head.lines().find_map(|line| line.strip_prefix("set-cookie: ")).expect("a cookie");
    assert!(status == 204 && line.contains("; Path=/meet; HttpOnly; SameSite=Lax; Max-Age="), "{line}");
    format!("Cookie: {}\r\n", line.split(';').next().unwrap_or_default())
}

/// Creates a link as the host of the room; returns its last part.
pub(super) async fn link(server: &Server, room: &str, role: &str) -> String {
    let headers = host_of(room);
    let (status, made) = post(server, "/meet/links", &headers, json!({ "room": room, "role": role })).await;
    assert_eq!(status, 200, "{made}");
    let path = made["path"].as_str().expect("a path");
    assert_eq!(made["url"], format!("http://node:7880{path}"));
    path.rsplit('/').next().expect("a link").to_owned()
}

pub(super) fn host_of(room: &str) -> String {
    let token = changed(|claims| {
        claims.video.room = room.into();
        claims.video.room_admin = true;
    });
    format!("Authorization: Bearer {token}\r\n")
}

#[tokio::test]
async fn access_mode_decides_who_joins_and_who_is_host() {
    use MeetingAccess::{Link, Login, Off, Open};

    // The room "empty" has no other participant, and the room "busy" has one.
    let cases = [
        (Off, ["off", "off", "off", "off", "off"]),
        (Open, ["host", "guest", "guest", "host", "guest"]),
        (Link, ["link_required", "link_required", "guest", "host", "link_required"]),
        (Login, ["login_required", "login_required", "login_required", "login_required", "guest"]),
    ];

    let links = meetings(Link).await;
    let guest = link(&links, "busy", "guest").await;
    let host = link(&links, "busy", "host").await;
    for (access, expected) in cases {
        let server = meetings(access).await;
        if access != Off {
            // Otherwise the name would be free, and the user its owner.
            link(&server, "busy", "guest").await;
        }

        let _first = enter(&server, "busy", access, &guest).await;
        let user = log_in(&server).await;
        let found = [
            join(&server, "", "empty", None).await,
            join(&server, "", "busy", None).await,
            join(&server, "", "busy", Some(&guest)).await,
            join(&server, "", "busy", Some(&host)).await,
            join(&server, &user, "busy", None).await,
        ];
        assert_eq!(found, expected, "{access:?}");

        let host_by_link = join(&server, &user, "busy", Some(&host)).await;
        assert_eq!(host_by_link, if access == Off { "off" } else { "host" }, "{access:?}");
    }
}

#[tokio::test]
async fn typing_the_name_of_a_breakout_room_does_not_open_it() {
    let server = meetings(MeetingAccess::Open).await;
    assert_eq!(join(&server, "", "maths/breakout-1", None).await, "403");
    assert_eq!(join(&server, &log_in(&server).await, "maths/breakout-1", None).await, "403");
}

#[tokio::test]
async fn withdrawn_and_foreign_links_have_their_own_codes() {
    let server = meetings(MeetingAccess::Link).await;
    let first = link(&server, "a b/ü", "guest").await;
    let second = link(&server, "a b/ü", "host").await;
    let problem = async |link: &str| {
        let (_, body) = server.get(&format!("/meet/session?room=a%20b%2F%C3%BC&link={link}"), "").await;
        serde_json::from_str::<serde_json::Value>(&body).expect("JSON")["problem"].clone()
    };
    assert_eq!([problem(&first).await, problem(&second).await], [json!(null), json!(null)]);
    assert_eq!(problem(&first[..21]).await, "link_invalid");
    assert_eq!(join(&server, "", "other", Some(&first)).await, "link_invalid");

    let withdraw = async |headers: &str, link: Option<&str>| {
        post(&server, "/meet/links/withdraw", headers, json!({ "room": "a b/ü", "link": link })).await.0
    };
    let host = host_of("a b/ü");
    assert_eq!(withdraw(&host, Some(&format!("https://meet.example.org/m/a%20b%2F%C3%BC/{first}"))).await, 200);
    assert_eq!([problem(&first).await, problem(&second).await], [json!("link_withdrawn"), json!(null)]);
    assert_eq!(withdraw(&host, Some(&first)).await, 200, "again");
    assert_eq!(withdraw(&host, None).await, 200);
    assert_eq!(problem(&second).await, "link_withdrawn");

    let new = link(&server, "a b/ü", "guest").await;
    assert_eq!(join(&server, "", "a b/ü", Some(&new)).await, "guest");
    assert_eq!([withdraw("", None).await, withdraw(&host_of("r"), None).await], [401, 403]);
}

#[tokio::test]
async fn only_hosts_applications_and_operators_create_links() {
    let server = meetings(MeetingAccess::Link).await;
    let grants = |change: fn(&mut VideoGrants)| {
        format!("Authorization: Bearer {}\r\n", changed(|claims| change(&mut claims.video)))
    };
    let cases = [
        (String::new(), 401),
        (grants(|_| {}), 403),
        (grants(|video| video.room_admin = true), 200),
        (
            grants(|video| {
                video.room_admin = true;
                video.room = "other".into();
            }),
            403,
        ),
        (grants(|video| video.room_create = true), 200),
        (
            grants(|video| {
                video.room_create = true;
                video.room = "other".into();
            }),
            403,
        ),
        (grants(|video| *video = VideoGrants { room_create: true, ..VideoGrants::default() }), 200),
        (bearer("operator"), 200),
        (bearer("viewer"), 403),
        (log_in(&server).await, 401),
    ];

    for (index, (headers, expected)) in cases.iter().enumerate() {
        let (status, answer) = post(&server, "/meet/links", headers, json!({ "room": "r" })).await;
        assert_eq!(status, *expected, "case {index}: {answer}");
    }

    for body in [json!({ "room": "r", "expires_s": 0 }), json!({ "room": "r", "role": "king" }), json!({})] {
        assert_eq!(post(&server, "/meet/links", &bearer("operator"), body.clone()).await.0, 400, "{body}");
    }
}

#[tokio::test]
async fn only_people_who_may_join_learn_of_a_recording() {
    let server = meetings(MeetingAccess::Login).await;
    for (headers, expected) in [(String::new(), 401), (log_in(&server).await, 200)] {
        assert_eq!(post(&server, "/meet/live", &headers, json!({ "room": "r" })).await.0, expected);
    }
}

#[tokio::test]
async fn login_of_the_meeting_page_is_valid_for_nothing_else() {
    let server = meetings(MeetingAccess::Login).await;
    let cookie = log_in(&server).await;
    let (_, session) = server.get("/meet/session", &cookie).await;

    let expected = json!({
        "access": "login", "passwords": true, "openid": false, "user": "ada", "problem": null, "title": null, "viewer": false,
        "calendar": false, "demo": false, "next_start": null, "key_check": null,
        "kept": { "attendance_s": 7_776_000, "content_s": null, "files_s": 86_400, "recordings_s": 0 },
        "brand": { "name": "Starling", "logo": null, "color": null, "privacy_url": null, "imprint_url": null, "help_url": null },
    });
    assert_eq!(serde_json::from_str::<serde_json::Value>(&session).expect("JSON"), expected);

    let token = cookie.trim_end().split_once('=').expect("a value").1;
    for path in ["/admin/api/v1/session", "/rtc/validate"] {
        assert_eq!(server.get(path, &format!("Authorization: Bearer {token}\r\n")).await.0, 401, "{path}");
    }
    assert_eq!(server.get("/admin/api/v1/session", &format!("Cookie: starling_admin={token}\r\n")).await.0, 401);

    let forged = token_of_application();
    assert_eq!(join(&server, &format!("Cookie: starling_meetings={forged}\r\n"), "r", None).await, "login_required");
    let mut last = 0;
    for _ in 0..12 {
        last = post(&server, "/meet/session", "", json!({ "user": "ada", "password": "wrong" })).await.0;
    }
    assert_eq!(last, 429);
}

/// A token that an application may have issued.
fn token_of_application() -> String {
    changed(|claims| claims.sub = "ada".into())
}

#[tokio::test]
async fn sites_control_the_meeting_page_only_if_the_operator_allows_them() {
    let head = async |development, origins: &[&str]| {
        let origins = origins.iter().map(|&origin| origin.to_owned()).collect();
        let server = server(|config| {
            config.development = development;
            config.meetings.embed_origins = origins;
        })
        .await;

        let (_, head, page) = server.ask_exactly("GET", "/m/weekly", "", "").await;
        let policy = head.lines().find_map(|line| line.strip_prefix("content-security-policy: "));
        let (_, rest) = page.split_once("<meta name=\"embed-origins\" content=\"").expect("the origins");
        (policy.map(str::to_owned), rest.split('"').next().unwrap_or_default().to_owned())
    };
    assert_eq!(head(false, &[]).await, (None, String::new()));

    let origins = "https://a.example https://*.b.example";
    assert_eq!(
        head(false, &["https://a.example", "https://*.b.example"]).await,
        (Some(format!("frame-ancestors 'self' {origins}")), origins.to_owned())
    );

    let (policy, origins) = head(true, &[]).await;
    assert!(policy.is_none() && origins.starts_with("http://localhost:* "));

    let (status, head, script) = server(|_| ()).await.ask_exactly("GET", "/meet/embed.js", "", "").await;
    assert!(status == 200 && script.contains("export class StarlingMeeting"));
    assert!(head.contains("access-control-allow-origin: *"), "{head}");
}
