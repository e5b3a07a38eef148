//! Titles of meetings in the admin API.

use super::*;
use crate::http::admin::titles::title_of;
use serde_json::Value;
use starling_protocol::RoomName;
use starling_stored_meetings::{Change, Origin};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

/// A node whose room `r` is a stored meeting.
async fn server_with_meeting() -> Server {
    let server = server(|_| {}).await;
    let origin = Origin { created_ms: 1, owner: None, is_reserved: false };
    let change = Change { title: Some("Maths 7B".into()), ..Change::default() };
    let stored = server.state.stored_meetings().await.expect("stored meetings");
    stored.change(&RoomName::from("r"), origin, &change).await.expect("a meeting");
    server
}

async fn snapshot_for(server: &Server, role: &str) -> Value {
    let claims = Claims { admin: role.into(), exp: clock::now_s() + 60, ..Claims::default() };
    let ticket = sign(&claims, "devkey", &Secret::new("secret")).expect("ticket");
    let protocols = format!("starling.admin, ticket.{ticket}").parse().expect("header");
    let mut request = format!("ws://{}/admin/api/v1/live", server.address).into_client_request().expect("request");
    request.headers_mut().insert("sec-websocket-protocol", protocols);

    let (mut client, _) = connect_async(request).await.expect("stream");
    let Some(Ok(Message::Text(text))) = client.next().await else { panic!("the stream has no snapshot") };
    serde_json::from_str(&text).expect("JSON")
}

#[tokio::test]
async fn live_stream_has_titles_for_viewers_and_none_for_monitors() {
    let server = server_with_meeting().await;
    server.open_room("r").await;

    let viewed = snapshot_for(&server, "viewer").await;
    assert_eq!(viewed["rooms"]["r@one"]["name"], "r");
    assert_eq!(viewed["rooms"]["r@one"]["title"], "Maths 7B");

    let monitored = snapshot_for(&server, "monitor").await;
    assert_eq!(monitored["rooms"].as_object().map(serde_json::Map::len), Some(1));
    assert!(!monitored.to_string().contains("Maths"), "{monitored}");
}

#[tokio::test]
async fn subrooms_and_breakout_rooms_have_their_meetings_title() {
    let server = server_with_meeting().await;
    let title = |room: &str| title_of(&server.state, room);

    assert_eq!(title("r~SR_k3Xw9QpLm2a1").as_deref(), Some("Maths 7B"));
    assert_eq!(title("r/breakout-2").as_deref(), Some("Maths 7B, breakout room 2"));
    assert_eq!(title("other"), None);
    assert_eq!(title("other/breakout-2"), None);
}
