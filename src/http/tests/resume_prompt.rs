//! Prompts to resume a session that continues elsewhere, for clients of each SDK.

use super::*;
use lk::leave_request::Action;
use lk::signal_response::Message as Told;
use std::time::Duration;
use tokio::time::error::Elapsed;

/// A client whose session has just asked it to resume.
async fn told_to_go(server: &Server, sdk: &str) -> Client {
    let (mut client, _) = server.join(&participant(sdk, sdk), &format!("&sdk={sdk}&version=1.0.0&protocol=16")).await;
    let scenario = Some(lk::simulate_scenario::Scenario::Migration(true));
    client.send(binary(lk::signal_request::Message::Simulate(lk::SimulateScenario { scenario }))).await.expect("sent");
    client
}

/// The next frame that is no ordinary response, if it arrives in time.
async fn next_besides_responses(client: &mut Client, limit: Duration) -> Result<Option<Message>, Elapsed> {
    let next = async {
        loop {
            match client.next().await {
                Some(Ok(Message::Binary(bytes))) => {
                    let response = lk::SignalResponse::decode(bytes).expect("protobuf").message;
                    assert!(!matches!(response, Some(Told::Leave(_))), "{response:?}");
                }
                other => return other.and_then(Result::ok),
            }
        }
    };
    tokio::time::timeout(limit, next).await
}

#[tokio::test]
async fn rust_based_sdks_and_flutter_resume_after_the_websocket_closes() {
    let server = server(|_| {}).await;
    let resume = async |sdk| {
        let frame = next_besides_responses(&mut told_to_go(&server, sdk).await, Duration::MAX).await;
        let Ok(Some(Message::Close(Some(frame)))) = frame else { panic!("{sdk}: {frame:?}") };
        assert_eq!(frame.code, CloseCode::Restart, "{sdk}");
    };

    futures_util::future::join_all(["rust", "python", "node", "cpp", "unity", "flutter"].map(resume)).await;
}

#[tokio::test]
async fn other_sdks_receive_a_leave_and_close_the_websocket() {
    let server = server(|_| {}).await;
    for sdk in ["js", "swift", "go"] {
        let mut client = told_to_go(&server, sdk).await;
        assert_eq!(leave(&mut client).await.action(), Action::Resume, "{sdk}");
        let next = next_besides_responses(&mut client, Duration::from_millis(100)).await;
        assert!(next.is_err(), "{sdk}: the client closes the WebSocket: {next:?}");
        client.close(None).await.expect("closed");
        let end = next_besides_responses(&mut client, Duration::MAX).await;
        assert!(matches!(end, Ok(None | Some(Message::Close(_)))), "{sdk}: {end:?}");
    }
}

#[tokio::test]
async fn android_receives_a_leave_and_the_end_of_the_connection() {
    let server = server(|_| {}).await;
    let mut client = told_to_go(&server, "android").await;
    assert_eq!(leave(&mut client).await.action(), Action::Resume);
    let end =
        tokio::time::timeout(Duration::from_millis(500), client.next()).await.expect("the connection ends at once");
    assert!(matches!(end, None | Some(Err(_))), "no Close frame: {end:?}");
}
