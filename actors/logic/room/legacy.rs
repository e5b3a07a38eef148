//! Access to deprecated fields of LiveKit's protocol. Older clients still read and write them, next to their
//! replacements. No other module uses these fields.

#![expect(deprecated, reason = "clients of many ages read and write LiveKit's deprecated fields")]

use starling_media_types::codec::Channel;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::AudioTrackFeature::{TfNoDtx, TfStereo};

/// Audio options of an AddTrack request, from its features or the older flags: (stereo, without DTX).
pub fn audio_of(request: &lk::AddTrackRequest) -> (bool, bool) {
    let has = |feature: lk::AudioTrackFeature| request.audio_features.contains(&(feature as i32));
    (request.stereo || has(TfStereo), request.disable_dtx || has(TfNoDtx))
}

/// Replaces the audio features of a track.
pub fn set_features(info: &mut lk::TrackInfo, features: Vec<i32>) {
    info.stereo = features.contains(&(TfStereo as i32));
    info.disable_dtx = features.contains(&(TfNoDtx as i32));
    info.audio_features = features;
}

/// Sets whether a track is stereo and whether it disables DTX.
pub fn set_audio(info: &mut lk::TrackInfo, (stereo, disable_dtx): (bool, bool)) {
    info.stereo = stereo;
    info.disable_dtx = disable_dtx;
}

/// Copies a track's audio options to an AddTrack request.
pub fn ask_audio(request: &mut lk::AddTrackRequest, info: &lk::TrackInfo) {
    request.stereo = info.stereo;
    request.disable_dtx = info.disable_dtx;
}

/// Whether the track is stereo.
pub fn is_stereo(info: &lk::TrackInfo) -> bool {
    info.stereo
}

/// Whether the track disables DTX.
pub fn disables_dtx(info: &lk::TrackInfo) -> bool {
    info.disable_dtx
}

/// Layers of the track's first codec.
pub fn layers(info: &lk::TrackInfo) -> &[lk::VideoLayer] {
    &info.layers
}

/// The layers of a video track.
pub fn layers_mut(info: &mut lk::TrackInfo) -> &mut Vec<lk::VideoLayer> {
    &mut info.layers
}

/// Sets the layers of the track's first codec. More than one layer means simulcast.
pub fn set_layers(info: &mut lk::TrackInfo, layers: Vec<lk::VideoLayer>) {
    info.simulcast = layers.len() > 1;
    info.layers = layers;
}

/// Whether the track has more than one layer.
pub fn is_simulcast(info: &lk::TrackInfo) -> bool {
    info.simulcast
}

pub(crate) fn set_roles(permission: &mut lk::ParticipantPermission, recorder: bool, agent: bool) {
    permission.recorder = recorder;
    permission.agent = agent;
}

pub(crate) fn is_recorder(permission: &lk::ParticipantPermission) -> bool {
    permission.recorder
}

/// Sets the sender of a user packet.
pub(crate) fn stamp(user: &mut lk::UserPacket, sid: &str, identity: &ParticipantIdentity) {
    user.participant_sid = sid.into();
    user.participant_identity = identity.to_string();
}

#[cfg(test)]
pub(crate) fn sender(user: &lk::UserPacket) -> &str {
    &user.participant_sid
}

/// Sets the kind of a packet, by which SDKs report it as reliable or lossy, and has both of its lists of destinations agree.
pub(crate) fn complete_packet(packet: &mut lk::DataPacket, channel: Channel) {
    packet.set_kind(if channel == Channel::Lossy {
        lk::data_packet::Kind::Lossy
    } else {
        lk::data_packet::Kind::Reliable
    });

    if let Some(lk::data_packet::Value::User(user)) = &mut packet.value {
        if packet.destination_identities.is_empty() {
            packet.destination_identities.clone_from(&user.destination_identities);
        } else {
            user.destination_identities.clone_from(&packet.destination_identities);
        }
    }
}

pub(crate) fn destination_sids(user: &lk::UserPacket) -> &[String] {
    &user.destination_sids
}

/// The message that requests the qualities that subscribers need from a publisher. Old clients read only those of the
/// `first` codec.
pub(crate) fn quality_update(
    track_sid: &str,
    first: Vec<lk::SubscribedQuality>,
    subscribed_codecs: Vec<lk::SubscribedCodec>,
) -> lk::SubscribedQualityUpdate {
    lk::SubscribedQualityUpdate { track_sid: track_sid.into(), subscribed_qualities: first, subscribed_codecs }
}
