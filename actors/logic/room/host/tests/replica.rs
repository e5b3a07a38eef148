//! After any sequence of inputs, the standby's replica equals the host's state.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use starling_media_types::codec::{Codec, Kind};
use starling_media_types::id::TrackKey;
use starling_media_types::measurement::{Quality, SpeakerLevel};
use starling_meeting::Caller;

/// The kind of an input, and two small numbers that choose its participant and its variant.
type Step = (u8, u8, u8);

const KINDS: u8 = 42;

fn track(sid: &str, who: u8, variant: u8) -> TrackFacts {
    let number = u64::from(who) * 10 + u64::from(variant % 2);
    let info = lk::TrackInfo { sid: format!("TR_{number}"), r#type: 1, muted: variant > 1, ..Default::default() };
    let codecs = vec![(Codec::Vp8, String::new())];
    TrackFacts { key: TrackKey(1_000 + number), kind: Kind::Video, publisher_sid: sid.into(), info, codecs }
}

fn from_endpoint((kind, who, variant): Step, sid: &str, document: &Document) -> FromEndpoint {
    let facts = track(sid, who, variant);
    let text = variant.to_string();
    let is_on = variant % 2 == 0;

    let mut infos = document.sessions.values().map(|session| session.info.read::<lk::ParticipantInfo>().unwrap());
    match kind {
        0 => FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated },
        1 => FromEndpoint::Connected,
        2 | 3 => FromEndpoint::TrackChanged(Box::new(facts)),
        4 => FromEndpoint::TrackUnpublished { track_sid: facts.info.sid },
        5 => {
            let track_sids = vec![format!("TR_{}", variant * 10), "TR_1".into()];
            FromEndpoint::UpdateSubscription(lk::UpdateSubscription {
                track_sids,
                subscribe: is_on,
                ..Default::default()
            })
        }
        6 => FromEndpoint::SubscriptionPermission(lk::SubscriptionPermission {
            all_participants: is_on,
            ..Default::default()
        }),
        7 => {
            let attributes = [(text.clone(), text.repeat(3_000))].into();
            FromEndpoint::UpdateMetadata(Box::new(lk::UpdateParticipantMetadata {
                metadata: text,
                attributes,
                ..Default::default()
            }))
        }
        8 => FromEndpoint::PublishDataTrack(lk::PublishDataTrackRequest {
            pub_handle: u32::from(variant) + 1,
            name: text,
            ..Default::default()
        }),
        9 => FromEndpoint::UnpublishDataTrack(lk::UnpublishDataTrackRequest { pub_handle: u32::from(variant) + 1 }),
        10 => {
            let track_sid = infos.find_map(|info| Some(info.data_tracks.first()?.sid.clone())).unwrap_or_default();
            let update = lk::update_data_subscription::Update { track_sid, subscribe: is_on, ..Default::default() };
            FromEndpoint::UpdateDataSubscription(lk::UpdateDataSubscription { updates: vec![update] })
        }
        11 => {
            let key = Some(lk::DataBlobKey { key: Some(lk::data_blob_key::Key::Generic(text)) });
            FromEndpoint::StoreDataBlob(lk::StoreDataBlobRequest {
                request_id: 1,
                blob: Some(lk::DataBlob { key, ..Default::default() }),
            })
        }
        12 => FromEndpoint::Quality { quality: Quality::Poor, score: 2.0 },
        13 => {
            FromEndpoint::RequestQuality { track_sid: "TR_0".into(), codec: "vp8".into(), quality: is_on.then_some(1) }
        }
        14 => FromEndpoint::ChannelOpened { channel: Channel::Reliable, peer: PeerId(who.into()) },
        _ => {
            let mut record = document.sessions.get(sid).map(|session| session.own.clone()).unwrap_or_default();
            let info = Blob::of(&facts.info);
            let request = Blob::default();
            record.tracks =
                vec![TrackRecord { info, request, kind: facts.kind, is_announced: true, codecs: facts.codecs }];
            FromEndpoint::Record { number: 1, record: Box::new(record) }
        }
    }
}

fn call((kind, who, variant): Step, document: &Document) -> RoomCall {
    let identity = who.to_string();
    let text = variant.to_string();
    let is_on = variant % 2 == 0;
    match kind {
        16 => RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest { room: String::new(), metadata: text }),
        17 => {
            let permission = lk::ParticipantPermission {
                can_subscribe: is_on,
                can_publish: is_on,
                hidden: variant > 1,
                ..Default::default()
            };

            RoomCall::UpdateParticipant(lk::UpdateParticipantRequest {
                identity,
                name: text,
                permission: Some(permission),
                ..Default::default()
            })
        }
        18 => RoomCall::Disconnect { identity: identity.into() },
        19 => {
            let tags = [("starling.entry".to_owned(), if is_on { "waiting" } else { "open" }.to_owned())].into();
            let request = lk::CreateRoomRequest {
                max_participants: variant.into(),
                min_playout_delay: who.into(),
                tags,
                ..Default::default()
            };
            RoomCall::Create { request: Blob::of(&request), epoch: epoch(1) }
        }
        20 => RoomCall::SendData { packet: Blob::of(&lk::DataPacket::default()), channel: variant % 2 },
        21 => {
            let request = lk::PerformRpcRequest {
                destination_identity: identity,
                response_timeout_ms: 500,
                ..Default::default()
            };
            RoomCall::PerformRpc { request: Blob::of(&request), timeout_ms: 500 }
        }
        22 => RoomCall::Record { info: Blob::default(), reuse: is_on },
        23 => {
            let id = document.room.recordings.keys().next().cloned().unwrap_or_default();
            RoomCall::OrderRecording {
                id,
                order: [RecordingControl::Stop, RecordingControl::Pause, RecordingControl::Resume]
                    [usize::from(variant % 3)]
                .clone(),
            }
        }
        24 => RoomCall::CreateDispatch { request: Blob::default() },
        25 => RoomCall::DeleteDispatch { id: document.room.dispatches.keys().next().cloned().unwrap_or_default() },
        26 => RoomCall::Reserve { identity: identity.into(), takes_place: is_on, participant: None },
        27 => RoomCall::CancelReservation { identity: identity.into() },
        28 => RoomCall::ForwardParticipant { identity: identity.into(), room: text.into() },
        29 => RoomCall::MoveParticipant { identity: identity.into(), room: Blob::default() },
        _ => {
            let from = Caller { identity: identity.into(), is_host: true, ..Caller::default() };
            let body = br#"{"question": "q", "options": ["a", "b"]}"#.to_vec().into();
            RoomCall::Meeting { from, method: "polls/create".into(), body }
        }
    }
}

