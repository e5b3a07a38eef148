//! ICE checks that a client sends to the standby of its room, which has no transport for it.

use std::net::SocketAddr;

use super::stun::{Message, MessageType, Writer};

/// Returns the response to an authentic check, and the client's user name fragment. A controlling client gets none, because it
/// would select the standby's candidate for its priority.
#[must_use]
pub fn answer_standby_check<'a>(datagram: &'a [u8], from: SocketAddr, password: &str) -> Option<(Vec<u8>, &'a str)> {
    let check = Message::parse(datagram)?;
    if check.kind != MessageType::Request || check.controlled.is_none() || !check.is_authentic(password) {
        return None;
    }

    let (_, remote_ufrag) = std::str::from_utf8(check.username?).ok()?.split_once(':')?;
    let response = Writer::new(MessageType::Success, check.transaction).xor_mapped_address(from).finish(password);
    Some((response, remote_ufrag))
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
        let (response, remote_ufrag) = answer_standby_check(&check, from, "secret").unwrap();
        let response = Message::parse(&response).unwrap();
        assert!(response.kind == MessageType::Success && response.is_authentic("secret"));
        assert_eq!(remote_ufrag, "client");

        assert_eq!(answer_standby_check(&check, from, "other"), None);
        let controlling = Writer::new(MessageType::Request, [7; 12]).username("server:client").controlling(1);
        assert_eq!(answer_standby_check(&controlling.finish("secret"), from, "secret"), None);
    }
}
