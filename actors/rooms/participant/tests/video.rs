//! Video tracks: layers, codecs, and their descriptions for other participants.

use super::*;
use starling_protocol::livekit::video_layer::Mode;
use starling_room_logic::legacy;

/// A camera of 720p in three layers, as livekit-client announces it.
pub(super) fn camera(codecs: &[(&str, &str)]) -> lk::AddTrackRequest {
    let layer = |quality, width, height| lk::VideoLayer { quality, width, height, bitrate: 1, ..Default::default() };
    let codec = |(codec, cid): &(&str, &str)| lk::SimulcastCodec {
        codec: (*codec).into(),
        cid: (*cid).into(),
        ..Default::default()
    };

    lk::AddTrackRequest {
        cid: "cam".into(),
        r#type: lk::TrackType::Video as i32,
        source: lk::TrackSource::Camera as i32,
        width: 1280,
        height: 720,
        // Highest quality first: the client's order differs from the server's.
        layers: vec![layer(2, 1280, 720), layer(1, 640, 360), layer(0, 320, 180)],
        simulcast_codecs: codecs.iter().map(codec).collect(),
        ..Default::default()
    }
}

/// Video sections of a v1 client, each with (mid, cid, payload type, codec, rids).
pub(super) fn video(sections: &[(&str, &str, u8, &str, &[&str])]) -> String {
    let fingerprint = ["CD"; 32].join(":");
    let mut sdp = "v=0\r\no=- 1 2 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE".to_owned();
    for (mid, ..) in sections {
        sdp += &format!(" {mid}");
    }

    sdp += "\r\n";
    for (mid, cid, payload, codec, rids) in sections {
        sdp += &format!(
            "m=video 9 UDP/TLS/RTP/SAVPF {payload}\r\nc=IN IP4 0.0.0.0\r\na=ice-ufrag:aaaa\r\n\
             a=ice-pwd:0123456789abcdef01234567\r\na=fingerprint:sha-256 {fingerprint}\r\na=setup:actpass\r\n\
             a=mid:{mid}\r\na=sendonly\r\na=msid:- {cid}\r\na=rtcp-mux\r\na=rtpmap:{payload} {codec}/90000\r\n\
             a=extmap:4 urn:ietf:params:rtp-hdrext:sdes:mid\r\n\
             a=extmap:10 urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id\r\n"
        );

        for rid in *rids {
            sdp += &format!("a=rid:{rid} send\r\n");
        }
        if !rids.is_empty() {
            sdp += &format!("a=simulcast:send {}\r\n", rids.join(";"));
        }
    }

    sdp
}

impl Client {
    /// Simulates the first packet of a layer. Returns the track's description that the room is sent.
    pub(super) fn layer(&mut self, sid: &str, codec: Codec, layer: u8, ssrc: u32) -> TrackFacts {
        let track = self.state.tracks[sid].key;
        let event = MediaEvent::LayerStarted { peer: PUBLISHER, track, codec, layer, ssrc };
        self.state.handle_media(event, self.now);
        let seen = self.seen();
        let told = seen.into_iter().find_map(|seen| match seen {
            Seen::Room(FromEndpoint::TrackChanged(facts)) => Some(*facts),
            _ => None,
        });
        told.expect("the room hears of each layer")
    }
}

#[test]
fn each_layer_is_announced_with_its_rid_and_ssrc() {
    let mut client = Client::v1();
    let info = client.publish(camera(&[("vp8", "cam")]));
    assert!(legacy::is_simulcast(&info) && info.sid.starts_with("TR_VC"));
    assert_eq!((info.width, info.height), (1280, 720));

    client.offer(&video(&[("0", "cam", 96, "VP8", &["q", "h", "f"])]));
    let mut version = None;
    for layer in 0..3 {
        let facts = client.layer(&info.sid, Codec::Vp8, layer, 100 + u32::from(layer));
        let told = facts.info.version.map(|version| (version.unix_micro, version.ticks));
        assert!(told > version, "each description has a higher version");
        version = told;
    }

    let told = client.state.tracks[&info.sid].info.clone();
    assert_eq!((told.mime_type.as_str(), told.mid.as_str()), ("video/VP8", "0"));
    let codec = &told.codecs[0];
    assert_eq!((codec.mime_type.as_str(), codec.mid.as_str(), codec.cid.as_str()), ("video/VP8", "0", "cam"));
    assert_eq!(codec.video_layer_mode, Mode::OneSpatialLayerPerStream as i32);

    for layers in [legacy::layers(&told), &codec.layers] {
        let seen: Vec<_> =
            layers.iter().map(|layer| (layer.quality, layer.width, layer.rid.as_str(), layer.ssrc)).collect();
        assert_eq!(seen, [(0, 320, "q", 100), (1, 640, "h", 101), (2, 1280, "f", 102)]);
    }
}

