//! Session checkpoints: the standby of a room stores the state of its clients' connections, keys included. If the host dies,
//! the standby continues them, and clients notice a short silence at most.
//!
//! Two nodes must never encrypt with the same SRTP or SRTCP index. This does not depend on clocks: the host only uses indices
//! below those of the earliest checkpoint that the standby may have (`media/types/reservation.rs`). A newer checkpoint, once the
//! standby has acknowledged it, raises that limit.
//!
//! Checkpoints belong to a *fencing term*, which names host, standby and *witness*, a third node. The limit ends with the term:
//! when the standby confirms that it has deleted its checkpoints, or the witness decides for the host. The standby uses its
//! checkpoints only if the witness decides for the standby. The witness decides for the node that asks first, once for each term.

pub(crate) mod checkpoints;
pub(crate) mod host;
pub(crate) mod serve;
pub(crate) mod wire;

pub(crate) use serve::{claim, register, revoke, send};
