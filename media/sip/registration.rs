//! The binding of an account to this node (RFC 3261 §10).
//!
//! A node that has crashed leaves its binding behind, and the registrar may send calls there or refuse a second one. So contacts have
//! the cluster's mark, and a node removes the other bindings with that mark.

use crate::address::{Local, NameAddr, Peer, Uri, parameter};
use crate::digest::Credentials;
use crate::message::{Message, Status};
use crate::transaction::{Transaction, request};
use std::time::{Duration, Instant};

/// The binding of a dead node stays for this long, seconds, unless the registrar demands more.
const EXPIRES_S: u32 = 120;
/// Bindings of other nodes that one request removes.
const STALE_MAX: usize = 8;

/// Reason why an account is not registered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The registrar has refused the user name or the password.
    Password(Status),
    /// The registrar accepts the password, but no further binding.
    Occupied {
        /// The registrar's response.
        status: Status,
        /// Host and port of the binding that expires first.
        holder: String,
        /// The time that this binding has left.
        expires: Duration,
    },
    /// Any other response.
    Other(Status),
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Password(status) => write!(formatter, "the server answers {status}: check username and password"),
            Self::Occupied { status, holder, .. } => write!(
                formatter,
                "the server answers {status}: the password is right, but {holder} has registered the account"
            ),
            Self::Other(status) => write!(formatter, "the server answers {status}"),
        }
    }
}

/// The purpose of the pending request.
#[derive(Clone, Debug)]
enum Step {
    Bind,
    /// Lists the bindings after this 403, which may mean a wrong password or a full account.
    Query(Status),
    /// Removes the bindings of other nodes.
    Clear,
    Unbind,
}

/// The REGISTER requests of one account, which share their Call-ID.
#[derive(Debug)]
pub struct Registration {
    account: Uri,
    credentials: Credentials,
    local: Local,
    /// The parameter of the contacts of all nodes of the cluster.
    mark: String,
    /// The tag in `From`, by which responses find the registration.
    pub tag: String,
    sequence: u32,
    expires_s: u32,
    pending: Option<(Step, Transaction)>,
    /// Each attempt removes other bindings only once.
    has_cleared: bool,
    /// No query is needed to explain the next 403.
    has_wrong_password: bool,
}

impl Registration {
    /// An account that is not registered yet. `cluster` is a token that all nodes of one cluster share.
    #[must_use]
    pub fn new(account: Uri, credentials: Credentials, local: Local, cluster: &str) -> Self {
        Self {
            account,
            credentials,
            local,
            mark: format!(";cluster={cluster}"),
            tag: crate::random_token(),
            sequence: 0,
            expires_s: EXPIRES_S,
            pending: None,
            has_cleared: false,
            has_wrong_password: false,
        }
    }

    /// Starts to add or renew the binding, or to remove it.
    pub fn start(&mut self, registrar: Peer, is_wanted: bool, now: Instant) {
        self.has_cleared = false;
        if is_wanted {
            self.bind(registrar, now);
        } else {
            self.send(Step::Unbind, registrar, &[self.contact()], 0, now);
        }
    }

    fn contact(&self) -> String {
        self.local.contact(&self.account.user).replace('>', &format!("{}>", self.mark))
    }

    fn bind(&mut self, registrar: Peer, now: Instant) {
        self.send(Step::Bind, registrar, &[self.contact()], self.expires_s, now);
    }

    fn send(&mut self, step: Step, registrar: Peer, contacts: &[String], expires_s: u32, now: Instant) {
        self.sequence += 1;
        let to = format!("<{}>", self.account);
        let from = format!("{to};tag={}", self.tag);
        let domain = self.account.with_user("").to_string();
        let mut message = request("REGISTER", &domain, self.sequence, self.local, [&from, &to, &self.tag]);
        if !contacts.is_empty() {
            message = message.with("Contact", contacts.join(", ")).with("Expires", expires_s);
        }
        self.pending = Some((step, Transaction::new(registrar, message, now)));
    }

