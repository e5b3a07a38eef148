//! Messages of a call, in protobuf or in JSON as LiveKit has it: names of the protobuf definition, default values
//! written out, and 64-bit numbers as text.

use super::error::{Code, TwirpError};
use super::newer_requests::{adapt, check_enums};
use crate::http::response::json;
use axum::body::Bytes;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use prost::Message;
use prost_reflect::{DeserializeOptions, DynamicMessage, MethodDescriptor, SerializeOptions};
use starling_protocol::complexity::{check_json, check_protobuf};
use starling_protocol::json::DESCRIPTORS;

/// One call of a method.
pub(crate) struct Call {
    method: MethodDescriptor,
    body: Bytes,
    is_json: bool,
}

impl Call {
    /// # Errors
    /// The method is unknown, or the body has another type than protobuf and JSON.
    pub(super) fn new(service: &str, method: &str, headers: &HeaderMap, body: Bytes) -> Result<Self, TwirpError> {
        let found =
            DESCRIPTORS.get_service_by_name(service).and_then(|known| known.methods().find(|it| it.name() == method));
        let method = found.ok_or_else(|| TwirpError::no_handler(&format!("/twirp/{service}/{method}")))?;
        let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let is_json = match content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
            "application/json" => true,
            "application/protobuf" => false,
            _ => return Err(TwirpError::new(Code::BadRoute, format!("unexpected Content-Type: {content_type:?}"))),
        };
        Ok(Self { method, body, is_json })
    }

    /// Decodes the request.
    pub(crate) fn read<M: Message + Default>(&self) -> Result<M, TwirpError> {
        self.decode()?.transcode_to().map_err(malformed)
    }

    fn decode(&self) -> Result<DynamicMessage, TwirpError> {
        let invalid = |why: String| TwirpError::new(Code::InvalidArgument, why);
        let mut message = if self.is_json {
            check_json(&self.body).map_err(malformed)?;
            let json: serde_json::Value = serde_json::from_slice(&self.body).map_err(malformed)?;
            check_enums(&json, &self.method.input()).map_err(invalid)?;
            // Newer clients may send fields that this version does not know.
            let options = DeserializeOptions::new().deny_unknown_fields(false);
            DynamicMessage::deserialize_with_options(self.method.input(), json, &options).map_err(malformed)?
        } else {
            check_protobuf(self.method.input().full_name(), &self.body).map_err(malformed)?;
            DynamicMessage::decode(self.method.input(), self.body.clone()).map_err(malformed)?
        };
        adapt(&mut message).map_err(invalid)?;

        Ok(message)
    }

    /// Encodes the response.
    pub(crate) fn answer(&self, message: &impl Message) -> Response {
        let bytes = message.encode_to_vec();
        if !self.is_json {
            let content_type = (header::CONTENT_TYPE, HeaderValue::from_static("application/protobuf"));
            return ([content_type], bytes).into_response();
        }

        let options = SerializeOptions::new().use_proto_field_name(true).skip_default_fields(false);
        let body = DynamicMessage::decode(self.method.output(), bytes.as_slice())
            .ok()
            .and_then(|message| message.serialize_with_options(serde_json::value::Serializer, &options).ok());
        json(StatusCode::OK, &body.unwrap_or_default())
    }
}

