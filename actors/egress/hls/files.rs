//! The files that viewers request, and when a request has to wait.

use super::playlist::playlist;
use super::window::Window;
use bytes::Bytes;

/// Segments after the one that is being written that a reload may await (RFC 8216bis, section 6.2.5.2).
const SEGMENTS_AHEAD_MAX: u64 = 2;
/// The same for parts after the last one: the RFC's 3 s, and 1 s for a copy that is behind the viewer's playlist.
const PARTS_AHEAD_MAX: u32 = 8;

/// A viewer's request. Media files are named by their run and a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HlsRequest {
    /// The playlist, once it has this segment, or this part of it.
    Playlist(Option<(u64, Option<u32>)>),
    /// The initialization section.
    Init(i64),
    /// A whole segment.
    Segment(i64, u64),
    /// A part, which may be the next one.
    Part(i64, u64),
}

/// The answer to an [`HlsRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HlsFile {
    /// The file.
    Found(Bytes),
    /// The stream has no such file, or no longer.
    Missing,
    /// The stream does not have the file yet.
    Pending,
    /// The awaited segment or part is further ahead than a blocking reload may ask for.
    TooFarAhead,
    /// No node has the stream.
    NoStream,
}

impl HlsRequest {
    /// The request for a media file with this name.
    #[must_use]
    pub fn of_media(name: &str) -> Option<Self> {
        let (stem, ending) = name.split_once('.')?;
        let (kind, numbers) = stem.split_once('-')?;
        let (run, number) = numbers.split_once('-')?;
        match (kind, run.parse().ok()?, number.parse().ok()?, ending) {
            ("init", run, 0, "mp4") => Some(Self::Init(run)),
            ("segment", run, sequence, "m4s") => Some(Self::Segment(run, sequence)),
            ("part", run, number, "m4s") => Some(Self::Part(run, number)),
            _ => None,
        }
    }

    /// A copy of a window may be a moment behind the node whose playlist the viewer has read, so the next files are pending.
    pub(super) fn answer(self, window: &Window) -> HlsFile {
        let absent = |is_next: bool| if is_next && !window.is_ended { HlsFile::Pending } else { HlsFile::Missing };
        let Some(last) = window.parts.back() else { return absent(true) };
        if let Self::Playlist(Some((sequence, part))) = self
            && !window.is_ended
            && (sequence > last.sequence + SEGMENTS_AHEAD_MAX
                || sequence == last.sequence && part.is_some_and(|part| part > last.index + PARTS_AHEAD_MAX))
        {
            return HlsFile::TooFarAhead;
        }

        let found = match self {
            Self::Playlist(Some((sequence, part)))
                if !window.is_ended && (last.sequence, last.index) < (sequence, part.unwrap_or(u32::MAX)) =>
            {
                Err(true)
            }
            Self::Playlist(_) => playlist(window).map(Bytes::from).ok_or(true),
            Self::Init(run) | Self::Segment(run, _) | Self::Part(run, _) if run != window.run.id => {
                Err(run > window.run.id)
            }
            Self::Init(_) => Ok(window.run.init.bytes()),
            Self::Part(_, number) => {
                let part = window.parts.iter().find(|part| part.number == number);
                part.map(|part| part.bytes.bytes()).ok_or((last.number..last.number + 4).contains(&number))
            }
            Self::Segment(_, sequence) => {
                let segment =
                    window.segments().into_iter().find(|(parts, is_whole)| *is_whole && parts[0].sequence == sequence);
                let parts = segment.map(|(parts, _)| parts.iter().map(|part| part.bytes.bytes()).collect::<Vec<_>>());
                parts.map(|parts| parts.concat().into()).ok_or(sequence == last.sequence)
            }
        };
        found.map_or_else(absent, HlsFile::Found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hls::window::tests::window;

    #[test]
    fn request_waits_only_for_what_comes_next() {
        let answer = |request: HlsRequest| match request.answer(&window(7, 0, 6, 1)) {
            HlsFile::Found(_) => 'F',
            HlsFile::Pending => 'p',
            HlsFile::TooFarAhead => '!',
            _ => '-',
        };

        let reloads = [(0, None), (0, Some(4)), (1, Some(1)), (1, Some(2)), (1, None)];
        assert_eq!(String::from_iter(reloads.map(|it| answer(HlsRequest::Playlist(Some(it))))), "FFFpp");
        let far = [(1, Some(9)), (1, Some(10)), (3, None), (4, Some(0)), (u64::MAX, None)];
        assert_eq!(String::from_iter(far.map(|it| answer(HlsRequest::Playlist(Some(it))))), "p!p!!");

        let names =
            ["init-7-0.mp4", "part-7-5.m4s", "part-7-6.m4s", "part-7-99.m4s", "part-6-1.m4s", "segment-7-0.m4s"];
        assert_eq!(String::from_iter(names.map(|name| answer(HlsRequest::of_media(name).unwrap()))), "FFp--F");
        assert_eq!(["", "part-7.m4s", "part-7--1.m4s", "../x"].map(HlsRequest::of_media), [None; 4]);
    }
}
