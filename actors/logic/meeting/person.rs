//! Persons and their devices. Each device has an identity of its own. Records about a person are stored under the person's account, or
//! under the identity of a device without one. Accounts stay on the server.

use crate::Meeting;
use crate::records::Records;
use crate::request::Caller;
use serde::de::DeserializeOwned;
use starling_protocol::ParticipantIdentity;

impl Caller {
    /// The key of the records about this participant's person.
    pub fn person(&self) -> &str {
        self.token.person(&self.identity)
    }

    /// Whether the participant is a host by link, login or role, which no other host can take back.
    pub fn is_host_by_token(&self) -> bool {
        self.is_host && !self.token.is_cohost
    }

    /// The possible keys of a record about this person. Released hosts have stored it under the identity.
    pub(crate) fn keys<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = String> + 'a {
        let names = [self.token.account.as_str(), self.identity.as_str()];
        names.into_iter().filter(|name| !name.is_empty()).map(move |name| format!("{prefix}{name}"))
    }

    /// Whether a thing with this author belongs to the participant's person.
    pub(crate) fn is_author(&self, identity: &ParticipantIdentity, account: &str) -> bool {
        self.identity == *identity || (!account.is_empty() && self.token.account == account)
    }
}

impl Records {
    /// Reads the record about a person.
    pub(crate) fn get_for<T: DeserializeOwned>(&self, prefix: &str, who: &Caller) -> Option<T> {
        who.keys(prefix).find_map(|key| self.get(&key))
    }

    /// Whether there is a record about a person.
    pub(crate) fn contains_for(&self, prefix: &str, who: &Caller) -> bool {
        who.keys(prefix).any(|key| self.contains(&key))
    }

    /// Removes the record about a person.
    pub(crate) fn remove_for(&mut self, prefix: &str, who: &Caller) {
        who.keys(prefix).for_each(|key| self.remove(&key));
    }
}

impl Meeting {
    /// A device in the main room or a breakout room. It needs [`Meeting::set_people`] before.
    pub(crate) fn device(&self, identity: &ParticipantIdentity) -> Option<Caller> {
        self.people.present.get(identity).cloned().or_else(|| self.away(identity))
    }

    /// The devices in the main room and the breakout rooms. It needs [`Meeting::set_people`] before.
    pub(crate) fn all_devices(&self) -> Vec<Caller> {
        let mut away = self.all_away();
        away.retain(|device| !self.people.present.contains_key(&device.identity));
        self.people.present.values().cloned().chain(away).collect()
    }
}
