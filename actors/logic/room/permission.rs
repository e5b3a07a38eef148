//! Conversion between token grants and LiveKit's `ParticipantPermission`.

use crate::legacy;
use starling_meeting::{Lock, Locks};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::{Kind, KindDetail};
use starling_protocol::token::{Claims, VideoGrants};

/// Attribute of a participant that a host keeps muted. The room sets it, and the participant's actor enforces it.
pub const MUTED_ATTRIBUTE: &str = "starling.muted";
/// Attribute with the locks that apply to a participant. The room sets it, and the participant's actor enforces it for tracks.
pub(crate) const LOCKS_ATTRIBUTE: &str = "starling.locks";
/// Attribute of the viewers in a webinar, from which the meeting page leaves out their tiles and controls.
pub(crate) const VIEWER_ATTRIBUTE: &str = "starling.viewer";
/// Attribute of the hosts in a room that a meeting page uses.
pub(crate) const HOST_ATTRIBUTE: &str = "starling.host";
/// Attribute of the hosts whose role another host has given, and can take back.
pub(crate) const COHOST_ATTRIBUTE: &str = "starling.cohost";
/// Attribute of all participants of an encrypted meeting, with its key check. Their actors refuse tracks without encryption.
pub(crate) const KEY_CHECK_ATTRIBUTE: &str = "starling.key_check";

/// Gives a token the grants of a co-host, unless it is a host's own.
pub fn grant_cohost(grants: &mut VideoGrants, may_record: bool) {
    if grants.cohost || !grants.room_admin {
        grants.cohost = true;
        grants.room_admin = true;
        grants.room_record |= may_record;
    }
}

/// Takes the grants of a co-host from a token.
pub fn revoke_cohost(grants: &mut VideoGrants) {
    if grants.cohost {
        grants.cohost = false;
        grants.room_admin = false;
        grants.room_record = false;
    }
}

/// The permission for a token's grants.
pub fn from_grants(grants: &VideoGrants) -> lk::ParticipantPermission {
    let can_publish = grants.can_publish.unwrap_or(true);
    let mut permission = lk::ParticipantPermission {
        can_subscribe: grants.can_subscribe.unwrap_or(true),
        can_publish,
        can_publish_data: grants.can_publish_data.unwrap_or(can_publish),
        can_publish_sources: grants.can_publish_sources.iter().map(|name| source(name) as i32).collect(),
        hidden: grants.hidden,
        can_update_metadata: grants.can_update_own_metadata.unwrap_or(false),
        can_subscribe_metrics: grants.can_subscribe_metrics.unwrap_or(false),
        can_manage_agent_session: grants.can_manage_agent_session.unwrap_or(false),
        ..Default::default()
    };
    legacy::set_roles(&mut permission, grants.recorder, grants.agent);

    permission
}

/// Sets the grants of a refresh token to match `permission`.
pub fn into_grants(permission: &lk::ParticipantPermission, grants: &mut VideoGrants) {
    grants.can_subscribe = Some(permission.can_subscribe);
    grants.can_publish = Some(permission.can_publish);
    grants.can_publish_data = Some(permission.can_publish_data);
    grants.can_publish_sources =
        permission.can_publish_sources.iter().map(|source| source_name(*source).into()).collect();
    grants.can_update_own_metadata = Some(permission.can_update_metadata);
    grants.hidden = permission.hidden;

    // `agent` stays as it is: as in LiveKit, only a token that was signed with the API secret has that grant.
    grants.recorder = legacy::is_recorder(permission);
    grants.can_subscribe_metrics = Some(permission.can_subscribe_metrics);
    grants.can_manage_agent_session = Some(permission.can_manage_agent_session);
}

/// Whether a track of this source may be published.
pub fn may_publish(permission: &lk::ParticipantPermission, source: i32) -> bool {
    let sources = &permission.can_publish_sources;
    permission.can_publish && (sources.is_empty() || sources.contains(&source))
}

/// Whether a track of this type can have this source. Otherwise a client could send video with the permission for a microphone.
pub fn fits_type(source: i32, track_type: i32) -> bool {
    use lk::TrackSource::{Camera, Microphone, ScreenShare, ScreenShareAudio, Unknown};

    match lk::TrackSource::try_from(source) {
        Ok(Camera | ScreenShare) => track_type == lk::TrackType::Video as i32,
        Ok(Microphone | ScreenShareAudio) => track_type == lk::TrackType::Audio as i32,
        Ok(Unknown) | Err(_) => true,
    }
}

/// The locks that apply to a participant.
pub(crate) fn locks(info: &lk::ParticipantInfo) -> Locks {
    info.attributes.get(LOCKS_ATTRIBUTE).map(|names| Locks::parse(names)).unwrap_or_default()
}

