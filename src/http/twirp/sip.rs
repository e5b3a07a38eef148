//! `livekit.SIP`: trunks, dispatch rules, outgoing calls and transfers.

use super::call::Call;
use super::error::{Code, TwirpError};
use crate::http::state::HttpState;
use axum::response::Response;
use starling_access::{Action, Caller, Object};
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_telephone::TelephoneError;

/// Carries out a call.
pub(super) async fn serve(
    state: &HttpState,
    caller: &Caller,
    method: &str,
    call: &Call,
) -> Result<Response, TwirpError> {
    let (telephone, routing) = state.telephone().map(|telephone| (telephone, telephone.routing()))?;
    Ok(match method {
        "CreateSIPInboundTrunk" => call.answer(&routing.create_inbound(call.read()?).await?),
        "CreateSIPOutboundTrunk" => call.answer(&routing.create_outbound(call.read()?).await?),
        "CreateSIPDispatchRule" => call.answer(&routing.create_rule(call.read()?).await?),
        "UpdateSIPInboundTrunk" => call.answer(&routing.update_inbound(call.read()?).await?),
        "UpdateSIPOutboundTrunk" => call.answer(&routing.update_outbound(call.read()?).await?),
        "UpdateSIPDispatchRule" => call.answer(&routing.update_rule(call.read()?).await?),
        "ListSIPTrunk" => call.answer(&routing.list_trunks(call.read()?).await?),
        "ListSIPInboundTrunk" => call.answer(&routing.list_inbound(call.read()?).await?),
        "ListSIPOutboundTrunk" => call.answer(&routing.list_outbound(call.read()?).await?),
        "ListSIPDispatchRule" => call.answer(&routing.list_rules(call.read()?).await?),
        "GetSIPInboundTrunk" => {
            let lk::GetSipInboundTrunkRequest { sip_trunk_id } = call.read()?;
            call.answer(&lk::GetSipInboundTrunkResponse { trunk: Some(routing.inbound(&sip_trunk_id).await?) })
        }
        "GetSIPOutboundTrunk" => {
            let lk::GetSipOutboundTrunkRequest { sip_trunk_id } = call.read()?;
            call.answer(&lk::GetSipOutboundTrunkResponse { trunk: Some(routing.outbound(&sip_trunk_id).await?) })
        }
        "DeleteSIPTrunk" => {
            let lk::DeleteSipTrunkRequest { sip_trunk_id } = call.read()?;
            call.answer(&routing.delete_trunk(&sip_trunk_id).await?)
        }
        "DeleteSIPDispatchRule" => {
            let lk::DeleteSipDispatchRuleRequest { sip_dispatch_rule_id } = call.read()?;
            call.answer(&routing.delete_rule(&sip_dispatch_rule_id).await?)
        }
        "CreateSIPParticipant" => call.answer(&telephone.dial(call.read()?).await?),
        "TransferSIPParticipant" => {
            let request: lk::TransferSipParticipantRequest = call.read()?;
            caller.may(Action::Administer, Object::Room(RoomName::from_ref(&request.room_name)))?;
            call.answer(&telephone.transfer(request).await?)
        }
        _ => return Err(TwirpError::new(Code::Unimplemented, format!("{method} is not supported"))),
    })
}

impl From<TelephoneError> for TwirpError {
    fn from(error: TelephoneError) -> Self {
        let code = match &error {
            TelephoneError::Invalid(_) => Code::InvalidArgument,
            TelephoneError::Unknown(_) => Code::NotFound,
            TelephoneError::Exists(_) => Code::AlreadyExists,
            TelephoneError::NotReady(_) => Code::FailedPrecondition,
            TelephoneError::Full(_) => Code::ResourceExhausted,
            TelephoneError::Unavailable(_) => Code::Unavailable,
            TelephoneError::Sip(status) => {
                let meta = vec![("sip_status_code", status.0.to_string()), ("sip_status", status.1.clone())];
                return Self::new(code_of(status.0), error.to_string()).with_meta(meta);
            }
        };
        Self::new(code, error.to_string())
    }
}

/// LiveKit's code for a SIP status.
fn code_of(status: u16) -> Code {
    match status {
        401..=403 | 433 | 470 | 603 | 607 | 608 => Code::PermissionDenied,
        407 | 428 | 436..=438 | 494 => Code::Unauthenticated,
        301 | 302 | 404 | 410 | 481 | 604 => Code::NotFound,
        408 | 504 => Code::DeadlineExceeded,
        440 | 600 => Code::ResourceExhausted,
        487 | 491 => Code::Aborted,
        409 | 412 | 480 | 482 | 483 | 486 | 500..=503 => Code::FailedPrecondition,
        _ => Code::InvalidArgument,
    }
}
