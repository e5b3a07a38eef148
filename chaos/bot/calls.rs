//! Remote procedure calls that a bot answers. The payload is the time to wait in milliseconds, and the method's name is the answer.

use starling_client::Client;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::{RpcAck, RpcRequest, RpcResponse, rpc_response};
use std::time::{Duration, Instant};

/// The calls that have no answer yet, with the time for it.
#[derive(Default)]
pub(super) struct Calls(Vec<(Instant, RpcRequest)>);

impl Calls {
    pub(super) fn accept(&mut self, client: &mut Client, request: RpcRequest, now: Instant) {
        client.send_packet(Value::RpcAck(RpcAck { request_id: request.id.clone() }), now);
        let wait = Duration::from_millis(request.payload.parse::<u32>().unwrap_or(0).into());
        self.0.push((now + wait, request));
    }

    pub(super) fn answer_due(&mut self, client: &mut Client, now: Instant) {
        for (_, request) in self.0.extract_if(.., |(due, _)| *due <= now) {
            let value = Some(rpc_response::Value::Payload(request.method));
            client.send_packet(Value::RpcResponse(RpcResponse { request_id: request.id, value }), now);
        }
    }
}
