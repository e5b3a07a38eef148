//! Runs the [`LinkTable`]: one task that dials, judges accepted connections, opens and closes links, and reports
//! events.

use crate::clock;
use crate::gateway::{CloseReason, LinkStatus, SessionStream, Sessions, StatusChange};
use crate::limits;
use crate::link::admission::{self, AdmissionContext};
use crate::link::closable::{self, Closer};
use crate::link::greeting::{Answer, Greeting, ONLY_FRAMES, ProtocolRange, Purpose, Refusal};
use crate::link::handshake::{self, AuthenticatedStream, HandshakeError};
use crate::link::listener::IncomingConnection;
use crate::link::local_node::LocalNode;
use crate::link::state::{DialFailure, Effect, LinkTable};
use crate::link::types::{AdmissionHook, LinkEvent};
use crate::member::MemberId;
use crate::metrics;
use std::collections::BTreeMap;
use std::future::pending;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;

/// The links that the handle requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct DesiredLinks {
    pub(crate) members: Vec<(MemberId, SocketAddr)>,
    pub(crate) stop: bool,
}

/// Inputs of the manager's task.
pub(crate) struct ManagerInputs {
    pub(crate) desired: watch::Receiver<DesiredLinks>,
    pub(crate) connections: mpsc::Receiver<IncomingConnection>,
    pub(crate) status_changes: mpsc::UnboundedReceiver<StatusChange>,
}

/// Result of a task that the manager has started.
enum Outcome {
    Dialled { member: MemberId, result: Result<(AuthenticatedStream, ProtocolRange), DialFailure> },
    Probed { member: MemberId, refused: bool },
}

/// The task that performs the effects of the [`LinkTable`].
pub(crate) struct LinkManager {
    local: Arc<LocalNode>,
    table: LinkTable,
    sessions: Sessions,
    admit: AdmissionHook,
    events: mpsc::Sender<LinkEvent>,
    /// Authenticated connections that are not yet open; at most one per member, and one more that replaces it.
    waiting: BTreeMap<u64, Waiting>,
    open: BTreeMap<u64, Closer>,
    /// At most one dial per member. Of two, each would replace the other's link and cause a further dial, for ever.
    dials: BTreeMap<MemberId, AbortHandle>,
    outcomes: mpsc::Sender<Outcome>,
    finished: mpsc::Receiver<Outcome>,
}

struct Waiting {
    member: MemberId,
    connection: AuthenticatedStream,
    /// True if this node has accepted the connection and still has to answer the greeting.
    accepted: bool,
    /// Versions in the answer to the greeting, of which the link uses the newest.
    protocol: ProtocolRange,
}

impl LinkManager {
    pub(crate) fn new(
        local: Arc<LocalNode>,
        sessions: Sessions,
        admit: AdmissionHook,
        events: mpsc::Sender<LinkEvent>,
        seed: u64,
    ) -> Self {
        let table = LinkTable::new(local.me.clone(), seed);
        let (outcomes, finished) = mpsc::channel(limits::LINK_COMMANDS_MAX);
        Self {
            local,
            table,
            sessions,
            admit,
            events,
            waiting: BTreeMap::new(),
            open: BTreeMap::new(),
            dials: BTreeMap::new(),
            outcomes,
            finished,
        }
    }

    /// Runs until the handle requests the end or is dropped.
    pub(crate) async fn run(mut self, mut inputs: ManagerInputs) {
        loop {
            let deadline = self.table.next_deadline();
            let alarm = async {
                match deadline {
                    Some(at) => tokio::time::sleep_until(at.into()).await,
                    None => pending().await,
                }
            };

            tokio::select! {
                biased;
                changed = inputs.desired.changed() => {
                    let desired = inputs.desired.borrow_and_update().clone();
                    if changed.is_err() || desired.stop {
                        break;
                    }
                    self.table.set_members(desired.members, clock::now());
                }
                Some(change) = inputs.status_changes.recv() => self.handle_status(change),
                Some(outcome) = self.finished.recv() => self.handle_outcome(outcome),
                Some(connection) = inputs.connections.recv() => self.handle_connection(connection),
                () = alarm => self.table.tick(clock::now()),
            }

            self.perform_effects().await;
        }

        // Dropping the closers ends the readers; the sessions then fail everything that waits for an answer.
        for link in std::mem::take(&mut self.open).into_keys() {
            self.sessions.ended(link);
        }
        self.sessions.stop().await;
        metrics::links_up(0);
    }