#[test]
fn a_scalable_codec_has_one_stream_unless_sdp_has_several() {
    for (rids, mode) in
        [(&[][..], Mode::MultipleSpatialLayersPerStream), (&["q", "h", "f"], Mode::OneSpatialLayerPerStream)]
    {
        let mut client = Client::v1();
        let info = client.publish(camera(&[("av1", "cam")]));
        client.offer(&video(&[("0", "cam", 45, "AV1", rids)]));
        let facts = client.layer(&info.sid, Codec::Av1, 0, 100);
        assert_eq!(facts.info.codecs[0].video_layer_mode, mode as i32, "{rids:?}");
    }
}

#[test]
fn one_stream_of_high_quality_has_its_ssrc_in_its_only_layer() {
    let mut client = Client::v1();
    let mut request = camera(&[("vp8", "cam")]);
    request.layers.truncate(1);
    let info = client.publish(request);
    assert!(!legacy::is_simulcast(&info));
    client.offer(&video(&[("0", "cam", 96, "VP8", &[])]));
    let facts = client.layer(&info.sid, Codec::Vp8, 2, 100);
    assert_eq!(legacy::layers(&facts.info)[0].ssrc, 100);
}

#[test]
fn a_new_video_size_is_sent_to_the_room() {
    let mut client = Client::v1();
    let info = client.publish(camera(&[("vp8", "cam")]));
    client.offer(&video(&[("0", "cam", 96, "VP8", &["q", "h", "f"])]));
    client.layer(&info.sid, Codec::Vp8, 0, 100);

    let resize = lk::UpdateLocalVideoTrack { track_sid: info.sid.clone(), width: 640, height: 480 };
    let seen = client.ask(Request::UpdateVideoTrack(resize));
    assert!(
        matches!(&seen[..], [Seen::Room(FromEndpoint::TrackChanged(facts))] if (facts.info.width, facts.info.height) == (640, 480))
    );

    let unknown = lk::UpdateLocalVideoTrack { track_sid: "TR_VCnone".into(), ..Default::default() };
    let seen = client.ask(Request::UpdateVideoTrack(unknown));
    let not_found = lk::request_response::Reason::NotFound as i32;
    assert!(matches!(&seen[..], [Seen::Send(Message::RequestResponse(response))] if response.reason == not_found));
}

#[test]
fn a_backup_codec_extends_its_track_and_has_its_own_section_and_layers() {
    let mut client = Client::v1();
    let info = client.publish(camera(&[("av1", "cam"), ("vp8", "")]));
    let mimes: Vec<_> = info.codecs.iter().map(|codec| codec.mime_type.as_str()).collect();
    assert_eq!(mimes, ["video/AV1", "video/VP8"], "the description lists the backup codec");

    client.offer(&video(&[("0", "cam", 45, "AV1", &[])]));
    let facts = client.layer(&info.sid, Codec::Av1, 0, 100);
    assert_eq!(facts.codec_names(), ["av1", "vp8"]);
    assert_eq!(facts.codecs.iter().map(|(codec, _)| *codec).collect::<Vec<_>>(), [Codec::Av1]);

    let backup = lk::AddTrackRequest { sid: info.sid.clone(), cid: "cam2".into(), ..camera(&[("vp8", "cam2")]) };
    let extended = client.publish(backup);
    assert_eq!(extended.sid, info.sid);
    assert_eq!(extended.codecs[1].cid, "cam2");

    client.offer(&video(&[("0", "cam", 45, "AV1", &[]), ("1", "cam2", 96, "VP8", &["q", "h", "f"])]));
    assert_eq!(client.state.tracks.len(), 1, "one track with two sections");
    let facts = client.layer(&info.sid, Codec::Vp8, 1, 201);
    assert_eq!(facts.codecs.iter().map(|(codec, _)| *codec).collect::<Vec<_>>(), [Codec::Av1, Codec::Vp8]);

    let told = facts.info;
    assert_eq!((told.mime_type.as_str(), told.mid.as_str()), ("video/AV1", "0"), "the first codec keeps its place");
    assert_eq!(told.codecs[1].mid, "1");

    let backups: Vec<_> = told.codecs[1].layers.iter().map(|layer| (layer.rid.as_str(), layer.ssrc)).collect();
    assert_eq!(backups, [("q", 0), ("h", 201), ("f", 0)]);
    assert_eq!(legacy::layers(&told)[0].ssrc, 100, "layers of the backup codec do not replace those of the first");

    // When the backup codec ends, the track stays.
    let seen = client.offer(&video(&[("0", "cam", 45, "AV1", &[])]));
    assert!(!seen.iter().any(|seen| matches!(seen, Seen::Room(FromEndpoint::TrackUnpublished { .. }))));
    assert_eq!(client.state.tracks[&info.sid].sections.len(), 1);
}

