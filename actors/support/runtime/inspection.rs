//! States of actors for operators.

use crate::calls::ask_within;
use futures_util::future::BoxFuture;
use ractor::{ActorId, ActorRef, Message, RpcReplyPort};
use serde::Serialize;
use serde_json::Value;
use std::fmt;
use std::time::Duration;

/// Time limit for an actor's answer; a slower actor counts as busy.
pub const ACTOR_ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Fields of LiveKit's requests with the credentials of buckets and the keys of streams, which rooms and recordings hold.
const SECRET_FIELDS: [&str; 7] =
    ["urls", "accessKey", "secret", "sessionToken", "accountKey", "credentials", "password"];

/// An actor of any kind that can describe its state.
pub struct InspectedActor {
    id: ActorId,
    describe: Box<dyn Fn() -> BoxFuture<'static, Option<Value>> + Send + Sync>,
}

impl InspectedActor {
    /// `request` makes the message that the actor answers with its state.
    pub fn new<M: Message, T: Serialize + Send + 'static>(
        actor: &ActorRef<M>,
        request: fn(RpcReplyPort<T>) -> M,
    ) -> Self {
        let id = actor.get_id();
        let actor = actor.clone();
        let describe = move || -> BoxFuture<'static, Option<Value>> {
            let actor = actor.clone();
            Box::pin(async move {
                let state = ask_within(&actor, ACTOR_ANSWER_TIMEOUT, request).await?;
                serde_json::to_value(state).ok().map(without_secrets)
            })
        };
        Self { id, describe: Box::new(describe) }
    }

    /// Id of the actor in this process.
    #[must_use]
    pub fn id(&self) -> ActorId {
        self.id
    }

    /// State of the actor as JSON; `None` if it does not answer in time.
    pub async fn state(&self) -> Option<Value> {
        (self.describe)().await
    }
}

/// Replaces the values of [`SECRET_FIELDS`] at any depth.
fn without_secrets(state: Value) -> Value {
    let field = |(name, value): (String, Value)| {
        let is_secret = SECRET_FIELDS.iter().any(|secret| name.replace('_', "").eq_ignore_ascii_case(secret));
        (name, if is_secret { "***".into() } else { without_secrets(value) })
    };
    match state {
        Value::Array(entries) => entries.into_iter().map(without_secrets).collect(),
        Value::Object(fields) => Value::Object(fields.into_iter().map(field).collect()),
        other => other,
    }
}

impl fmt::Debug for InspectedActor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("InspectedActor").field(&self.id).finish()
    }
}
