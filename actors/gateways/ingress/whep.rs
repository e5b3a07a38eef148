//! WHEP: a participant that receives one other participant. Its connection cannot be negotiated again, so it ends with their tracks.

use crate::error::{IngressError, invalid};
use crate::service::Ingress;
use crate::signalling::Signalling;
use crate::whip::Answer;
use starling_media::codec::Kind;
use starling_media::sdp::media_of_offer;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_protocol::token::Claims;
use starling_runtime::ids::Ids;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// A room confirms no subscription before the first offer, so the offer is repeated until its answer has the tracks.
const OFFERS_MAX: u32 = 20;
const OFFER_PAUSE: Duration = Duration::from_millis(25);

impl Ingress {
    /// Sends a participant to a viewer; without an identity, an ingress or else the first participant with tracks.
    ///
    /// # Errors
    /// [`IngressError`] for a wrong offer, if the room refuses, and if the participant publishes nothing.
    pub async fn whep(
        self: &Arc<Self>,
        mut claims: Claims,
        identity: &ParticipantIdentity,
        offer: &str,
        remote: SocketAddr,
    ) -> Result<Answer, IngressError> {
        let kinds: Vec<Kind> =
            media_of_offer(offer).map_err(invalid)?.iter().filter(|it| !it.is_sent).map(|it| it.kind).collect();
        if kinds.is_empty() {
            return Err(invalid("the offer has no recvonly section"));
        }

        // Several viewers may share a token, whose revocation goes by `jti`.
        claims.jti = Some(claims.sub.clone());
        claims.sub = Ids::random().sid(&format!("{}#", claims.sub)).into();
        claims.video.can_publish = Some(false);

        let mut signalling = Signalling::join_for_peer(self, claims, remote).await?;
        let (publisher, track_sids) =
            choose(&signalling.joined.other_participants, identity, &kinds).ok_or_else(|| {
                IngressError::NotReady(if identity.is_empty() {
                    "nobody publishes in the room".into()
                } else {
                    format!("{identity} publishes nothing")
                })
            })?;

        signalling.send(Request::Subscription(lk::UpdateSubscription {
            track_sids: track_sids.clone(),
            subscribe: true,
            ..Default::default()
        }));

        let sdp = answer_with_tracks(&mut signalling, offer, track_sids.len()).await?;
        let (answer, mut resource) = self.open_resource(&signalling, sdp);
        let has_ended = move |it: &lk::ParticipantInfo| {
            let is_published = track_sids.iter().all(|sid| it.tracks.iter().any(|track| track.sid == *sid));
            it.sid == publisher && (it.state() == lk::participant_info::State::Disconnected || !is_published)
        };

        tokio::spawn(async move {
            let watched = async {
                while let Ok(message) = signalling.next().await {
                    if matches!(message, Response::Update(update) if update.participants.iter().any(&has_ended)) {
                        break;
                    }
                }
            };

            tokio::select! {
                () = watched => {}
                _ = &mut resource.stopped => {}
            }
            drop(resource);
        });

        Ok(answer)
    }
}

async fn answer_with_tracks(signalling: &mut Signalling, offer: &str, tracks: usize) -> Result<String, IngressError> {
    for _ in 0..OFFERS_MAX {
        tokio::time::sleep(OFFER_PAUSE).await;
        let answer = signalling.negotiate(Vec::new(), offer).await?;
        if answer.mid_to_track_id.len() >= tracks {
            return Ok(answer.sdp);
        }
    }

    Err(IngressError::NotReady(
        "the offer lacks the codec of a track, or its publisher does not allow this viewer".into(),
    ))
}

/// The sid of the participant, and one track for each section. A shared screen comes before a camera.
fn choose(
    participants: &[lk::ParticipantInfo],
    identity: &ParticipantIdentity,
    kinds: &[Kind],
) -> Option<(String, Vec<String>)> {
    let candidates =
        participants.iter().filter(|it| !it.tracks.is_empty() && (identity.is_empty() || it.identity == *identity));
    let chosen = candidates.min_by_key(|it| (it.kind() != lk::participant_info::Kind::Ingress, it.joined_at_ms))?;
    let mut tracks: Vec<&lk::TrackInfo> = chosen.tracks.iter().collect();
    tracks.sort_by_key(|track| {
        (track.muted, !matches!(track.source(), lk::TrackSource::ScreenShare | lk::TrackSource::Microphone))
    });

    let take = |kind: &Kind| {
        let index =
            tracks.iter().position(|track| (track.r#type() == lk::TrackType::Audio) == (*kind == Kind::Audio))?;
        Some(tracks.remove(index).sid.clone())
    };
    let sids: Vec<String> = kinds.iter().filter_map(take).collect();

    (!sids.is_empty()).then(|| (chosen.sid.clone(), sids))
}
