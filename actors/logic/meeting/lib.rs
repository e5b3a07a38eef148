//! Chat, polls, notes, whiteboard, locks, webinars, waiting room and breakout rooms of the meeting page: one state machine for each
//! feature, with its data in [`Records`]. The room replicates the records to its standby, so that they outlive the host.
//!
//! A page sends a request to any node (`POST /meet/room/FEATURE/METHOD`, `src/http/meetings/room.rs`), which passes it to the room's
//! host. Pages may repeat a request after the host has died: ids are chosen by the page, and a repetition changes nothing.

pub mod application_rooms;
pub mod breakouts;
mod captions;
mod chat;
mod cohosts;
mod departures;
mod documents;
mod encryption;
mod entry;
mod entry_mode;
mod events;
mod file_id;
mod files;
mod group_work;
mod internal;
mod kept_content;
mod lock_set;
mod locks;
mod messages;
pub mod method;
mod microphones;
mod person;
mod polls;
mod questions;
mod records;
mod removals;
mod request;
mod restrictions;
pub mod room_replies;
mod rules;
mod shares;
mod slides;
mod tags;
mod text_stream;
mod throttle;
mod token_facts;
#[cfg(test)]
mod typescript;
mod webinar;

pub use breakouts::BreakoutEffect;
pub use captions::is_language;
pub use cohosts::Cohost;
pub use departures::EndedTokens;
pub use encryption::{KEY_CHECK_DIGITS, is_key_check};
pub use entry::{People, WAITING_MAX};
pub use entry_mode::EntryMode;
pub use events::EVENT_BYTES_MAX;
pub use files::{FileRequest, FileUse, Presence};
pub use lock_set::{Lock, Locks};
pub use messages::{Audience, MessageKind, OtherStreams};
pub use records::{RECORDS_BYTES_MAX, Record, Records};
pub use removals::{BANS_MAX, Exclusion, REVOKED_MAX};
pub use request::{Caller, MeetingError, Reply};
pub use tags::TagSource;
pub use token_facts::TokenFacts;
pub use webinar::WebinarPreview;

use documents::Documents;
use events::Event;
use method::{ChatMethod, ContentMethod, LocksMethod, Method, MicrophonesMethod, PollsMethod, QuestionsMethod};
use polls::Polls;
use questions::Questions;
use room_replies::{CaptionState, HostState, LiveState};
use starling_actor_types::report::Act;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use std::collections::{BTreeMap, VecDeque};

/// Topic of the messages from the server to the meeting pages. They are JSON objects with a `type`.
pub const TOPIC: &str = "starling.meeting";
/// Key of the record that exists once a meeting page has used the room.
const PAGE: &str = "page";

/// Actions for the room.
#[derive(Clone, Debug, PartialEq)]
pub enum MeetingEffect {
    /// Send a message to the pages of these participants, or of all if the list is empty.
    Send {
        /// Identities of the recipients.
        to: Vec<ParticipantIdentity>,
        /// JSON.
        payload: Vec<u8>,
    },
    /// Send a message to the pages of all hosts.
    SendToHosts {
        /// JSON.
        payload: Vec<u8>,
    },
    /// Give a participant who waits the permissions of its token.
    Admit {
        /// Identity of the participant.
        identity: ParticipantIdentity,
    },
    /// Remove a participant.
    Remove {
        /// Identity of the participant.
        identity: ParticipantIdentity,
    },
    /// Disconnect all devices of a removed person.
    Expel {
        /// See [`Caller::person`].
        person: String,
    },
    /// Disconnect the participants that have an [`Exclusion`] now.
    RemovalsChanged,
    /// Count something that a participant has done, for the report.
    Count {
        /// Identity of the participant.
        identity: ParticipantIdentity,
        /// The kind of contribution.
        act: Act,
    },
    /// Act in another room of the meeting.
    Breakout(BreakoutEffect),
    /// Show those who wait the new [`Meeting::waiting_reason`].
    EntryModeChanged,
    /// Apply [`Meeting::cohost`], [`Meeting::may_unmute`], [`Meeting::locks_of`], [`Meeting::is_viewer`] and [`Meeting::has_page`] to all
    /// participants.
    RulesChanged,
}

