//! Everything that the cluster stores about a room and its breakout rooms, for an erasure.

use crate::http::meetings::removal::delete_stored;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_erasure::{Name, Subject};
use starling_ingress::IngressError;
use starling_meeting::breakouts::{ROOMS_MAX, room_name};
use starling_node::{Rooms, Unavailable};
use starling_objects::Entry;
use starling_protocol::livekit::{self as lk, EgressInfo};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::results::{Output, outputs};
use starling_telephone::TelephoneError;
use std::collections::BTreeSet;

/// The data of a room.
#[derive(Debug)]
pub(super) struct RoomData<'a> {
    room: &'a RoomName,
    pub(super) subject: Subject,
    pub(super) has_stored_meeting: bool,
    pub(super) has_application_meeting: bool,
    pub(super) objects: Vec<Entry>,
    pub(super) ingresses: Vec<String>,
    pub(super) dispatch_rules: Vec<String>,
    /// The reason why the data cannot be erased now.
    pub(super) obstacle: Option<String>,
    /// The data that an erasure leaves, each with the reason.
    pub(super) remaining: Vec<String>,
}

impl<'a> RoomData<'a> {
    pub(super) async fn find(state: &HttpState, room: &'a RoomName) -> Result<Self, Refusal> {
        let stores = &state.eraser()?.stores;
        let rooms = state.rooms()?;
        let subject = Subject::from_iter([Name::Room(room)]);
        let obstacle = obstacle(rooms, &subject).await?;

        let mut objects = Vec::new();
        for number in 0..=ROOMS_MAX {
            objects.extend(rooms.objects().catalog().of_room(&room_name(room, number)).cloned());
        }

        let mut ingresses = stores.ingress.list(&"".into(), "").await.map_err(of_ingress)?;
        ingresses.retain(|ingress| subject.has_room(RoomName::from_ref(&ingress.room_name)));
        let rules = stores.telephone.routing().list_rules(lk::ListSipDispatchRuleRequest::default()).await;
        let mut rules = rules.map_err(of_telephone)?.items;
        rules.retain(|rule| direct_room(rule).is_some_and(|room| subject.has_room(&room.into())));

        let mut remaining: Vec<String> =
            objects.iter().filter_map(Entry::egress).flat_map(|info| sent_away(&info)).collect();
        let revoked = rooms.revocations().of_identities(|revocation| subject.has_room(&revocation.room));
        let identities: BTreeSet<&ParticipantIdentity> =
            revoked.iter().map(|revocation| &revocation.identity).collect();
        remaining.extend(identities.into_iter().map(revoked_tokens));
        remaining
            .push(format!("the name {room}, in the records of deletions, withdrawn links, tokens and recent calls"));

        Ok(Self {
            room,
            subject,
            has_stored_meeting: state.stored_meetings().await?.get(room).is_some(),
            has_application_meeting: stores.bigbluebutton.has_meeting(room).await?,
            objects,
            ingresses: ingresses.into_iter().map(|ingress| ingress.ingress_id).collect(),
            dispatch_rules: rules.into_iter().map(|rule| rule.sip_dispatch_rule_id).collect(),
            obstacle,
            remaining,
        })
    }

    /// The ways into the room go first, so that no new data arise.
    pub(super) async fn erase(&self, state: &HttpState) -> Result<(), Refusal> {
        let stores = &state.eraser()?.stores;
        for id in &self.ingresses {
            match stores.ingress.delete(id).await {
                Ok(_) | Err(IngressError::Unknown) => {}
                Err(error) => return Err(of_ingress(error).into()),
            }
        }

        for id in &self.dispatch_rules {
            match stores.telephone.routing().delete_rule(id).await {
                Ok(_) | Err(TelephoneError::Unknown(_)) => {}
                Err(error) => return Err(of_telephone(error).into()),
            }
        }

        stores.bigbluebutton.erase_meeting(self.room).await?;
        if self.has_stored_meeting {
            delete_stored(state, self.room, |_| true).await?;
        }

        stores.rooms.objects().delete(self.objects.clone()).await?;
        state.audit_trail.erase_room(self.room, false).await?;
        Ok(())
    }
}

async fn obstacle(rooms: &Rooms, subject: &Subject) -> Result<Option<String>, Refusal> {
    let running = rooms.complete_rooms().await?.rooms;
    let unfinished = unfinished_recordings(rooms).await?;
    if let Some(room) = running.iter().find(|room| subject.has_room(&room.name)) {
        return Ok(Some(format!("room {} is running: close it first", room.name)));
    }

    let recording = unfinished.iter().find(|info| subject.has_room(RoomName::from_ref(&info.room_name)));
    Ok(recording.map(|info| format!("recording {} has not finished yet", info.egress_id)))
}

/// Completes the catalog, and returns the recordings that it cannot have yet.
pub(super) async fn unfinished_recordings(rooms: &Rooms) -> Result<Vec<EgressInfo>, Refusal> {
    rooms.objects().imported().await?;
    Ok(rooms.egress().archive_all().await?)
}

/// Without its revocation, a token would be valid again.
pub(super) fn revoked_tokens(identity: &ParticipantIdentity) -> String {
    format!("the identity {identity}, in the list of revoked tokens until they expire")
}

fn direct_room(rule: &lk::SipDispatchRuleInfo) -> Option<&str> {
    match rule.rule.as_ref()?.rule.as_ref()? {
        lk::sip_dispatch_rule::Rule::DispatchRuleDirect(direct) => Some(&direct.room_name),
        _ => None,
    }
}

pub(super) fn of_ingress(error: IngressError) -> Unavailable {
    match error {
        IngressError::Unavailable(error) => error,
        other => Unavailable::new(other.to_string()),
    }
}

fn of_telephone(error: TelephoneError) -> Unavailable {
    Unavailable::new(error.to_string().trim_end_matches(", try again"))
}

/// The places outside the cluster that have received a recording.
fn sent_away(info: &EgressInfo) -> Vec<String> {
    let places = outputs(info).map(Output::destination).filter(|it| !it.is_empty() && !it.starts_with('/'));
    // A presigned address is a permission to download.
    let places = places.filter_map(|it| it.split('?').next());
    places.map(|place| format!("{place}: {} was sent there", info.egress_id)).collect()
}