fn perform(host: &mut Host, step: Step, other: &Document) {
    let (kind, who, variant) = step;
    let document = host.room.room().document();
    let mut joining = join("room", &who.to_string());
    let is_of = |session: &&crate::continuity::document::SessionRecord| session.own.claims.sub == joining.claims.sub;
    let sid =
        document.sessions.iter().find(|(_, session)| is_of(session)).map(|(sid, _)| sid.clone()).unwrap_or_default();
    let jobs =
        document.room.dispatches.values().filter_map(|dispatch| dispatch.read::<lk::AgentDispatch>().unwrap().state);
    let job_id = jobs.flat_map(|state| state.jobs).map(|job| job.id).next().unwrap_or_default();

    match kind {
        0..=15 => host.endpoint(&sid, from_endpoint(step, &sid, &document)),
        16..=30 => drop(host.call(call(step, &document))),
        31..=33 => {
            joining.claims.video.can_update_own_metadata = Some(true);
            joining.claims.video.room_admin = who == 0;
            joining.claims.video.agent = variant == 3;
            joining.parameters.auto_subscribe_data_track = variant == 1;
            joining.parameters.reconnect = variant == 2;
            joining.parameters.participant_sid = format!("PA_rebuiltsession{who}");
            host.join_with(joining);
        }
        34 => host.send(
            &sid,
            [Channel::Reliable, Channel::Lossy][usize::from(variant % 2)],
            host.requests as u32 % 7,
            vec![variant; who.into()],
        ),
        35 => host.pass(Duration::from_millis(300 * 5_u64.pow(variant.into()))),
        36 => host.input(RoomInput::Speakers(vec![SpeakerLevel { track: track(&sid, who, variant).key, level: 0.5 }])),
        37 => {
            let id = document.room.webhooks.first().map(|event| event.id.clone()).unwrap_or_default();
            host.input(RoomInput::WebhookDelivered { id, url: "hook".into() });
        }
        38 => host.input(RoomInput::Agent(AgentEvent::Kinds(Arc::new(
            [AgentKind { job_type: (variant % 3).into(), ..AgentKind::default() }].into(),
        )))),
        39 => {
            let acceptance = JobAcceptance { job_id, worker_id: "AW_1".into(), identity: who.to_string().into() };
            host.input(RoomInput::AcceptJob { request: 0, acceptance });
        }
        40 => {
            let state = if variant == 0 { 3 } else { 2 };
            let info = lk::ParticipantInfo {
                sid: "PA_forwarded".into(),
                identity: "guest".into(),
                state,
                ..Default::default()
            };

            let participant = ForwardedParticipant {
                source: RoomKey(9),
                node: None,
                tracks: vec![track(&info.sid, 9, variant)],
                info,
            };
            host.input(RoomInput::Forward(ForwardMessage::Participant(Box::new(participant))));
        }
        _ => host.input(RoomInput::Merge {
            request: 0,
            document: Box::new(other.clone()),
            source: MergeSource::LosingHost,
        }),
    }
}

/// Performs the steps. Some of them reach the standby only together with later ones.
fn run(host: &mut Host, steps: &[(Step, bool)], other: &Document) -> Result<(), TestCaseError> {
    for (step, is_delivered) in steps {
        perform(host, *step, other);
        prop_assert!(host.room.room.is_consistent(), "indexes differ from a scan after {step:?}");
        if *is_delivered {
            host.replicate();
            if !host.room.room().is_closed() {
                // A snapshot that replaces lost changes follows after a pause.
                host.pass(Duration::from_millis(20));
                host.replicate();
                let (_, replica) = host.standby.fetch(&"room".into()).unwrap();
                prop_assert_eq!(Document { version: 0, ..replica }, host.room.room().document(), "after {:?}", step);
            }
        }
    }

    Ok(())
}

fn steps(max: usize) -> impl Strategy<Value = Vec<(Step, bool)>> {
    let joins = prop::collection::vec(((31..32_u8, 0..3_u8, 0..2_u8), any::<bool>()), 3);
    let others = prop::collection::vec(((0..KINDS, 0..3_u8, 0..4_u8), any::<bool>()), 1..max);
    (joins, others).prop_map(|(joins, others)| [joins, others].concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 120, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn replica_equals_the_host_after_any_inputs(
        before in steps(30),
        elsewhere in steps(15),
        after in steps(40),
        listed_max in 0..4_usize,
    ) {
        let host = |document, now, seed| Host::with(document, now, seed, |config| config.room.listed_max = listed_max);
        let mut first = host(None, now(), 7);
        run(&mut first, &before, &Document::default())?;
        let document = first.room.room().document();
        let mut rival = host(Some(document.clone()), first.now, 8);
        run(&mut rival, &elsewhere, &Document::default())?;
        let mut next = host(Some(document), first.now, 9);
        run(&mut next, &after, &rival.room.room().document())?;
    }
}
