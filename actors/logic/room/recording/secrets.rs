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

fn hide_segments(segments: &mut lk::SegmentedFileOutput) {
    hide_in!(&mut segments.output, lk::segmented_file_output::Output);
}

fn hide_images(images: &mut lk::ImageOutput) {
    hide_in!(&mut images.output, lk::image_output::Output);
}

/// Hides the credentials in the lists of outputs that several kinds of requests have.
macro_rules! hide_lists {
    ($request:expr) => {{
        $request.file_outputs.iter_mut().for_each(hide_file);
        $request.segment_outputs.iter_mut().for_each(hide_segments);
        $request.image_outputs.iter_mut().for_each(hide_images);
    }};
}

/// Hides the credentials in the request of a recording.
#[expect(deprecated, reason = "older clients name the output there")]
pub fn hide_secrets(info: &mut lk::EgressInfo) {
    for output in outputs_mut(info.request.as_mut()) {
        let destinations = output.destinations.iter_mut().map(|destination| &mut destination.url);
        output.urls.iter_mut().chain(destinations).for_each(|url| *url = hide_key(url));
    }
    match &mut info.request {
        Some(Request::RoomComposite(request)) => {
            hide_lists!(request);
            match &mut request.output {
                Some(lk::room_composite_egress_request::Output::File(file)) => hide_file(file),
                Some(lk::room_composite_egress_request::Output::Segments(segments)) => hide_segments(segments),
                _ => {}
            }
        }
        Some(Request::TrackComposite(request)) => {
            hide_lists!(request);
            match &mut request.output {
                Some(lk::track_composite_egress_request::Output::File(file)) => hide_file(file),
                Some(lk::track_composite_egress_request::Output::Segments(segments)) => hide_segments(segments),
                _ => {}
            }
        }
        Some(Request::Participant(request)) => hide_lists!(request),
        Some(Request::Track(request)) => {
            if let Some(lk::track_egress_request::Output::File(file)) = &mut request.output {
                hide_in!(&mut file.output, lk::direct_file_output::Output);
            }
        }
        Some(Request::Egress(request)) => {
            for output in &mut request.outputs {
                match &mut output.config {
                    Some(lk::output::Config::Segments(segments)) => hide_segments(segments),
                    Some(lk::output::Config::Images(images)) => hide_images(images),
                    _ => {}
                }
            }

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
            let cuts = json!({"segments": bucket, "segmentOutputs": [bucket], "imageOutputs": [bucket]});
            for info in [
                json!({"roomComposite": cuts}),
                json!({"trackComposite": cuts}),
                json!({"participant": {"segmentOutputs": [bucket], "imageOutputs": [bucket]}}),
                json!({"egress": {"outputs": [{"segments": bucket}, {"images": bucket}]}}),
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
