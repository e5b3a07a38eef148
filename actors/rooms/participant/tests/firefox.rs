//! Sessions of clients that cannot begin a new DTLS session.

use super::migration::{moved, numbers, packed};
use super::restore::{back, description, media, publishing, restore, sync_of};
use super::*;
use crate::continuity::awaited_connections::AwaitedConnections;
use crate::continuity::migration::wire::{SessionTransfer, TransferBatch};
use crate::participant::negotiate::ufrag_of;
use crate::participant::state::relayed_peer::CANDIDATES_DELAY;
use starling_cluster::member::MemberId;

/// Firefox with a published microphone, and its last answer.
fn firefox() -> (Client, String, lk::SessionDescription) {
    let (mut client, sid, answer) = publishing();
    client.state.supports_migration = false;
    client.state.keeps_dtls_session = true;
    (client, sid, answer)
}

fn leave(seen: &[Seen]) -> Option<Action> {
    seen.iter().find_map(|seen| if let Seen::Send(Message::Leave(leave)) = seen { Some(leave.action()) } else { None })
}

#[test]
fn firefox_restarts_ice_at_the_target_with_the_same_certificate() {
    let (client, sid, before) = firefox();
    let mut there = moved(&client);
    there.seen();

    let seen = there.pass(CANDIDATES_DELAY);
    assert!(!seen.iter().any(|seen| matches!(seen, Seen::Send(Message::Trickle(_)))), "{seen:?}");
    there.state.resume(1, back(), there.now);

    let mut seen = there.ask(Request::SyncState(sync_of(&sid, before.clone())));
    seen.extend(there.offer(&offer("bbbb", Some("mic"))));
    assert_eq!(media(&seen)[..2], ["restart", "remote"], "{seen:?}");

    let after = description(&seen).unwrap().sdp;
    assert!(after.contains(&client.state.certificate.fingerprint()) && after.contains("192.0.2.9 7882"), "{after}");
    assert_ne!(ufrag_of(&after), ufrag_of(&before.sdp));
    assert!(leave(&seen).is_none() && there.state.tracks.contains_key(&sid), "{seen:?}");
}

#[test]
fn firefox_is_prompted_to_resume_on_a_continued_checkpoint() {
    for (client, expected) in [(firefox().0, Some(Action::Resume)), (publishing().0, None)] {
        let session = packed(&client);
        let mut there = restore(&client, |_| {});
        there.state.import(session.clone(), &numbers(&session), there.now).unwrap();
        there.state.peers_imported(true, false, there.now);
        assert_eq!(leave(&there.seen()), expected);
    }
}

#[test]
fn connections_of_firefox_move_in_the_middle_of_a_resume() {
    let (mut client, sid, before) = firefox();
    // The answer with new credentials is lost with the WebSocket.
    client.offer(&offer("bbbb", Some("mic")));
    client.state.websocket_closed(1, client.now);
    let mut there = moved(&client);
    there.state.resume(1, back(), there.now);
    let seen = there.ask(Request::SyncState(sync_of(&sid, before)));
    assert!(leave(&seen).is_none() && !media(&seen).contains(&"drop"), "{seen:?}");
}

#[test]
fn firefox_joins_again_instead_of_getting_new_transports() {
    let (mut client, sid, answer) = firefox();
    let ufrag = ufrag_of(&answer.sdp).unwrap();
    let of_another_host = lk::SessionDescription { sdp: answer.sdp.replace(&ufrag, "9elsewhere"), ..answer };
    assert_eq!(leave(&client.ask(Request::SyncState(sync_of(&sid, of_another_host)))), Some(Action::Reconnect));

    let (mut client, ..) = firefox();
    client.state.websocket_closed(1, client.now);
    client.state.replace_connections(
        false,
        starling_media::transport::Certificate::generate().unwrap().into(),
        client.now,
    );

    assert!(!client.seen().contains(&Seen::End), "the session may continue at the node that has the connections");
    client.state.resume(2, back(), client.now);
    assert_eq!(leave(&client.seen()), Some(Action::Reconnect));
}

#[test]
fn a_claimed_checkpoint_is_taken_once_and_with_its_age() {
    let (client, ..) = firefox();
    let second = Duration::from_secs(1);
    let now = client.now;
    let session = |sid: &str| SessionTransfer { sid: sid.into(), checkpoint_age: Some(second), ..packed(&client) };
    let batch = Box::new(TransferBatch { sessions: vec![session("PA_a"), session("PA_b")], ..Default::default() });
    let host: MemberId = serde_json::from_str(r#"{ "node_id": "ND_h", "boot_id": 1 }"#).unwrap();
    let mut awaited = AwaitedConnections::Claimed { host, batch, at: now };
    let (_, taken) = awaited.take("PA_a", now + second).unwrap();
    let taken: Vec<_> = taken.sessions.iter().map(|session| (session.sid.as_str(), session.checkpoint_age)).collect();

    assert_eq!(taken, [("PA_a", Some(2 * second))]);
    assert!(awaited.take("PA_a", now + second).is_none());
    awaited.expire(awaited.deadline().unwrap());
    assert!(awaited.take("PA_b", now).is_none(), "its keys are deleted");
}
