//! The part of the room that takes a join. A session stays there until it ends.

use super::id_of;
use super::root::SUBROOMS_MAX;
use super::state::Admission;
use crate::client::{Join, has_fixed_address};
use crate::error::JoinError;
use crate::permission;
use crate::room::RoomState;
use crate::state::member::Member;
use crate::subrooms::routing::{BUSY_PERCENT, Routing, Surroundings, Ticket};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::participant_info::Kind;
use starling_protocol::subroom::{ID_PREFIX, name};
use std::time::{Duration, Instant};

/// Sessions that a part takes although its node is busy. Fewer are not worth a subroom elsewhere.
const BUSY_SESSIONS_MIN: usize = 25;
/// Refusals of subrooms after which the root takes a join itself.
const REFUSALS_MAX: usize = 3;
/// Time for a client to reach its subroom, during which its place is kept.
const ADMISSION_KEPT: Duration = Duration::from_secs(10);
/// Tickets that may be on their way. Further joins are refused as unavailable.
const ADMISSIONS_MAX: usize = 4_096;
/// Time for which no joins go to a node that had no place for one, and no subroom is added after one found no node.
const FULL_PAUSE: Duration = Duration::from_secs(3);

enum Destination {
    Root,
    Subroom(String),
    /// A new subroom for the clients of this region.
    New(String),
}

impl RoomState {
    /// Whether a join has to wait for an attachment.
    pub(crate) fn holds_back(&self, join: &Join) -> bool {
        let as_root = self.part.role.root().is_some_and(|root| root.awaits_until.is_some())
            && !(join.parameters.reconnect && self.has_session_of(join));
        as_root || self.part.role.subroom().is_some_and(|subroom| subroom.awaits_until.is_some())
    }

    /// Returns the ticket of a join or resume that belongs in a subroom, or `None` if this part handles it.
    pub(crate) fn route_join(&mut self, join: &mut Join, now: Instant) -> Result<Option<Ticket>, JoinError> {
        if !self.part.decides() {
            return self.check_ticket(join, now).map(|()| None);
        }

        self.check_exclusion(&join.claims)?;
        if join.parameters.reconnect {
            return Ok(self.route_resume(join));
        }

        self.note_refusal(join, now);
        let id = match self.destination(join, now) {
            Destination::Root => return join.routing.surroundings.full.clone().map_or(Ok(None), Err),
            Destination::Subroom(id) => {
                self.prepare_admission(join, now)?;
                id
            }
            Destination::New(region) => {
                self.prepare_admission(join, now)?;
                let id = self.ids.sid(ID_PREFIX);
                self.add_subroom(&id, region, now);
                id
            }
        };

        let identity = &join.claims.sub;
        let waits = self.must_wait(join)?;
        let present = self.members.by_identity(identity);
        let takes_place = !waits && !present.is_some_and(Member::takes_place);
        let participants = self.counted.0 + usize::from(takes_place && !join.claims.video.hidden);
        let returns = self.may_have_events_elsewhere(join);
        let cursor = self.log.end();
        let mutes = self.room.omitted_values.take_mutes(identity);
        let ticket = Ticket { waits, participants, returns, cursor, mutes, ..self.ticket(&id) };

        self.end_reservation(identity);
        let admission = Admission { subroom: id, takes_place, until: now + ADMISSION_KEPT };
        if let Some(root) = self.part.role.root_mut() {
            root.admissions.insert(identity.clone(), admission);
        }
        Ok(Some(ticket))
    }

    fn ticket(&self, id: &str) -> Ticket {
        let record = self.room.parts.subrooms.get(id).cloned().unwrap_or_default();
        Ticket {
            subroom: name(&self.room.name, id),
            region: record.region,
            last_host: record.node,
            ..Ticket::default()
        }
    }