/// Shared state of one meeting.
#[derive(Debug, Default)]
pub struct Meeting {
    records: Records,
    polls: Polls,
    questions: Questions,
    documents: Documents,
    people: People,
    /// Time of the next attempt to call everybody back from the breakout rooms.
    next_recall_ms: i64,
    /// Time at which the breakout rooms receive the rules again.
    next_sharing_ms: i64,
    effects: VecDeque<MeetingEffect>,
    chat: chat::Chat,
}

impl Meeting {
    /// The state from the records of another host.
    pub fn restore(records: BTreeMap<String, Record>) -> Self {
        let mut meeting = Self { records: Records::restore(records), ..Self::default() };
        meeting.documents.restored(&meeting.records);
        meeting
    }

    /// Adds the records of another host of this room. Of two records with the same key, the later one counts.
    pub fn merge(&mut self, records: BTreeMap<String, Record>) {
        self.records.merge(records);
        self.settle_cohosts();
        self.polls.tallies.clear();
        self.questions.tallies = None;
        self.chat.archive.reset();
        self.documents.restored(&self.records);
    }

    /// Whether a meeting page has used the room. Other LiveKit applications receive no attributes or events that they did not ask for.
    pub fn has_page(&self) -> bool {
        self.records.contains(PAGE)
    }

    /// Notes that a meeting page uses the room.
    pub fn mark_page(&mut self, now_ms: i64) {
        if !self.has_page() {
            self.records.put_apart(PAGE, &(), now_ms);
            self.effects.push_back(MeetingEffect::RulesChanged);
        }
    }

    /// Sets the current participants.
    pub fn set_people(&mut self, people: People) {
        self.people = people;
    }

    /// Performs a request of a participant, whose body is JSON.
    pub fn handle_request(&mut self, caller: &Caller, method: &Method, body: &[u8], now_ms: i64) -> Reply {
        self.records.keeps_reserve = !caller.is_host && !matches!(method, Method::Internal(_));
        let result = self.check_request(caller, method).and_then(|()| self.perform(caller, method, body, now_ms));
        self.records.keeps_reserve = false;

        self.handle_timeout(now_ms);
        Reply::of(result)
    }

    fn check_request(&self, caller: &Caller, method: &Method) -> Result<(), MeetingError> {
        if matches!(method, Method::Internal(_)) {
            return Ok(());
        }
        if self.is_waiting(&caller.identity) && *method != LocksMethod::State {
            return Err(MeetingError::Waits);
        }

        self.require_enabled(method)?;
        self.require_no_content(method)?;
        self.require_stage(caller, method)
    }

    fn perform(
        &mut self,
        caller: &Caller,
        method: &Method,
        body: &[u8],
        now_ms: i64,
    ) -> Result<serde_json::Value, MeetingError> {
        match *method {
            Method::Breakouts(method) => self.perform_breakouts(caller, method, body, now_ms),
            Method::Chat(ChatMethod::History) => Ok(chat::history(&self.records, caller, now_ms)),
            Method::Chat(ChatMethod::Receipt) => self.chat_receipt(caller, body),
            Method::Chat(ChatMethod::Delete) => self.delete_message(caller, body, now_ms),
            Method::Content(ContentMethod::Discard) => self.discard_content(caller, now_ms),
            Method::Documents(method) => {
                let locks = self.locks_of(caller);
                let (reply, change) = self.documents.perform(&mut self.records, caller, locks, method, body, now_ms)?;
                if change.is_some() {
                    self.send(Vec::new(), &Event::Documents(change));
                }
                Ok(reply)
            }
            Method::Entry(method) => self.perform_entry(caller, method, body, now_ms),
            Method::Internal(method) => self.perform_internal(caller, method, body, now_ms),
            Method::Locks(method) => self.perform_locks(caller, method, body, now_ms),
            Method::Microphones(MicrophonesMethod::Rule) => self.set_microphone_rule(caller, body, now_ms),
            Method::Polls(method) => {
                if method == PollsMethod::Create && !caller.is_host {
                    self.require_unlocked(caller, Lock::Chat)?;
                    self.require_unlocked(caller, Lock::Polls)?;
                }

                let locks = self.locks_of(caller);
                let records_before = self.records.all().len();
                let reply = self.polls.handle(&mut self.records, caller, locks, method, body, now_ms)?;
                if method == PollsMethod::Vote && self.records.all().len() > records_before {
                    self.count(caller, Act::Vote);
                }
                Ok(reply)
            }
            Method::Questions(QuestionsMethod::Ask) if !self.is_webinar() => {
                Err(MeetingError::Conflict("the meeting is not a webinar"))
            }
            Method::Questions(method) => self.questions.handle(&mut self.records, caller, method, body, now_ms),
            Method::Slides(method) => self.perform_slides(caller, method, body, now_ms),
            Method::Webinar(method) => self.perform_webinar(caller, method, body, now_ms),
            // The room answers the known ones, for callers who may use them.
            Method::Attendance(_)
            | Method::Captions(_)
            | Method::Hosts(_)
            | Method::Live(_)
            | Method::People(_)
            | Method::Unknown(_) => Err(MeetingError::unknown(method)),
        }
    }