#[test]
fn a_backup_for_an_unknown_track_is_refused() {
    let mut client = Client::v1();
    let backup = lk::AddTrackRequest { sid: "TR_VCnone".into(), ..camera(&[("vp8", "cam2")]) };
    let seen = client.ask(Request::AddTrack(backup));
    let not_found = lk::request_response::Reason::NotFound as i32;
    assert!(matches!(&seen[..], [Seen::Send(Message::RequestResponse(response))] if response.reason == not_found));
}

#[test]
fn a_subscriber_without_the_first_codec_gets_the_backup() {
    let mut client = Client::v0();
    let mut facts = bobs(50, Kind::Video);
    let codec = |mime: &str| lk::SimulcastCodecInfo { mime_type: mime.into(), ..Default::default() };
    facts.info.codecs = vec![codec("video/AV1"), codec("video/VP8")];
    facts.codecs = vec![(Codec::Av1, String::new())];

    let key = facts.key;
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(facts.clone())), client.now);
    client.seen();
    client.state.refuse_incompatible(&[key]);

    let seen = client.seen();
    let is_unsupported =
        lk::SubscriptionResponse { track_sid: "TR_50".into(), err: lk::SubscriptionError::SeCodecUnsupported as i32 };
    let want = FromEndpoint::RequestQuality { track_sid: "TR_50".into(), codec: "vp8".into(), quality: Some(0) };
    assert_eq!(seen, [Seen::Room(want), Seen::Send(Message::SubscriptionResponse(is_unsupported))]);

    facts.codecs.push((Codec::Vp8, String::new()));
    client.state.handle_room(ToEndpoint::TrackChanged(Box::new(facts)), client.now);
    assert!(!client.state.subscriptions["TR_50"].is_unsupported, "the new codec is negotiated");
}

#[test]
fn refusals_of_tracks_name_the_limit() {
    let mut client = Client::v1();
    let text = |seen: Vec<Seen>| match &seen[..] {
        [Seen::Send(Message::RequestResponse(response))] => response.message.clone(),
        other => panic!("{other:?}"),
    };
    let long = lk::AddTrackRequest { name: "n".repeat(1_025), ..microphone() };
    assert_eq!(text(client.ask(Request::AddTrack(long))), "track name of 1025 bytes exceeds the limit of 1024");

    for cid in 0..20 {
        client.publish(lk::AddTrackRequest { cid: cid.to_string(), ..microphone() });
    }
    assert_eq!(text(client.ask(Request::AddTrack(microphone()))), "20 tracks are pending, which is the limit");

    let config = (*client.state.config).clone();
    config.limits.change(|limits| limits.tracks_per_participant = 20);
    client.state.config = Arc::new(config);
    for track in client.state.tracks.values_mut() {
        track.sections.insert("0".into(), Vec::new());
    }

    let refusal = text(client.ask(Request::AddTrack(microphone())));
    assert_eq!(refusal, "20 tracks are published, which is the limit of a participant");
}

#[test]
fn only_simulcast_and_video_of_go_wait_for_their_first_packet() {
    use lk::client_info::Sdk;

    for (sdk, rids, muted, is_announced) in [
        (Sdk::Js, &[][..], false, true),
        (Sdk::Js, &["q", "h", "f"], false, false),
        (Sdk::Js, &["q", "h", "f"], true, true),
        (Sdk::Go, &[], false, false),
    ] {
        let mut client = Client::v1();
        client.state.sdk = sdk as i32;
        client.connect();
        client.publish(lk::AddTrackRequest { muted, ..camera(&[("vp8", "cam")]) });
        let seen = client.offer(&video(&[("0", "cam", 96, "VP8", rids)]));
        let announces = |seen: &Seen| matches!(seen, Seen::Room(FromEndpoint::TrackChanged(_)));
        assert_eq!(seen.iter().any(announces), is_announced, "{sdk:?} {rids:?} {muted}");
    }
}

