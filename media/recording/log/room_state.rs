//! The state of the recorded room that each segment repeats at its start: participants, tracks, speakers and layout.

use super::Event;
use std::collections::BTreeMap;

/// Events that still apply. Their number is bounded by the number of participants and tracks in the room.
#[derive(Debug, Default)]
pub struct RoomState {
    participants: BTreeMap<String, PresentParticipant>,
    tracks: BTreeMap<u16, PublishedTrack>,
    speakers: Option<Event>,
    layout: Option<Event>,
    language: Option<Event>,
}

#[derive(Debug)]
struct PresentParticipant {
    joined: Event,
    round_trip: Option<Event>,
}

#[derive(Debug)]
struct PublishedTrack {
    participant: String,
    published: Event,
    muted: bool,
}

impl RoomState {
    /// Takes an event.
    pub fn apply(&mut self, event: &Event) {
        match event {
            Event::Joined { participant, .. } => {
                self.participants
                    .insert(participant.clone(), PresentParticipant { joined: event.clone(), round_trip: None });
            }
            Event::Left { participant } => {
                self.participants.remove(participant);
                self.tracks.retain(|_, track| track.participant != *participant);
            }
            Event::Published { track, participant, .. } | Event::TileLayer { track, participant, .. } => {
                let published_track =
                    PublishedTrack { participant: participant.clone(), published: event.clone(), muted: false };
                self.tracks.insert(*track, published_track);
            }
            Event::Unpublished { track } => {
                self.tracks.remove(track);
            }
            Event::Muted { track } | Event::Unmuted { track } => {
                if let Some(published_track) = self.tracks.get_mut(track) {
                    published_track.muted = matches!(event, Event::Muted { .. });
                }
            }
            Event::Speakers { .. } => self.speakers = Some(event.clone()),
            Event::LayoutChanged { .. } => self.layout = Some(event.clone()),
            Event::Language { .. } => self.language = Some(event.clone()),
            Event::RoundTrip { participant, .. } => {
                if let Some(present) = self.participants.get_mut(participant) {
                    present.round_trip = Some(event.clone());
                }
            }
            Event::Encrypted { .. } | Event::Paused | Event::Closed | Event::RecordsLost { .. } => {}
        }
    }

    /// The events that describe the room now.
    pub fn events(&self) -> impl Iterator<Item = Event> + '_ {
        let participants = self.participants.values();
        let participants =
            participants.flat_map(|present| [Some(&present.joined), present.round_trip.as_ref()]).flatten().cloned();
        let tracks = self.tracks.iter().flat_map(|(&track, published_track)| {
            [Some(published_track.published.clone()), published_track.muted.then_some(Event::Muted { track })]
                .into_iter()
                .flatten()
        });
        participants.chain(tracks).chain(self.speakers.clone()).chain(self.layout.clone()).chain(self.language.clone())
    }
}
