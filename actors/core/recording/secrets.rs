//! Removes the credentials of buckets from requests, before these are shown. Each is replaced by its field's name in braces, as in LiveKit.

use crate::recording::streams::outputs_mut;
use starling_actor_types::stream_url::hide_key;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;

fn hide(value: &mut String, field: &str) {
    if !value.is_empty() {
        *value = format!("{{{field}}}");
    }
}

fn hide_proxy(proxy: &mut Option<lk::ProxyConfig>) {
    if let Some(proxy) = proxy {
        hide(&mut proxy.password, "password");
    }
}

/// Hides the credentials in a choice of providers, which each kind of output defines anew.
macro_rules! hide_in {
    ($choice:expr, $kind:ty) => {{
        type Choice = $kind;
        match $choice {
            Some(Choice::S3(s3)) => {
                hide(&mut s3.access_key, "access_key");
                hide(&mut s3.secret, "secret");
                hide(&mut s3.session_token, "session_token");
                hide_proxy(&mut s3.proxy);
            }
            Some(Choice::Gcp(google)) => {
                hide(&mut google.credentials, "credentials");
                hide_proxy(&mut google.proxy);
            }
            Some(Choice::Azure(azure)) => hide(&mut azure.account_key, "account_key"),
            Some(Choice::AliOss(alibaba)) => {
                hide(&mut alibaba.access_key, "access_key");
                hide(&mut alibaba.secret, "secret");
            }
            None => {}
        }
    }};
}

fn hide_file(file: &mut lk::EncodedFileOutput) {
    hide_in!(&mut file.output, lk::encoded_file_output::Output);
}

/// Hides the credentials in the request of a recording. Requests with segments or images are refused, and never shown.
#[expect(deprecated, reason = "older clients name the output there")]
pub fn hide_secrets(info: &mut lk::EgressInfo) {
    let urls = outputs_mut(info.request.as_mut()).into_iter().flat_map(|output| &mut output.urls);
    urls.for_each(|url| *url = hide_key(url));
    match &mut info.request {
        Some(Request::RoomComposite(request)) => {
            request.file_outputs.iter_mut().for_each(hide_file);
            if let Some(lk::room_composite_egress_request::Output::File(file)) = &mut request.output {
                hide_file(file);
            }
        }
        Some(Request::TrackComposite(request)) => {
            request.file_outputs.iter_mut().for_each(hide_file);
            if let Some(lk::track_composite_egress_request::Output::File(file)) = &mut request.output {
                hide_file(file);
            }
        }
        Some(Request::Participant(request)) => request.file_outputs.iter_mut().for_each(hide_file),
        Some(Request::Track(request)) => {
            if let Some(lk::track_egress_request::Output::File(file)) = &mut request.output {
                hide_in!(&mut file.output, lk::direct_file_output::Output);
            }
        }
        Some(Request::Egress(request)) => {
            let of_outputs = request.outputs.iter_mut().filter_map(|output| output.storage.as_mut());
            for storage in of_outputs.chain(&mut request.storage) {
                hide_in!(&mut storage.provider, lk::storage_config::Provider);
            }
        }
        Some(Request::Web(_) | Request::Replay(_)) | None => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn no_kind_of_request_keeps_a_secret() {
        let proxy = json!({"url": "http://proxy", "password": "HIDDEN"});
        for bucket in [
            json!({"s3": {"bucket": "b", "accessKey": "HIDDEN", "secret": "HIDDEN", "sessionToken": "HIDDEN", "proxy": proxy}}),
            json!({"gcp": {"bucket": "b", "credentials": "HIDDEN", "proxy": proxy}}),
            json!({"azure": {"containerName": "b", "accountKey": "HIDDEN"}}),
        ] {
            let files = json!({"file": bucket, "fileOutputs": [bucket]});
            for info in [
                json!({"roomComposite": files}),
                json!({"trackComposite": files}),
                json!({"participant": {"fileOutputs": [bucket]}}),
                json!({"track": {"file": bucket}}),
                json!({"egress": {"storage": bucket, "outputs": [{"storage": bucket}]}}),
            ] {
                let mut info: lk::EgressInfo = serde_json::from_value(info).unwrap();
                assert!(format!("{info:?}").contains("HIDDEN"));
                hide_secrets(&mut info);
                let shown = format!("{info:?}");
                assert!(!shown.contains("HIDDEN") && shown.contains("\"b\""), "{shown}");
            }
        }
    }
}
