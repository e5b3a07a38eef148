//! The endpoints of all links: by link for received envelopes, by member for sending, with the ractor session of each.

use crate::gateway::endpoint::LinkEndpoint;
use crate::gateway::transport::{RemoteGateway, Transport};
use crate::gateway::{LinkStatus, StatusChange};
use crate::member::MemberId;
use parking_lot::RwLock;
use ractor::ActorId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::mpsc;

/// ractor's scope in which peers look for a node's gateway. Part of the protocol.
pub(crate) const SCOPE: &str = "starling";
/// Group of the gateway in that scope. Part of the protocol.
pub(crate) const GROUP: &str = "gateway";

/// This node's endpoints. As many as links, whose number the membership limits.
#[derive(Debug)]
pub(crate) struct Endpoints {
    table: RwLock<Table>,
    status_changes: mpsc::UnboundedSender<StatusChange>,
}

#[derive(Debug, Default)]
struct Table {
    by_link: BTreeMap<u64, Arc<LinkEndpoint>>,
    /// Endpoints whose peer gateway was found.
    by_member: BTreeMap<MemberId, Arc<LinkEndpoint>>,
    /// ractor's id of the session that carries a link.
    sessions: BTreeMap<u64, u64>,
    /// Members whose links may rest.
    unwatched: BTreeSet<MemberId>,
}

impl Endpoints {
    pub(crate) fn new(status_changes: mpsc::UnboundedSender<StatusChange>) -> Arc<Self> {
        Arc::new(Self { table: RwLock::default(), status_changes })
    }

    pub(crate) fn insert(&self, endpoint: Arc<LinkEndpoint>) {
        self.write(|table| table.by_link.insert(endpoint.link, endpoint));
    }

    /// Adds the endpoint of a link with plain frames, on which messages can be sent at once.
    pub(crate) fn insert_framed(&self, endpoint: &Arc<LinkEndpoint>, transport: Box<dyn Transport>) {
        endpoint.allow_rest();
        self.insert(Arc::clone(endpoint));
        self.open(endpoint, transport);
    }

    pub(crate) fn set_unwatched(&self, members: BTreeSet<MemberId>) {
        self.write(|table| {
            for member in table.unwatched.symmetric_difference(&members) {
                if let Some(endpoint) = table.by_member.get(member) {
                    endpoint.set_watched(!members.contains(member));
                }
            }
            table.unwatched = members;
        });
    }

    pub(crate) fn find(&self, link: u64) -> Option<Arc<LinkEndpoint>> {
        self.read(|table| table.by_link.get(&link).cloned())
    }

    /// The endpoint of the link to this process, if messages can be sent.
    pub(crate) fn by_member(&self, member: &MemberId) -> Option<Arc<LinkEndpoint>> {
        self.read(|table| table.by_member.get(member).cloned())
    }

    /// Stops sending on a link. Callers that wait for answers get an error after [`Endpoints::remove`].
    pub(crate) fn hide(&self, link: u64) {
        self.write(|table| table.by_member.retain(|_, endpoint| endpoint.link != link));
    }

    pub(crate) fn remove(&self, link: u64) -> Option<Arc<LinkEndpoint>> {
        self.write(|table| {
            table.sessions.remove(&link);
            let endpoint = table.by_link.remove(&link)?;
            if table.by_member.get(&endpoint.member).is_some_and(|other| other.link == link) {
                table.by_member.remove(&endpoint.member);
            }
            Some(endpoint)
        })
    }

    /// Records the ractor session that carries a link.
    pub(crate) fn session_opened(&self, link: u64, session: u64) {
        self.write(|table| {
            if table.by_link.contains_key(&link) {
                table.sessions.insert(link, session);
            }
        });
    }

    /// Looks for the peer's gateway. Returns true if it is found now or was before.
    pub(crate) fn attach(&self, endpoint: &Arc<LinkEndpoint>) -> bool {
        if endpoint.is_attached() {
            return true;
        }
        let Some(session) = self.read(|table| table.sessions.get(&endpoint.link).copied()) else { return false };
        let found = ractor::pg::get_scoped_members(&SCOPE.into(), &GROUP.into())
            .into_iter()
            .find(|cell| matches!(cell.get_id(), ActorId::Remote { node_id, .. } if node_id == session));
        let Some(cell) = found else { return false };
        self.open(endpoint, Box::new(RemoteGateway(cell.into())));

        true
    }

    fn open(&self, endpoint: &Arc<LinkEndpoint>, transport: Box<dyn Transport>) {
        if !endpoint.attach(transport) {
            return;
        }
        self.write(|table| {
            endpoint.set_watched(!table.unwatched.contains(&endpoint.member));
            table.by_member.insert(endpoint.member.clone(), Arc::clone(endpoint));
        });
        // Sending fails after the links were stopped; then the status no longer matters.
        let _ = self.status_changes.send(StatusChange { link: endpoint.link, status: LinkStatus::Open });
    }

    fn read<T>(&self, read: impl FnOnce(&Table) -> T) -> T {
        read(&self.table.read())
    }

    fn write<T>(&self, change: impl FnOnce(&mut Table) -> T) -> T {
        change(&mut self.table.write())
    }
}
