//! Prompts to resume a session that continues elsewhere, for clients of each SDK.

use super::*;
use lk::leave_request::Action;
use lk::signal_response::Message as Told;
use std::time::Duration;

/// A client whose session has just ended and continues elsewhere.
async fn told_to_go(address: SocketAddr, sdk: &str) -> Client {
    let url = format!("ws://{address}/rtc?access_token={}&sdk={sdk}&version=1.0.0", token(&good()));
    let (mut client, _) = connect_async(url).await.expect("session");
    assert_eq!(response(&mut client).await, pong(1));
    let end = lk::signal_request::Message::Simulate(lk::SimulateScenario::default());
    let end = lk::SignalRequest { message: Some(end) };
    client.send(Message::Binary(end.encode_to_vec().into())).await.expect("sent");
    client
}

#[tokio::test]
async fn rust_based_sdks_and_flutter_resume_after_the_websocket_closes() {
    let server = server(|_| {}).await;
    let mut clients = tokio::task::JoinSet::new();
    for sdk in ["rust", "python", "node", "cpp", "unity", "flutter"] {
        let address = server.address;
        clients.spawn(async move {
            let mut client = told_to_go(address, sdk).await;
            let frame = client.next().await.expect("a frame").expect("a good frame");
            let Message::Close(Some(frame)) = frame else { panic!("{sdk}: {frame:?}") };
            assert_eq!(frame.code, CloseCode::Restart, "{sdk}");
        });
    }

    clients.join_all().await;
}

#[tokio::test]
async fn other_sdks_receive_a_leave_and_close_the_websocket() {
    let server = server(|_| {}).await;
    for sdk in ["js", "swift", "go"] {
        let mut client = told_to_go(server.address, sdk).await;
        let Some(Told::Leave(leave)) = response(&mut client).await.message else { panic!("{sdk}: no leave") };
        assert_eq!(leave.action(), Action::Resume, "{sdk}");
        let next = tokio::time::timeout(Duration::from_millis(100), client.next()).await;
        assert!(next.is_err(), "{sdk}: the client closes the WebSocket: {next:?}");
        client.close(None).await.expect("closed");
        let end = client.next().await;
        assert!(matches!(end, None | Some(Ok(Message::Close(_)) | Err(_))), "{sdk}: {end:?}");
    }
}

#[tokio::test]
async fn android_receives_a_leave_and_the_end_of_the_connection() {
    let server = server(|_| {}).await;
    let mut client = told_to_go(server.address, "android").await;
    let Some(Told::Leave(leave)) = response(&mut client).await.message else { panic!("no leave") };
    assert_eq!(leave.action(), Action::Resume);
    let end =
        tokio::time::timeout(Duration::from_millis(500), client.next()).await.expect("the connection ends at once");
    assert!(matches!(end, None | Some(Err(_))), "no Close frame: {end:?}");
}