    /// An unknown session may be in a subroom that has not attached. Its resume has placement start that subroom if it is gone, so
    /// that it attaches, and the root need not wait for it until its time is over.
    fn route_resume(&self, join: &Join) -> Option<Ticket> {
        let root = self.part.role.root()?;
        let identity = &join.claims.sub;
        let is_unknown = !self.has_session_of(join) && !root.admissions.contains_key(identity);
        let missing = root.subrooms.iter().find(|(_, branch)| is_unknown && !branch.is_known);
        let ticket = self.ticket(missing.map(|(id, _)| id.as_str()).or_else(|| self.home_of(identity))?);
        // A subroom that has never attached may have run all the same.
        let last_host = ticket.last_host.clone().or_else(|| self.part.host.as_ref().map(|(me, _)| me.clone()));
        Some(Ticket { last_host, is_tentative: is_unknown, ..ticket })
    }

    /// Whether a member has the session of a resume. An outdated document can have an earlier session of the same identity.
    fn has_session_of(&self, join: &Join) -> bool {
        let sid = &join.parameters.participant_sid;
        self.members.by_identity(&join.claims.sub).is_some_and(|member| sid.is_empty() || *sid == member.info.sid)
    }

    /// Does everything for a join that concerns the whole room.
    fn prepare_admission(&mut self, join: &mut Join, now: Instant) -> Result<(), JoinError> {
        self.configure(&join.claims, now);
        self.report_start(now);
        self.restore_role(&mut join.claims, now);
        self.validate(join)?;

        if self.part.role.root().is_some_and(|root| root.admissions.len() >= ADMISSIONS_MAX) {
            return Err(JoinError::Unavailable {
                reason: format!("{ADMISSIONS_MAX} people are joining the room").into(),
            });
        }

        if join.claims.video.only_room {
            self.meeting.mark_page(self.calendar.unix_ms(now));
        }
        self.apply_meeting_effects(now);
        Ok(())
    }

    fn destination(&self, join: &Join, now: Instant) -> Destination {
        let Routing { refused_by, surroundings, .. } = &join.routing;
        let identity = &join.claims.sub;
        let size = self.config.room.subroom_size;

        // The agent and egress services work with the root, and a pinned session should keep no other part in its place.
        if permission::kind(&join.claims) != Kind::Standard
            || permission::is_dependent(&join.claims)
            || has_fixed_address(&join.parameters.client)
        {
            return Destination::Root;
        }

        let has_refused = |id: &str| refused_by.iter().any(|subroom| id_of(subroom) == Some(id));
        if let Some(id) = self.home_of(identity).filter(|id| !has_refused(id)) {
            return Destination::Subroom(id.into());
        }

        // The root has the values that such a token lacks.
        let stays =
            join.claims.omits_values || self.members.by_identity(identity).is_some_and(|it| it.remote().is_none());
        let fits = surroundings.far_region.is_none()
            && self.members.counts().sessions < size
            && !self.is_crowded(surroundings);

        // A client in a subroom would neither hear nor see the others.
        if size == 0 || stays || fits || surroundings.is_cut_off || refused_by.len() >= REFUSALS_MAX {
            return Destination::Root;
        }

        let region = surroundings.far_region.as_ref().unwrap_or(&self.config.node.region);
        let may_grow = self.part.role.root().is_none_or(|root| {
            root.subrooms.len() < SUBROOMS_MAX && root.no_growth_until.is_none_or(|until| until <= now)
        });
        match self.fullest_subroom(region, size, now) {
            Some(id) => Destination::Subroom(id.clone()),
            None if may_grow && surroundings.has_other_nodes => Destination::New(region.clone()),
            None => Destination::Root,
        }
    }

    /// Filling the fullest subroom first lets the others run empty, so that the room shrinks.
    fn fullest_subroom(&self, region: &str, size: usize, now: Instant) -> Option<&String> {
        let root = self.part.role.root()?;
        let in_region = |id: &String| self.room.parts.subrooms.get(id).is_some_and(|record| record.region == region);
        let open = root
            .subrooms
            .iter()
            .filter(|(id, branch)| self.members.count_at(id) < size && branch.takes_joins(now) && in_region(id));
        let arriving = |id: &String| root.admissions.values().filter(|admission| admission.subroom == *id).count();
        let sizes = open.map(|(id, _)| (self.members.count_at(id) + arriving(id), id));
        sizes.filter(|(count, _)| *count < size).max().map(|(_, id)| id)
    }

