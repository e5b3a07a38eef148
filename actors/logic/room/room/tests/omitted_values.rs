//! Metadata and attributes that a refreshed token lacks.

use crate::room::tests::*;

impl Room {
    /// Joins and gets metadata of this size, and an attribute of 50,000 bytes.
    fn join_with_values(&mut self, identity: &str, bytes: usize) -> String {
        let sid = self.join(identity);
        let large = "x".repeat(bytes);
        let attributes = vec![("notes".to_owned(), "x".repeat(50_000))];
        self.state
            .update_participant(
                lk::UpdateParticipantRequest {
                    metadata: large,
                    attributes: attributes.into_iter().collect(),
                    ..update(identity)
                },
                self.now,
            )
            .unwrap();

        sid
    }

    /// Joins again; returns the sizes of the metadata and of the attribute.
    fn rejoin(&mut self, identity: &str, omits_values: bool) -> (usize, usize) {
        let joined = self.try_join(identity, |join| join.claims.omits_values = omits_values).unwrap();
        let info = joined.response.participant.unwrap();
        (info.metadata.len(), info.attributes.get("notes").map_or(0, String::len))
    }
}

#[test]
fn refreshed_token_gets_its_values_back_and_another_token_does_not() {
    let mut room = Room::new();
    let ada = room.join_with_values("ada", 50_000);
    room.state.remove(&ada, DisconnectReason::ClientInitiated, room.now);
    assert_eq!(room.rejoin("bob", true), (0, 0));
    assert_eq!(room.rejoin("ada", true), (50_000, 50_000));
    assert_eq!(room.rejoin("ada", true), (50_000, 50_000), "the earlier session has not left");
    assert_eq!(room.rejoin("ada", false), (0, 0));
    assert!(room.state.room.omitted_values.is_empty());
}

#[test]
fn kept_values_are_replicated_limited_and_expire() {
    let mut room = Room::new();
    room.join("stays");
    for identity in ["ada", "bob", "cy"] {
        let sid = room.join_with_values(identity, 400_000);
        room.state.remove(&sid, DisconnectReason::ClientInitiated, room.now);
    }

    let kept: Vec<_> = room.state.document().room.omitted_values.into_iter().map(|it| it.identity).collect();
    assert_eq!(kept, ["bob", "cy"]);
    let deadline = room.state.room.omitted_values.deadline(room.state.calendar).unwrap();
    assert!(deadline > room.now + Duration::from_secs(100));

    room.state.handle_timeout(deadline);
    assert!(room.state.room.omitted_values.is_empty());
}
