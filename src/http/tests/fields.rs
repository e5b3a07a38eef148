//! Every field that a client can send is applied (`applied_fields.txt`), or listed in the manual as refused or without effect.

use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, Value};
use serde_json::json;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::start_egress_request::Source;
use starling_protocol::token::Claims;
use starling_protocol::{SERVER_API, livekit as lk};
use starling_room_logic::{Plan, PlanError, check_auto_egress, hide_secrets};
use std::collections::BTreeSet;

const PAGE: &str = include_str!("../../../docs/reference/livekit-fields.md");
/// The crate from whose definitions `SERVER_API` was made.
const DEFINITIONS: &str = "name = \"livekit-protocol\"\nversion = \"0.8.3\"";
const SERVICES: [&str; 4] = ["RoomService", "AgentDispatchService", "Egress", "Ingress"];
/// Messages that clients send outside of these services.
const MESSAGES: [&str; 5] =
    ["SignalRequest", "WrappedJoinRequest", "JoinRequest", "WorkerMessage", "RoomConfiguration"];
/// Claims of LiveKit's tokens that `Claims` does not read.
const OTHER_CLAIMS: [&str; 5] = ["identity", "sha256", "agent", "inference", "observability"];

/// A message and one of its fields, or a service and one of its methods.
type Field = (String, String);

fn applied() -> Vec<Field> {
    let lines = include_str!("applied_fields.txt").lines().filter(|line| !line.starts_with('#'));
    let lines = lines.filter_map(|line| line.split_once(": "));
    lines.flat_map(|(message, fields)| fields.split(' ').map(|field| (message.to_owned(), field.to_owned()))).collect()
}

/// The fields in the tables of a text: each name of the first column with each name of the second.
fn listed(text: &str) -> Vec<Field> {
    let names = |cell: &str| cell.split('`').skip(1).step_by(2).map(str::to_owned).collect::<Vec<_>>();
    let mut fields = Vec::new();
    for row in text.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.split('|').collect();
        for message in names(cells[1]) {
            fields.extend(names(cells[2]).into_iter().map(|field| (message.clone(), field)));
        }
    }
    fields
}

fn definition(name: &str) -> MessageDescriptor {
    DescriptorPool::decode(SERVER_API).unwrap().get_message_by_name(&format!("livekit.{name}")).expect(name)
}

/// All methods, and the fields of all messages to which applied methods and fields lead.
fn protobuf_fields(applied: &[Field]) -> BTreeSet<Field> {
    let pool = DescriptorPool::decode(SERVER_API).unwrap();
    let mut found = BTreeSet::new();
    let mut messages = MESSAGES.map(definition).to_vec();
    let mut add = |parent: &str, name: &str| {
        let field = (parent.trim_start_matches("livekit.").to_owned(), name.to_owned());
        found.insert(field.clone()) && applied.contains(&field)
    };
    for service in SERVICES {
        let methods: Vec<_> = pool.get_service_by_name(&format!("livekit.{service}")).unwrap().methods().collect();
        messages.extend(methods.iter().filter(|method| add(service, method.name())).map(|method| method.input()));
    }

    while let Some(message) = messages.pop() {
        let fields = message.fields().filter(|field| add(message.full_name(), field.name()) && !field.is_map());
        messages.extend(fields.filter_map(|field| field.kind().as_message().cloned()));
    }
    found
}

/// The claims and grants. Those that are written only with a value get one.
fn token_fields() -> Vec<Field> {
    let video = json!({
        "canPublish": true, "canSubscribe": true, "canPublishData": true, "canUpdateOwnMetadata": true,
        "canSubscribeMetrics": true, "canManageAgentSession": true, "onlyRoom": true,
    });
    let optional = json!({
        "nbf": 1, "iat": 1, "jti": "a", "originalExp": 1, "omitsValues": true, "roomConfig": {}, "admin": "a", "sip": {}, "video": video,
        "meetingRealm": "page", "linkAuthor": 1,
    });
    let claims: Claims = serde_json::from_value(optional).unwrap();

    assert!(!format!("{claims:?}").contains("None"), "a new optional claim needs a value here");
    let claims = serde_json::to_value(claims).unwrap();
    let keys = |name: &str, object: &serde_json::Value| -> Vec<Field> {
        object.as_object().unwrap().keys().map(|key| (name.to_owned(), key.clone())).collect()
    };
    let others = OTHER_CLAIMS.map(|claim| ("token".to_owned(), claim.to_owned())).to_vec();

    [keys("token", &claims), keys("video", &claims["video"]), others].concat()
}

