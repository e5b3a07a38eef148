//! Services, their requests, and the handlers of these.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallRejection, Topic};

/// The topic of relayed sessions and of calls to rooms. Several more services share it, each under a [group](Service::in_group).
pub const RELAY: Topic = Topic(0x0200);

/// Calls that a service serves at a time, unless it sets another budget.
const DEFAULT_BUDGET: usize = 1_024;

/// The form of a service's requests and answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// That of [`crate::encoding`].
    MessagePack,
    /// The same, with each request in the field `call` of the variant with this name.
    Grouped(&'static str),
    /// JSON. Such a service has one request, without a name.
    Json,
}

/// A part of the node that answers other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Service {
    /// For logs and metrics. Each name has its own budget.
    pub name: &'static str,
    /// The topic of its messages.
    pub topic: Topic,
    pub(super) format: Format,
    pub(super) budget: usize,
    pub(super) is_ordered: bool,
}

impl Service {
    /// A service whose calls run in tasks of their own.
    #[must_use]
    pub const fn new(name: &'static str, topic: Topic) -> Self {
        Self { name, topic, format: Format::MessagePack, budget: DEFAULT_BUDGET, is_ordered: false }
    }

    /// Separates its requests from those of other services with the same topic.
    #[must_use]
    pub const fn in_group(self, group: &'static str) -> Self {
        Self { format: Format::Grouped(group), ..self }
    }

    /// Uses JSON instead of MessagePack.
    #[must_use]
    pub const fn in_json(self) -> Self {
        Self { format: Format::Json, ..self }
    }

    /// Serves this many calls at a time. Further callers get `Busy`.
    #[must_use]
    pub const fn with_budget(self, budget: usize) -> Self {
        Self { budget, ..self }
    }

    /// Runs each call until it first waits before the next message is dispatched, so that calls and casts take effect in their order. That
    /// part of a handler delays all other messages, so it must be short.
    #[must_use]
    pub const fn ordered(self) -> Self {
        Self { is_ordered: true, ..self }
    }
}

/// A request to a service of another node. [`requests!`](crate::requests) implements it.
pub trait Request: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The service that answers it.
    const SERVICE: Service;
    /// Its name on the wire; `None` for the only request of a topic.
    const NAME: Option<&'static str>;
    /// The name of its answer on the wire, if that has one.
    const ANSWER_NAME: Option<&'static str> = None;
    /// The name that stands for the answer `None`, if that has one.
    const NONE_NAME: Option<&'static str> = None;

    /// The answer.
    type Answer: Serialize + DeserializeOwned + Send + 'static;

    /// Whether the answer may wait for a client. Such calls get at most half of their service's budget.
    fn is_slow(&self) -> bool {
        false
    }
}

/// Answers a request, of another node or of this one.
pub trait Handler<R: Request>: Send + Sync {
    /// Carries out the request.
    fn handle(&self, from: &MemberId, request: R) -> impl Future<Output = Result<R::Answer, CallRejection>> + Send;
}

/// Implements [`Request`] for the requests of a service. Each line has a request, its name on the wire, its answer, and the names of that.
///
/// ```text
/// requests! {
///     OPERATOR;
///     Preview("Preview") -> Vec<PlannedMove> as "Preview";
///     Find("Find") -> Option<Blob> as "Found" or "Nothing";
///     Stop("Stop") -> bool;
/// }
/// ```
#[macro_export]
macro_rules! requests {
    (@name) => { None };
    (@name $name:literal) => { Some($name) };
    ($service:expr; $($request:ident($($name:literal)?) -> $answer:ty $(as $some:literal $(or $none:literal)?)?;)+) => {
        $(impl $crate::service::Request for $request {
            const SERVICE: $crate::service::Service = $service;
            const NAME: Option<&'static str> = $crate::requests!(@name $($name)?);
            const ANSWER_NAME: Option<&'static str> = $crate::requests!(@name $($some)?);
            const NONE_NAME: Option<&'static str> = $crate::requests!(@name $($($none)?)?);

            type Answer = $answer;
        })+
    };
}

/// The answer to a question, or whether a request was carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Confirmation {
    /// Yes, or done.
    #[serde(rename = "Done")]
    Yes,
    /// No, or refused.
    #[serde(rename = "Nothing")]
    No,
}

impl From<bool> for Confirmation {
    fn from(is_yes: bool) -> Self {
        if is_yes { Self::Yes } else { Self::No }
    }
}
