//! Many new rooms fill within seconds, through every node, and end. Their participants only listen and chat, because
//! one machine cannot carry the media of so many publishers.

use super::injectable::InjectableFault;
use crate::bot::BotOptions;
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};
use std::time::Duration;

/// Participants that join at the same moment.
const AT_ONCE: usize = 10;

/// Joins into many new rooms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rush {
    /// Number of participants.
    pub participants: usize,
    /// Number of rooms.
    pub rooms: usize,
    /// Duration of the joins, milliseconds.
    pub within_ms: u64,
    /// Prefix of room names and identities.
    pub name: String,
}

impl InjectableFault for Rush {
    const KIND: &'static str = "rush";
    const CLASS: FaultClass = FaultClass::Load;

    fn description(&self) -> String {
        format!(
            "{} participants join {} new rooms within {} ms, and leave",
            self.participants, self.rooms, self.within_ms
        )
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        let start_ms = testbed.clock.now_ms();
        for number in 0..self.participants {
            let due_ms = start_ms + self.within_ms * number as u64 / self.participants.max(1) as u64;
            let early_ms = due_ms.saturating_sub(testbed.clock.now_ms());
            if number.is_multiple_of(AT_ONCE) && early_ms > 0 {
                tokio::time::sleep(Duration::from_millis(early_ms)).await;
            }
            let identity = format!("{}-{number}", self.name);
            let room = format!("{}-room-{}", self.name, number % self.rooms.max(1));
            testbed.bots.join(BotOptions { identity, room, tracks: &[], is_migratable: true });
        }

        Ok(())
    }

    async fn revert(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        (0..self.participants).for_each(|number| testbed.bots.leave(&format!("{}-{number}", self.name)));
        Ok(())
    }
}
