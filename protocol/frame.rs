//! Conversion between WebSocket messages and signalling messages: protobuf in binary messages, protojson (camelCase) in
//! text messages.

use crate::complexity::{ComplexityError, check_json, check_protobuf};
use crate::json;
use crate::limits::SIGNAL_FRAME_BYTES_MAX;
use crate::livekit::{SignalRequest, SignalResponse};
use crate::response::EncodedResponse;
use prost::Message;
use serde::{Deserialize, Serialize};

/// Encoding of a session's signalling messages, which the client chooses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encoding {
    /// Protobuf in binary frames.
    #[default]
    Binary,
    /// Protojson in text frames.
    Text,
}

/// An encoded WebSocket message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// A binary message.
    Binary(prost::bytes::Bytes),
    /// A text message.
    Text(String),
}

/// Reasons why a frame is not a signalling message.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// The frame exceeds the limit.
    #[error("signalling frame has {length} bytes, at most {SIGNAL_FRAME_BYTES_MAX} are allowed")]
    TooLong {
        /// Length found, bytes.
        length: usize,
    },
    /// The frame has too many values.
    #[error("signalling frame: {0}")]
    Complexity(#[from] ComplexityError),
    /// Not a protobuf message of the expected type.
    #[error("signalling frame is not a valid protobuf message")]
    Protobuf(#[from] prost::DecodeError),
    /// Not a protojson message of the expected type.
    #[error("signalling frame is not a valid JSON message")]
    Json(#[from] serde_json::Error),
}

/// Decodes a client's binary frame. A message type of a later protocol version is decoded as an empty request.
///
/// # Errors
/// [`FrameError`] for frames too long or not protobuf.
pub fn decode_binary(bytes: &[u8]) -> Result<SignalRequest, FrameError> {
    check_length(bytes.len())?;
    check_protobuf("livekit.SignalRequest", bytes)?;
    Ok(SignalRequest::decode(bytes)?)
}

/// Decodes a client's text frame.
///
/// # Errors
/// [`FrameError`] for frames too long or not protojson.
pub fn decode_text(text: &str) -> Result<SignalRequest, FrameError> {
    check_length(text.len())?;
    check_json(text.as_bytes())?;
    Ok(json::from_str(text)?)
}

/// Encodes a response for a client.
///
/// # Errors
/// [`FrameError::TooLong`] when the frame would exceed the limit of clients, [`FrameError::Json`] when the response has
/// no JSON form.
pub fn encode(response: &EncodedResponse, encoding: Encoding) -> Result<Frame, FrameError> {
    let frame = match encoding {
        Encoding::Binary => Frame::Binary(response.0.clone()),
        Encoding::Text => Frame::Text(json::to_string(&SignalResponse::decode(&response.0[..])?)?),
    };
    check_length(match &frame {
        Frame::Binary(bytes) => bytes.len(),
        Frame::Text(text) => text.len(),
    })?;
    Ok(frame)
}

fn check_length(length: usize) -> Result<(), FrameError> {
    if length > SIGNAL_FRAME_BYTES_MAX { Err(FrameError::TooLong { length }) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::livekit::{AddTrackRequest, Ping, Pong, signal_request, signal_response};
    use proptest::prelude::*;

    fn request() -> SignalRequest {
        let track = AddTrackRequest { cid: "c".into(), name: "n".into(), ..AddTrackRequest::default() };
        SignalRequest { message: Some(signal_request::Message::AddTrack(track)) }
    }

    #[test]
    fn a_binary_request_is_decoded() {
        assert_eq!(decode_binary(&request().encode_to_vec()).expect("frame"), request());
    }

    #[test]
    fn text_requests_may_have_either_case_and_unknown_fields() {
        let ping = |timestamp, rtt| Some(signal_request::Message::PingReq(Ping { timestamp, rtt }));
        for text in [
            r#"{"pingReq":{"timestamp":"7","rtt":"3"}}"#,
            r#"{"ping_req":{"timestamp":7,"rtt":3}}"#,
            r#"{"pingReq":{"timestamp":7,"rtt":3,"later":true}}"#,
        ] {
            assert_eq!(decode_text(text).expect(text).message, ping(7, 3));
        }
    }

    #[test]
    fn responses_use_the_encoding_of_the_client() {
        let pong = Pong { last_ping_timestamp: 7, timestamp: 9 };
        let response = EncodedResponse::from(signal_response::Message::PongResp(pong));
        assert_eq!(encode(&response, Encoding::Binary).expect("frame"), Frame::Binary(response.0.clone()));
        let text = r#"{"pongResp":{"lastPingTimestamp":"7","timestamp":"9"}}"#;
        assert_eq!(encode(&response, Encoding::Text).expect("frame"), Frame::Text(text.into()));
    }

    #[test]
    fn invalid_and_too_long_frames_are_refused() {
        assert!(matches!(decode_binary(&[0xff; 32]), Err(FrameError::Protobuf(_))));
        assert!(matches!(decode_text("{"), Err(FrameError::Json(_))));
        assert!(matches!(decode_text("[]"), Err(FrameError::Json(_))));
        let length = SIGNAL_FRAME_BYTES_MAX + 1;
        assert!(
            matches!(decode_binary(&vec![0; length]), Err(FrameError::TooLong { length: found }) if found == length)
        );
        assert!(matches!(decode_text(&" ".repeat(length)), Err(FrameError::TooLong { .. })));
    }

    #[test]
    fn a_message_of_a_later_protocol_is_decoded_as_empty() {
        // Field 100, length-delimited, empty.
        assert_eq!(decode_binary(&[0xa2, 0x06, 0x00]).expect("frame").message, None);
    }

    #[test]
    fn deep_nesting_does_not_exhaust_the_stack() {
        assert!(decode_text(&"{\"offer\":".repeat(100_000)).is_err());
        assert!(decode_text(&"[".repeat(100_000)).is_err());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn random_bytes_do_not_panic_the_decoder(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
            crate::fuzz::frames(&bytes);
        }
    }
}
