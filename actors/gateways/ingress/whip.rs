//! WHIP (RFC 9725): a participant that publishes the tracks of one offer.

use crate::encoding::track_request;
use crate::error::{IngressError, invalid};
use crate::running::{End, Running};
use crate::service::Ingress;
use crate::signalling::Signalling;
use starling_media::codec::Kind;
use starling_media::sdp::{OfferedMedia, media_of_offer};
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_runtime::ids::Ids;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::oneshot;

/// The answer to an offer.
#[derive(Debug)]
pub struct Answer {
    /// The session description.
    pub sdp: String,
    /// Name of the session. It cannot be guessed, and is the permission to end it.
    pub resource: String,
    /// STUN and TURN servers for the client.
    pub ice_servers: Vec<lk::IceServer>,
}

/// A session in the table of this node's resources, until this is dropped.
pub(crate) struct Resource {
    service: Arc<Ingress>,
    name: String,
    pub(crate) stopped: oneshot::Receiver<End>,
}

impl Drop for Resource {
    fn drop(&mut self) {
        self.service.resources.lock().remove(&self.name);
    }
}

impl Ingress {
    /// Publishes as the participant of the ingress with this key.
    ///
    /// # Errors
    /// [`IngressError`] for a wrong key or offer, and if the room refuses.
    pub async fn whip_with_key(
        self: &Arc<Self>,
        key: &str,
        offer: &str,
        remote: SocketAddr,
    ) -> Result<Answer, IngressError> {
        let media = sent_media(offer)?;
        let mut running = self.admit(key, lk::IngressInput::WhipInput).await?;
        match self.publish(running.claims(), &running.info, offer, &media, remote).await {
            Ok((signalling, sdp)) => {
                running.state.room_id = signalling.room_sid();
                let (answer, resource) = self.open_resource(&signalling, sdp);
                tokio::spawn(follow_ingress(signalling, resource, running));
                Ok(answer)
            }
            Err(error) => {
                running.end(&End::Failed(error.to_string())).await;
                Err(error)
            }
        }
    }

    /// Publishes as the participant of an access token.
    ///
    /// # Errors
    /// [`IngressError`] for a wrong offer, and if the room refuses.
    pub async fn whip(
        self: &Arc<Self>,
        claims: Claims,
        offer: &str,
        remote: SocketAddr,
    ) -> Result<Answer, IngressError> {
        let (mut signalling, sdp) =
            self.publish(claims, &lk::IngressInfo::default(), offer, &sent_media(offer)?, remote).await?;
        let (answer, mut resource) = self.open_resource(&signalling, sdp);
        tokio::spawn(async move {
            tokio::select! {
                _ = signalling.ended() => {}
                _ = &mut resource.stopped => {}
            }
            drop(resource);
        });

        Ok(answer)
    }

    async fn publish(
        self: &Arc<Self>,
        claims: Claims,
        info: &lk::IngressInfo,
        offer: &str,
        media: &[OfferedMedia],
        remote: SocketAddr,
    ) -> Result<(Signalling, String), IngressError> {
        let mut signalling = Signalling::join_for_peer(self, claims, remote).await?;
        let tracks = media.iter().enumerate().map(|(index, media)| track(info, index, media)).collect();
        let answer = signalling.negotiate(tracks, offer).await?.sdp;
        if answer.matches("\na=recvonly").count() < media.len() {
            return Err(invalid(
                "a section of the offer has no codec that the room accepts, such as Opus, H.264 or VP8",
            ));
        }
        Ok((signalling, answer))
    }

    pub(crate) fn open_resource(self: &Arc<Self>, signalling: &Signalling, sdp: String) -> (Answer, Resource) {
        let mut ids = Ids::random();
        let (stop, stopped) = oneshot::channel();
        let name = ids.sid("WH_") + &ids.sid("");
        self.resources.lock().insert(name.clone(), stop);
        let answer = Answer { sdp, resource: name.clone(), ice_servers: signalling.joined.ice_servers.clone() };
        (answer, Resource { service: Arc::clone(self), name, stopped })
    }
}

fn sent_media(offer: &str) -> Result<Vec<OfferedMedia>, IngressError> {
    let mut media = media_of_offer(offer).map_err(invalid)?;
    media.retain(|media| media.is_sent);
    if media.is_empty() { Err(invalid("the offer sends neither audio nor video")) } else { Ok(media) }
}

/// An offer names no sizes, so simulcast layers are announced as those of 720p.
fn track(info: &lk::IngressInfo, index: usize, media: &OfferedMedia) -> lk::AddTrackRequest {
    let cid = format!("whip-{index}");
    if media.kind == Kind::Audio {
        let features = [lk::AudioTrackFeature::TfNoDtx]
            .into_iter()
            .chain(media.is_stereo.then_some(lk::AudioTrackFeature::TfStereo));
        return lk::AddTrackRequest {
            audio_features: features.map(Into::into).collect(),
            ..track_request(info, lk::TrackType::Audio, &cid)
        };
    }

    let count = media.layers.min(3) as i32;
    if count < 2 {
        return track_request(info, lk::TrackType::Video, &cid);
    }

    let layer = |index: i32| {
        let halvings = count - 1 - index;
        lk::VideoLayer { quality: index, width: 1_280 >> halvings, height: 720 >> halvings, ..Default::default() }
    };
    lk::AddTrackRequest {
        width: 1_280,
        height: 720,
        layers: (0..count).map(layer).collect(),
        ..track_request(info, lk::TrackType::Video, &cid)
    }
}

async fn follow_ingress(mut signalling: Signalling, mut resource: Resource, mut running: Running) {
    let end = loop {
        let message = tokio::select! {
            end = &mut resource.stopped => break end.unwrap_or(End::Finished),
            end = running.superseded() => break end,
            message = signalling.next() => message,
        };

        let seen = match message {
            Ok(message) => running.seen(signalling.own(&message)).await,
            Err(ended) => Err(ended.into()),
        };
        if let Err(end) = seen {
            break end;
        }
    };

    drop((signalling, resource));
    running.end(&end).await;
}
