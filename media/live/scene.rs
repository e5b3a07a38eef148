//! The people and tracks of the room, and the choice of tiles and voices. The rules are those of recordings.

use starling_recording::Source;
use starling_recording::layout::{Canvas, Layout, TileRect, tile_rects};
use starling_recording::log::Event;
use std::collections::BTreeMap;

/// Shortest time for which a speaker stays in the large tile.
const SPEAKER_US_MIN: i64 = 2_000_000;
/// Most audio tracks that are decoded: those of the latest speakers.
const VOICES_MAX: usize = 8;

#[derive(Debug)]
pub(crate) struct Person {
    pub(crate) sid: String,
    pub(crate) identity: String,
    pub(crate) kind: i32,
    pub(crate) is_agent: bool,
    name: String,
    /// People who have sent nothing only watch, and there may be hundreds of them.
    has_sent: bool,
    spoke_at_us: Option<i64>,
    epoch: u64,
}

#[derive(Debug)]
pub(crate) struct Published {
    pub(crate) participant: String,
    is_video: bool,
    is_screen: bool,
    is_muted: bool,
    epoch: u64,
}

/// A picture and its place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tile {
    /// Sid of the video; `None`: a plate with initials.
    pub(crate) track: Option<String>,
    /// Identity and display name, if the stream has names.
    pub(crate) label: Option<(String, String)>,
    pub(crate) rect: TileRect,
}

#[derive(Debug)]
pub(crate) struct Room {
    layout: Layout,
    /// In the order in which they joined.
    people: Vec<Person>,
    /// By sid.
    pub(crate) tracks: BTreeMap<String, Published>,
    /// Sids of the tracks, by their number in this epoch.
    numbers: BTreeMap<u16, String>,
    epoch: u64,
    loudest: Option<String>,
    /// The participant in the large tile, and since when.
    leading: Option<(String, i64)>,
}

impl Room {
    pub(crate) fn new(layout: Layout) -> Self {
        let people = Vec::new();
        let tracks = BTreeMap::new();
        let numbers = BTreeMap::new();
        Self { layout, people, tracks, numbers, epoch: 0, loudest: None, leading: None }
    }

    /// Everybody stays until [`Self::forget_earlier_epochs`], so that the picture does not change when the room moves.
    pub(crate) fn begin_epoch(&mut self, epoch: u64) {
        self.epoch = epoch;
        self.numbers.clear();
    }

    /// Removes what the present recorder has not confirmed.
    pub(crate) fn forget_earlier_epochs(&mut self) {
        self.people.retain(|person| person.epoch == self.epoch);
        self.tracks.retain(|_, track| track.epoch == self.epoch);
    }

    pub(crate) fn sid_of(&self, number: u16) -> Option<&str> {
        self.numbers.get(&number).map(String::as_str)
    }

    pub(crate) fn person(&self, sid: &str) -> Option<&Person> {
        self.people.iter().find(|person| person.sid == sid)
    }

    fn person_mut(&mut self, sid: &str) -> Option<&mut Person> {
        self.people.iter_mut().find(|person| person.sid == sid)
    }

