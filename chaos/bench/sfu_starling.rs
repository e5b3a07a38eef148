//! A forwarder built on Starling's media plane: real workers and SDP negotiation, without rooms and LiveKit signalling.

use crate::load_client::PUBLISHED_TRACK_ID;
use crate::signalling::{Join, Role, listen};
use starling_media::backhaul::{BackhaulCommand, BackhaulId, BackhaulKeys, BackhaulRoute, BackhaulTable};
use starling_media::codec::{Channels, Codec, Kind};
use starling_media::command::MediaCommand;
use starling_media::id::{PeerId, RoomKey, TrackKey};
use starling_media::sdp::{
    Answerer, CodecPolicy, FIRST_LOCAL_PREFERENCE, LocalTransport, PublishedTrack, SubscribedTrack,
};
use starling_media::worker::{MediaConfig, MediaPlane, start};
use std::io;
use std::net::SocketAddr;

/// The forwarder has one worker, one room and one track.
const WORKER: usize = 0;
const ROOM: RoomKey = RoomKey(1);
const TRACK: TrackKey = TrackKey(1);
/// SSRC of the first subscription. Each subscription uses two: for media, and for retransmissions.
const FIRST_SSRC: u32 = 0x1000;

/// Runs until the process is killed. Calls `announce` once with the signalling address. With `has_backhaul`, the subscribers
/// are at a second media plane.
pub(crate) fn run(has_backhaul: bool, announce: impl FnOnce(SocketAddr)) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let start_plane = || {
        let (plane, _, mut events) = runtime.block_on(start(MediaConfig::default())).map_err(io::Error::other)?;
        runtime.spawn(async move { while events.recv().await.is_some() {} });
        io::Result::Ok(plane)
    };

    let publishers = start_plane()?;
    let subscribers = if has_backhaul { connect(&publishers, start_plane()?)? } else { publishers.clone() };
    let (address, joins) = listen()?;
    announce(address);

    // Keep the SDP state of all peers as a node does, because the benchmark measures memory.
    let mut descriptions = Vec::new();
    for join in joins {
        let plane = if join.role == Role::Publisher { &publishers } else { &subscribers };
        descriptions.push(serve(plane, u32::try_from(descriptions.len()).unwrap_or(u32::MAX), &join)?);
    }
    Ok(())
}

/// Routes the track over a backhaul, and returns the receiving plane.
fn connect(sender: &MediaPlane, receiver: MediaPlane) -> io::Result<MediaPlane> {
    let backhaul = BackhaulId(1);
    let keys = BackhaulKeys::random();
    let remote_worker = WORKER as u8;
    let addresses = sender.candidates(WORKER).iter().filter(|it| !it.tcp).map(|it| it.address).collect();

    let table =
        BackhaulTable { open: [backhaul].into(), routes: [(TRACK, BackhaulRoute { worker: WORKER, backhaul })].into() };
    for (plane, command) in [
        (sender, BackhaulCommand::OpenOutgoing { backhaul, keys: keys.clone(), remote_worker }),
        (&receiver, BackhaulCommand::OpenIncoming { backhaul, keys }),
        (&receiver, BackhaulCommand::Connect { backhaul, remote_worker, addresses }),
        (&receiver, BackhaulCommand::SetTable(table.into())),
    ] {
        plane.send(WORKER, MediaCommand::Backhaul(command)).map_err(io::Error::other)?;
    }

    Ok(receiver)
}

fn serve(plane: &MediaPlane, index: u32, join: &Join) -> io::Result<Answerer> {
    let mut answerer = Answerer::new(CodecPolicy { enabled: vec![Codec::Vp8], receive_only: Vec::new() }, true);
    match join.role {
        Role::Publisher => answerer.publish(PublishedTrack {
            track: TRACK,
            cid: PUBLISHED_TRACK_ID.into(),
            codec_cids: Vec::new(),
            kind: Kind::Video,
            dtx: false,
            stereo: false,
            red: false,
        }),
        Role::Subscriber => answerer.subscribe(SubscribedTrack {
            track: TRACK,
            track_sid: "TR_bench".into(),
            stream_id: "PA_bench|camera".into(),
            kind: Kind::Video,
            codecs: vec![(Codec::Vp8, String::new())],
            ssrc: FIRST_SSRC + 2 * index,
            rtx_ssrc: FIRST_SSRC + 2 * index + 1,
            stereo: false,
            other_codecs: Vec::new(),
            may_build_red: false,
        }),
    }

    let certificate = plane.new_certificate();
    let local = LocalTransport {
        ice: plane.new_credentials(WORKER),
        fingerprint: certificate.fingerprint(),
        candidates: plane.candidates(WORKER).to_vec(),
        local_preference: FIRST_LOCAL_PREFERENCE,
        ice_lite: true,
    };

    let (answer, negotiated) = answerer.apply_offer(&local, &join.offer).map_err(io::Error::other)?;
    if negotiated.receivers.len() + negotiated.senders.len() != 1 {
        return Err(io::Error::other(format!("SDP offer has no matching section for the track: {negotiated:?}")));
    }

    let peer = PeerId(u64::from(index));
    let extensions = negotiated.extensions;
    for command in [
        MediaCommand::OpenPeer {
            peer,
            room: ROOM,
            local: local.ice,
            generation: 0,
            certificate,
            channels: Channels::OpenedByClient,
            allow_pause: None,
        },
        MediaCommand::SetRemote { peer, remote: negotiated.remote },
        MediaCommand::SetReceivers { peer, extensions, sections: negotiated.receivers },
        MediaCommand::SetSenders { peer, extensions, sections: negotiated.senders },
    ] {
        plane.send(WORKER, command).map_err(io::Error::other)?;
    }

    // Sending fails only if the load has ended.
    let _ = join.answer.send(answer);
    Ok(answerer)
}
