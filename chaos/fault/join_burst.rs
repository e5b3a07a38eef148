//! Many participants join one room at once, through every node, and then leave. The room may be new.

use super::injectable::InjectableFault;
use crate::bot::{BotOptions, MediaKind};
use crate::history::FaultClass;
use crate::testbed::{Testbed, TestbedError};

/// Simultaneous joins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinBurst {
    /// Room name.
    pub room: String,
    /// Number of participants.
    pub participants: usize,
    /// Prefix of their identities.
    pub name: String,
}

impl JoinBurst {
    fn identities(&self) -> impl Iterator<Item = String> {
        (0..self.participants).map(|number| format!("{}-{number}", self.name))
    }
}

impl InjectableFault for JoinBurst {
    const KIND: &'static str = "storm";
    const CLASS: FaultClass = FaultClass::Load;

    fn description(&self) -> String {
        format!("{} participants join {} at once, and leave", self.participants, self.room)
    }

    async fn inject(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        for identity in self.identities() {
            testbed.bots.join(BotOptions {
                identity,
                room: self.room.clone(),
                tracks: &[MediaKind::Audio],
                is_migratable: true,
            });
        }
        Ok(())
    }

    async fn revert(&self, _: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
        self.identities().for_each(|identity| testbed.bots.leave(&identity));
        Ok(())
    }
}
