//! Decides which nodes with the cluster key are accepted. Pure.

use crate::limits;
use crate::link::greeting::{Greeting, PROTOCOL, Refusal};
use crate::member::MemberId;
use std::net::SocketAddr;

/// The state of this node that the decision depends on.
#[derive(Clone, Debug)]
pub struct AdmissionContext<'a> {
    /// This node.
    pub me: &'a MemberId,
    /// This node's address.
    pub address: SocketAddr,
    /// Name of this node's cluster.
    pub cluster: &'a str,
    /// This node's wall clock, milliseconds since the epoch.
    pub now_ms: u64,
    /// Another process with the greeting node's id whose link is up and not silent, with its address.
    pub id_holder: Option<(&'a MemberId, SocketAddr)>,
}

/// Accepts or refuses a node that has proved the cluster key. An earlier process with this node's id is accepted,
/// because the later one of two such processes has to end.
///
/// # Errors
/// [`Refusal`], which both ends of a connection would return.
pub fn check(greeting: &Greeting, context: &AdmissionContext<'_>) -> Result<(), Refusal> {
    if greeting.cluster != context.cluster {
        return Err(Refusal::OtherCluster { name: context.cluster.into() });
    }
    if !greeting.protocol.overlaps(PROTOCOL) {
        return Err(Refusal::ProtocolVersion { supported: PROTOCOL });
    }
    if greeting.unix_ms.abs_diff(context.now_ms) > limits::CLOCK_SKEW_MS_MAX {
        let ms = i128::from(greeting.unix_ms) - i128::from(context.now_ms);
        return Err(Refusal::ClockOff { ms: i64::try_from(ms).unwrap_or(i64::MAX) });
    }
    if greeting.member.node_id == context.me.node_id && greeting.member.boot_id > context.me.boot_id {
        return Err(Refusal::DuplicateNodeId { address: context.address });
    }

    match context.id_holder {
        Some((id_holder, address)) if *id_holder != greeting.member && id_holder.node_id == greeting.member.node_id => {
            Err(Refusal::DuplicateNodeId { address })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::greeting::ProtocolRange;
    use crate::link::testing::{greeting, member};

    fn check_with(greeting: &Greeting, id_holder: Option<(&MemberId, SocketAddr)>) -> Result<(), Refusal> {
        let me = member("ND_me", 5);
        let address = SocketAddr::from(([10, 0, 0, 9], 7946));
        check(greeting, &AdmissionContext { me: &me, address, cluster: "blue", now_ms: 1_000_000, id_holder })
    }

    #[test]
    fn a_node_of_the_same_cluster_is_accepted() {
        assert_eq!(check_with(&greeting("ND_a", 7), None), Ok(()));
    }

    #[test]
    fn a_refusal_names_this_cluster() {
        let other = Greeting { cluster: "red".into(), ..greeting("ND_a", 7) };
        assert_eq!(check_with(&other, None), Err(Refusal::OtherCluster { name: "blue".into() }));
    }

    #[test]
    fn clocks_may_differ_by_the_limit() {
        for (unix_ms, expected) in [
            (1_000_000 + limits::CLOCK_SKEW_MS_MAX, Ok(())),
            (1_000_000 - limits::CLOCK_SKEW_MS_MAX, Ok(())),
            (1_000_000 + limits::CLOCK_SKEW_MS_MAX + 1, Err(Refusal::ClockOff { ms: 30_001 })),
            (1_000_000 - limits::CLOCK_SKEW_MS_MAX - 1, Err(Refusal::ClockOff { ms: -30_001 })),
            (u64::MAX, Err(Refusal::ClockOff { ms: i64::MAX })),
        ] {
            assert_eq!(check_with(&Greeting { unix_ms, ..greeting("ND_a", 7) }, None), expected);
        }
    }

    #[test]
    fn a_second_process_with_a_node_id_is_refused() {
        let address: SocketAddr = "10.0.0.3:7946".parse().expect("address");
        let first = member("ND_a", 6);
        assert_eq!(
            check_with(&greeting("ND_a", 7), Some((&first, address))),
            Err(Refusal::DuplicateNodeId { address })
        );
        let same = member("ND_a", 7);
        assert_eq!(check_with(&greeting("ND_a", 7), Some((&same, address))), Ok(()), "it is the same process");
    }

    #[test]
    fn only_the_later_process_with_this_node_id_is_refused() {
        let address = "10.0.0.9:7946".parse().expect("address");
        assert_eq!(check_with(&greeting("ND_me", 6), None), Err(Refusal::DuplicateNodeId { address }));
        assert_eq!(check_with(&greeting("ND_me", 4), None), Ok(()));
    }

    #[test]
    fn nodes_without_a_common_protocol_version_are_refused() {
        let protocol = ProtocolRange { oldest: PROTOCOL.newest + 1, newest: PROTOCOL.newest + 3 };
        let later = Greeting { protocol, ..greeting("ND_a", 7) };
        assert_eq!(check_with(&later, None), Err(Refusal::ProtocolVersion { supported: PROTOCOL }));
    }
}
