//! The outputs of an egress, as its status has them. Code that handles all kinds uses [`Output`].

use super::streams::{finish_result, stream_urls};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::stream_info::Status;

/// The result of one output of an egress.
pub trait Output {
    /// Where it goes, as a URL or a path; empty until that is known.
    fn destination(&self) -> &str;

    /// Whether a node composes it while the room runs.
    fn is_live(&self) -> bool {
        true
    }

    /// Whether participants see the sign "Recording" for it.
    fn is_kept(&self) -> bool;

    /// Whether participants see the sign "Live" for it.
    fn is_on_air(&self) -> bool;

    /// Whether anything has reached its destination.
    fn has_content(&self) -> bool;

    /// The room is no longer captured.
    fn end(&mut self, now_ns: i64);
}

impl Output for lk::FileInfo {
    fn destination(&self) -> &str {
        &self.location
    }

    fn is_live(&self) -> bool {
        false
    }

    fn is_kept(&self) -> bool {
        true
    }

    fn is_on_air(&self) -> bool {
        false
    }

    fn has_content(&self) -> bool {
        self.size > 0
    }

    /// A file ends with its composition.
    fn end(&mut self, _: i64) {}
}

impl Output for lk::StreamInfo {
    fn destination(&self) -> &str {
        &self.url
    }

    fn is_kept(&self) -> bool {
        false
    }

    fn is_on_air(&self) -> bool {
        self.status() == Status::Active
    }

    fn has_content(&self) -> bool {
        self.started_at != 0
    }

    fn end(&mut self, now_ns: i64) {
        if self.is_on_air() {
            finish_result(self, None, now_ns);
        }
    }
}

impl Output for lk::SegmentsInfo {
    fn destination(&self) -> &str {
        &self.playlist_location
    }

    fn is_kept(&self) -> bool {
        false
    }

    fn is_on_air(&self) -> bool {
        true
    }

    fn has_content(&self) -> bool {
        self.segment_count > 0
    }

    fn end(&mut self, now_ns: i64) {
        self.ended_at = now_ns;
    }
}

impl Output for lk::ImagesInfo {
    fn destination(&self) -> &str {
        &self.filename_prefix
    }

    fn is_kept(&self) -> bool {
        true
    }

    fn is_on_air(&self) -> bool {
        false
    }

    fn has_content(&self) -> bool {
        self.image_count > 0
    }

    fn end(&mut self, now_ns: i64) {
        self.ended_at = now_ns;
    }
}

/// All outputs of an egress.
pub fn outputs(info: &lk::EgressInfo) -> impl Iterator<Item = &dyn Output> {
    fn all(results: &[impl Output]) -> impl Iterator<Item = &dyn Output> {
        results.iter().map(|result| result as &dyn Output)
    }

    all(&info.file_results)
        .chain(all(&info.segment_results))
        .chain(all(&info.stream_results))
        .chain(all(&info.image_results))
}

/// Ends all outputs.
pub fn end_outputs(info: &mut lk::EgressInfo, now_ns: i64) {
    fn end(results: &mut [impl Output], now_ns: i64) {
        results.iter_mut().for_each(|result| result.end(now_ns));
    }

    end(&mut info.file_results, now_ns);
    end(&mut info.segment_results, now_ns);
    end(&mut info.stream_results, now_ns);
    end(&mut info.image_results, now_ns);
}

/// Whether an egress is a recording, and not only a stream. The file of a track has no result until the track is published.
#[must_use]
pub fn has_file(info: &lk::EgressInfo) -> bool {
    !info.file_results.is_empty() || !outputs(info).any(Output::is_live)
}

/// Whether an egress has live outputs and no file. A stream may start without destinations.
#[must_use]
pub fn is_stream_only(info: &lk::EgressInfo) -> bool {
    !has_file(info) || info.file_results.is_empty() && stream_urls(info).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn live_outputs_end_with_the_capture_and_keep_their_failures() {
        let failed = lk::StreamInfo { status: Status::Failed.into(), ended_at: 3, ..Default::default() };
        let mut info = lk::EgressInfo {
            stream_results: vec![lk::StreamInfo { started_at: 2, ..Default::default() }, failed.clone()],
            segment_results: vec![lk::SegmentsInfo::default()],
            image_results: vec![lk::ImagesInfo::default()],
            ..Default::default()
        };
        assert!(is_stream_only(&info));

        info.file_results.push(lk::FileInfo::default());
        end_outputs(&mut info, 7);

        let stream = &info.stream_results[0];
        assert_eq!((stream.status(), stream.duration, &info.stream_results[1]), (Status::Finished, 5, &failed));
        assert_eq!(
            [info.file_results[0].ended_at, info.segment_results[0].ended_at, info.image_results[0].ended_at],
            [0, 7, 7]
        );
        assert_eq!(Vec::from_iter(outputs(&info).map(Output::has_content)), [false, false, true, false, false]);
        assert!(has_file(&info) && !is_stream_only(&info));
    }
}
