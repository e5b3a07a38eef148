//! ICE checks that a client sends to the standby of its room, which has no transport for it.

use std::net::SocketAddr;

use super::stun::{Message, MessageType, Writer};

/// An authentic check.
#[derive(Debug, PartialEq, Eq)]
pub struct StandbyCheck<'a> {
    /// The client's user name fragment.
    pub remote_ufrag: &'a str,
    /// A controlling client gets no response, because it would select the standby's candidate for its priority.
    pub response: Option<Vec<u8>>,
}

/// Reads a check and prepares its response. `None` if it is not authentic.
#[must_use]
pub fn read_standby_check<'a>(datagram: &'a [u8], from: SocketAddr, password: &str) -> Option<StandbyCheck<'a>> {
    let check = Message::parse(datagram)?;
    if check.kind != MessageType::Request || !check.is_authentic(password) {
        return None;
    }

    let (_, remote_ufrag) = std::str::from_utf8(check.username?).ok()?.split_once(':')?;
    let respond = || Writer::new(MessageType::Success, check.transaction).xor_mapped_address(from).finish(password);
    Some(StandbyCheck { remote_ufrag, response: check.controlled.is_some().then(respond) })
}

#[cfg(test)]
pub(crate) fn controlling_check(username: &str, password: &str) -> Vec<u8> {
    Writer::new(MessageType::Request, [7; 12]).username(username).controlling(1).finish(password)
}

#[cfg(test)]
pub(crate) fn controlled_check(username: &str, password: &str) -> Vec<u8> {
    Writer::new(MessageType::Request, [7; 12]).username(username).controlled(1).finish(password)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_authentic_checks_of_controlled_clients_are_answered() {
        let from = SocketAddr::from(([192, 0, 2, 1], 5_000));
        let check = controlled_check("server:client", "secret");
        let StandbyCheck { remote_ufrag, response } = read_standby_check(&check, from, "secret").unwrap();
        let response = Message::parse(response.as_ref().unwrap()).unwrap();
        assert!(response.kind == MessageType::Success && response.is_authentic("secret"));
        assert_eq!(remote_ufrag, "client");

        assert_eq!(read_standby_check(&check, from, "other"), None);
        let controlling = controlling_check("server:client", "secret");
        assert_eq!(read_standby_check(&controlling, from, "secret").unwrap().response, None);
    }
}
