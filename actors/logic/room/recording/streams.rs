//! The live outputs of an egress. Its request has the URLs that have not ended, in the order of the active `stream_results`.

use starling_actor_types::stream_url::{StreamUrl, StreamUrlError, Target, hide_key};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::stream_info::Status;

/// Destinations of one egress at a time.
const STREAMS_MAX: usize = 8;
/// Results that are kept. Beyond them the oldest that has ended is dropped.
const RESULTS_MAX: usize = 32;

/// Errors in the destinations of a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// A URL is wrong.
    #[error(transparent)]
    Url(#[from] StreamUrlError),
    /// There are too many.
    #[error("an egress streams to at most {STREAMS_MAX} URLs")]
    TooMany,
    /// A URL to remove is not among them.
    #[error("the egress does not stream to {0}")]
    Unknown(String),
    /// Options do not fit together.
    #[error("{0}")]
    Conflict(&'static str),
}

/// The stream outputs of a request.
#[expect(deprecated, reason = "older clients name the output there")]
pub(super) fn outputs_mut(request: Option<&mut Request>) -> Vec<&mut lk::StreamOutput> {
    let (list, single) = match request {
        Some(Request::RoomComposite(request)) => match &mut request.output {
            Some(lk::room_composite_egress_request::Output::Stream(single)) => {
                (&mut request.stream_outputs, Some(single))
            }
            _ => (&mut request.stream_outputs, None),
        },
        Some(Request::TrackComposite(request)) => match &mut request.output {
            Some(lk::track_composite_egress_request::Output::Stream(single)) => {
                (&mut request.stream_outputs, Some(single))
            }
            _ => (&mut request.stream_outputs, None),
        },
        Some(Request::Participant(request)) => (&mut request.stream_outputs, None),
        Some(Request::Egress(request)) => {
            let configs = request.outputs.iter_mut().filter_map(|output| output.config.as_mut());
            return configs
                .filter_map(|it| if let lk::output::Config::Stream(it) = it { Some(it) } else { None })
                .collect();
        }
        Some(Request::Track(_) | Request::Web(_) | Request::Replay(_)) | None => return Vec::new(),
    };
    list.iter_mut().chain(single).collect()
}

/// The destinations of a request, each once; `None` if it has no stream output.
pub(super) fn destinations(request: &Request) -> Result<Option<Vec<StreamUrl>>, StreamError> {
    let mut request = request.clone();
    let mut urls = Vec::new();
    let outputs = outputs_mut(Some(&mut request));
    // The server API has turned those of its requests into URLs.
    if outputs.iter().any(|output| !output.destinations.is_empty()) {
        return Err(StreamError::Conflict("a stream output in a token or a preset takes urls, not destinations"));
    }

    for (output, text) in outputs.iter().flat_map(|output| output.urls.iter().map(move |text| (output, text))) {
        let url: StreamUrl = text.parse()?;
        match (lk::StreamProtocol::try_from(output.protocol), &url.target) {
            (Ok(lk::StreamProtocol::DefaultProtocol), _)
            | (Ok(lk::StreamProtocol::Rtmp), Target::Rtmp { .. })
            | (Ok(lk::StreamProtocol::Srt), Target::Srt(_)) => {}
            _ => return Err(StreamError::Conflict("the protocol of a stream output is not that of its URL")),
        }

        if !urls.contains(&url) {
            urls.push(url);
        }

        if urls.len() > STREAMS_MAX {
            return Err(StreamError::TooMany);
        }
    }

    Ok((!outputs.is_empty()).then_some(urls))
}

/// The URLs of an egress that have not ended; `None` if it has no stream output.
#[must_use]
pub fn stream_urls(info: &lk::EgressInfo) -> Option<Vec<StreamUrl>> {
    destinations(info.request.as_ref()?).ok()?
}

/// The result of a destination that has not ended.
pub fn stream_result<'a>(info: &'a mut lk::EgressInfo, url: &StreamUrl) -> Option<&'a mut lk::StreamInfo> {
    let index = stream_urls(info)?.iter().position(|known| known == url)?;
    info.stream_results.iter_mut().filter(|result| result.status() == Status::Active).nth(index)
}

pub(crate) fn new_result(url: &StreamUrl) -> lk::StreamInfo {
    lk::StreamInfo { url: hide_key(url.reveal()), ..Default::default() }
}