    /// Observes a message that a participant sends to others. Each message arrives here once, in the sender's order.
    pub fn observe(&mut self, sender: &Caller, packet: &lk::DataPacket, now_ms: i64) {
        let author = || ParticipantIdentity::from(&packet.participant_identity);
        if self.chat.read(sender, packet).is_some_and(|change| self.change_chat(change, sender, &author(), now_ms)) {
            self.count(sender, Act::Chat);
        } else if messages::is_reaction(packet) {
            self.count(sender, Act::Reaction);
        }
    }

    fn count(&mut self, who: &Caller, act: Act) {
        if self.has_page() {
            self.effects.push_back(MeetingEffect::Count { identity: who.identity.clone(), act });
        }
    }

    /// Observes a message of which the previous host of the room has stored everything that was complete.
    pub fn observe_again(&mut self, sender: &Caller, packet: &lk::DataPacket) {
        self.chat.read_stream(sender, packet);
    }

    /// Unix time in milliseconds of the next call of [`Meeting::handle_timeout`].
    pub fn poll_timeout(&self) -> Option<i64> {
        [
            self.polls.events.poll_timeout(),
            self.questions.events.poll_timeout(),
            self.documents.poll_timeout(),
            self.next_breakout_deadline(),
            self.next_handover_ms(),
            self.group_open_until_ms(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Performs what is due.
    pub fn handle_timeout(&mut self, now_ms: i64) {
        if self.questions.events.take_event(now_ms) {
            self.send(Vec::new(), &Event::Questions(()));
        }
        if self.polls.events.take_event(now_ms) {
            self.send(Vec::new(), &Event::Polls(()));
        }
        if self.documents.handle_timeout(now_ms) {
            self.send(Vec::new(), &Event::Documents(None));
        }

        self.update_breakouts(now_ms);
        self.update_handover(now_ms);
    }

    /// The next action for the room.
    pub fn poll_effect(&mut self) -> Option<MeetingEffect> {
        self.effects.pop_front()
    }

    /// All records.
    pub fn records(&self) -> &BTreeMap<String, Record> {
        self.records.all()
    }

    /// Whether records changed since the last call of [`Meeting::take_changes`].
    pub fn has_changes(&self) -> bool {
        self.records.has_changes()
    }

    /// Records that changed since the last call; `None` for removed ones.
    pub fn take_changes(&mut self) -> BTreeMap<String, Option<Record>> {
        self.records.take_changes()
    }

    /// Sends all pages the changed state of the captions.
    pub fn announce_captions(&mut self, state: CaptionState) {
        self.send(Vec::new(), &Event::Captions(state));
    }

    /// Sends all pages the changed state of the recordings and streams.
    pub fn announce_live_state(&mut self, state: LiveState) {
        self.send(Vec::new(), &Event::Live(state));
    }

    /// Sends all pages the changed number of guests who wait in vain.
    pub fn announce_host_state(&mut self, state: HostState) {
        self.send(Vec::new(), &Event::Hosts(state));
    }

    /// Sends an event to the pages of these participants, or of all if `to` is empty.
    fn send(&mut self, to: Vec<ParticipantIdentity>, event: &Event) {
        self.effects.push_back(MeetingEffect::Send { to, payload: event.payload() });
    }

    fn send_to_hosts(&mut self, event: &Event) {
        self.effects.push_back(MeetingEffect::SendToHosts { payload: event.payload() });
    }
}
