//! Remote procedure calls of the server API: the room calls a method of a participant's client through its data channel.

use crate::calls::call_log::LoggedCall;
use crate::calls::wire::RoomAnswer;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::state::message_log::MessageLog;
use crate::state::reorder_buffer::RELAYED_WAIT;
use starling_actor_types::blob::Blob;
use starling_actor_types::calendar::Calendar;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::rpc_response;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Version of the RPC messages.
const RPC_VERSION: u32 = 1;
/// Start of the id that a client receives; the id of the call follows.
const RPC_PREFIX: &str = "RPC_";
/// Time for the client's acknowledgement: LiveKit's value.
const RPC_ACK_TIMEOUT: Duration = Duration::from_secs(2);
/// Unanswered calls of one room. Further ones are refused.
const SERVER_CALLS_MAX: usize = 1_024;

/// One call.
#[derive(Debug)]
struct ServerCall {
    /// Sid of the called participant.
    sid: String,
    /// Latest time for the acknowledgement; `None` once it has arrived.
    acknowledge_by: Option<Instant>,
    /// Latest time for the response.
    respond_by: Instant,
}

/// Errors of LiveKit's SDKs, by code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RpcFailure {
    ConnectionTimeout = 1501,
    ResponseTimeout = 1502,
    RecipientDisconnected = 1503,
    SendFailed = 1505,
}

impl RpcFailure {
    fn response(self, id: &str) -> lk::RpcResponse {
        let message = match self {
            Self::ConnectionTimeout => "Connection timeout",
            Self::ResponseTimeout => "Response timeout",
            Self::RecipientDisconnected => "Recipient disconnected",
            Self::SendFailed => "Failed to send",
        };
        let error = lk::RpcError { code: self as u32, message: message.into(), data: String::new() };
        lk::RpcResponse { request_id: id.into(), value: Some(rpc_response::Value::Error(error)) }
    }
}

#[derive(Debug)]
pub(crate) struct ServerCalls {
    calendar: Calendar,
    /// By the id that the client has received.
    open: BTreeMap<String, ServerCall>,
    /// Responses by the call's id, until the host has taken them.
    finished: Vec<(String, lk::RpcResponse)>,
}

impl ServerCalls {
    pub(crate) fn new(calendar: Calendar) -> Self {
        Self { calendar, open: BTreeMap::new(), finished: Vec::new() }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.open.values().flat_map(|call| call.acknowledge_by.into_iter().chain([call.respond_by])).min()
    }

    /// Returns the packet that calls a method of a participant. The response follows in [`ServerCalls::take_finished`].
    pub(crate) fn start(
        &mut self,
        log: &mut MessageLog,
        call: &str,
        callee: &Member,
        request: lk::PerformRpcRequest,
        now: Instant,
    ) -> Option<lk::DataPacket> {
        let lk::PerformRpcRequest { destination_identity, method, payload, response_timeout_ms, .. } = request;
        let id = rpc_id(call);
        if self.open.len() >= SERVER_CALLS_MAX {
            self.finish(log, RpcFailure::SendFailed.response(&id), now);
            return None;
        }

        let sid = callee.info.sid.clone();
        let at_ms = self.calendar.unix_ms(now);
        let awaits = Some((sid.clone(), response_timeout_ms));
        log.log_call(LoggedCall { id: call.into(), at_ms, answer: Blob::default(), awaits, is_merged: false });

        let request = lk::RpcRequest {
            id: id.clone(),
            method,
            payload,
            response_timeout_ms,
            version: RPC_VERSION,
            ..Default::default()
        };

        // The client addresses its response to this identity.
        let packet = lk::DataPacket {
            participant_identity: id.clone(),
            destination_identities: vec![destination_identity],
            value: Some(Value::RpcRequest(request)),
            ..Default::default()
        };

        let respond_by = now + Duration::from_millis(response_timeout_ms.into());
        let call = ServerCall { sid, acknowledge_by: Some(reachable_at(callee, now) + RPC_ACK_TIMEOUT), respond_by };
        self.open.insert(id, call);
        Some(packet)
    }

    /// Whether the call with this id waits for a client's response.
    pub(crate) fn awaits_client(&self, call: &str) -> bool {
        self.open.contains_key(&rpc_id(call))
    }

    /// Waits for the responses to another host's calls. That host may have received their acknowledgements.
    pub(crate) fn restore(&mut self, log: &MessageLog, now: Instant) {
        for call in log.calls().calls() {
            let Some((sid, timeout_ms)) = call.awaits.clone() else { continue };
            let respond_by = now + Duration::from_millis(timeout_ms.into());
            self.open.entry(rpc_id(&call.id)).or_insert(ServerCall { sid, acknowledge_by: None, respond_by });
        }
    }

    /// Handles a participant's acknowledgement of, or response to a call of the server. Returns whether the packet was one.
    pub(crate) fn answered(&mut self, log: &mut MessageLog, sid: &str, packet: &lk::DataPacket, now: Instant) -> bool {
        let id = match &packet.value {
            Some(Value::RpcAck(ack)) => &ack.request_id,
            Some(Value::RpcResponse(response)) => &response.request_id,
            _ => return false,
        };
        let Some(call) = self.open.get_mut(id).filter(|call| call.sid == sid) else { return false };

        match &packet.value {
            Some(Value::RpcResponse(response)) => self.finish(log, response.clone(), now),
            _ => call.acknowledge_by = None,
        }
        true
    }

    /// Ends the calls whose participant has left or is too late.
    pub(crate) fn expire(&mut self, log: &mut MessageLog, members: &Members, now: Instant) {
        let failures = self.open.iter().filter_map(|(id, call)| {
            let failure = match call.acknowledge_by {
                _ if !members.contains(&call.sid) => RpcFailure::RecipientDisconnected,
                Some(by) if by <= now => RpcFailure::ConnectionTimeout,
                _ if call.respond_by <= now => RpcFailure::ResponseTimeout,
                _ => return None,
            };
            Some(failure.response(id))
        });

        for response in failures.collect::<Vec<_>>() {
            self.finish(log, response, now);
        }
    }

    fn finish(&mut self, log: &mut MessageLog, response: lk::RpcResponse, now: Instant) {
        self.open.remove(&response.request_id);
        let call = response.request_id.strip_prefix(RPC_PREFIX).unwrap_or_default().to_owned();
        log.log_answer(call.clone(), &RoomAnswer::of(&response), self.calendar.unix_ms(now));
        self.finished.push((call, response));
    }

    /// The responses that have arrived, or the errors in their place, by the call's id.
    pub(crate) fn take_finished(&mut self) -> Vec<(String, lk::RpcResponse)> {
        std::mem::take(&mut self.finished)
    }
}

/// When a client's data channel works at the latest. After a move it waits for the client's resume, or for a restart of SCTP.
fn reachable_at(callee: &Member, now: Instant) -> Instant {
    if callee.awaits_resume() {
        return now + RELAYED_WAIT;
    }
    callee.reorder_buffer.relayed_until.map_or(now, |until| until.max(now))
}

fn rpc_id(call: &str) -> String {
    format!("{RPC_PREFIX}{call}")
}