    /// Passes a change of a link's status to the table.
    fn handle_status(&mut self, StatusChange { link, status }: StatusChange) {
        match status {
            LinkStatus::Open => self.table.opened(link),
            LinkStatus::Silent => self.table.silence(link, true),
            LinkStatus::Recovered => self.table.silence(link, false),
            LinkStatus::Failed(reason) => {
                metrics::link_closed(match reason {
                    CloseReason::Stalled => "stalled",
                    CloseReason::Broken => "broken",
                });
                self.table.failed(link, clock::now());
            }
            LinkStatus::Ended => {
                self.open.remove(&link);
                self.sessions.ended(link);
                self.table.ended(link, clock::now());
            }
        }
    }

    fn handle_outcome(&mut self, outcome: Outcome) {
        let now = clock::now();
        match outcome {
            Outcome::Probed { member, refused } => self.table.probed(&member, refused, now),
            Outcome::Dialled { member, result } => {
                // An earlier dial may have sent this outcome before it was aborted, so the later one has to end.
                self.abort_dial(&member);
                let result = result.map(|(connection, protocol)| {
                    let link = connection.link;
                    self.waiting
                        .insert(link, Waiting { member: member.clone(), connection, accepted: false, protocol });
                    link
                });
                self.table.dialled(&member, result, now);
            }
        }
    }

    /// Accepts or refuses an authenticated connection. A node that wants to join gets the list of members; the
    /// connection of a member becomes its link.
    fn handle_connection(&mut self, IncomingConnection { connection, greeting, from }: IncomingConnection) {
        let verdict = self.check_admission(&greeting).and_then(|()| match greeting.purpose {
            Purpose::Join => Ok(()),
            Purpose::Link => self.table.incoming(&greeting.member, connection.link, clock::now()),
        });
        match (verdict, greeting.purpose) {
            (Err(refusal), _) => {
                metrics::handshake_refused(refusal_label(&refusal));
                if matches!(refusal, Refusal::NotAMember | Refusal::RefuserDials) {
                    // Membership changes do not reach both nodes at the same moment; the other node dials again.
                    tracing::debug!(%from, member = %greeting.member, %refusal, "link refused");
                } else {
                    tracing::warn!(%from, member = %greeting.member, %refusal, "node refused");
                }
                tokio::spawn(async move { handshake::send_last(connection, &Answer::Refused(refusal)).await });
            }
            (Ok(()), Purpose::Join) => {
                let answer = self.join_answer();
                tokio::spawn(async move { handshake::send_last(connection, &answer).await });
            }
            (Ok(()), Purpose::Link) => {
                // Only a large cluster needs links that rest.
                let is_large = self.table.members().nth(limits::SMALL_CLUSTER_MAX - 1).is_some();
                let protocol = greeting.protocol.for_link(is_large || self.local.protocol == ONLY_FRAMES);
                let waiting = Waiting { member: greeting.member, connection, accepted: true, protocol };
                self.waiting.insert(waiting.connection.link, waiting);
            }
        }
    }

    fn check_admission(&self, greeting: &Greeting) -> Result<(), Refusal> {
        let context = AdmissionContext {
            me: &self.local.me,
            address: self.local.advertise,
            cluster: &self.local.cluster,
            now_ms: clock::unix_ms(),
            id_holder: self.table.other_process(&greeting.member),
        };
        admission::check(greeting, &context)?;
        (self.admit)(greeting)
    }

    fn join_answer(&self) -> Answer {
        let members = self.table.members().take(limits::WELCOME_MEMBERS_MAX).collect();
        Answer::Accepted { greeting: self.local.greeting(Purpose::Join), members }
    }

    /// Performs the effects of the table until there are none left.
    async fn perform_effects(&mut self) {
        while let Some(effect) = self.table.poll_effect() {
            match effect {
                Effect::Dial { member, address } => self.dial(member, address),
                Effect::Probe { member, address } => self.probe(member, address),
                Effect::Open { link } => {
                    if let Some(Waiting { member, connection, .. }) = self.waiting.get(&link) {
                        self.report(LinkEvent::RoundTrip(member.clone(), connection.round_trip)).await;
                    }
                    self.open(link);
                }
                Effect::Close { link } => {
                    self.waiting.remove(&link);
                    self.open.remove(&link);
                    self.sessions.ended(link);
                }
                Effect::Event(event) => self.report(event).await,
            }
        }

        metrics::links_up(self.table.links_up());
    }

