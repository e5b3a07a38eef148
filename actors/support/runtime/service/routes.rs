//! The handler of each request and cast, and the one rule by which calls are admitted.

use super::codec::{Prefix, decode_answer, decode_request, encode_answer, encode_request, unknown};
use super::count_dropped;
use super::request::{Handler, Request, Service};
use crate::encoding::WireError;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallRejection, IncomingMessage, Topic};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::coop::unconstrained;

/// Two routes for the same messages.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the services {first} and {second} both handle the same messages of topic {:04x}", topic.0)]
pub struct DuplicateRoute {
    topic: Topic,
    first: &'static str,
    second: &'static str,
}

type Answer = BoxFuture<'static, Result<Bytes, CallRejection>>;

/// A decoded call that has not begun.
struct Call {
    is_slow: bool,
    answer: Answer,
}

type Decode = Box<dyn Fn(&MemberId, &[u8]) -> Result<Call, WireError> + Send + Sync>;
type Receive = Box<dyn Fn(MemberId, Bytes) + Send + Sync>;
type Listener<T> = Box<dyn Fn(&T) + Send + Sync>;

struct Route {
    service: Service,
    prefix: Vec<u8>,
    decode: Decode,
}

/// Places for the calls that one service is serving.
struct Budget {
    all: Arc<Semaphore>,
    slow: Arc<Semaphore>,
}

impl Budget {
    fn new(calls: usize) -> Self {
        Self { all: Arc::new(Semaphore::new(calls)), slow: Arc::new(Semaphore::new(calls / 2)) }
    }

    /// `None` if the call has no place.
    fn admit(&self, is_slow: bool) -> Option<OwnedPlaces> {
        let take = |places: &Arc<Semaphore>| Arc::clone(places).try_acquire_owned().ok();
        let slow = if is_slow { Some(take(&self.slow)?) } else { None };
        Some((take(&self.all)?, slow))
    }
}

type OwnedPlaces = (OwnedSemaphorePermit, Option<OwnedSemaphorePermit>);

/// Everything in a node that receives messages of other nodes.
#[derive(Default)]
pub struct Routes {
    calls: BTreeMap<Topic, Vec<Route>>,
    casts: BTreeMap<Topic, (&'static str, Receive)>,
    budgets: BTreeMap<&'static str, Budget>,
    view_listeners: Vec<Listener<Arc<View>>>,
    link_listeners: Vec<Listener<MemberId>>,
    duplicate: Option<DuplicateRoute>,
}

impl fmt::Debug for Routes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.budgets.keys()).finish()
    }
}

impl Routes {
    /// Lets `handler` answer the request `R`.
    pub fn add<R: Request>(&mut self, handler: &Arc<impl Handler<R> + 'static>) {
        let handler = Arc::clone(handler);
        let decode = move |from: &MemberId, body: &[u8]| {
            let request = decode_request::<R>(body)?;
            let is_slow = request.is_slow();
            let handler = Arc::clone(&handler);
            let from = from.clone();
            let answer = async move { encode_answer::<R>(&handler.handle(&from, request).await?).map_err(unsupported) };
            Ok(Call { is_slow, answer: Box::pin(answer) })
        };
        self.add_route(Route {
            service: R::SERVICE,
            prefix: Prefix::of_request::<R>().bytes,
            decode: Box::new(decode),
        });
    }

    fn add_route(&mut self, route: Route) {
        let Service { name, topic, budget, .. } = route.service;
        let routes = self.calls.entry(topic).or_default();
        let overlaps =
            |other: &&Route| other.prefix.starts_with(&route.prefix) || route.prefix.starts_with(&other.prefix);
        if let Some(other) = routes.iter().find(overlaps) {
            self.duplicate = Some(DuplicateRoute { topic, first: other.service.name, second: name });
        }

        routes.push(route);
        self.budgets.entry(name).or_insert_with(|| Budget::new(budget));
    }