/// The parameters that the code of a join looks up.
fn query_fields() -> Vec<Field> {
    let sources =
        [include_str!("../../../protocol/join.rs"), include_str!("../rtc/join.rs"), include_str!("../door/mod.rs")];
    let code = sources.map(|source| source.split("#[cfg(test)]").next().unwrap()).concat();
    let names = ["query.get(\"", "query(uri).remove(\"", "text(\"", "flag(\"", "number(\""]
        .iter()
        .flat_map(|call| code.split(call).skip(1));
    names.map(|rest| ("query".to_owned(), rest.split('"').next().unwrap().to_owned())).collect()
}

#[test]
fn every_field_is_applied_or_listed_in_the_manual() {
    let lock = include_str!("../../../Cargo.lock");
    assert!(lock.contains(DEFINITIONS), "make protocol/server_api.binpb again, as docs/development.md describes");
    let applied = applied();
    let mut existing = protobuf_fields(&applied);
    existing.extend(token_fields().into_iter().chain(query_fields()));

    let mut classified = BTreeSet::new();
    for (message, field) in applied.into_iter().chain(listed(PAGE)) {
        assert!(classified.insert((message.clone(), field.replace('*', ""))), "{message}.{field} is listed twice");
    }

    let new: Vec<_> = existing.difference(&classified).collect();
    let gone: Vec<_> = classified.difference(&existing).collect();
    assert!(new.is_empty() && gone.is_empty(), "neither applied nor listed: {new:?}\nlisted, but never sent: {gone:?}");
}

/// A message with the names and ids that a recording needs, and with a value in one more field.
fn with_field(message: &str, name: &str) -> DynamicMessage {
    let mut message = DynamicMessage::new(definition(message));
    for required in ["room_name", "identity", "track_id", "video_track_id"] {
        // Each request has only some of them.
        let _ = message.try_set_field_by_name(required, Value::String("any".into()));
    }

    let field = prost_reflect::ReflectMessage::descriptor(&message).get_field_by_name(name).expect(name);
    let value = match field.kind() {
        Kind::Message(inner) => Value::Message(DynamicMessage::new(inner)),
        Kind::String => Value::String("any".into()),
        _ => Value::I32(1),
    };
    message.set_field(&field, if field.is_list() { Value::List(vec![value]) } else { value });

    message
}

