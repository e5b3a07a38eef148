//! WebSockets that continue in the node's next process. The node plays its next process itself, and another one hosts the room.

use super::*;
use crate::http::rtc::websocket_handoff::{DetachedWebSockets, HandoffError};
use lk::leave_request::Action;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

async fn client(server: &Server, identity: &str) -> Client {
    server.join(&participant(identity, "r"), "&sdk=js&protocol=16").await.0
}

/// Detaches sessions from their WebSockets, until the handoff has so many.
async fn detach(server: &Server, places: usize) {
    server.state.handoff.open(places);
    server.rooms().detach_websockets();
    while !server.state.handoff.is_full() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// The WebSockets that a server leaves to the next process.
async fn collect(server: &Server) -> DetachedWebSockets {
    while server.state.connected.websockets() > 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    server.state.handoff.close()
}

fn continue_all(detached: DetachedWebSockets, next: &Server) {
    let mut record = Vec::new();
    let streams = detached.write(&mut record).expect("written");
    DetachedWebSockets::read(record.as_slice(), streams).expect("read").continue_all(&next.state);
}

#[tokio::test]
async fn next_process_gets_unhandled_requests_and_partial_messages() {
    let (server, _host) = pair().await;
    let mut client = client(&server, "ada").await;
    let mut text = br#"{"ping":"3"}"#.to_vec();
    text.iter_mut().for_each(|byte| *byte ^= 0x55);
    let frame = [&[0x81, 0x80 | 12, 0x55, 0x55, 0x55, 0x55][..], &text].concat();

    // The host receives the request to detach first, and so does not handle the ping.
    server.state.handoff.open(1);
    server.rooms().detach_websockets();
    client.send(binary(lk::signal_request::Message::Ping(1))).await.expect("sent");
    client.get_mut().write_all(&frame[..9]).await.expect("the begin of a frame");
    let detached = collect(&server).await;
    assert_eq!(detached.len(), 1);

    continue_all(detached, &server);
    pong(&mut client).await;
    client.get_mut().write_all(&frame[9..]).await.expect("its end");
    text_with(&mut client, "pong").await;
    assert_eq!(server.state.connected.websockets(), 1);
}

#[tokio::test]
async fn websocket_stays_if_the_handoff_has_no_place_left() {
    let (server, _host) = pair().await;
    let mut clients = [client(&server, "ada").await, client(&server, "bob").await];
    detach(&server, 1).await;

    let answers = clients.each_mut().map(|client| {
        Box::pin(async {
            client.send(binary(lk::signal_request::Message::Ping(1))).await.expect("sent");
            pong(client).await;
        })
    });
    futures_util::future::select_all(answers).await;
    assert_eq!(server.state.connected.websockets(), 1);
}

#[tokio::test]
async fn client_is_prompted_to_resume_if_its_session_cannot_continue() {
    let (server, host) = pair().await;
    let mut client = client(&server, "ada").await;
    client.send(Message::Text(r#"{"ping":"3"}"#.into())).await.expect("sent");
    text_with(&mut client, "pong").await;
    detach(&server, 1).await;
    let detached = collect(&server).await;

    host.rooms().delete_room(&"r".into()).await.expect("a closed room");
    continue_all(detached, &server);
    assert_eq!(text_with(&mut client, "leave").await["action"], Action::Resume.as_str_name());
    assert_eq!(close_code(&mut client).await.0, CloseCode::Restart);
}

#[tokio::test]
async fn streams_close_if_their_record_is_damaged() {
    let (server, _host) = pair().await;
    let mut client = client(&server, "ada").await;
    detach(&server, 1).await;

    let mut record = Vec::new();
    let streams = collect(&server).await.write(&mut record).expect("written");
    record.truncate(record.len() - 1);

    let broken = DetachedWebSockets::read(record.as_slice(), streams);
    assert!(matches!(&broken, Err(HandoffError::Unreadable(_))), "{broken:?}");
    while let Some(Ok(frame)) = client.next().await {
        assert!(frame.is_binary(), "{frame:?}");
    }
}
