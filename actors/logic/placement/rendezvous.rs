//! Rendezvous hashing: assigns room names to directory nodes. All nodes of a cluster must compute the same result, in
//! every version.
//!
//! weight(node, room) = mix(mix(fnv1a64(node id)) ^ fnv1a64(room name)) over the UTF-8 bytes, with MurmurHash3's 64-bit
//! finaliser as `mix`. The greatest weight wins, then the greatest node id. The boot id is left out: a restarted node
//! keeps its share of names. The vectors in the tests are part of the protocol.

use serde::{Deserialize, Serialize};
use starling_cluster_types::member::NodeId;
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;

/// The node's part of the weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeKey(u64);

/// The room's part of the weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RoomKey(u64);

impl NodeKey {
    pub(super) fn of(node: &NodeId) -> Self {
        Self(mix(fnv1a64(node.as_str().as_bytes())))
    }
}

impl RoomKey {
    pub(super) fn of(room: &str) -> Self {
        Self(fnv1a64(room.as_bytes()))
    }

    /// The key that selects the directory node. Subrooms have that of their root, so that one node places all subrooms of a
    /// room and can spread them before any load is measured.
    pub(super) fn in_directory(room: &RoomName) -> Self {
        Self::of(public_name(room))
    }
}

/// The member with the greatest weight is the directory node of the room name.
pub(super) fn weight(node: NodeKey, room: RoomKey) -> u64 {
    mix(node.0 ^ room.0)
}

/// The weight of a node for a key, such as a room name. The greatest weight wins, then the greatest node id.
#[must_use]
pub fn rendezvous_weight(node: &NodeId, key: &str) -> u64 {
    weight(NodeKey::of(node), RoomKey::of(key))
}

fn fnv1a64(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

fn mix(mut value: u64) -> u64 {
    value ^= value >> 33;
    value = value.wrapping_mul(0xff51_afd7_ed55_8ccd);
    value ^= value >> 33;
    value = value.wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    value ^ (value >> 33)
}

#[cfg(test)]
mod tests {
    use crate::rendezvous::*;
    use crate::tests::member;

    #[test]
    fn the_hash_functions_match_published_vectors() {
        assert_eq!(fnv1a64(b""), 0xcbf2_9ce4_8422_2325);
        assert_eq!(fnv1a64(b"a"), 0xaf63_dc4c_8601_ec8c);
        assert_eq!(fnv1a64(b"foobar"), 0x8594_4171_f739_67e8);
        assert_eq!(mix(0), 0);
        assert_eq!(mix(1), 0xb456_bcfc_34c2_cb2c);
    }

    #[test]
    fn weights_match_the_vectors_of_the_protocol() {
        for (node, room, expected) in VECTORS {
            let found = weight(NodeKey::of(&member(node, 1).node_id), RoomKey::of(room));
            assert_eq!(found, expected, "weight of {node:?} for {room:?} is {found:#018x}");
        }
    }

    const VECTORS: [(&str, &str, u64); 4] = [
        ("ND_a", "", 0x1e0d_17a0_27bc_3c16),
        ("ND_a", "standup", 0xf815_afed_c3f6_8599),
        ("ND_b", "standup", 0xb0c2_4c98_a665_f44d),
        ("ND_b", "Besprechung äöü", 0x2a92_dfcd_6d6a_f038),
    ];

    #[test]
    fn a_leaving_node_moves_only_its_own_names() {
        let nodes: Vec<NodeKey> = (0..5).map(|n| NodeKey::of(&member(&format!("ND_{n}"), 1).node_id)).collect();
        let owner = |room: RoomKey, among: &[usize]| among.iter().copied().max_by_key(|n| weight(nodes[*n], room));
        let mut shares = [0_u32; 5];
        for room in (0..10_000).map(|n| RoomKey::of(&format!("room-{n}"))) {
            let before = owner(room, &[0, 1, 2, 3, 4]).unwrap();
            shares[before] += 1;
            if before != 2 {
                assert_eq!(owner(room, &[0, 1, 3, 4]), Some(before));
            }
        }

        assert!(shares.iter().all(|share| (1_800..2_200).contains(share)), "shares of 10,000: {shares:?}");
    }
}
