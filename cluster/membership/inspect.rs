//! Checks a datagram before foca reads it, so that every defect has a name in the metrics, and an invalid datagram is
//! not applied in part.

use super::identity::SwimIdentity;
use crate::limits::{SWIM_ENTRIES_MAX, SWIM_MEMBERS_MAX, SWIM_PAYLOAD_BYTES_MAX};
use bytes::Buf as _;
use foca::{Codec as _, PostcardCodec, State};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// Reasons why a datagram was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DatagramError {
    /// Larger than the datagrams that nodes send.
    #[error("datagram of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge {
        /// Size found, bytes.
        bytes: usize,
        /// Largest allowed size, bytes.
        limit: usize,
    },
    /// Not a message of foca.
    #[error("datagram is not a message of foca: {0}")]
    Unreadable(String),
    /// The sender claims this node's own address: `--advertise` is wrong on one of the two.
    #[error("node {0} claims this node's address; check --advertise on both")]
    OurAddress(String),
    /// A member has an address that cannot be reached: unspecified, multicast, or with port 0.
    #[error("{0} cannot be the address of a member")]
    NoAddress(SocketAddr),
    /// The datagram would add a member beyond the limit.
    #[error("more than {SWIM_MEMBERS_MAX} living members, or {SWIM_ENTRIES_MAX} with those that have just ended")]
    TooManyMembers,
    /// foca refused the datagram.
    #[error("foca refused the datagram: {0}")]
    Refused(String),
}

impl DatagramError {
    /// Label of the error in metrics.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::TooLarge { .. } => "too_large",
            Self::Unreadable(_) => "unreadable",
            Self::OurAddress(_) => "our_address",
            Self::NoAddress(_) => "no_address",
            Self::TooManyMembers => "too_many_members",
            Self::Refused(_) => "refused",
        }
    }
}

/// Parses a whole datagram and checks it against the limits. `living` is the number of living members in foca's table.
pub(super) fn inspect<'a>(
    mut payload: &[u8],
    own: &SwimIdentity,
    living: usize,
    table: impl ExactSizeIterator<Item = &'a foca::Member<SwimIdentity>>,
) -> Result<(), DatagramError> {
    if payload.len() > SWIM_PAYLOAD_BYTES_MAX {
        return Err(DatagramError::TooLarge { bytes: payload.len(), limit: SWIM_PAYLOAD_BYTES_MAX });
    }

    let unreadable =
        |error: <PostcardCodec as foca::Codec<SwimIdentity>>::Error| DatagramError::Unreadable(error.to_string());
    let header = PostcardCodec.decode_header(&mut payload).map_err(unreadable)?;
    let source: SwimIdentity = header.src;
    if source.address == own.address {
        return Err(DatagramError::OurAddress(source.member().to_string()));
    }

    let mut named = vec![(source.address, true)];
    if payload.remaining() >= 2 {
        let members = payload.get_u16();
        for _ in 0..members {
            let member: foca::Member<SwimIdentity> = PostcardCodec.decode_member(&mut payload).map_err(unreadable)?;
            named.push((member.id().address, member.state() != State::Down));
        }
    }

    if payload.has_remaining() {
        return Err(DatagramError::Unreadable(format!("{} unexpected bytes at the end", payload.remaining())));
    }
    if let Some((address, _)) = named.iter().find(|(address, _)| !is_reachable_address(address)) {
        return Err(DatagramError::NoAddress(*address));
    }

    // The upper bound is checked first, so that a table far below its limit is not counted.
    if living + named.len() > SWIM_MEMBERS_MAX || table.len() + named.len() > SWIM_ENTRIES_MAX {
        let known: BTreeMap<_, _> = table.map(|member| (member.id().address, member.state() != State::Down)).collect();
        let named: BTreeMap<_, _> = named.into_iter().filter(|(address, _)| *address != own.address).collect();
        let added = named.keys().filter(|address| !known.contains_key(address)).count();
        let joining =
            named.iter().filter(|(address, is_alive)| **is_alive && known.get(address) != Some(&true)).count();
        if (joining > 0 && living + joining > SWIM_MEMBERS_MAX) || (added > 0 && known.len() + added > SWIM_ENTRIES_MAX)
        {
            return Err(DatagramError::TooManyMembers);
        }
    }

    Ok(())
}

fn is_reachable_address(address: &SocketAddr) -> bool {
    address.port() != 0 && !address.ip().is_unspecified() && !address.ip().is_multicast()
}
