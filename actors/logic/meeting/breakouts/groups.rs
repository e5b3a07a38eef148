//! The group of each person. All devices of a person move together, and a device that joins later follows them.

use super::{PLACES, Place, Plan, check, place_key};
use crate::Meeting;
use crate::request::{Caller, MeetingError};
use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;
use std::collections::{BTreeMap, BTreeSet};

/// Devices of one person that the main room sends to a group. Each click on an application's link makes another one.
const DEVICES_MAX: usize = 100;

/// Prefix of the groups, by person. Tokens that applications sign have none.
const GROUPS: &str = "breakouts/groups/";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Group {
    /// The round to which the record belongs. A released host leaves those of earlier rounds behind.
    opened_at_ms: i64,
    room: usize,
    /// Identities of the person's devices that have a [`Place`], so that none is found by a scan.
    devices: BTreeSet<ParticipantIdentity>,
}

impl Meeting {
    /// Number of the open breakout room to which a device belongs; 0 = the main room.
    pub fn breakout_room_of(&self, who: &Caller) -> usize {
        let Ok(plan) = self.open_plan() else { return 0 };
        let place = self.records.get::<Place>(&place_key(&who.identity)).unwrap_or_default();
        match place.next.unwrap_or(place.room) {
            0 => self.group_of(&plan, who).unwrap_or(0),
            room => room,
        }
    }

    /// The devices of a person that are in breakout rooms.
    pub fn away_devices(&self, person: &str) -> Vec<Caller> {
        self.devices_with_place(person).iter().filter_map(|identity| self.away(identity)).collect()
    }

    fn devices_with_place(&self, person: &str) -> BTreeSet<ParticipantIdentity> {
        let mut devices = self.records.get::<Group>(&group_key(person)).unwrap_or_default().devices;
        // The key of a person without an account is the identity of the only device.
        devices.insert(person.into());
        devices
    }

    pub(super) fn group_of(&self, plan: &Plan, who: &Caller) -> Option<usize> {
        let group = self.records.get::<Group>(&group_key(who.person()))?;
        (group.opened_at_ms == plan.opened_at_ms).then_some(group.room)
    }

    /// Stores the groups of the persons with these devices, and returns the rooms of all their devices. Of several rooms for one
    /// person, the highest counts.
    pub(super) fn assign_groups(
        &mut self,
        plan: &Plan,
        places: &BTreeMap<ParticipantIdentity, usize>,
        now_ms: i64,
    ) -> Result<BTreeMap<ParticipantIdentity, usize>, MeetingError> {
        let mut rooms = places.clone();
        let mut groups: BTreeMap<String, Group> = BTreeMap::new();
        for (identity, room) in places {
            let Some(who) = self.device_or_place(identity).filter(|who| who.token.issued_ms.is_some()) else {
                continue;
            };

            let group = groups.entry(who.person().into()).or_insert_with(|| {
                let mut devices = self.devices_with_place(who.person());
                devices.retain(|identity| self.has_place(identity));
                Group { opened_at_ms: plan.opened_at_ms, room: 0, devices }
            });
            group.room = group.room.max(*room);
            group.devices.insert(identity.clone());
        }

        for who in self.people.present.values() {
            if let Some(group) = groups.get_mut(who.person()) {
                group.devices.insert(who.identity.clone());
            }
        }

        for (person, group) in groups {
            self.records.put(&group_key(&person), &group, now_ms)?;
            rooms.extend(group.devices.into_iter().map(|identity| (identity, group.room)));
        }
        Ok(rooms)
    }

    fn device_or_place(&self, identity: &ParticipantIdentity) -> Option<Caller> {
        let with_place = || Some(self.caller_at(identity, self.records.get(&place_key(identity))?));
        self.people.present.get(identity).cloned().or_else(with_place)
    }

    /// Gives a further device of a person its place.
    pub(super) fn add_device(&mut self, who: &Caller, place: &Place, now_ms: i64) -> Result<(), MeetingError> {
        let key = group_key(who.person());
        let mut group = self.records.get::<Group>(&key).unwrap_or_default();
        group.devices.insert(who.identity.clone());
        check("number of a person's devices in breakout rooms", group.devices.len(), DEVICES_MAX)?;

        self.records.put(&key, &group, now_ms)?;
        self.records.put(&place_key(&who.identity), place, now_ms)
    }

    /// Takes a removed person out of the breakout rooms. Returns the devices that were in one.
    pub(crate) fn forget_places(&mut self, who: &Caller) -> Vec<Caller> {
        let away = self.away_devices(who.person());
        for identity in self.devices_with_place(who.person()).iter().chain([&who.identity]) {
            self.records.remove(&place_key(identity));
        }
        self.records.remove(&group_key(who.person()));
        away
    }

    /// Ends the groups of a round. Those with devices that are still on their way back stay as lists of these devices.
    pub(super) fn end_groups(&mut self) {
        if self.records.sizes(PLACES).next().is_none() {
            self.records.remove_prefix(GROUPS);
        }
    }
}

fn group_key(person: &str) -> String {
    format!("{GROUPS}{person}")
}
