//! WebSockets of clients: encodings, invalid messages, and parameters of a join.

use super::*;
use starling_protocol::ParticipantIdentity;

#[tokio::test]
async fn responses_have_the_encoding_of_the_last_request() {
    let server = server(|_| {}).await;
    let mut client = server.joined().await;
    let ping = lk::SignalRequest { message: Some(lk::signal_request::Message::Ping(3)) };
    client.send(Message::Binary(ping.encode_to_vec().into())).await.expect("sent");
    assert_eq!(response(&mut client).await, pong(7));

    client.send(Message::Text(r#"{"ping":"3"}"#.into())).await.expect("sent");
    let text = client.next().await.expect("frame").expect("frame").into_text().expect("text");
    assert_eq!(text.as_str(), r#"{"pong":"7"}"#);

    let leave = lk::SignalRequest { message: Some(lk::signal_request::Message::Leave(Default::default())) };
    client.send(Message::Binary(leave.encode_to_vec().into())).await.expect("sent");
    assert_eq!(close_code(&mut client).await, (CloseCode::Normal, String::new()));
}

#[tokio::test]
async fn invalid_large_and_too_many_messages_close_the_websocket() {
    let server = server(|config| config.limit.max_messages_per_second = 1).await;
    let large = vec![0_u8; 2 * 1024 * 1024 + 1];
    let cases = [
        (
            vec![Message::Binary(vec![0xff; 64].into())],
            CloseCode::Invalid,
            "signalling frame is not a valid protobuf message",
        ),
        (vec![Message::Text("{".into())], CloseCode::Invalid, "signalling frame is not a valid JSON message"),
        (vec![Message::Binary(large.into())], CloseCode::Size, "signalling frame is larger than 2097152 bytes"),
        (vec![Message::Binary(Vec::new().into()); 12], CloseCode::Policy, "more than 1 signalling messages per second"),
    ];

    for (frames, code, reason) in cases {
        let mut client = server.joined().await;
        for frame in frames {
            // The server refuses further frames after it has closed the WebSocket.
            let _ = client.send(frame).await;
        }
        assert_eq!(close_code(&mut client).await, (code, reason.to_owned()));
    }

    // Other clients are not affected.
    server.joined().await;
}

#[tokio::test]
async fn join_has_the_claims_and_parameters_of_the_request() {
    let server = server(|_| {}).await;
    let token = changed(|claims| {
        claims.sub = ParticipantIdentity::default();
        claims.jti = Some("old".into());
    });
    let path = format!("/rtc?access_token={token}&sdk=js&protocol=17&auto_subscribe=0");
    server.connect(&path).await.expect("session");

    let joins = server.rooms.joins.lock().expect("joins");
    let join = joins.first().expect("a join");
    assert_eq!(join.claims.identity(), "old");
    assert_eq!((join.parameters.client.protocol, join.parameters.auto_subscribe), (17, false));
    assert_eq!(join.parameters.client.address, "127.0.0.1");
}
