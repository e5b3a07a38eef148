//! Tests of the HTTP routes over loopback, on whole nodes.

mod admin;
mod admin_changes;
mod admin_titles;
mod development;
mod egress;
mod fields;
mod files;
mod meetings;
mod pages;
mod proxies;
mod ready;
mod resume_prompt;
mod room_service;
mod server;
mod sessions;
mod stored_meetings;
mod validate;
mod websocket_handoff;

use super::*;
use crate::config::Config;
use futures_util::{SinkExt, StreamExt};
use prost::Message as _;
use serde_json::json;
use server::{Server, pair, server, starting};
use starling_protocol::keys::{KeyRing, Secret};
use starling_protocol::livekit as lk;
use starling_protocol::token::{Claims, VideoGrants, sign};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{Error as WebSocketError, Message};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

type Client = WebSocketStream<MaybeTlsStream<TcpStream>>;

const JSON: &str = "Content-Type: application/json\r\n";

fn binary(request: lk::signal_request::Message) -> Message {
    Message::Binary(lk::SignalRequest { message: Some(request) }.encode_to_vec().into())
}

/// Authorization header of an administrator.
fn bearer(role: &str) -> String {
    let claims = Claims { admin: role.into(), exp: clock::now_s() + 60, ..Claims::default() };
    format!("Authorization: Bearer {}\r\n", sign(&claims, "devkey", &Secret::new("secret")).expect("token"))
}

async fn response(client: &mut Client) -> lk::SignalResponse {
    match client.next().await.expect("a frame").expect("a good frame") {
        Message::Binary(bytes) => lk::SignalResponse::decode(bytes).expect("protobuf"),
        other => panic!("{other:?}"),
    }
}

/// The next response that `choose` accepts.
async fn response_of<T>(client: &mut Client, choose: impl Fn(lk::signal_response::Message) -> Option<T>) -> T {
    loop {
        if let Some(chosen) = response(client).await.message.and_then(&choose) {
            return chosen;
        }
    }
}

async fn pong(client: &mut Client) {
    response_of(client, |message| matches!(message, lk::signal_response::Message::Pong(_)).then_some(())).await;
}

async fn leave(client: &mut Client) -> lk::LeaveRequest {
    response_of(client, |message| match message {
        lk::signal_response::Message::Leave(leave) => Some(leave),
        _ => None,
    })
    .await
}

/// The next text frame that has this key.
async fn text_with(client: &mut Client, key: &str) -> serde_json::Value {
    loop {
        let Message::Text(text) = client.next().await.expect("a frame").expect("a good frame") else { continue };
        let mut response: serde_json::Value = serde_json::from_str(&text).expect("JSON");
        if let Some(value) = response.get_mut(key) {
            return value.take();
        }
    }
}

async fn close_code(client: &mut Client) -> (CloseCode, String) {
    loop {
        match client.next().await.expect("a frame").expect("a good frame") {
            Message::Close(Some(frame)) => return (frame.code, frame.reason.to_string()),
            Message::Binary(_) | Message::Text(_) | Message::Ping(_) => {}
            other => panic!("{other:?}"),
        }
    }
}

fn good() -> Claims {
    Claims {
        sub: "alice".into(),
        exp: clock::now_s() + 600,
        video: VideoGrants { room_join: true, room: "r".into(), ..VideoGrants::default() },
        ..Claims::default()
    }
}

fn participant(identity: &str, room: &str) -> Claims {
    let mut claims = Claims { sub: identity.into(), ..good() };
    claims.video.room = room.into();
    claims
}

/// The keys of a JSON object, in alphabetical order.
fn keys(object: &serde_json::Value) -> String {
    object.as_object().expect("an object").keys().map(String::as_str).collect::<Vec<_>>().join(" ")
}

fn token(claims: &Claims) -> String {
    sign(claims, "devkey", &Secret::new("secret")).expect("token")
}

fn changed(change: impl FnOnce(&mut Claims)) -> String {
    let mut claims = good();
    change(&mut claims);
    token(&claims)
}