    /// Passes the casts on the topic of a service to `receive`, in their order. It delays all other messages, so it must not block.
    pub fn add_casts(&mut self, service: Service, receive: impl Fn(MemberId, Bytes) + Send + Sync + 'static) {
        let Service { name, topic, .. } = service;
        if let Some((first, _)) = self.casts.insert(topic, (name, Box::new(receive))) {
            self.duplicate = Some(DuplicateRoute { topic, first, second: name });
        }
    }

    /// Passes each view of the cluster to `listener`, before any message that arrives after it.
    pub fn on_view(&mut self, listener: impl Fn(&Arc<View>) + Send + Sync + 'static) {
        self.view_listeners.push(Box::new(listener));
    }

    /// Reports the end of each link to `listener`, after the link's last message.
    pub fn on_link_lost(&mut self, listener: impl Fn(&MemberId) + Send + Sync + 'static) {
        self.link_listeners.push(Box::new(listener));
    }

    /// Ends the registration.
    ///
    /// # Errors
    /// [`DuplicateRoute`] if two services would receive the same messages.
    pub fn finish(mut self) -> Result<Arc<Self>, DuplicateRoute> {
        self.duplicate.take().map_or_else(|| Ok(Arc::new(self)), Err)
    }

    pub(super) fn view_changed(&self, view: &Arc<View>) {
        self.view_listeners.iter().for_each(|listener| listener(view));
    }

    pub(super) fn link_lost(&self, member: &MemberId) {
        self.link_listeners.iter().for_each(|listener| listener(member));
    }

    /// Passes a message to its route. Returns the rest of a call's work, which needs a task.
    pub fn dispatch(&self, message: IncomingMessage) -> Option<BoxFuture<'static, ()>> {
        let IncomingMessage { from, topic, body, reply } = message;
        let Some(reply) = reply else {
            match self.casts.get(&topic) {
                Some((_, receive)) => receive(from, body),
                None => count_dropped("topic"),
            }
            return None;
        };

        let (service, answer) = match self.admit(&from, topic, &body) {
            Ok(admitted) => admitted,
            Err(rejection) => {
                // The caller may have stopped waiting.
                let _ = reply.send(Err(rejection));
                return None;
            }
        };

        let mut work = answer.map(move |answer| drop(reply.send(answer))).boxed();
        // Tokio's task budget must not interrupt the ordered part.
        let is_done = service.is_ordered && unconstrained(&mut work).now_or_never().is_some();
        (!is_done).then_some(work)
    }

    fn admit(&self, from: &MemberId, topic: Topic, body: &[u8]) -> Result<(Service, Answer), CallRejection> {
        let Some(routes) = self.calls.get(&topic) else {
            count_dropped("topic");
            return Err(CallRejection::Unsupported(format!("unknown topic {:04x}", topic.0)));
        };

        let route = routes.iter().find(|route| body.starts_with(&route.prefix)).ok_or_else(|| unknown(body));
        let decoded = route.and_then(|route| Ok((route.service, (route.decode)(from, body)?)));
        let (service, Call { is_slow, answer }) = decoded.map_err(|error| {
            count_dropped(if matches!(error, WireError::Version { .. }) { "version" } else { "unreadable" });
            tracing::debug!(%from, topic = topic.0, %error, "rejected an unsupported call");
            unsupported(error)
        })?;

        let Some(places) = self.budgets[service.name].admit(is_slow) else {
            count_dropped("overload");
            tracing::debug!(%from, service = service.name, "rejected a call beyond the budget of its service");
            return Err(CallRejection::Busy);
        };
        Ok((service, answer.inspect(move |_| drop(places)).boxed()))
    }
}

fn unsupported(error: WireError) -> CallRejection {
    CallRejection::Unsupported(error.to_string())
}

/// Answers a request of this node as it would answer another one.
impl<R: Request> Handler<R> for Routes {
    async fn handle(&self, from: &MemberId, request: R) -> Result<R::Answer, CallRejection> {
        let body = encode_request(&request).map_err(unsupported)?;
        let (_, answer) = self.admit(from, R::SERVICE.topic, &body)?;
        decode_answer::<R>(&answer.await?).map_err(unsupported)
    }
}