    /// Handles a response. The last one of an attempt gives the binding's lifetime, or the refusal.
    pub fn handle(&mut self, response: &Message, now: Instant) -> Option<Result<Duration, Refusal>> {
        let status = response.status.clone().filter(|status| status.0 >= 200)?;
        let (step, sent) = self.pending.take_if(|(_, sent)| sent.is_answered_by(response))?;
        if let Some(again) = sent.authorized(self.local, self.sequence + 1, response, &self.credentials, now) {
            self.sequence += 1;
            self.pending = Some((step, again));
            return None;
        }

        let result = if status.0 < 300 {
            self.handle_success(step, sent.peer, response, now)
        } else {
            self.handle_refusal(step, sent.peer, response, status, now).map(Err)
        };
        if let Some(result) = &result {
            self.has_wrong_password = matches!(result, Err(Refusal::Password(_)));
        }
        result
    }

    fn handle_success(
        &mut self,
        step: Step,
        registrar: Peer,
        response: &Message,
        now: Instant,
    ) -> Option<Result<Duration, Refusal>> {
        let all: Vec<Binding> = bindings(response).collect();
        let (own, others): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.address == self.local.address.to_string());
        let is_marked = |binding: &Binding| binding.uri.contains(&self.mark);
        let stale = others.iter().filter(|it| is_marked(it));
        let mut stale: Vec<String> = stale.map(|it| format!("<{}>", it.uri)).take(STALE_MAX).collect();

        match step {
            // A registrar that rewrites contacts to their source would not find a single one of another node.
            Step::Query(_) if !all.is_empty() && all.iter().all(is_marked) => stale = vec!["*".into()],
            // It lists the new binding with another address, which looks like that of another node.
            Step::Bind if own.is_empty() => stale.clear(),
            _ => {}
        }

        match step {
            Step::Bind | Step::Query(_) if !stale.is_empty() && !self.has_cleared => {
                self.has_cleared = true;
                self.send(Step::Clear, registrar, &stale, 0, now);
            }
            // Some registrars remove all bindings at once.
            Step::Clear => self.bind(registrar, now),
            Step::Bind | Step::Unbind => {
                let binding = own.first().copied().or_else(|| all.iter().find(|it| is_marked(it)));
                let granted = binding.and_then(|it| it.expires_s).or_else(|| seconds(response.header("Expires")));
                return Some(Ok(Duration::from_secs(
                    granted.unwrap_or(self.expires_s).clamp(10, self.expires_s).into(),
                )));
            }
            Step::Query(status) => {
                return Some(Err(match others.into_iter().min_by_key(|it| it.expires_s) {
                    Some(Binding { address: holder, expires_s, .. }) => {
                        let expires = Duration::from_secs(expires_s.unwrap_or(EXPIRES_S).into());
                        Refusal::Occupied { status, holder: holder.clone(), expires }
                    }
                    None => Refusal::Other(status),
                }));
            }
        }
        None
    }

    fn handle_refusal(
        &mut self,
        step: Step,
        registrar: Peer,
        response: &Message,
        status: Status,
        now: Instant,
    ) -> Option<Refusal> {
        let least = seconds(response.header("Min-Expires")).unwrap_or(0);
        match (step, status.0) {
            (Step::Bind, 423) if least > self.expires_s => {
                self.expires_s = least;
                self.bind(registrar, now);
            }
            (Step::Bind, 403) if !self.has_wrong_password => self.send(Step::Query(status), registrar, &[], 0, now),
            (Step::Clear, _) => self.bind(registrar, now),
            (_, 401 | 403 | 407) => return Some(Refusal::Password(status)),
            (Step::Query(first), _) => return Some(Refusal::Other(first)),
            _ => return Some(Refusal::Other(status)),
        }
        None
    }

    /// The request, if it is due.
    pub fn poll_transmit(&mut self, now: Instant) -> Option<(Peer, Message)> {
        self.pending.as_mut()?.1.poll_transmit(now)
    }

    /// The time at which it is due next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.pending.as_ref()?.1.send_at
    }
}

/// A contact in a registrar's response.
struct Binding {
    uri: String,
    /// Host and port.
    address: String,
    expires_s: Option<u32>,
}

fn bindings(response: &Message) -> impl Iterator<Item = Binding> {
    response.list("Contact").filter_map(|contact| {
        let named = NameAddr::parse(contact)?;
        let Uri { host, port, .. } = named.parts();
        let address = format!("{host}:{}", port.unwrap_or(5_060));
        Some(Binding { uri: named.uri, address, expires_s: seconds(parameter(contact, "expires")) })
    })
}

fn seconds(text: Option<&str>) -> Option<u32> {
    text?.parse().ok()
}