fn malformed(error: impl std::fmt::Display) -> TwirpError {
    TwirpError::new(Code::Malformed, format!("the request could not be decoded: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use starling_protocol::livekit as lk;

    fn call(service: &str, method: &str, body: &Value) -> Call {
        let headers =
            HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static("application/json; charset=utf-8"))]);
        Call::new(service, method, &headers, body.to_string().into()).unwrap()
    }

    async fn written(service: &str, method: &str, message: &impl Message) -> Value {
        let response = call(service, method, &json!({})).answer(message);
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        serde_json::from_slice(&body).unwrap()
    }

    #[tokio::test]
    async fn unset_fields_are_written_and_64_bit_numbers_are_text() {
        let room = lk::Room { sid: "RM_x".into(), creation_time: 5, ..Default::default() };
        let written = written("livekit.RoomService", "CreateRoom", &room).await;
        assert_eq!((&written["sid"], &written["creation_time"]), (&json!("RM_x"), &json!("5")));
        assert_eq!((&written["metadata"], &written["num_participants"]), (&json!(""), &json!(0)));
        assert_eq!((&written["enabled_codecs"], &written["active_recording"]), (&json!([]), &json!(false)));
    }

    #[tokio::test]
    async fn keys_of_attributes_keep_their_names_and_enums_have_theirs() {
        let attributes = [("firstName".to_owned(), "Ada".to_owned())].into();
        let state = lk::participant_info::State::Active as i32;
        let participant = lk::ParticipantInfo { attributes, state, ..Default::default() };
        let written = written("livekit.RoomService", "GetParticipant", &participant).await;
        assert_eq!((&written["attributes"], &written["state"]), (&json!({"firstName": "Ada"}), &json!("ACTIVE")));
    }

    #[tokio::test]
    async fn unknown_enum_values_are_written_as_numbers_and_refused_in_requests() {
        let tracks = vec![lk::TrackInfo { source: 9, ..Default::default() }];
        let participant = lk::ParticipantInfo { tracks, ..Default::default() };
        assert_eq!(written("livekit.RoomService", "GetParticipant", &participant).await["tracks"][0]["source"], 9);

        for kind in [json!("NEWER"), json!(7)] {
            let request = call("livekit.RoomService", "SendData", &json!({"room": "a", "kind": kind}));
            assert!(
                request
                    .read::<lk::SendDataRequest>()
                    .unwrap_err()
                    .to_string()
                    .contains("must be one of RELIABLE, LOSSY")
            );
        }
    }

    #[test]
    fn destinations_become_urls_and_an_exclusion_is_refused() {
        let body = json!({"streamOutputs": [{"urls": ["a"], "destinations": [{"id": "x", "url": "b"}]}]});
        let request: lk::RoomCompositeEgressRequest =
            call("livekit.Egress", "StartRoomCompositeEgress", &body).read().unwrap();
        assert_eq!(request.stream_outputs[0].urls, ["a", "b"]);

        let update = call("livekit.Egress", "UpdateStream", &json!({"addDestinations": [{"id": "x", "url": "b"}]}));
        assert_eq!(update.read::<lk::UpdateStreamRequest>().unwrap().add_output_urls, ["b"]);
        let binary = Call { body: Bytes::from_static(b"\x22\x06\x0a\x01x\x12\x01b"), is_json: false, ..update };
        assert_eq!(binary.read::<lk::UpdateStreamRequest>().unwrap().add_output_urls, ["b"]);

        assert_eq!(request.stream_outputs[0].destinations, []);

        for (media, field) in [
            (json!({"audio": {"routes": [{"participantIdentity": "a", "exclude": true}]}}), "AudioRoute.exclude"),
            (json!({"audio": {"routes": [{"trackName": "a"}]}}), "AudioRoute.track_name"),
            (json!({"videos": {}}), "MediaSource.videos"),
            (json!({"data": {}}), "MediaSource.data"),
        ] {
            let start = call("livekit.Egress", "StartEgress", &json!({"media": media}));
            let refusal = start.read::<lk::StartEgressRequest>().unwrap_err();
            assert_eq!(refusal.to_string(), format!("{field} is not supported"));
        }
    }

    #[test]
    fn requests_have_names_of_both_kinds_nulls_and_unknown_fields() {
        for body in [
            json!({"name": "a", "empty_timeout": 7, "metadata": null, "future": [1]}),
            json!({"name": "a", "emptyTimeout": "7"}),
        ] {
            let request: lk::CreateRoomRequest = call("livekit.RoomService", "CreateRoom", &body).read().unwrap();
            assert_eq!(request, lk::CreateRoomRequest { name: "a".into(), empty_timeout: 7, ..Default::default() });
        }
        let request = call("livekit.RoomService", "CreateRoom", &json!({"name": 7})).read::<lk::CreateRoomRequest>();
        assert!(request.unwrap_err().to_string().starts_with("the request could not be decoded: "));
    }
}