    pub(crate) fn apply(&mut self, event: Event, now_us: i64) {
        let epoch = self.epoch;
        match event {
            Event::Joined { participant: sid, identity, name, is_agent, kind } => match self.person_mut(&sid) {
                Some(person) => {
                    person.name = name;
                    person.epoch = epoch;
                }
                None => {
                    let has_sent = false;
                    let spoke_at_us = None;
                    self.people.push(Person { sid, identity, kind, is_agent, name, has_sent, spoke_at_us, epoch });
                }
            },
            Event::Left { participant } => {
                self.people.retain(|person| person.sid != participant);
                self.tracks.retain(|_, track| track.participant != participant);
                self.numbers.retain(|_, sid| self.tracks.contains_key(sid));
            }
            Event::Published { track, sid, participant, codec, source } => {
                self.person_mut(&participant).into_iter().for_each(|person| person.has_sent = true);
                let is_video = codec.is_video();
                let is_screen = source == Source::ScreenShare;
                self.numbers.insert(track, sid.clone());
                self.tracks.insert(sid, Published { participant, is_video, is_screen, is_muted: false, epoch });
            }
            Event::Unpublished { track } => {
                self.numbers.remove(&track).and_then(|sid| self.tracks.remove(&sid));
            }
            Event::Encrypted { participant, .. } => {
                self.person_mut(&participant).into_iter().for_each(|person| person.has_sent = true);
            }
            Event::Muted { track } | Event::Unmuted { track } => {
                if let Some(published) = self.numbers.get(&track).and_then(|sid| self.tracks.get_mut(sid)) {
                    published.is_muted = matches!(event, Event::Muted { .. });
                }
            }
            Event::Speakers { participants } => {
                let speaking = self.people.iter_mut().filter(|person| participants.contains(&person.sid));
                speaking.for_each(|person| person.spoke_at_us = Some(now_us));
                self.loudest = participants.into_iter().next();
            }
            Event::LayoutChanged { layout } => self.layout = layout,
            Event::RoundTrip { .. }
            | Event::TileLayer { .. }
            | Event::Language { .. }
            | Event::Paused
            | Event::Closed
            | Event::RecordsLost { .. } => {}
        }
    }

    /// Lets the loudest speaker take the large tile, if it is time. Returns whether that has happened.
    pub(crate) fn follow_speaker(&mut self, now_us: i64) -> bool {
        let Some(loudest) = &self.loudest else { return false };
        let is_due =
            self.leading.as_ref().is_none_or(|(sid, since)| sid != loudest && now_us - since >= SPEAKER_US_MIN);
        if is_due {
            self.leading = Some((loudest.clone(), now_us));
        }
        is_due
    }

    pub(crate) fn tiles(&self, canvas: Canvas, has_names: bool) -> Vec<Tile> {
        // Each picture with its participant, and whether it is a screen.
        let mut visible: Vec<(&Person, Option<&String>, bool)> = Vec::new();
        for person in self.people.iter().filter(|person| person.has_sent) {
            let videos =
                self.tracks.iter().filter(|(_, it)| it.participant == person.sid && it.is_video && !it.is_muted);
            if has_names && videos.clone().all(|(_, video)| video.is_screen) {
                visible.push((person, None, false));
            }
            visible.extend(videos.map(|(sid, video)| (person, Some(sid), video.is_screen)));
        }

        if visible.len() > self.layout.tiles_max() {
            visible.sort_by_key(|(_, track, _)| track.is_none());
        }

        if self.layout.follows_speaker() {
            let is_leading = |person: &Person| self.leading.as_ref().is_some_and(|(sid, _)| *sid == person.sid);
            let main = visible.iter().rposition(|(.., is_screen)| *is_screen);
            let main = main.or_else(|| visible.iter().position(|(person, ..)| is_leading(person)));
            if let Some(front) = visible.get_mut(..=main.unwrap_or(0)) {
                front.rotate_right(1);
            }
        }

        let rects = tile_rects(self.layout, canvas, visible.len());
        let tile = |((person, track, _), rect): ((&Person, Option<&String>, bool), TileRect)| {
            let name = if person.name.is_empty() { &person.identity } else { &person.name };
            Tile { track: track.cloned(), label: has_names.then(|| (person.identity.clone(), name.clone())), rect }
        };
        visible.into_iter().zip(rects).map(tile).collect()
    }

    /// Sids of the audio tracks that are heard.
    pub(crate) fn voices(&self) -> Vec<String> {
        let mut voices: Vec<_> = self.tracks.iter().filter(|(_, track)| !track.is_video && !track.is_muted).collect();
        voices.sort_by_key(|(_, track)| {
            std::cmp::Reverse(self.person(&track.participant).and_then(|person| person.spoke_at_us))
        });
        voices.into_iter().take(VOICES_MAX).map(|(sid, _)| sid.clone()).collect()
    }
}
