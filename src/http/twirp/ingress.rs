//! `livekit.Ingress`: stream keys with which senders enter rooms over RTMP and WHIP.

use super::call::Call;
use super::error::{Code, TwirpError};
use crate::http::access::public_url;
use crate::http::state::HttpState;
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use starling_access::{Action, Caller, Denial, Object, PAGE_INGRESS_IDENTITY, PAGE_INGRESS_NAME};
use starling_audit::{AuditAction, AuditEvent};
use starling_ingress::IngressError;
use starling_protocol::livekit as lk;
use starling_protocol::{ParticipantIdentity, RoomName};

/// Carries out a call.
pub(super) async fn serve(
    state: &HttpState,
    caller: &Caller,
    method: &str,
    headers: &HeaderMap,
    call: &Call,
) -> Result<Response, TwirpError> {
    let limits = state.limits.get();
    let ingress = state.ingress.service()?;
    let with_url = |info: lk::IngressInfo| lk::IngressInfo {
        url: url(state, headers, info.input_type()).unwrap_or_default(),
        ..info
    };

    let info = match method {
        "CreateIngress" => {
            let request: lk::CreateIngressRequest = call.read()?;
            let action =
                action_for(&request.name, ParticipantIdentity::from_ref(&request.participant_identity), &request.url);
            caller.may(action, Object::Room(RoomName::from_ref(&request.room_name)))?;

            if request.url.is_empty() && url(state, headers, request.input_type()).is_none() {
                return Err(TwirpError::new(
                    Code::FailedPrecondition,
                    "RTMP is off: set ingress.rtmp_port, or use WHIP",
                ));
            }

            let realm = if caller.has_meeting_role() { caller.claims.opens_as() } else { None };
            let info = ingress.create(request, realm, &limits).await?;
            audit(state, caller, AuditAction::LinkCreated, &info);
            info
        }
        "UpdateIngress" => {
            let request: lk::UpdateIngressRequest = call.read()?;
            may_manage(caller, &ingress.find(&request.ingress_id).await?)?;
            if !request.room_name.is_empty() {
                caller.may(Action::ManageIngress, Object::Room(RoomName::from_ref(&request.room_name)))?;
            }
            ingress.update(request, &limits).await?
        }
        "DeleteIngress" => {
            let lk::DeleteIngressRequest { ingress_id } = call.read()?;
            may_manage(caller, &ingress.find(&ingress_id).await?)?;
            let info = ingress.delete(&ingress_id).await?;
            audit(state, caller, AuditAction::LinkWithdrawn, &info);
            info
        }
        "ListIngress" => {
            let lk::ListIngressRequest { room_name, ingress_id, .. } = call.read()?;
            let mut items = ingress.list(RoomName::from_ref(&room_name), &ingress_id).await?;
            let room = match items.first() {
                Some(found) if !ingress_id.is_empty() => &found.room_name,
                _ => &room_name,
            };
            caller.may(Action::ManageStreamKey, Object::Room(RoomName::from_ref(room)))?;
            items.retain(|info| may_manage(caller, info).is_ok());
            return Ok(call.answer(&lk::ListIngressResponse {
                items: items.into_iter().map(with_url).collect(),
                next_page_token: None,
            }));
        }
        _ => return Err(TwirpError::new(Code::Unimplemented, format!("{method} is not supported"))),
    };
    Ok(call.answer(&with_url(info)))
}

fn audit(state: &HttpState, caller: &Caller, action: AuditAction, info: &lk::IngressInfo) {
    let event = AuditEvent::by(caller, action).room(&info.room_name);
    state.audit(event.object(&info.ingress_id).detail("stream key"));
}

fn may_manage(caller: &Caller, info: &lk::IngressInfo) -> Result<(), Denial> {
    caller.may(
        action_for(&info.name, ParticipantIdentity::from_ref(&info.participant_identity), ""),
        Object::Room(RoomName::from_ref(&info.room_name)),
    )
}

/// With another identity, a stream key could replace a participant.
fn action_for(name: &str, identity: &ParticipantIdentity, source_url: &str) -> Action {
    let is_of_page = name == PAGE_INGRESS_NAME && identity == PAGE_INGRESS_IDENTITY && source_url.is_empty();
    if is_of_page { Action::ManageStreamKey } else { Action::ManageIngress }
}

/// The address for a sender; `None` if this node knows of no RTMP port.
fn url(state: &HttpState, headers: &HeaderMap, input: lk::IngressInput) -> Option<String> {
    let settings = &state.ingress.settings;
    let page = public_url(state, headers);
    match input {
        lk::IngressInput::RtmpInput if settings.rtmp_base_url.is_empty() => {
            Some(format!("rtmp://{}:{}/live", page.parse::<Uri>().ok()?.host()?, state.ingress.rtmp_port()?))
        }
        lk::IngressInput::RtmpInput => Some(with_scheme(&settings.rtmp_base_url, "rtmp")),
        _ if settings.whip_base_url.is_empty() => Some(format!("{page}/whip")),
        _ => Some(with_scheme(&settings.whip_base_url, page.split_once("://").map_or("https", |(scheme, _)| scheme))),
    }
}

fn with_scheme(url: &str, default: &str) -> String {
    if url.contains("://") { url.to_owned() } else { format!("{default}://{}", url.trim_start_matches('/')) }
}

impl From<IngressError> for TwirpError {
    fn from(error: IngressError) -> Self {
        let code = match error {
            IngressError::Invalid(_) => Code::InvalidArgument,
            IngressError::Unknown | IngressError::Key => Code::NotFound,
            IngressError::NotReady(_) => Code::FailedPrecondition,
            IngressError::TooMany { .. } => Code::ResourceExhausted,
            IngressError::Join(_) | IngressError::Unavailable(_) => Code::Unavailable,
        };
        Self::new(code, error.to_string())
    }
}
