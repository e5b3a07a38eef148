//! Responses to STUN binding requests without credentials, with which `starling setup check` finds out whether a firewall
//! passes the media ports.

use super::stun::{MessageType, Writer, is_stun};
use std::net::SocketAddr;

/// Length of a request without attributes. A response has 12 or 24 bytes more, so that a forged source address gains an
/// attacker nothing.
const REQUEST_BYTES: usize = 20;

/// Returns the response to a binding request without attributes, with the address from which it came; `None` for any other
/// datagram.
#[must_use]
pub fn binding_response(request: &[u8], remote: SocketAddr) -> Option<Vec<u8>> {
    let is_request = request.len() == REQUEST_BYTES && is_stun(request) && request[..4] == [0, 1, 0, 0];
    if !is_request {
        return None;
    }
    let transaction = request.get(8..REQUEST_BYTES)?.try_into().ok()?;
    Some(Writer::new(MessageType::Success, transaction).xor_mapped_address(remote).unsigned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::stun_client::{binding_request, mapped_address};

    #[test]
    fn response_has_the_address_of_the_request() {
        for remote in ["192.0.2.1:32853", "[2001:db8::7]:9"] {
            let remote = remote.parse().unwrap();
            let (request, transaction) = binding_request();
            let response = binding_response(&request, remote).expect("a response");
            assert_eq!(mapped_address(&response, &transaction), Some(remote));
            assert_eq!(binding_response(&response, remote), None);
        }
    }

    #[test]
    fn other_datagrams_get_no_response() {
        let remote = "192.0.2.1:9".parse().unwrap();
        let (request, _) = binding_request();
        let with_attribute = [&request[..], &[0, 6, 0, 0]].concat();
        let signed = Writer::new(MessageType::Request, [0; 12]).finish("password");
        for datagram in [&request[..19], &with_attribute, &signed, &[0; 20], &[]] {
            assert_eq!(binding_response(datagram, remote), None);
        }
    }
}
