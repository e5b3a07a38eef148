//! Stored meetings: their owners, their settings in tokens and rooms, identities of browsers, and the brand.

use super::meetings::{host_of, link, log_in_as, meetings, post};
use super::*;
use crate::config::MeetingAccess::{Link, Login, Open};
use serde_json::Value;
use starling_protocol::token::verify;

async fn send(server: &Server, method: &str, path: &str, headers: &str, body: Value) -> (u16, Value) {
    let (status, _, answer) = server.ask_exactly(method, path, &format!("{JSON}{headers}"), &body.to_string()).await;
    (status, serde_json::from_str(&answer).unwrap_or(Value::String(answer)))
}

async fn get(server: &Server, path: &str, headers: &str) -> Value {
    send(server, "GET", path, headers, json!({})).await.1
}

/// The answer to a join, and the claims of its token.
async fn join(server: &Server, headers: &str, request: Value) -> (Value, Claims) {
    let (_, answer) = post(server, "/meet/join", headers, request).await;
    let token = answer["token"].as_str().unwrap_or_else(|| panic!("{answer}"));
    let claims = verify(token, &KeyRing::single("devkey", "secret"), clock::now_s()).expect("claims");
    (answer, claims)
}

fn tags(claims: &Claims) -> Value {
    claims.room_config.clone().unwrap_or_default()["tags"].clone()
}

fn with_token(claims: &Claims) -> String {
    format!("Authorization: Bearer {}\r\n", token(claims))
}