/// Why a recording with this message is refused.
fn refusal(name: &str, message: &DynamicMessage) -> Option<PlanError> {
    fn typed<M: prost::Message + Default>(message: &DynamicMessage) -> M {
        message.transcode_to().unwrap()
    }

    let of_room = || typed::<lk::RoomCompositeEgressRequest>(&with_field("RoomCompositeEgressRequest", "room_name"));
    let file = || lk::Output { config: Some(lk::output::Config::File(Default::default())), storage: None };
    let unified = |source, output| {
        let room_name = "any".into();
        let outputs = vec![output];
        Request::Egress(lk::StartEgressRequest { room_name, source: Some(source), outputs, ..Default::default() })
    };

    let request = match name {
        "RoomCompositeEgressRequest" => Request::RoomComposite(typed(message)),
        "TrackCompositeEgressRequest" => Request::TrackComposite(typed(message)),
        "ParticipantEgressRequest" => Request::Participant(typed(message)),
        "TrackEgressRequest" => Request::Track(typed(message)),
        "EncodedFileOutput" => {
            Request::RoomComposite(lk::RoomCompositeEgressRequest { file_outputs: vec![typed(message)], ..of_room() })
        }
        "SegmentedFileOutput" => Request::RoomComposite(lk::RoomCompositeEgressRequest {
            segment_outputs: vec![typed(message)],
            ..of_room()
        }),
        "ImageOutput" => {
            Request::RoomComposite(lk::RoomCompositeEgressRequest { image_outputs: vec![typed(message)], ..of_room() })
        }
        "StartEgressRequest" => Request::Egress(typed(message)),
        "TemplateSource" => unified(Source::Template(typed(message)), file()),
        "Output" => unified(Source::Template(Default::default()), typed(message)),
        "StorageConfig" => {
            unified(Source::Template(Default::default()), lk::Output { storage: Some(typed(message)), ..file() })
        }
        "S3Upload" => {
            let storage = Some(lk::StorageConfig { provider: Some(lk::storage_config::Provider::S3(typed(message))) });
            unified(Source::Template(Default::default()), lk::Output { storage, ..file() })
        }
        "EncodingOptions" => {
            let options = Some(lk::room_composite_egress_request::Options::Advanced(typed(message)));
            Request::RoomComposite(lk::RoomCompositeEgressRequest { options, ..of_room() })
        }
        "DirectFileOutput" => {
            let output = Some(lk::track_egress_request::Output::File(typed(message)));
            Request::Track(lk::TrackEgressRequest { output, ..typed(&with_field("TrackEgressRequest", "room_name")) })
        }
        "AutoParticipantEgress" => {
            return check_auto_egress(&lk::RoomEgress { participant: Some(typed(message)), ..Default::default() })
                .err();
        }
        "AutoTrackEgress" => {
            return check_auto_egress(&lk::RoomEgress { tracks: Some(typed(message)), ..Default::default() }).err();
        }
        other => panic!("no request for {other}"),
    };
    Plan::of_request(Some(&request)).map_or_else(Some, |plan| plan.refused)
}

#[test]
fn formats_and_destinations_that_a_recording_cannot_have_are_refused() {
    let with = |name: &str, field: &str, value: Value| {
        let mut message = DynamicMessage::new(definition(name));
        message.set_field_by_name(field, value);
        refusal(name, &message).map(|error| error.to_string())
    };
    let mcap = with("EncodedFileOutput", "file_type", Value::EnumNumber(lk::EncodedFileType::Mcap as i32));
    assert_eq!(mcap.as_deref(), Some("the file_type MCAP is not supported"));
    let fragments = Value::EnumNumber(lk::SegmentedFileProtocol::HlsFmp4Protocol as i32);
    assert_eq!(with("SegmentedFileOutput", "protocol", fragments).as_deref(), Some("this protocol is not supported"));

    let destinations =
        vec![lk::StreamDestination { id: "a".into(), url: "rtmp://a.example/live/the-stream-key".into() }];
    let stream_outputs = vec![lk::StreamOutput { destinations, ..Default::default() }];
    let request = lk::RoomCompositeEgressRequest { room_name: "any".into(), stream_outputs, ..Default::default() };
    let mut info = lk::EgressInfo { request: Some(Request::RoomComposite(request)), ..Default::default() };
    let error = Plan::of_request(info.request.as_ref()).unwrap_err();
    assert!(error.to_string().contains("takes urls, not destinations"), "{error}");
    hide_secrets(&mut info);
    assert!(!format!("{info:?}").contains("the-stream-key"));
}

#[test]
fn fields_that_the_manual_lists_as_refused_are_refused() {
    let refused = listed(PAGE.split("## Without effect").next().unwrap());
    assert!(refused.len() > 10);
    // These never reach the plan of a recording, and have tests of their own.
    let others = ["Egress", "CreateIngressRequest", "MediaSource", "AudioRoute", "WorkerMessage"];
    for (message, field) in refused.iter().filter(|(message, _)| !others.contains(&&**message)) {
        let refusal = refusal(message, &with_field(message, field));
        let is_unsupported = refusal.as_ref().is_some_and(|error| error.to_string().ends_with("is not supported"));
        assert!(is_unsupported, "{message}.{field}: {refusal:?}");
    }
}
