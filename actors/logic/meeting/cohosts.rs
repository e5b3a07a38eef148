//! Co-hosts: persons whom a host has made hosts. The records decide, and the room adapts the grants of each session to them. The main
//! room has the records, and its breakout rooms and subrooms have copies.

use crate::Meeting;
use crate::request::{Caller, MeetingError};
use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeMap;

/// Co-hosts of one meeting.
const COHOSTS_MAX: usize = 100;
/// Former co-hosts that are remembered. The oldest are dropped first.
const DEMOTED_MAX: usize = 200;

/// Prefix of the co-hosts, by person. Released hosts have stored no [`Cohost`] in them.
const COHOSTS: &str = "entry/cohosts/";
/// Prefix of the former co-hosts. Without it, the other host of a partition would bring their role back.
const DEMOTED: &str = "removals/demoted/";

/// The role of a co-host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cohost {
    /// Whether the host who has given the role may record.
    pub may_record: bool,
    /// The identity that the host has named.
    identity: ParticipantIdentity,
}

impl Meeting {
    /// The role of a participant whom a host has made a host.
    pub fn cohost(&self, who: &Caller) -> Option<Cohost> {
        self.is_cohost(who).then(|| self.records.get_for(COHOSTS, who).unwrap_or_default())
    }

    /// Whether a host has made this participant a host.
    pub fn is_cohost(&self, who: &Caller) -> bool {
        self.records.contains_for(COHOSTS, who)
    }

    /// Whether a device of the person is a host by link, login or role. It needs [`Meeting::set_people`] before.
    pub(crate) fn is_host_by_token(&self, person: &str) -> bool {
        let is_match = |device: &Caller| device.person() == person && device.is_host_by_token();
        self.people.present.values().any(is_match) || self.away_devices(person).iter().any(is_match)
    }

    /// Performs `entry/cohost`.
    pub(crate) fn make_cohost(
        &mut self,
        caller: &Caller,
        identity: &ParticipantIdentity,
        now_ms: i64,
    ) -> Result<(), MeetingError> {
        let target = self.device(identity).ok_or(MeetingError::NoSuch("participant in the room"))?;
        if target.is_host_by_token() {
            return Ok(());
        }

        let before = self.cohost(&target);
        if before.is_none() && self.records.sizes(COHOSTS).count() >= COHOSTS_MAX {
            return Err(MeetingError::TooLarge { what: "number of co-hosts", max: COHOSTS_MAX });
        }

        let may_record = caller.token.may_record || before.is_some_and(|role| role.may_record);
        let role = Cohost { may_record, identity: identity.clone() };
        self.records.put(&format!("{COHOSTS}{}", target.person()), &role, now_ms)?;
        self.records.remove_for(DEMOTED, &target);
        self.rules_changed(now_ms);
        Ok(())
    }

    /// Performs `entry/demote`, also for a co-host who has left.
    pub(crate) fn demote(&mut self, identity: &ParticipantIdentity, now_ms: i64) -> Result<(), MeetingError> {
        let target = self.device(identity).or_else(|| self.absent_cohost(identity));
        let target = target.ok_or(MeetingError::NoSuch("participant in the meeting"))?;
        if target.is_host_by_token() {
            return Err(MeetingError::Conflict(
                "the participant is a host by link, login or role, which cannot be taken back in the meeting",
            ));
        }

        self.end_cohost_role(&target, now_ms);
        Ok(())
    }

    fn absent_cohost(&self, identity: &ParticipantIdentity) -> Option<Caller> {
        let mut cohosts = self.copy_cohosts().into_iter();
        let (person, _) = cohosts.find(|(person, role)| role.identity == *identity || person == identity)?;
        Some(Caller { identity: person.into(), ..Caller::default() })
    }

    pub(crate) fn end_cohost_role(&mut self, who: &Caller, now_ms: i64) {
        if self.is_cohost(who) {
            self.records.remove_for(COHOSTS, who);
            self.records.mark(DEMOTED, who.person(), DEMOTED_MAX, now_ms);
            self.rules_changed(now_ms);
        }
    }

    /// Ends the roles that one of two merged hosts has taken back.
    pub(crate) fn settle_cohosts(&mut self) {
        let changed_ms = |key: &str| self.records.all().get(key).map(|record| record.at_ms);
        let demoted = self.records.with_prefix::<()>(DEMOTED);
        let ended: Vec<String> = demoted
            .map(|(person, ())| (format!("{COHOSTS}{person}"), format!("{DEMOTED}{person}")))
            .filter(|(role, demotion)| changed_ms(role) <= changed_ms(demotion))
            .map(|(role, _)| role)
            .collect();
        ended.iter().for_each(|key| self.records.remove(key));
    }

    /// The roles by person.
    pub(crate) fn copy_cohosts(&self) -> BTreeMap<String, Cohost> {
        let keys = self.records.sizes(COHOSTS).map(|(key, _)| key);
        keys.filter_map(|key| Some((key.strip_prefix(COHOSTS)?.into(), self.records.get(key).unwrap_or_default())))
            .collect()
    }

    /// Replaces the co-hosts of a breakout room by those of its main room.
    pub(crate) fn inherit_cohosts(&mut self, cohosts: &BTreeMap<String, Cohost>, now_ms: i64) {
        self.records.remove_prefix(COHOSTS);
        self.records.remove_prefix(DEMOTED);
        for (person, role) in cohosts {
            // In a room with too many records, the person is a guest.
            let _ = self.records.put(&format!("{COHOSTS}{person}"), role, now_ms);
        }
    }
}