#[tokio::test]
async fn only_its_owner_sees_changes_and_deletes_a_meeting() {
    let server = meetings(Link).await;
    let ada = log_in_as(&server, "ada").await;
    let bob = log_in_as(&server, "bob").await;
    let request = json!({ "title": " Maths 7B ", "entry": "waiting", "locks": ["notes", "chat"] });
    let (_, made) = post(&server, "/meet/meetings", &ada, request).await;
    let room = made["room"].as_str().expect("a room");
    let path = made["path"].as_str().expect("a path");

    let expected = json!({
        "room": room, "title": "Maths 7B", "path": path, "url": format!("http://node:7880{path}"), "entry": "waiting",
        "wait_for_host": false, "locks": ["chat", "notes"], "created_at": made["created_at"],
        "webinar": false, "watch_path": null, "dial_in": null, "keep_content": false, "key_check": null, "schedule": null, "next_start": null,
        "owner": "password:ada", "is_owner": true, "co_owners": [],
    });
    assert_eq!(get(&server, "/meet/meetings", &ada).await, json!({ "meetings": [expected] }));
    assert_eq!(get(&server, "/meet/meetings", &bob).await, json!({ "meetings": [] }));

    let own = format!("/meet/meetings/{room}");
    let link = path.rsplit('/').next().expect("a link");
    let attendance = format!("{own}/attendance");
    let other_site = format!("{ada}Origin: https://example.com\r\n");
    for (method, path) in [("PATCH", &own), ("DELETE", &own), ("GET", &attendance)] {
        assert_eq!(send(&server, method, path, &bob, json!({})).await.0, 404, "{method}");
        assert_eq!(send(&server, method, path, &other_site, json!({})).await.0, 401, "{method}");
        assert_eq!(send(&server, method, path, "", json!({})).await.1["code"], "login_required", "{method}");
    }

    assert_eq!(post(&server, "/meet/meetings", &other_site, json!({ "title": "a" })).await.0, 401);
    assert_eq!(server.ask("POST", "/meet/meetings", &ada, r#"{"title":"a"}"#).await.0, 415);
    let long = "a".repeat(257);
    for wrong in [json!({}), json!({ "title": long }), json!({ "title": "a", "locks": ["door"] })] {
        assert_eq!(post(&server, "/meet/meetings", &ada, wrong.clone()).await.0, 400, "{wrong}");
    }

    let (_, changed) = send(&server, "PATCH", &own, &ada, json!({ "wait_for_host": true, "locks": ["screen"] })).await;
    assert_eq!((&changed["entry"], &changed["path"]), (&json!("waiting"), &json!(path)));
    let (answer, guest) = join(&server, "", json!({ "room": room, "link": link, "title": "Mine" })).await;
    let expected = json!({ "starling.entry": "waiting", "starling.wait_for_host": "true", "starling.locks": "screen" });
    assert_eq!((&answer["title"], tags(&guest)), (&json!("Maths 7B"), expected));

    let session = async |link| get(&server, &format!("/meet/session?room={room}&link={link}"), "").await;
    assert_eq!([&session(link).await["title"], &session("x").await["title"]], [&json!("Maths 7B"), &json!(null)]);

    post(&server, "/meet/links/withdraw", &host_of(room), json!({ "room": room, "link": format!("<{path}/>.") })).await;
    let next = get(&server, "/meet/meetings", &ada).await["meetings"][0]["path"].clone();
    let next = next.as_str().and_then(|path| path.rsplit('/').next()).expect("a link");
    assert_eq!(
        [&session(link).await["problem"], &session(next).await["problem"]],
        [&json!("link_withdrawn"), &json!(null)]
    );
    assert_eq!(send(&server, "DELETE", &own, &ada, json!({})).await.0, 200);
    assert_eq!(session(next).await["problem"], "link_withdrawn");
    assert_eq!(get(&server, "/meet/meetings", &ada).await, json!({ "meetings": [] }));
}

#[tokio::test]
async fn owner_is_host_and_an_early_guest_is_not() {
    for access in [Open, Login] {
        let server = meetings(access).await;
        let ada = log_in_as(&server, "ada").await;
        let other = if access == Login { log_in_as(&server, "bob").await } else { String::new() };
        let role =
            async |headers, room: &Value| join(&server, headers, json!({ "room": room })).await.0["role"].clone();
        let (_, made) = post(&server, "/meet/meetings", &ada, json!({ "title": "Maths" })).await;
        assert_eq!(made["path"], format!("/m/{}", made["room"].as_str().expect("a room")));
        assert_eq!([role(&other, &made["room"]).await, role(&ada, &made["room"]).await], ["guest", "host"]);

        let typed = json!("team");
        assert_eq!(join(&server, &ada, json!({ "room": typed, "title": "Team" })).await.0["title"], "Team");
        assert_eq!([role(&other, &typed).await, role(&ada, &typed).await], ["guest", "host"]);
    }
}

#[tokio::test]
async fn changes_of_hosts_are_stored_but_not_those_of_applications() {
    let server = meetings(Link).await;
    let guest_link = link(&server, "class", "guest").await;
    let host = link(&server, "class", "host").await;
    let guest = join(&server, "", json!({ "room": "class", "link": guest_link })).await.1;
    let host = join(&server, "", json!({ "room": "class", "link": host })).await.1;
    let mut application = participant("application", "class");
    application.video.room_admin = true;

    let change =
        async |by, path: &str, body| post(&server, &format!("/meet/room/{path}"), &with_token(by), body).await.0;
    let stored = async || tags(&join(&server, "", json!({ "room": "class", "link": guest_link })).await.1);
    let _sessions = [server.join(&host, "").await, server.join(&guest, "").await, server.join(&application, "").await];

    assert_eq!(change(&guest, "entry/mode", json!({ "mode": "waiting" })).await, 403);
    assert_eq!(change(&application, "entry/mode", json!({ "mode": "waiting" })).await, 200);
    assert_eq!(change(&host, "locks/set", json!({ "locks": { "notes": true }, "identity": guest.sub })).await, 200);
    assert_eq!(stored().await, json!(null));

    assert_eq!(change(&host, "entry/mode", json!({ "mode": "locked" })).await, 200);
    assert_eq!(change(&host, "locks/set", json!({ "locks": { "chat": true, "camera": true } })).await, 200);
    assert_eq!(change(&host, "locks/set", json!({ "locks": { "camera": false } })).await, 200);
    assert_eq!(stored().await, json!({ "starling.entry": "waiting", "starling.locks": "chat" }));

    let request = json!({ "room": "class", "entry": "open", "locks": [] });
    assert_eq!(post(&server, "/meet/links", &bearer("operator"), request).await.0, 200);
    assert_eq!(stored().await, json!(null));
    let late = join(&server, "", json!({ "room": "class", "link": guest_link })).await.1;
    let permission = server.join(&late, "").await.1.participant.and_then(|late| late.permission);
    assert!(permission.is_some_and(|it| it.can_subscribe && it.can_publish_data), "the running room is open too");
}

#[tokio::test]
async fn token_from_before_a_change_opens_the_room_with_that_change() {
    let server = meetings(Link).await;
    let guest_link = link(&server, "class", "guest").await;
    let guest = join(&server, "", json!({ "room": "class", "link": guest_link })).await.1;
    let request = json!({ "room": "class", "entry": "waiting" });
    assert_eq!(post(&server, "/meet/links", &bearer("operator"), request).await.0, 200);

    let permission = server.join(&guest, "").await.1.participant.and_then(|guest| guest.permission);
    assert!(permission.is_some_and(|it| !it.can_subscribe), "the guest waits");
}

#[tokio::test]
async fn browser_keeps_one_identity_for_each_room_and_link_role() {
    let one = meetings(Link).await;
    let two = meetings(Link).await;
    let links = [link(&one, "a", "guest").await, link(&one, "a", "host").await, link(&one, "b", "guest").await];
    let identity = async |server, room: &str, link: &str, name: &str, browser: Option<&str>| {
        join(server, "", json!({ "room": room, "link": link, "name": name, "browser": browser })).await.1.sub
    };
    let first = identity(&one, "a", &links[0], "Cem", Some("secret")).await;
    assert_eq!(identity(&two, "a", &link(&two, "a", "guest").await, "Eve", Some("secret")).await, first);

    let others = [
        identity(&one, "a", &links[1], "Cem", Some("secret")).await,
        identity(&one, "b", &links[2], "Cem", Some("secret")).await,
        identity(&one, "a", &links[0], &first, Some(&first)).await,
        identity(&one, "a", &links[0], &first, None).await,
    ];
    assert!(!others.contains(&first), "{first} is in {others:?}");

    for browser in [String::new(), "a".repeat(65)] {
        let request = json!({ "room": "a", "link": links[0], "browser": browser });
        assert_eq!(post(&one, "/meet/join", "", request).await.0, 400);
    }
    let guest = join(&one, "", json!({ "room": "a", "link": links[0] })).await.1;
    assert_eq!(one.get("/rtc/validate?publish=again", &with_token(&guest)).await.0, 400, "a second identity");
}

#[tokio::test]
async fn pages_have_the_name_logo_and_colour_of_the_operator() {
    let plain = server(|_| ()).await;
    let brand = json!({
        "name": "Starling", "logo": null, "color": null, "privacy_url": null, "imprint_url": null, "help_url": null,
    });
    assert_eq!((&get(&plain, "/meet/session", "").await["brand"], plain.get("/meet/logo", "").await.0), (&brand, 404));

    let file = std::env::temp_dir().join(format!("starling-logo-{}", std::process::id()));
    std::fs::write(&file, "<svg/>").expect("a logo");
    let server = server(|config| {
        config.meetings.name = "A&B </title>".into();
        config.meetings.color = "#1A73E8".into();
        config.meetings.privacy_url = "https://example.org/privacy".into();
        config.meetings.logo = file.display().to_string();
    })
    .await;

    std::fs::remove_file(file).expect("the logo");
    let brand = json!({
        "name": "A&B </title>", "logo": "/meet/logo", "color": "#1a73e8",
        "privacy_url": "https://example.org/privacy", "imprint_url": null, "help_url": null,
    });
    assert_eq!(get(&server, "/meet/session", "").await["brand"], brand);
    for page in ["/meet", "/r/a/b", "/w/a"] {
        assert!(server.get(page, "").await.1.contains("<title>A&amp;B &lt;/title&gt;</title>"), "{page}");
    }

    let (_, head, logo) = server.ask("GET", "/meet/logo", "", "").await;
    assert!(logo == "<svg/>" && head.contains("image/svg+xml") && head.contains("; sandbox"), "{head}");
}

#[tokio::test]
async fn encryption_is_chosen_once_and_excludes_kept_content() {
    let server = meetings(Link).await;
    let ada = log_in_as(&server, "ada").await;
    let key_check = "0123456789abcdef".repeat(2);
    for wrong in [
        json!({ "title": "a", "key_check": "the key itself" }),
        json!({ "title": "a", "key_check": key_check, "keep_content": true }),
        json!({ "title": "a", "key_check": key_check, "webinar": true }),
    ] {
        assert_eq!(post(&server, "/meet/meetings", &ada, wrong.clone()).await.0, 400, "{wrong}");
    }

    let (_, made) = post(&server, "/meet/meetings", &ada, json!({ "title": "a", "key_check": key_check })).await;
    let room = made["room"].as_str().expect("a room");
    let (answer, claims) = join(&server, &ada, json!({ "room": room })).await;
    assert_eq!(answer["key_check"], key_check);
    assert_eq!(tags(&claims), json!({ "starling.key_check": key_check }));
    assert_eq!(get(&server, &format!("/meet/session?room={room}"), &ada).await["key_check"], key_check);
    assert_eq!(get(&server, &format!("/meet/session?room={room}"), "").await["key_check"], Value::Null);

    let own = format!("/meet/meetings/{room}");
    for wrong in [json!({ "key_check": "f".repeat(32) }), json!({ "keep_content": true }), json!({ "webinar": true })] {
        assert_eq!(send(&server, "PATCH", &own, &ada, wrong.clone()).await.0, 400, "{wrong}");
    }
    let (_, renamed) = send(&server, "PATCH", &own, &ada, json!({ "title": "b", "key_check": null })).await;
    assert_eq!(renamed["key_check"], key_check);
}

#[tokio::test]
async fn connection_check_needs_its_setting_and_receives_nothing() {
    let outside_development = |is_on| {
        server(move |config| {
            config.development = false;
            config.meetings.connection_check = is_on;
        })
    };
    assert_eq!(post(&outside_development(false).await, "/meet/check", "", json!({})).await.0, 404);

    let (_, answer) = post(&outside_development(true).await, "/meet/check", "", json!({})).await;
    let token = answer["token"].as_str().expect("a token");
    let claims = verify(token, &KeyRing::single("devkey", "secret"), clock::now_s()).expect("claims");
    assert_eq!(claims.video.can_subscribe, Some(false));
    assert_eq!(claims.video.can_publish_data, Some(false));
    assert_eq!(claims.room_config, Some(json!({ "max_participants": 20 })));
}