    async fn report(&self, event: LinkEvent) {
        tracing::info!(?event, "link");
        // Sending fails when the receiver of events has ended.
        let _ = self.events.send(event).await;
    }

    fn abort_dial(&mut self, member: &MemberId) {
        if let Some(dial) = self.dials.remove(member) {
            dial.abort();
        }
    }

    fn dial(&mut self, member: MemberId, address: SocketAddr) {
        // A member that was dead for a moment can still have a dial from before.
        self.abort_dial(&member);
        let dialled_member = member.clone();
        let local = Arc::clone(&self.local);
        let outcomes = self.outcomes.clone();
        let dial = tokio::spawn(async move {
            let greeting = local.greeting(Purpose::Link);
            let dialled = handshake::dial(address, &local.tls, &local.keys, &greeting).await;
            let result = dial_result(&member, dialled);
            // Sending fails when the links were stopped.
            let _ = outcomes.send(Outcome::Dialled { member, result }).await;
        });
        self.dials.insert(dialled_member, dial.abort_handle());
    }

    fn probe(&self, member: MemberId, address: SocketAddr) {
        let outcomes = self.outcomes.clone();
        tokio::spawn(async move {
            let refused = matches!(handshake::connect(address).await, Err(HandshakeError::Refused));
            let _ = outcomes.send(Outcome::Probed { member, refused }).await;
        });
    }

    fn open(&mut self, link: u64) {
        let Some(Waiting { member, mut connection, accepted, protocol }) = self.waiting.remove(&link) else { return };
        let answer = self.link_answer(protocol);
        let sessions = self.sessions.clone();
        let (closer, closed) = closable::pair();
        self.open.insert(link, closer);

        tokio::spawn(async move {
            if accepted && handshake::send(&mut connection, &answer).await.is_err() {
                return sessions.report_not_opened(link);
            }
            if protocol.has_frames() {
                return sessions.run_framed(member, link, connection.stream, closed).await;
            }
            let (read, write) = closable::split(connection.stream, closed);
            sessions.open(SessionStream { link, member, accepted, read, write });
        });
    }

    fn link_answer(&self, protocol: ProtocolRange) -> Answer {
        Answer::Accepted { greeting: Greeting { protocol, ..self.local.greeting(Purpose::Link) }, members: Vec::new() }
    }
}

/// Interprets the outcome of a dial to a member.
fn dial_result(
    dialled_member: &MemberId,
    dialled: Result<(AuthenticatedStream, Answer), HandshakeError>,
) -> Result<(AuthenticatedStream, ProtocolRange), DialFailure> {
    match dialled {
        Ok((connection, Answer::Accepted { greeting, .. })) if greeting.member == *dialled_member => {
            Ok((connection, greeting.protocol))
        }
        Ok((_, Answer::Accepted { greeting, .. })) => {
            tracing::info!(member = %dialled_member, found = %greeting.member, "another process answers at the member's address");
            Err(if is_later_process(&greeting.member, dialled_member) { DialFailure::Gone } else { DialFailure::Other })
        }
        Err(HandshakeError::Refused) => Err(DialFailure::Gone),
        Err(HandshakeError::NodeRefused(refusal))
            if !matches!(refusal, Refusal::NotAMember | Refusal::RefuserDials) =>
        {
            tracing::warn!(member = %dialled_member, %refusal, "member refuses a link");
            Err(DialFailure::Other)
        }
        Err(error) => {
            tracing::debug!(member = %dialled_member, %error, "dial failed");
            Err(DialFailure::Other)
        }
        Ok((_, Answer::Refused(_))) => Err(DialFailure::Other),
    }
}

fn is_later_process(found: &MemberId, dialled_member: &MemberId) -> bool {
    found.node_id == dialled_member.node_id && found.boot_id > dialled_member.boot_id
}

fn refusal_label(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::OtherCluster { .. } => "other_cluster",
        Refusal::ProtocolVersion { .. } => "protocol_version",
        Refusal::ClockOff { .. } => "clock_off",
        Refusal::DuplicateNodeId { .. } => "duplicate_node_id",
        Refusal::NotAMember => "not_a_member",
        Refusal::RefuserDials => "other_way",
    }
}
