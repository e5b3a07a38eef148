//! A push: all keys of this node as the last message of an exchange of chitchat, which needs no answer. Released nodes
//! apply it like any other delta. It depends on no earlier push, and its size does not depend on the cluster. Pure.

use super::message_check::{ACK, BLOCK_END, BLOCK_PLAIN, MAGIC, OPERATION_KEY, OPERATION_NODE, VERSION};
use chitchat::{ChitchatId, Deserializable as _, NodeState, Serializable as _};

/// Status of a key that is not deleted. Nodes delete no keys.
const STATUS_SET: u8 = 0;

/// Encodes the push of a node's state.
pub(super) fn encode(state: &NodeState) -> Vec<u8> {
    let mut operations = vec![OPERATION_NODE];
    state.chitchat_id().serialize(&mut operations);

    // The last garbage-collected version, and the version after which the delta starts.
    operations.extend([0; 2 * 8]);
    let mut keys: Vec<_> = state.key_values_including_deleted().collect();
    keys.sort_unstable_by_key(|(_, value)| value.version);

    for (key, value) in keys {
        operations.push(OPERATION_KEY);
        key.serialize(&mut operations);
        value.value.serialize(&mut operations);
        value.version.serialize(&mut operations);
        operations.push(STATUS_SET);
    }

    let length = u16::try_from(operations.len()).expect("a node has few keys, and their values are limited");
    [&MAGIC.to_le_bytes()[..], &[VERSION, ACK, BLOCK_PLAIN], &length.to_le_bytes(), &operations, &[BLOCK_END]].concat()
}

/// The node that a checked message describes, if the message has the form of a push.
pub(super) fn origin(message: &[u8]) -> Option<ChitchatId> {
    let [_, _, _, ACK, BLOCK_PLAIN, _, _, OPERATION_NODE, node @ ..] = message else { return None };
    ChitchatId::deserialize(&mut &*node).ok()
}
