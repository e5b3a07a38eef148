//! Inputs of a call from outside its sockets, and its effects.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_protocol::token::Claims;
use starling_sip::{Headers, Message, Peer};
use std::time::Duration;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(crate) id: String,
    pub(crate) uri: String,
    pub(crate) headers: Headers,
    pub(crate) plays_ringback: bool,
    pub(crate) timeout: Duration,
}

#[derive(Debug)]
pub(crate) enum Input {
    Sip(Peer, Box<Message>),
    /// No connection to the next hop could be opened, for this reason.
    Unreachable(std::net::SocketAddr, String),
    /// The participant for a PIN, `None` for a wrong one, or the reason why it cannot be checked.
    PinChecked(Result<Option<Box<Claims>>, String>),
    Transfer(Box<Transfer>),
    /// The node drains, and this one could continue the call.
    HandOver(MemberId),
    HandedOver(Result<(), String>),
    /// The drain was cancelled.
    Stay,
    /// Another node has taken the call over.
    Superseded,
    /// The table says so, perhaps because another node has taken this one for dead.
    ListedAsEnded,
    /// The node stops.
    Stop,
}

pub(crate) enum Effect {
    CheckPin(String),
    /// Write the call to the table again.
    Renew,
    /// Ask this node to continue the call.
    Offer(MemberId),
    /// Answer the node that has offered the call.
    Adopted(Result<(), String>),
}