#[test]
fn a_disabled_codec_is_replaced_in_the_track_and_left_out_of_the_answer() {
    let mut client = Client::v1();
    let firefox = lk::ClientInfo { browser: "firefox".into(), os: "linux".into(), ..Default::default() };
    client.state.disabled_codecs = DisabledCodecs::of(&firefox);

    let policy =
        crate::participant::negotiate::codec_policy(&client.state.disabled_codecs, &client.state.config.codecs);
    client.state.answerer = starling_media::sdp::Answerer::new(policy, true);

    let info = client.publish(camera(&[("h264", "cam"), ("vp8", "")]));
    let codecs: Vec<_> = info.codecs.iter().map(|codec| (codec.mime_type.as_str(), codec.cid.as_str())).collect();
    assert_eq!(codecs, [("video/VP8", "cam")]);

    let both =
        video(&[("0", "cam", 96, "VP8", &[])]).replace("SAVPF 96", "SAVPF 102 96") + "a=rtpmap:102 H264/90000\r\n";
    let seen = client.offer(&both);
    let Some(Seen::Send(Message::Answer(answer))) = seen.last() else { panic!("{seen:?}") };
    assert!(answer.sdp.contains("VP8/") && !answer.sdp.contains("H264/"), "{}", answer.sdp);
}

/// Bob's video in `codec`, in a section that allows VP8 and H.264.
fn bobs_video(codec: Codec) -> Box<TrackFacts> {
    let mut facts = bobs(7, Kind::Video);
    facts.info.mime_type = codec.mime();
    facts.codecs = vec![(Codec::H264, String::new()), (Codec::Vp8, String::new())];
    Box::new(facts)
}

fn receives_vp8() -> String {
    video(&[("0", "none", 96, "VP8", &[])]).replace("sendonly", "recvonly")
}

#[test]
fn a_subscriber_without_the_codec_gets_an_error_and_no_other_codec() {
    let mut client = Client::v1();
    client.state.handle_room(ToEndpoint::Subscribe(bobs_video(Codec::H264)), client.now);
    let seen = client.offer(&receives_vp8());
    let err = lk::SubscriptionError::SeCodecUnsupported as i32;
    let response = lk::SubscriptionResponse { track_sid: "TR_7".into(), err };
    assert!(seen.contains(&Seen::Send(Message::SubscriptionResponse(response))), "{seen:?}");
    assert!(client.state.senders.is_empty());
}

#[test]
fn a_subscriber_negotiates_again_if_the_publisher_sends_another_codec() {
    let mut client = Client::v1();
    client.state.handle_room(ToEndpoint::Subscribe(bobs_video(Codec::Vp8)), client.now);
    client.offer(&receives_vp8());
    let asks = |seen: &Seen| matches!(seen, Seen::Send(Message::MediaSectionsRequirement(_)));
    assert!(!client.pass(Duration::from_secs(1)).iter().any(asks));
    client.state.handle_room(ToEndpoint::TrackChanged(bobs_video(Codec::H264)), client.now);
    assert!(client.pass(Duration::from_secs(1)).iter().any(asks));
}

#[test]
fn trailers_are_stripped_only_for_a_client_that_cannot_read_them() {
    for (has_trailers, reads_trailers, expected) in [(true, false, true), (true, true, false), (false, false, false)] {
        let mut client = Client::v1();
        client
            .state
            .info
            .capabilities
            .extend(reads_trailers.then_some(lk::client_info::Capability::CapPacketTrailer as i32));

        let mut facts = bobs(7, Kind::Video);
        facts.info.packet_trailer_features.extend(has_trailers.then_some(0));
        client.state.subscribe(facts, client.now);
        client.offer(&video(&[("0", "none", 96, "VP8", &[])]).replace("a=sendonly\r\na=msid:- none", "a=recvonly"));
        let strips: Vec<bool> = client.state.sections.1.iter().map(|section| section.strips_trailers).collect();
        assert_eq!(strips, [expected]);
    }
}

#[test]
fn offers_list_all_video_codecs_with_the_tracks_own_first() {
    let mut client = Client::v0();
    client.state.handle_room(ToEndpoint::Subscribe(bobs_video(Codec::H264)), client.now);
    let seen = client.pass(Duration::from_secs(1));
    let Some(Seen::Send(Message::Offer(offer))) = seen.last() else { panic!("{seen:?}") };
    let position = |codec: &str| offer.sdp.find(codec).unwrap();
    assert!(position("H264/") < position("VP8/") && position("H264/") < position("VP9/"));
}