/// Whether a lock forbids a participant's track of this type and source. A track whose source does not fit its type could show anything.
pub fn is_track_locked(publisher: &lk::ParticipantInfo, track_type: i32, source: i32) -> bool {
    let locks = locks(publisher);
    match (track_type == lk::TrackType::Video as i32, lk::TrackSource::try_from(source)) {
        (true, Ok(lk::TrackSource::Camera)) => locks.has(Lock::Camera),
        (true, Ok(lk::TrackSource::ScreenShare)) => locks.has(Lock::Screen),
        (true, _) => has_video_lock(publisher),
        (false, Ok(lk::TrackSource::Microphone)) => false,
        (false, _) => locks.has(Lock::Screen),
    }
}

/// Whether a track with this type of encryption would be sent in the clear in an encrypted meeting.
pub fn lacks_encryption(publisher: &lk::ParticipantInfo, encryption: i32) -> bool {
    encryption == lk::encryption::Type::None as i32 && publisher.attributes.contains_key(KEY_CHECK_ATTRIBUTE)
}

/// Whether the participant's camera or screen is locked. It may then publish one video at most.
pub fn has_video_lock(publisher: &lk::ParticipantInfo) -> bool {
    let locks = locks(publisher);
    locks.has(Lock::Camera) || locks.has(Lock::Screen)
}

/// Whether [`into_grants`] has written these grants, which it does only for participants who have entered a room.
pub(crate) fn is_refreshed(grants: &VideoGrants) -> bool {
    grants.can_subscribe_metrics.is_some() && grants.can_manage_agent_session.is_some()
}

/// The participant's kind.
pub(crate) fn kind(claims: &Claims) -> Kind {
    match claims.kind.to_ascii_lowercase().as_str() {
        "ingress" => Kind::Ingress,
        "egress" => Kind::Egress,
        "sip" => Kind::Sip,
        "agent" => Kind::Agent,
        "connector" => Kind::Connector,
        "bridge" => Kind::Bridge,
        _ if claims.video.agent => Kind::Agent,
        _ => Kind::Standard,
    }
}

/// Whether the participant is an agent or a recorder. Such participants neither keep a room open nor count for its
/// limit.
pub fn is_dependent(claims: &Claims) -> bool {
    claims.video.agent || claims.video.recorder || matches!(kind(claims), Kind::Agent | Kind::Egress)
}

/// Details of the participant's kind. Unknown ones are ignored.
pub(crate) fn kind_details(claims: &Claims) -> Vec<i32> {
    let detail = |name: &String| KindDetail::from_str_name(&name.to_ascii_uppercase()).map(|detail| detail as i32);
    claims.kind_details.iter().filter_map(detail).collect()
}

/// Other names stay in the list as the unknown source, because an empty list would allow every source.
fn source(name: &str) -> lk::TrackSource {
    match name.to_ascii_lowercase().as_str() {
        "camera" => lk::TrackSource::Camera,
        "microphone" => lk::TrackSource::Microphone,
        "screen_share" => lk::TrackSource::ScreenShare,
        "screen_share_audio" => lk::TrackSource::ScreenShareAudio,
        _ => lk::TrackSource::Unknown,
    }
}

/// The name of a track source in the grant `canPublishSources`.
pub fn source_name(source: i32) -> &'static str {
    match lk::TrackSource::try_from(source).unwrap_or_default() {
        lk::TrackSource::Camera => "camera",
        lk::TrackSource::Microphone => "microphone",
        lk::TrackSource::ScreenShare => "screen_share",
        lk::TrackSource::ScreenShareAudio => "screen_share_audio",
        lk::TrackSource::Unknown => "unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_grants_allow_media_but_not_metadata_changes() {
        let permission = from_grants(&VideoGrants::default());
        assert!(permission.can_publish && permission.can_subscribe && permission.can_publish_data);
        assert!(!permission.can_update_metadata);
        let mute = from_grants(&VideoGrants { can_publish: Some(false), ..Default::default() });
        assert!(!mute.can_publish_data, "without a grant for data, the grant to publish decides");
    }

    #[test]
    fn unknown_source_does_not_lift_the_restriction() {
        for name in ["unknown", "mikrophone"] {
            let mut grants = VideoGrants { can_publish_sources: vec![name.into()], ..Default::default() };
            let permission = from_grants(&grants);
            assert!(!may_publish(&permission, lk::TrackSource::Camera as i32));
            into_grants(&permission, &mut grants);
            assert_eq!(grants.can_publish_sources, ["unknown"]);
        }
    }

    #[test]
    fn listed_sources_exclude_all_others() {
        let grants = VideoGrants { can_publish_sources: vec!["microphone".into()], ..Default::default() };
        let permission = from_grants(&grants);
        assert!(may_publish(&permission, lk::TrackSource::Microphone as i32));
        assert!(!may_publish(&permission, lk::TrackSource::Camera as i32));
        let mut back = VideoGrants::default();
        into_grants(&permission, &mut back);
        assert_eq!(back.can_publish_sources, ["microphone"]);
    }
}