    /// Whether this part should leave a join to another node.
    fn is_crowded(&self, surroundings: &Surroundings) -> bool {
        surroundings.full.is_some() || (surroundings.is_busy && self.members.counts().sessions >= BUSY_SESSIONS_MIN)
    }

    /// Sends no joins for a while to the node of the subroom that has just refused this one.
    fn note_refusal(&mut self, join: &Join, now: Instant) {
        let Some((id, root)) = join.routing.refused_by.last().and_then(|it| id_of(it)).zip(self.part.role.root_mut())
        else {
            return;
        };

        root.admissions.remove(&join.claims.sub);
        let node = root.link(id).map(|link| link.node.clone());
        if node.is_none() {
            root.no_growth_until = Some(now + FULL_PAUSE);
        }

        for (other, branch) in &mut root.subrooms {
            if other == id || branch.link.as_ref().is_some_and(|link| Some(&link.node) == node.as_ref()) {
                branch.full_until = Some(now + FULL_PAUSE);
            }
        }
    }

    fn check_ticket(&mut self, join: &Join, now: Instant) -> Result<(), JoinError> {
        let Routing { ticket, surroundings, .. } = &join.routing;
        let ticket = ticket.as_ref().ok_or(JoinError::PermissionDenied)?;
        if ticket.is_tentative {
            self.check_tentative_resume(join, now)?;
        }

        if join.parameters.reconnect {
            return Ok(());
        }
        if !self.room.is_configured {
            return Err(JoinError::Unavailable { reason: "the room's first node does not answer".into() });
        }

        // Elsewhere, a reload of the page would be reported before the end of the session that it replaces.
        let is_reload = self.members.by_identity(&join.claims.sub).is_some_and(|member| member.remote().is_none());
        if self.is_crowded(surroundings) && !is_reload {
            let busy = JoinError::NodeFull { what: "percent of its capacity".into(), limit: BUSY_PERCENT as usize };
            return Err(surroundings.full.clone().unwrap_or(busy));
        }

        self.counted.0 = ticket.participants;
        Ok(())
    }

    /// Sends a resume back to the root, unless this subroom has its session or one that has replaced it.
    fn check_tentative_resume(&mut self, join: &Join, now: Instant) -> Result<(), JoinError> {
        if let Some(member) = self.members.by_identity(&join.claims.sub).filter(|member| member.remote().is_none()) {
            if self.has_session_of(join) || !member.is_disconnected() || self.is_arriving(member) {
                return Ok(());
            }
            // The client has left this session for a later one, which the root rebuilds only if the identity is free.
            self.disconnect(&member.info.sid.clone(), DisconnectReason::DuplicateIdentity, Action::Disconnect, now);
        }
        Err(JoinError::Unavailable { reason: "a node of the room does not answer".into() })
    }

    /// Id of the subroom in which a participant is, or to which it is on its way.
    fn home_of(&self, identity: &ParticipantIdentity) -> Option<&str> {
        let admitted = self.part.role.root()?.admissions.get(identity).map(|admission| admission.subroom.as_str());
        admitted.or_else(|| Some(self.members.by_identity(identity)?.remote()?.home.as_str()))
    }

    /// Returns whether the participant had a ticket for this subroom.
    pub(super) fn end_admission(&mut self, id: &str, identity: &ParticipantIdentity) -> bool {
        let Some(root) = self.part.role.root_mut() else { return false };
        root.admissions.get(identity).is_some_and(|it| it.subroom == id) && root.admissions.remove(identity).is_some()
    }

    /// Number of places that are kept for other identities on their way to a subroom.
    pub(crate) fn admitted_except(&self, identity: &ParticipantIdentity) -> usize {
        let admissions = self.part.role.root().into_iter().flat_map(|root| &root.admissions);
        admissions.filter(|(other, admission)| admission.takes_place && *other != identity).count()
    }

    /// Whether participants of a subroom may be missing at this root.
    fn lacks_members(&self) -> bool {
        self.part.role.root().is_some_and(|root| root.lacks_members())
    }

    /// Whether people are on their way to a subroom, or may be in one that has not attached.
    pub(super) fn expects_members(&self) -> bool {
        self.lacks_members() || self.part.role.root().is_some_and(|root| !root.admissions.is_empty())
    }
}
