//! STUN messages of a controlling ICE agent, on the `rtc-stun` crate.

use rtc_crypto::RTCCrypto;
use rtc_stun::attributes::{ATTR_ICE_CONTROLLING, ATTR_PRIORITY, ATTR_USE_CANDIDATE, ATTR_USERNAME};
use rtc_stun::fingerprint::FINGERPRINT;
use rtc_stun::integrity::MessageIntegrity;
use rtc_stun::message::{BINDING_REQUEST, BINDING_SUCCESS, Message, MessageType, Setter, TransactionId};
use rtc_stun::xoraddr::XorMappedAddress;
use std::net::SocketAddr;

/// Transaction ID of a request and its response.
pub(super) type Transaction = [u8; 12];

/// Attributes of a connectivity check.
#[derive(Clone, Copy, Debug)]
pub(super) struct CheckAttributes<'a> {
    pub(super) username: &'a str,
    pub(super) priority: u32,
    pub(super) nominates: bool,
}

/// Encodes a connectivity check with the ICE-CONTROLLING attribute.
pub(super) fn binding_request(
    transaction: Transaction,
    attributes: CheckAttributes<'_>,
    password: &str,
    crypto: &dyn RTCCrypto,
) -> Vec<u8> {
    let mut message = new_message(BINDING_REQUEST, transaction);
    message.add(ATTR_USERNAME, attributes.username.as_bytes());
    message.add(ATTR_PRIORITY, &attributes.priority.to_be_bytes());
    message.add(ATTR_ICE_CONTROLLING, &1_u64.to_be_bytes());
    if attributes.nominates {
        message.add(ATTR_USE_CANDIDATE, &[]);
    }
    sign_message(message, password, crypto)
}

/// Encodes the response to a check from `address`.
pub(super) fn binding_response(
    transaction: Transaction,
    address: SocketAddr,
    password: &str,
    crypto: &dyn RTCCrypto,
) -> Vec<u8> {
    let mut message = new_message(BINDING_SUCCESS, transaction);
    // Fails only for addresses that are neither IPv4 nor IPv6.
    let _ = XorMappedAddress { ip: address.ip(), port: address.port() }.add_to(&mut message);
    sign_message(message, password, crypto)
}

fn new_message(kind: MessageType, transaction: Transaction) -> Message {
    let mut message = Message::new();
    message.set_type(kind);
    message.transaction_id = TransactionId(transaction);
    message.write_header();
    message
}

fn sign_message(mut message: Message, password: &str, crypto: &dyn RTCCrypto) -> Vec<u8> {
    let integrity = MessageIntegrity::new_short_term_integrity_with_provider(password.to_owned(), crypto);
    // Both fail only if the message already has the attribute.
    let _ = integrity.add_to(&mut message);
    let _ = FINGERPRINT.add_to(&mut message);
    message.raw
}

/// Received STUN message.
#[derive(Clone, Debug)]
pub(super) struct StunMessage(Message);

impl StunMessage {
    /// Parses a datagram; `None` if it is not a STUN message.
    pub(super) fn read(datagram: &[u8]) -> Option<Self> {
        let mut message = Message::new();
        message.unmarshal_binary(datagram).ok()?;
        Some(Self(message))
    }

    pub(super) fn transaction(&self) -> Transaction {
        self.0.transaction_id.0
    }

    pub(super) fn is_request(&self) -> bool {
        self.0.typ == BINDING_REQUEST
    }

    pub(super) fn is_success(&self) -> bool {
        self.0.typ == BINDING_SUCCESS
    }

    pub(super) fn priority(&self) -> u32 {
        let bytes = self.0.get(ATTR_PRIORITY).unwrap_or_default();
        bytes.first_chunk().map_or(0, |bytes| u32::from_be_bytes(*bytes))
    }

    /// Verifies MESSAGE-INTEGRITY with a short-term password.
    pub(super) fn is_authentic(&mut self, password: &str, crypto: &dyn RTCCrypto) -> bool {
        MessageIntegrity::check(&mut self.0, password.as_bytes(), crypto).is_ok()
    }
}
