//! The form in which links carry some of LiveKit's requests: the one that released nodes read and write. The room's name travels
//! beside the call.

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use starling_actor_types::blob::Blob;
use starling_protocol::livekit as lk;

#[derive(Serialize, Deserialize)]
#[serde(remote = "lk::MuteRoomTrackRequest")]
pub(super) struct MuteTrack {
    #[serde(skip)]
    room: String,
    identity: String,
    track_sid: String,
    muted: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "lk::UpdateRoomMetadataRequest")]
pub(super) struct UpdateMetadata {
    #[serde(skip)]
    room: String,
    metadata: String,
}

/// A request whose form has other types than its own fields.
pub(super) trait Released: Sized {
    type Form: Serialize + DeserializeOwned;

    fn to_form(&self) -> Self::Form;
    fn from_form(form: Self::Form) -> Result<Self, prost::DecodeError>;
}

pub(super) fn serialize<R: Released, S: Serializer>(request: &R, serializer: S) -> Result<S::Ok, S::Error> {
    request.to_form().serialize(serializer)
}

pub(super) fn deserialize<'de, R: Released, D: Deserializer<'de>>(deserializer: D) -> Result<R, D::Error> {
    R::from_form(R::Form::deserialize(deserializer)?).map_err(D::Error::custom)
}

#[derive(Serialize, Deserialize)]
pub(super) struct UpdateParticipant {
    identity: String,
    name: Option<String>,
    metadata: Option<String>,
    attributes: Vec<(String, String)>,
    permission: Option<Blob>,
}

impl Released for lk::UpdateParticipantRequest {
    type Form = UpdateParticipant;

    fn to_form(&self) -> UpdateParticipant {
        let Self { room: _, identity, metadata, permission, name, attributes } = self.clone();
        let [name, metadata] = [name, metadata].map(|text| Some(text).filter(|text| !text.is_empty()));
        UpdateParticipant {
            identity,
            name,
            metadata,
            attributes: attributes.into_iter().collect(),
            permission: permission.as_ref().map(Blob::of),
        }
    }

    fn from_form(form: UpdateParticipant) -> Result<Self, prost::DecodeError> {
        let [name, metadata] = [form.name, form.metadata].map(Option::unwrap_or_default);
        let attributes = form.attributes.into_iter().collect();
        let permission = form.permission.map(|it| it.read()).transpose()?;
        Ok(Self { room: String::new(), identity: form.identity, metadata, permission, name, attributes })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct UpdateSubscriptions {
    identity: String,
    request: Blob,
}

impl Released for lk::UpdateSubscriptionsRequest {
    type Form = UpdateSubscriptions;

    fn to_form(&self) -> UpdateSubscriptions {
        let Self { room: _, identity, track_sids, subscribe, participant_tracks } = self.clone();
        UpdateSubscriptions {
            identity,
            request: Blob::of(&lk::UpdateSubscription { track_sids, subscribe, participant_tracks }),
        }
    }

    fn from_form(form: UpdateSubscriptions) -> Result<Self, prost::DecodeError> {
        let lk::UpdateSubscription { track_sids, subscribe, participant_tracks } = form.request.read()?;
        Ok(Self { room: String::new(), identity: form.identity, track_sids, subscribe, participant_tracks })
    }
}
