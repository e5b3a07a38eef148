//! Updates for the clients with the lock `people`, each of which has a list of its own.

use crate::endpoint::message::ToEndpoint;
use crate::permission::locks;
use crate::room::RoomState;
use crate::signal;
use crate::subjects::privacy::{has_private_list, shows_person};
use starling_actor_types::blob::Blob;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::State;
use starling_protocol::response::EncodedResponse;
use std::collections::BTreeSet;

impl RoomState {
    /// Notes that a client which has just been locked lists everybody.
    pub(super) fn begin_private_list(&mut self, sid: &str) {
        let listed = self.members.listed().map(|it| (it.info.sid.clone(), it.identity().clone()));
        let batched = self.updates.waiting.iter().map(|it| (it.sid.clone(), it.identity.clone()));
        let own = self.members.get(sid).map(|it| it.identity());
        let others = listed.chain(batched).filter(|(_, identity)| Some(identity) != own);
        self.private_lists.insert(sid.into(), others.collect());
    }

    /// Adapts a client's list to its locks. The caller updates its subscriptions.
    pub(super) fn revise_private_list(&mut self, sid: &str) {
        let updates = if self.members.get(sid).is_some_and(|it| it.session().is_some() && has_private_list(it)) {
            let known = self.private_lists.entry(sid.into()).or_default().keys();
            let people: BTreeSet<String> = known.chain(self.members.listed_infos().map(|it| it.0)).cloned().collect();
            let changes = people.iter().filter_map(|person| self.private_update(sid, person));
            let changes: Vec<Blob> = changes.filter_map(|(info, is_new)| is_new.then_some(info)).collect();
            signal::updates(&changes)
        } else if self.private_lists.remove(sid).is_some() {
            self.roster_updates()
        } else {
            return;
        };
        updates.into_iter().for_each(|update| self.to(sid, ToEndpoint::Encoded(update)));
    }

    /// Sends the change of a participant to the private lists that have it or get it.
    pub(super) fn update_private_lists(&mut self, person: &str) {
        let mut has_new_receivers = false;
        for sid in self.private_lists.keys().cloned().collect::<Vec<_>>() {
            if let Some((info, is_new)) = self.private_update(&sid, person) {
                self.to(&sid, ToEndpoint::Encoded(EncodedResponse::update(&[info.as_ref()])));
                has_new_receivers |= is_new;
            }
        }

        if has_new_receivers {
            self.reconcile_publisher(person);
            if self.members.get(person).is_some_and(|it| !it.info.data_tracks.is_empty()) {
                self.reconcile_data_tracks();
            }
        }
    }

    /// The infos of the participants in a client's private list.
    pub(super) fn private_roster(&self, sid: &str) -> impl Iterator<Item = &Blob> {
        let people = self.private_lists.get(sid).into_iter().flat_map(|list| list.keys());
        people.filter_map(|person| Some(self.members.get(person)?.encoded_info()))
    }

    /// The update about a person for one client, and whether it adds the person to the list or removes it.
    fn private_update(&mut self, sid: &str, person: &str) -> Option<(Blob, bool)> {
        if sid == person {
            return None;
        }

        let locks = locks(&self.members.get(sid)?.info);
        let list = self.private_lists.get_mut(sid)?;
        let member = self.members.get(person);
        if let Some(shown) = member.filter(|it| it.is_listed() && shows_person(locks, it)) {
            let is_new = list.insert(person.into(), shown.identity().clone()).is_none();
            return Some((shown.encoded_info().clone(), is_new));
        }

        let gone = lk::ParticipantInfo {
            sid: person.into(),
            identity: list.remove(person)?.into(),
            state: State::Disconnected as i32,
            version: member.map_or(u32::MAX, |it| it.info.version),
            ..Default::default()
        };
        Some((Blob::of(&gone), true))
    }
}
