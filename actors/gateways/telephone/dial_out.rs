//! Outgoing calls and transfers, requested at any node. Their results come from the table, so that they outlast the call's node.

use crate::call::message::Transfer;
use crate::call_table::{CallStage, CallSummary};
use crate::dial_plan::{DialPlan, checked_uri, inline_trunk, plan, plan_by_provider};
use crate::error::{Result, TelephoneError, invalid, require};
use crate::node_calls::Request;
use crate::routing::fields::{check_durations, check_headers, duration};
use crate::routing::numbers::{is_number, plain};
use crate::service::Telephone;
use crate::settings::Provider;
use starling_jobs::policy::{CALLS, REGISTRATIONS};
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_runtime::ids::Ids;
use starling_sip::Uri;
use starling_tables::Table as _;
use std::time::Duration;

/// Time in which a call joins its room, or fails to.
const JOIN_TIME: Duration = Duration::from_secs(70);
const TRANSFER_TIME: Duration = Duration::from_secs(30);

impl Telephone {
    /// `CreateSIPParticipant`.
    ///
    /// # Errors
    /// [`TelephoneError`] for a wrong request, and for a call that fails before the request is answered.
    pub async fn dial(&self, mut request: lk::CreateSipParticipantRequest) -> Result<lk::SipParticipantInfo> {
        let settings = &self.shared.routing.settings;
        let waits = request.wait_until_answered;
        let plan = match (request.trunk.take(), settings.providers.iter().find(|it| it.name == request.sip_trunk_id)) {
            (Some(config), _) => plan(inline_trunk(config), request)?,
            (None, Some(provider)) => plan_by_provider(provider, request)?,
            (None, None) => {
                require(!request.sip_trunk_id.is_empty(), "sip_trunk_id or trunk is missing")?;
                plan(self.shared.routing.outbound(&request.sip_trunk_id).await?, request)?
            }
        };
        settings.check_server(&plan.next_hop, "the trunk")?;

        let limits = settings.limits.get();
        let claims = &plan.claims;
        let names = limits
            .check_room_name(&claims.video.room)
            .and(limits.check_identity(&claims.sub))
            .and(limits.check_name(&claims.name));
        names
            .and(limits.check_metadata(&claims.metadata))
            .and(limits.check_attributes(&claims.attributes))
            .map_err(invalid)?;

        self.place(plan, waits).await
    }

    /// Calls a number for the host of a meeting, and waits for the answer.
    ///
    /// # Errors
    /// [`TelephoneError`] for a number that the operator does not allow, beyond the limit, and for a failed call.
    pub async fn dial_guest(&self, room: &RoomName, number: &str) -> Result<lk::SipParticipantInfo> {
        let number = plain(number);
        let allows = |provider: &&Provider| {
            is_number(&number) && provider.dial_prefixes.iter().any(|prefix| number.starts_with(prefix))
        };
        let providers = &self.shared.routing.settings.providers;
        let provider = providers.iter().find(allows).ok_or_else(|| {
            let prefixes = Vec::from_iter(providers.iter().flat_map(|it| it.dial_prefixes.clone())).join(", ");
            invalid(format!("the number must be a phone number that begins with one of the dial_prefixes [{prefixes}]"))
        })?;
        let mut plan = plan_by_provider(
            provider,
            lk::CreateSipParticipantRequest { sip_call_to: number, room_name: room.to_string(), ..Default::default() },
        )?;

        plan.claims = plan.party.claims_of_guest(room.clone());
        plan.claims.video.invited = true;
        plan.options.has_menu = true;
        plan.page_calls_max = Some(provider.dial_calls_max);
        self.place(plan, true).await
    }

