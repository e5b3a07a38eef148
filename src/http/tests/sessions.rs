//! WebSockets of clients: encodings, invalid messages, and parameters of a join.

use super::*;
use starling_protocol::ParticipantIdentity;

#[tokio::test]
async fn responses_have_the_encoding_of_the_last_request() {
    let server = server(|_| {}).await;
    let mut client = server.joined().await;
    client.send(binary(lk::signal_request::Message::Ping(3))).await.expect("sent");
    pong(&mut client).await;

    client.send(Message::Text(r#"{"ping":"3"}"#.into())).await.expect("sent");
    assert!(text_with(&mut client, "pong").await.is_string());

    client.send(binary(lk::signal_request::Message::Leave(Default::default()))).await.expect("sent");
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
    let claims = Claims { sub: ParticipantIdentity::default(), jti: Some("old".into()), ..good() };
    let (_client, join) = server.join(&claims, "&sdk=js&protocol=17&auto_subscribe=0").await;
    let (_other, earlier) = server.join(&good(), "&sdk=js&protocol=2").await;

    assert_eq!(join.participant.expect("a participant").identity, "old");
    assert_eq!((join.subscriber_primary, earlier.subscriber_primary), (true, false));
}
