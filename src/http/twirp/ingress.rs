//! `livekit.Ingress`: stream keys with which senders enter rooms over RTMP and WHIP.

use super::call::Call;
use super::error::{Code, TwirpError};
use super::grants::may_manage_ingress;
use crate::http::access::public_url;
use crate::http::state::HttpState;
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use starling_ingress::IngressError;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;

/// Carries out a call. The token's grants are checked first.
pub(super) async fn serve(
    state: &HttpState,
    claims: &Claims,
    method: &str,
    headers: &HeaderMap,
    call: &Call,
) -> Result<Response, TwirpError> {
    let (grants, limits) = (&claims.video, state.limits.get());
    may_manage_ingress(grants, &grants.room)?;
    let ingress = state.ingress.service()?;
    let with_url = |info: lk::IngressInfo| lk::IngressInfo {
        url: url(state, headers, info.input_type()).unwrap_or_default(),
        ..info
    };
    let info = match method {
        "CreateIngress" => {
            let request: lk::CreateIngressRequest = call.read()?;
            may_manage_ingress(grants, &request.room_name)?;
            if request.url.is_empty() && url(state, headers, request.input_type()).is_none() {
                return Err(TwirpError::new(
                    Code::FailedPrecondition,
                    "RTMP is off: set ingress.rtmp_port, or use WHIP",
                ));
            }
            ingress.create(request, &limits).await?
        }
        "UpdateIngress" => {
            let request: lk::UpdateIngressRequest = call.read()?;
            may_manage_ingress(grants, &ingress.find(&request.ingress_id).await?.room_name)?;
            if !request.room_name.is_empty() {
                may_manage_ingress(grants, &request.room_name)?;
            }
            ingress.update(request, &limits).await?
        }
        "DeleteIngress" => {
            let lk::DeleteIngressRequest { ingress_id } = call.read()?;
            may_manage_ingress(grants, &ingress.find(&ingress_id).await?.room_name)?;
            ingress.delete(&ingress_id).await?
        }
        "ListIngress" => {
            let lk::ListIngressRequest { room_name, ingress_id, .. } = call.read()?;
            let items = ingress.list(&room_name, &ingress_id).await?;
            may_manage_ingress(
                grants,
                items.first().filter(|_| !ingress_id.is_empty()).map_or(&room_name, |it| &it.room_name),
            )?;
            return Ok(call.answer(&lk::ListIngressResponse {
                items: items.into_iter().map(with_url).collect(),
                next_page_token: None,
            }));
        }
        _ => return Err(TwirpError::new(Code::Unimplemented, format!("{method} is not supported"))),
    };
    Ok(call.answer(&with_url(info)))
}

/// The address for a sender; `None` if this node knows of no RTMP port.
fn url(state: &HttpState, headers: &HeaderMap, input: lk::IngressInput) -> Option<String> {
    let (settings, page) = (&state.ingress.settings, public_url(state, headers));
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