/// Ends a destination, with an error if it has failed.
pub fn end_stream(info: &mut lk::EgressInfo, url: &StreamUrl, error: Option<String>, now_ns: i64) {
    if let Some(result) = stream_result(info, url) {
        finish_result(result, error, now_ns);
    }
    outputs_mut(info.request.as_mut()).into_iter().for_each(|it| it.urls.retain(|text| text != url.reveal()));
}

/// Sets the status and the times of a result that ends.
pub fn finish_result(result: &mut lk::StreamInfo, error: Option<String>, now_ns: i64) {
    result.set_status(if error.is_some() { Status::Failed } else { Status::Finished });
    result.error = error.unwrap_or_default();
    result.ended_at = now_ns;
    result.duration = if result.started_at > 0 { now_ns - result.started_at } else { 0 };
}

/// Applies `UpdateStream`, whole or not at all. A URL to remove may also be given as it is shown.
///
/// # Errors
/// [`StreamError`] for an egress without a stream output, and for a URL that is invalid, there already, or not there.
pub fn update_streams(
    info: &mut lk::EgressInfo,
    add: &[String],
    remove: &[String],
    now_ns: i64,
) -> Result<(), StreamError> {
    let mut changed = info.clone();
    let urls =
        |info: &lk::EgressInfo| stream_urls(info).ok_or(StreamError::Conflict("the egress has no stream output"));
    for text in remove {
        let mut found = urls(&changed)?;
        found.retain(|url| url.reveal() == text || hide_key(url.reveal()) == *text);
        match &found[..] {
            [url] => end_stream(&mut changed, url, None, now_ns),
            [] => return Err(StreamError::Unknown(hide_key(text))),
            _ => return Err(StreamError::Conflict("several destinations are shown as this URL: give it with its key")),
        }
    }

    for text in add {
        let url = text.parse()?;
        let present = urls(&changed)?;
        if present.contains(&url) {
            return Err(StreamError::Conflict("the egress streams to this URL already"));
        }
        if present.len() >= STREAMS_MAX {
            return Err(StreamError::TooMany);
        }

        // The protocol has only described the first URLs.
        for output in outputs_mut(changed.request.as_mut()) {
            output.protocol = 0;
            output.urls = present.iter().chain([&url]).map(|it| it.reveal().to_owned()).collect();
        }

        let ended = changed.stream_results.iter().position(|result| result.status() != Status::Active);
        if let Some(oldest) = ended
            && changed.stream_results.len() >= RESULTS_MAX
        {
            changed.stream_results.remove(oldest);
        }

        changed.stream_results.push(new_result(&url));
    }

    urls(&changed)?;
    *info = changed;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn urls_and_results_stay_paired_and_a_wrong_update_changes_nothing() {
        let [a, b, c] = ["rtmp://a/live/k", "rtmp://b/live/k", "srt://c:1"].map(str::to_owned);
        // The JavaScript SDK names a single output twice.
        let output = json!({"protocol": "RTMP", "urls": [a, b]});
        let info = json!({"roomComposite": {"stream": output, "streamOutputs": [output]}});
        let mut info: lk::EgressInfo = serde_json::from_value(info).unwrap();
        info.stream_results = stream_urls(&info).unwrap().iter().map(new_result).collect();
        update_streams(&mut info, std::slice::from_ref(&c), &[hide_key(&a)], 5).unwrap();
        assert_eq!(stream_result(&mut info, &c.parse().unwrap()).unwrap().url, c);
        assert_eq!(info.stream_results.iter().map(|it| it.ended_at).collect::<Vec<_>>(), [5, 0, 0]);

        update_streams(&mut info, &[format!("{b}2")], &[], 5).unwrap();
        let before = info.clone();
        assert!(update_streams(&mut info, &[], &[hide_key(&b)], 6).unwrap_err().to_string().starts_with("several"));

        let many: Vec<String> = (0..7).map(|number| format!("{a}{number}")).collect();
        for (add, remove) in [(vec![c], vec![b]), (vec![], vec![a]), (vec!["x".into()], vec![]), (many, vec![])] {
            assert!(update_streams(&mut info, &add, &remove, 6).is_err() && info == before, "{add:?} {remove:?}");
        }
    }
}
