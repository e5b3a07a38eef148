//! Timer for the next deadline of an actor, which then receives a message.

use ractor::{ActorRef, Message};
use std::time::Instant;
use tokio::task::JoinHandle;

/// A timer for one deadline at a time.
#[derive(Debug, Default)]
pub struct Alarm(Option<(Instant, JoinHandle<()>)>);

impl Alarm {
    /// Sends `wake` to `actor` at `next`. Replaces the deadline set before.
    pub fn set<M: Message>(&mut self, next: Option<Instant>, actor: &ActorRef<M>, wake: fn() -> M) {
        if self.0.as_ref().map(|(at, _)| *at) == next {
            return;
        }

        self.clear();
        self.0 = next.map(|at| {
            let actor = actor.clone();
            let timer = tokio::spawn(async move {
                tokio::time::sleep_until(at.into()).await;
                // Fails only when the actor has ended.
                let _ = actor.cast(wake());
            });
            (at, timer)
        });
    }

    /// Removes the deadline. Actors call this when `wake` has arrived, so that the same deadline can be set again.
    pub fn clear(&mut self) {
        if let Some((_, timer)) = self.0.take() {
            timer.abort();
        }
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        self.clear();
    }
}
