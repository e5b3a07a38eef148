//! Remote procedure calls of the server API: the room calls a method of a participant's client through its data channel.

use crate::calls::call_log::LoggedCall;
use crate::calls::wire::{CallRefusal, RoomAnswer};
use crate::room::RoomState;
use crate::state::server_calls::{RPC_ACK_TIMEOUT, SERVER_CALLS_MAX, ServerCall};
use starling_actor_types::blob::Blob;
use starling_media_types::codec::Channel;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::rpc_response;
use std::time::{Duration, Instant};

/// Version of the RPC messages.
const RPC_VERSION: u32 = 1;
/// Start of the id that a client receives; the id of the call follows.
const RPC_PREFIX: &str = "RPC_";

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

impl RoomState {
    /// Calls a method of a participant for the call with this id.  The response
    /// follows in [`RoomState::take_finished_rpcs`].
    pub(crate) fn perform_rpc(
        &mut self,
        call: &str,
        request: lk::PerformRpcRequest,
        now: Instant,
    ) -> Result<(), CallRefusal> {
        let lk::PerformRpcRequest { destination_identity, method, payload, response_timeout_ms, .. } = request;
        let sid = self.sid(&destination_identity)?;
        self.require_sdk(&destination_identity)?;
        let id = rpc_id(call);
        if self.server_calls.len() >= SERVER_CALLS_MAX {
            self.finish_rpc(RpcFailure::SendFailed.response(&id), now);
            return Ok(());
        }
        let (at_ms, awaits) = (self.calendar.unix_ms(now), Some((sid.clone(), response_timeout_ms)));
        self.log.log_call(LoggedCall { id: call.into(), at_ms, answer: Blob::default(), awaits });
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
        // Like other reliable messages, it reaches a client whose connection arrives here a moment after the room.
        self.send_data_once(&id, &packet, Channel::Reliable, now);
        let respond_by = now + Duration::from_millis(response_timeout_ms.into());
        let call = ServerCall { sid, acknowledge_by: Some(now + RPC_ACK_TIMEOUT), respond_by };
        self.server_calls.insert(id, call);
        Ok(())
    }

    /// Whether the call with this id waits for a client's response.
    pub(crate) fn awaits_client(&self, call: &str) -> bool {
        self.server_calls.contains_key(&rpc_id(call))
    }

    /// Waits for the responses to the previous host's calls. That host may have received their acknowledgements.
    pub(crate) fn restore_server_calls(&mut self, now: Instant) {
        for call in self.log.calls().calls() {
            let Some((sid, timeout_ms)) = call.awaits.clone() else { continue };
            let respond_by = now + Duration::from_millis(timeout_ms.into());
            self.server_calls.insert(rpc_id(&call.id), ServerCall { sid, acknowledge_by: None, respond_by });
        }
    }

    /// Handles a participant's acknowledgement of, or response to a call of the server. Returns whether the packet was one.
    pub(crate) fn answers_server(&mut self, sid: &str, packet: &lk::DataPacket, now: Instant) -> bool {
        let id = match &packet.value {
            Some(Value::RpcAck(ack)) => &ack.request_id,
            Some(Value::RpcResponse(response)) => &response.request_id,
            _ => return false,
        };
        let Some(call) = self.server_calls.get_mut(id).filter(|call| call.sid == sid) else { return false };
        match &packet.value {
            Some(Value::RpcResponse(response)) => self.finish_rpc(response.clone(), now),
            _ => call.acknowledge_by = None,
        }
        true
    }

    /// Ends the calls whose participant has left or is too late.
    pub(crate) fn expire_server_calls(&mut self, now: Instant) {
        let failures = self.server_calls.iter().filter_map(|(id, call)| {
            let failure = match call.acknowledge_by {
                _ if !self.members.contains(&call.sid) => RpcFailure::RecipientDisconnected,
                Some(by) if by <= now => RpcFailure::ConnectionTimeout,
                _ if call.respond_by <= now => RpcFailure::ResponseTimeout,
                _ => return None,
            };
            Some(failure.response(id))
        });
        for response in failures.collect::<Vec<_>>() {
            self.finish_rpc(response, now);
        }
    }

    fn finish_rpc(&mut self, response: lk::RpcResponse, now: Instant) {
        self.server_calls.remove(&response.request_id);
        let call = response.request_id.strip_prefix(RPC_PREFIX).unwrap_or_default().to_owned();
        self.log_call(call.clone(), &RoomAnswer::of(&response), now);
        self.finished_rpcs.push((call, response));
    }

    /// The responses that have arrived, or the errors in their place, by the call's id.
    pub(crate) fn take_finished_rpcs(&mut self) -> Vec<(String, lk::RpcResponse)> {
        std::mem::take(&mut self.finished_rpcs)
    }
}

fn rpc_id(call: &str) -> String {
    format!("{RPC_PREFIX}{call}")
}
