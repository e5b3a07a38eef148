//! Number of waiting messages of each actor, for operators; ractor does not count them. A message counts from the moment
//! it is sent until its actor begins to handle it, refuses it, or ends.

use dashmap::DashMap;
use ractor::message::{BoxedDowncastErr, BoxedMessage};
use ractor::{ActorId, Message};
use std::sync::LazyLock;

/// Waiting messages by actor, without actors that have none. Actor ids are unique in a process.
static WAITING: LazyLock<DashMap<ActorId, usize>> = LazyLock::new(DashMap::new);

/// Number of messages that wait for an actor.
pub fn depth(actor: ActorId) -> usize {
    WAITING.get(&actor).map_or(0, |waiting| *waiting)
}

/// A message in a mailbox, with its share of the count.
struct Waiting<M> {
    message: M,
    place: Place,
}

impl<M: Send + 'static> Message for Waiting<M> {}

/// One counted message of an actor. Dropping it reduces the count, also when ractor drops the message unread.
struct Place(ActorId);

impl Place {
    fn take(actor: ActorId) -> Self {
        *WAITING.entry(actor).or_default() += 1;
        Self(actor)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        WAITING.remove_if_mut(&self.0, |_, waiting| {
            *waiting = waiting.saturating_sub(1);
            *waiting == 0
        });
    }
}

/// Boxes a message and counts it. [`message`](crate::message) calls this.
///
/// # Errors
/// None; the signature is ractor's.
pub fn put<M: Send + 'static>(message: M, to: &ActorId) -> Result<BoxedMessage, BoxedDowncastErr> {
    Waiting { message, place: Place::take(*to) }.box_message(to)
}

/// Unboxes a message and stops counting it.
///
/// # Errors
/// The box holds a message of another type.
pub fn take<M: Send + 'static>(boxed: BoxedMessage) -> Result<M, BoxedDowncastErr> {
    let Waiting { message, place } = Waiting::from_boxed(boxed)?;
    drop(place);
    Ok(message)
}

/// Implements [`ractor::Message`] for a type, so that its waiting messages are counted.
#[macro_export]
macro_rules! message {
    ($message:ty) => {
        impl ractor::Message for $message {
            fn box_message(
                self,
                to: &ractor::ActorId,
            ) -> Result<ractor::message::BoxedMessage, ractor::message::BoxedDowncastErr> {
                $crate::mailbox::put(self, to)
            }

            fn from_boxed(boxed: ractor::message::BoxedMessage) -> Result<Self, ractor::message::BoxedDowncastErr> {
                $crate::mailbox::take(boxed)
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use ractor::{Actor, ActorProcessingErr, ActorRef};
    use std::sync::Arc;
    use tokio::sync::Semaphore;

    #[derive(Debug)]
    struct Slow;

    #[derive(Debug)]
    struct Say;

    crate::message!(Say);

    impl Actor for Slow {
        type Msg = Say;
        type State = Arc<Semaphore>;
        type Arguments = Arc<Semaphore>;

        async fn pre_start(
            &self,
            _: ActorRef<Say>,
            turns: Arc<Semaphore>,
        ) -> Result<Arc<Semaphore>, ActorProcessingErr> {
            Ok(turns)
        }

        async fn handle(&self, _: ActorRef<Say>, _: Say, turns: &mut Arc<Semaphore>) -> Result<(), ActorProcessingErr> {
            turns.acquire().await?.forget();
            Ok(())
        }
    }

    #[tokio::test]
    async fn messages_count_until_they_are_handled_or_their_actor_ends() {
        let turns = Arc::new(Semaphore::new(0));
        let (actor, ended) = Actor::spawn(None, Slow, Arc::clone(&turns)).await.expect("actor");
        let until = async |expected: usize| {
            while depth(actor.get_id()) != expected {
                tokio::task::yield_now().await;
            }
        };

        for _ in 0..5 {
            actor.cast(Say).expect("sent");
        }

        until(4).await;
        turns.add_permits(1);
        until(3).await;
        actor.kill();
        ended.await.expect("ended");
        until(0).await;
        assert!(actor.cast(Say).is_err());
        assert_eq!(depth(actor.get_id()), 0, "a refused message does not count");
    }
}
