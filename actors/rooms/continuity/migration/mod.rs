//! Migration: a room moves from its host, the *source*, to another node, the *target*. Clients keep their WebRTC connections.
//!
//! Placement (`starling_placement`) decides when and where a room moves, and coordinates both nodes. Up to step 3 a failure
//! leaves the room where it is. From step 4 on the target is the host, and a failure costs the affected clients a resume.
//!
//! 1. **Replicate** (target, `replication/replica_store.rs`): the replica store requests the room document and applies all later
//!    changes. If the document does not arrive, placement cancels the migration. A source whose sessions are still arriving
//!    from an earlier migration answers after them (`arrival.rs`).
//! 2. **Pause** (source, `migrate_out.rs`, `pause_participants`): participants queue their clients' requests, for `PAUSE_MAX` at
//!    most.
//! 3. **Freeze** (source, `actors/logic/room/host/stage.rs`, `freeze`): the room queues messages that would change it, and waits until the target has
//!    the last version of the document. If that takes longer than `FREEZE_TIMEOUT`, placement cancels the migration. After
//!    `thaw` the room and its participants handle everything that was queued.
//! 4. **Commit** (source, `actors/logic/room/host/stage.rs`, `served_elsewhere`): placement has made the target the host, where the room starts from the
//!    replica. The source keeps its last document for a while, in case the target is lost.
//! 5. **Ask** (source, `migrate_out.rs`, `ask_target`; target, `serve.rs`): the target confirms that the room runs. If it does
//!    not, or if the standby may still use checkpoints of the connections, all clients resume (step 10).
//! 6. **Export** (source, `migrate_out.rs`, `export_sessions`): participants pack their sessions (`session_migration.rs`,
//!    `session_transfer.rs`), and the media workers export the peers. A participant that cannot pack, for example because its
//!    client's SDK does not support it, has its client resume.
//! 7. **Transfer** (source, `migrate_out.rs`, `transfer_sessions`): the source starts to relay datagrams between clients and target
//!    (`datagram_relay.rs`), and sends the sessions. Clients of sessions that the target does not confirm resume.
//! 8. **Import** (target, `migrate_in.rs`, `import_sessions`): participants continue the packed sessions, and the workers import
//!    the peers. If a peer fails, its participant starts again from the session's record, and the client resumes.
//! 9. **Switch** (target, `address_switch.rs`): clients switch to the target's address, prompted by its ICE checks and, if
//!    necessary, by new candidates. Firefox resumes instead, and restarts ICE on the imported connections
//!    (`../awaited_connections.rs`). A client that has not switched when the relay ends resumes. The WebSocket follows by a
//!    ticket (`migrate_in.rs`, `attach_websocket`), and its node repeats the requests that the source did not handle.
//! 10. **Retire** (source, `actors/logic/room/host/stage.rs`, `depart`): all other clients receive `Leave{RESUME}`. The source forwards
//!     their media for `LINGER`, and late data messages and departures to the target. Then the room actor ends.
//!
//! A standby that continues connections from checkpoints, after the host was lost, uses steps 8 and 9 as well (`checkpoint/`).

pub(crate) mod address_switch;
pub(crate) mod arrival;
pub(crate) mod datagram_relay;
pub(crate) mod migrate_in;
pub(crate) mod migrate_out;
pub(crate) mod serve;
pub(crate) mod session_migration;
pub(crate) mod session_transfer;
pub(crate) mod wire;

pub(crate) use datagram_relay::relay_to;
pub(crate) use serve::register;
