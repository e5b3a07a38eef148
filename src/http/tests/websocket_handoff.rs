//! WebSockets that continue in the node's next process.

use super::*;
use crate::http::rtc::websocket_handoff::{DetachedWebSockets, HandoffError};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

fn ping(number: i64) -> Message {
    let ping = lk::SignalRequest { message: Some(lk::signal_request::Message::Ping(number)) };
    Message::Binary(ping.encode_to_vec().into())
}

/// Detaches the session from the WebSocket: the host has handled only its first request.
fn detach() -> Message {
    let request = lk::signal_request::Message::SyncState(lk::SyncState::default());
    Message::Binary(lk::SignalRequest { message: Some(request) }.encode_to_vec().into())
}

/// The WebSockets that a server leaves to the next process.
async fn detached(server: &Server) -> DetachedWebSockets {
    let gone = async {
        while server.state.connected.websockets() > 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(5), gone).await.expect("the WebSockets are collected");
    server.state.handoff.close()
}

fn continue_all(detached: DetachedWebSockets, next: &Server) {
    let mut record = Vec::new();
    let streams = detached.write(&mut record).expect("written");
    DetachedWebSockets::read(record.as_slice(), streams).expect("read").continue_all(&next.state);
}

#[tokio::test]
async fn next_process_gets_unhandled_requests_and_partial_messages() {
    let first = server(|_| {}).await;
    first.state.handoff.open(1);
    let mut client = first.joined().await;
    client.send(ping(1)).await.expect("sent");
    assert_eq!(response(&mut client).await, pong(7));

    client.send(detach()).await.expect("sent");
    let mut text = br#"{"ping":"3"}"#.to_vec();
    text.iter_mut().for_each(|byte| *byte ^= 0x55);

    let frame = [&[0x81, 0x80 | 12, 0x55, 0x55, 0x55, 0x55][..], &text].concat();
    client.get_mut().write_all(&frame[..9]).await.expect("the begin of a frame");
    let detached = detached(&first).await;
    assert_eq!(detached.len(), 1);

    let next = server(|_| {}).await;
    continue_all(detached, &next);
    assert_eq!(response(&mut client).await, pong(7), "the answer to the unhandled request");

    client.get_mut().write_all(&frame[9..]).await.expect("its end");
    let answer = client.next().await.expect("a frame").expect("a good frame").into_text().expect("text");
    assert_eq!(answer.as_str(), r#"{"pong":"7"}"#);
    assert_eq!(next.state.connected.websockets(), 1);
}

#[tokio::test]
async fn client_resumes_if_the_handoff_has_no_place_left() {
    let server = server(|_| {}).await;
    server.state.handoff.open(1);
    let mut one = server.joined().await;
    let mut other = server.joined().await;
    one.send(detach()).await.expect("sent");

    while !server.state.handoff.is_full() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    other.send(detach()).await.expect("sent");
    let response_message = response(&mut other).await.message;
    assert!(matches!(response_message, Some(lk::signal_response::Message::Leave(_))), "{response_message:?}");
}

#[tokio::test]
async fn client_is_prompted_to_resume_if_its_session_cannot_continue() {
    let first = server(|_| {}).await;
    first.state.handoff.open(1);
    let mut client = first.joined().await;
    client.send(Message::Text(r#"{"syncState":{}}"#.into())).await.expect("sent");

    let detached = detached(&first).await;
    let next = server(|_| {}).await;
    next.rooms.loses_sessions.store(true, Ordering::Relaxed);
    continue_all(detached, &next);

    let response_message = client.next().await.expect("a frame").expect("a good frame").into_text().expect("text");
    let response_message: lk::SignalResponse = serde_json::from_str(&response_message).expect("protojson");
    let Some(lk::signal_response::Message::Leave(leave)) = response_message.message else {
        panic!("{response_message:?}")
    };
    assert_eq!(leave.action(), lk::leave_request::Action::Resume);
    assert_eq!(close_code(&mut client).await.0, CloseCode::Restart);
}

#[tokio::test]
async fn streams_close_if_their_record_is_damaged() {
    let first = server(|_| {}).await;
    first.state.handoff.open(2);
    let mut client = first.joined().await;
    client.send(detach()).await.expect("sent");

    let mut record = Vec::new();
    let streams = detached(&first).await.write(&mut record).expect("written");
    record.truncate(record.len() - 1);

    let broken = DetachedWebSockets::read(record.as_slice(), streams);
    assert!(matches!(&broken, Err(HandoffError::Unreadable(_))), "{broken:?}");
    let end = client.next().await;
    assert!(matches!(end, None | Some(Err(_))), "{end:?}");
}
