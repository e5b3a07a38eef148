//! The count of participants who come back after a change of host.

use super::change_tracker::restored;
use super::restore::back;
use super::*;
use crate::subjects::recovery::RECOVERY_WAIT;
use crate::{ImportedSession, RecoveryCause, RecoveryReport};
use starling_actor_types::recovery::Returns;
use starling_cluster_types::member::{BootId, MemberId};
use starling_placement::Epoch;

const TAKEOVER: RecoveryCause = RecoveryCause::Takeover { from: None };
const SECOND: Duration = Duration::from_secs(1);

fn track(room: &mut Room, cause: RecoveryCause) {
    let decider = MemberId { node_id: "ND_a".to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) };
    room.state.track_recovery(cause, &Epoch { counter: 2, decider }, room.now);
}

/// A room at its new host, and the sids of its participants, who all had media.
fn continued<const N: usize>(cause: RecoveryCause, identities: [&str; N]) -> (Room, [String; N]) {
    let mut former = Room::new();
    let sids = identities.map(|identity| former.join(identity));
    for sid in &sids {
        former.handle(sid, FromEndpoint::Connected);
    }

    let document = former.state.document();
    let mut room = restored(&former, document);
    track(&mut room, cause);
    (room, sids)
}

fn import(room: &mut Room, sid: &str, is_rescued: bool) {
    let session = ImportedSession { sid: sid.into(), data_peer: peer(sid), open_channels: Vec::new(), is_rescued };
    room.state.sessions_imported(vec![session], room.now);
}

fn reported(room: &mut Room) -> Option<RecoveryReport> {
    room.state.finish_input(room.now);
    room.effects().into_iter().find_map(|effect| match effect {
        RoomEffect::Recovered(report) => Some(report),
        _ => None,
    })
}

#[test]
fn takeover_counts_each_participant_by_its_way_back() {
    let (mut room, [alice, bob, ..]) = continued(TAKEOVER, ["alice", "bob", "carol", "dave"]);
    import(&mut room, &alice, true);
    room.handle(&alice, FromEndpoint::Reconnected);
    // The WebSocket ended at the lost host, but the media are back already.
    room.resume(&back("alice", &alice)).unwrap();

    room.pass(SECOND);
    room.resume(&back("bob", &bob)).unwrap();
    room.handle(&bob, FromEndpoint::Reconnected);
    let carol = room.join("carol");
    let newcomer = room.join("erin");
    room.pass(SECOND);
    room.handle(&carol, FromEndpoint::Connected);
    room.pass(SECOND);
    room.handle(&newcomer, FromEndpoint::Connected);
    assert_eq!(reported(&mut room), None);

    room.pass(RECOVERY_WAIT);
    let report = reported(&mut room).unwrap();
    assert_eq!(report.returns, Returns { kept: 1, resumed: 1, rejoined: 1, missing: 1, waited_ms: 30_000 });
    assert_eq!(report.longest, Some(2 * SECOND));
    assert_eq!(reported(&mut room), None);
}

#[test]
fn rescued_connection_counts_only_once_its_client_has_switched() {
    let (mut room, [alice]) = continued(TAKEOVER, ["alice"]);
    import(&mut room, &alice, true);
    assert_eq!(reported(&mut room), None);

    room.pass(SECOND);
    room.handle(&alice, FromEndpoint::Reconnected);
    let report = reported(&mut room).unwrap();
    assert_eq!(report.returns, Returns { kept: 1, waited_ms: 1_000, ..Returns::default() });
    assert_eq!(report.longest, Some(SECOND));
}

#[test]
fn migrated_connection_has_no_interruption() {
    let (mut room, [alice]) = continued(RecoveryCause::Move, ["alice"]);
    import(&mut room, &alice, false);
    let report = reported(&mut room).unwrap();
    assert_eq!(report.returns.kept, 1);
    assert_eq!(report.longest, None);
}

#[test]
fn room_that_closes_reports_its_count_so_far() {
    let (mut room, _) = continued(TAKEOVER, ["alice"]);
    room.pass(SECOND);
    room.state.close(DisconnectReason::RoomDeleted, lk::leave_request::Action::Disconnect, room.now);
    assert_eq!(reported(&mut room).unwrap().returns, Returns { missing: 1, waited_ms: 1_000, ..Returns::default() });
}

#[test]
fn room_without_a_replica_reports_only_if_it_rebuilt_a_session() {
    for is_rebuilt in [true, false] {
        let mut room = Room::new();
        track(&mut room, RecoveryCause::Rebuild);
        room.join("bob");
        if is_rebuilt {
            let sid = room.state.ids.sid("PA_");
            room.state.open_session(back("alice", &sid), &websocket(1), room.now).unwrap();
            room.handle(&sid, FromEndpoint::Reconnected);
        }
        assert_eq!(reported(&mut room), None);

        room.pass(RECOVERY_WAIT);
        assert_eq!(reported(&mut room).map(|report| report.returns.resumed), is_rebuilt.then_some(1));
    }
}