    async fn place(&self, plan: DialPlan, waits: bool) -> Result<lk::SipParticipantInfo> {
        let id = plan.party.call_id.clone();
        let mut started = Err(TelephoneError::NotReady("no node takes calls: set telephone.port".into()));

        // Many providers take calls only from the node that has registered. One node makes all calls of the page through one provider,
        // so that their limit is exact.
        let reach = self.shared.reach();
        let nodes = match self.shared.routing.settings.registered_account(&plan.next_hop, &plan.credentials) {
            Some(provider) => reach.candidates(&REGISTRATIONS, &provider.name),
            None if plan.page_calls_max.is_some() => reach.candidates(&CALLS, &plan.party.trunk_id),
            None => reach.candidates(&CALLS, &id),
        };
        let nodes_max = if plan.page_calls_max.is_some() { 1 } else { usize::MAX };
        for node in nodes.iter().take(nodes_max) {
            started = self.ask(node, Request::Dial(plan.clone().into())).await;
            // A node that does not answer may have dialled.
            if !matches!(started, Err(TelephoneError::Full(_))) {
                break;
            }
        }

        started?;
        let is_done = |call: &CallSummary| if waits { call.was_answered } else { !call.sid.is_empty() };
        let call = self.await_call(&id, JOIN_TIME + plan.options.ringing_timeout.unwrap_or_default(), is_done).await?;
        Ok(lk::SipParticipantInfo {
            participant_id: call.sid,
            participant_identity: plan.claims.sub.into(),
            room_name: call.room.into(),
            sip_call_id: id,
        })
    }

    /// Waits for a state of a call, and fails if the call ends without it.
    async fn await_call(
        &self,
        id: &str,
        limit: Duration,
        is_done: impl Fn(&CallSummary) -> bool,
    ) -> Result<CallSummary> {
        let mut changes = self.shared.calls.changes();
        let waiting = async {
            loop {
                let call = self.shared.calls.table().entry(id).map(|entry| entry.summary.clone());
                match call {
                    Some(call) if is_done(&call) => return Ok(call),
                    Some(call) if call.stage == CallStage::Hangup => {
                        return Err(call.status.map_or(TelephoneError::NotReady(call.reason), TelephoneError::Sip));
                    }
                    _ => drop(changes.changed().await),
                }
            }
        };

        tokio::time::timeout(limit, waiting)
            .await
            .map_err(|_| TelephoneError::Unavailable("the call's node has not reported the result".into()))?
    }

    /// `TransferSIPParticipant`.
    ///
    /// # Errors
    /// [`TelephoneError`] for a wrong request and for a failed transfer, after which the call goes on.
    pub async fn transfer(
        &self,
        request: lk::TransferSipParticipantRequest,
    ) -> Result<lk::TransferSipParticipantResponse> {
        let target = request.transfer_to.trim_start_matches('<').trim_end_matches('>');
        let uri = checked_uri(if is_number(target) { format!("tel:{target}") } else { target.into() }, "transfer_to")?;
        self.shared.routing.settings.check_server(&Uri::parse(&uri).unwrap_or_default(), "transfer_to")?;
        check_headers(&request.headers, &Default::default()).and(check_durations(&[request.ringing_timeout]))?;
        self.shared.calls.complete().await?;

        let is_meant =
            |call: &CallSummary| call.room == request.room_name && call.identity == request.participant_identity;
        let found = self
            .shared
            .calls
            .table()
            .running()
            .find(|it| is_meant(&it.summary))
            .map(|it| (it.node.clone(), it.summary.clone()));

        let (node, call) = found.ok_or_else(|| {
            TelephoneError::Unknown(format!("a call of {:?} in this room", request.participant_identity))
        })?;
        if !call.was_answered {
            return Err(TelephoneError::NotReady("the call has not been answered yet".into()));
        }

        let id = Ids::random().sid("STR_");
        let timeout = duration(request.ringing_timeout).unwrap_or(TRANSFER_TIME);
        #[expect(deprecated, reason = "older clients ask for the tone with play_dialtone")]
        let plays_ringback = request.play_dialtone || request.dialtone != lk::SipDialtone::Disabled as i32;
        let transfer =
            Transfer { id: id.clone(), uri, headers: request.headers.into_iter().collect(), plays_ringback, timeout };
        self.ask(&node, Request::Transfer { call: call.id.clone(), transfer: transfer.into() }).await?;

        let is_done = |call: &CallSummary| call.transfer.as_ref().is_some_and(|(latest, _)| *latest == id);
        match self.await_call(&call.id, timeout + Duration::from_secs(5), is_done).await?.transfer {
            Some((_, status)) if status.0 >= 300 => Err(TelephoneError::Sip(status)),
            _ => Ok(lk::TransferSipParticipantResponse {
                transfer_id: id,
                status: lk::SipTransferStatus::StsTransferSuccessful.into(),
                reason: lk::SipTransferReason::StrCompleted.into(),
                sip_status: None,
            }),
        }
    }
}
