//! A room grows by one participant at a time until it is large; then the new participants leave.

use super::injectable::InjectableFault;
use crate::bot::{BotOptions, MediaKind};
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};
use std::time::Duration;

/// Time between joins.
const PACE: Duration = Duration::from_millis(50);

/// Growth of a room.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoomGrowth {
    /// Room name.
    pub room: String,
    /// Additional participants.
    pub participants: usize,
    /// Prefix of their identities.
    pub name: String,
}

impl InjectableFault for RoomGrowth {
    const KIND: &'static str = "growth";
    const CLASS: FaultClass = FaultClass::Load;

    fn description(&self) -> String {
        format!("{} more participants join {}, one after the other", self.participants, self.room)
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        for number in 0..self.participants {
            let identity = format!("{}-{number}", self.name);
            testbed.bots.join(BotOptions {
                identity,
                room: self.room.clone(),
                tracks: &[MediaKind::Audio],
                is_migratable: true,
            });
            tokio::time::sleep(PACE).await;
        }

        Ok(())
    }

    async fn revert(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        (0..self.participants).for_each(|number| testbed.bots.leave(&format!("{}-{number}", self.name)));
        Ok(())
    }
}
