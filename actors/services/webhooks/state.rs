//! The events that this node sends, what the table should say about them, and which events of lost nodes it adopts. Without I/O.

use crate::table::{Entry, EventTable, State, Waiting};
use starling_cluster::member::MemberId;
use starling_jobs::policy::WEBHOOKS;
use starling_jobs::{Effect, Job, Jobs, Owner, Reach};
use starling_media_types::id::RoomKey;
use starling_protocol::RoomName;
use starling_room_logic::PendingWebhook;
use starling_tables::Table;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::{replace, take};
use std::time::{Duration, Instant};

/// Time for which only a running room and its replica have an event. Most are delivered within it, and cost no write.
pub(crate) const WRITE_DELAY: Duration = Duration::from_millis(500);
/// Time after the loss of a node in which the next hosts of its rooms claim their events.
pub(crate) const FAILOVER_WAIT: Duration = Duration::from_secs(10);
/// Size of the waiting events of all nodes, and of one event.
pub(crate) const TABLE_BYTES_MAX: usize = 64 << 20;
pub(crate) const EVENT_BYTES_MAX: usize = 700_000;

/// Whether a member still sends its events.
fn is_sending(reach: &Reach, member: &MemberId) -> bool {
    reach.loss(&WEBHOOKS, member).is_none()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Other nodes may not be known yet, nor what they have delivered.
    Starting,
    Running,
    Stopping,
}

#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// Changes of the table. They must be merged before the next [`Outbox::reconcile`].
    pub(crate) entries: Vec<Entry>,
    /// Events of lost nodes, in their order.
    pub(crate) adopted: Vec<PendingWebhook>,
    /// Ids of events that another node sends or has sent, by room name.
    pub(crate) yielded: BTreeMap<String, BTreeSet<String>>,
    /// Number of new events that exceed a limit of the table.
    pub(crate) unstored: usize,
}

#[derive(Debug)]
struct OwnEvent {
    room: RoomKey,
    /// URLs that need another attempt.
    urls: BTreeSet<String>,
    waiting: Waiting,
    queued_at: Instant,
    queued_us: i64,
    was_refused: bool,
}

#[derive(Debug)]
pub(crate) struct Outbox {
    me: MemberId,
    pub(crate) phase: Phase,
    own: BTreeMap<String, OwnEvent>,
    /// Events that have left `own` since the last reconciliation.
    ended: BTreeMap<String, State>,
    last_queued_us: i64,
    jobs: Jobs,
}

impl Outbox {
    pub(crate) fn new(me: MemberId) -> Self {
        Self {
            me,
            phase: Phase::Starting,
            own: BTreeMap::new(),
            ended: BTreeMap::new(),
            last_queued_us: 0,
            jobs: Jobs::new(WEBHOOKS),
        }
    }

    /// The sender has queued an event for these URLs.
    pub(crate) fn add(
        &mut self,
        room: RoomKey,
        room_name: RoomName,
        event: PendingWebhook,
        urls: BTreeSet<String>,
        now: Instant,
        now_ms: i64,
    ) {
        let id = event.id.clone();
        if urls.is_empty() {
            return self.end(&id, State::Done);
        }
        self.ended.remove(&id);
        self.last_queued_us = (self.last_queued_us + 1).max(now_ms * 1_000);
        let waiting = Waiting { room_name, is_in_room: true, event };
        let own = OwnEvent { room, urls, waiting, queued_at: now, queued_us: self.last_queued_us, was_refused: false };
        self.own.entry(id).or_insert(own);
    }

    /// An event needs no further attempt for a URL.
    pub(crate) fn delivered(&mut self, id: &str, url: &str) {
        let Some(own) = self.own.get_mut(id) else { return };
        own.urls.remove(url);
        own.waiting.event.delivered.insert(url.to_owned());
        if own.urls.is_empty() {
            self.end(id, State::Done);
        }
    }

    pub(crate) fn end(&mut self, id: &str, state: State) {
        self.own.remove(id);
        self.ended.insert(id.to_owned(), state);
    }

    /// The events that this node sends.
    pub(crate) fn events(&self) -> impl Iterator<Item = &PendingWebhook> {
        self.own.values().map(|own| &own.waiting.event)
    }

    pub(crate) fn room_closed(&mut self, room: RoomKey) {
        self.own.values_mut().filter(|own| own.room == room).for_each(|own| own.waiting.is_in_room = false);
    }

    /// Closes a room, and returns the entries of its events at once. The other events wait for the next reconciliation.
    pub(crate) fn room_ended(&mut self, room: RoomKey, table: &EventTable, reach: &Reach) -> Effects {
        self.room_closed(room);

        let mut effects = Effects::default();
        self.write_waiting(Some(room), table, reach, &mut effects);
        effects
    }

    /// Compares this node's events with the table.
    pub(crate) fn reconcile(&mut self, table: &EventTable, reach: &Reach) -> Effects {
        let mut effects = Effects::default();
        self.adopt(table, reach, &mut effects);
        self.yield_events(table, reach, &mut effects);
        self.write_waiting(None, table, reach, &mut effects);

        for (id, state) in take(&mut self.ended) {
            let Some(known) = table.entry(&id).filter(|known| known.state != State::Done) else { continue };
            if state == State::Done || known.sender == self.me || !is_sending(reach, &known.sender) {
                effects.entries.push(Entry {
                    state,
                    version: known.version + 1,
                    sender: self.me.clone(),
                    id,
                    ..*known
                });
            }
        }

        effects
    }

    fn adopt(&mut self, table: &EventTable, reach: &Reach, effects: &mut Effects) {
        let is_here = |id: &str| self.own.contains_key(id) || self.ended.contains_key(id);
        let mut lost =
            Vec::from_iter(table.waiting().filter(|(it, _)| !is_sending(reach, &it.sender) && !is_here(&it.id)));
        lost.sort_by_key(|(entry, _)| entry.queued_us);
        let starts = self.jobs.update(reach, lost.into_iter().map(|(entry, waiting)| job(entry, waiting)));
        if self.phase != Phase::Running {
            return;
        }

        for id in starts.into_iter().filter_map(Effect::started) {
            let Some(waiting) = table.entry(&id).and_then(Entry::waiting) else { continue };
            effects.adopted.push(waiting.event.clone());
        }
    }

    /// After a partition, two nodes may have one event. Running rooms keep theirs: only a delivery takes it out of their documents.
    fn yield_events(&mut self, table: &EventTable, reach: &Reach, effects: &mut Effects) {
        let is_taken = |known: &Entry| match &known.state {
            State::Waiting(it) => !it.is_in_room && known.sender != self.me && is_sending(reach, &known.sender),
            state => *state == State::Done,
        };
        let taken = self.own.extract_if(.., |id, own| !own.waiting.is_in_room && table.entry(id).is_some_and(is_taken));
        for (id, own) in taken {
            effects.yielded.entry(own.waiting.room_name.into()).or_default().insert(id);
        }
    }

    fn write_waiting(&mut self, only: Option<RoomKey>, table: &EventTable, reach: &Reach, effects: &mut Effects) {
        let mut bytes: usize = table.waiting().map(|(_, waiting)| waiting.size()).sum();
        let is_stopping = self.phase == Phase::Stopping;
        let chosen = self.own.iter_mut().filter(|(_, own)| only.is_none_or(|room| own.room == room));
        for (id, OwnEvent { waiting, queued_at, queued_us, was_refused, .. }) in chosen {
            let known = table.entry(id);
            let is_due = match known.map(|known| (&known.state, &known.sender)) {
                Some((State::Waiting(stored), sender)) if *sender == self.me => **stored != *waiting,
                Some((State::Waiting(_), sender)) => !is_stopping && !is_sending(reach, sender),
                Some((state, _)) => *state == State::HandedOver,
                None if waiting.is_in_room && !is_stopping && reach.now() < *queued_at + WRITE_DELAY => false,
                None if waiting.size() > EVENT_BYTES_MAX || bytes + waiting.size() > TABLE_BYTES_MAX => {
                    effects.unstored += usize::from(!replace(was_refused, true));
                    false
                }
                None => {
                    bytes += waiting.size();
                    true
                }
            };

            if is_due {
                effects.entries.push(Entry {
                    id: id.clone(),
                    version: known.map_or(0, |known| known.version + 1),
                    sender: self.me.clone(),
                    queued_us: *queued_us,
                    state: State::Waiting(Box::new(waiting.clone())),
                });
            }
        }
    }
}

fn job<'a>(entry: &'a Entry, waiting: &Waiting) -> Job<'a> {
    let wait = if waiting.is_in_room { FAILOVER_WAIT } else { Duration::ZERO };
    Job { wait, ..Job::new(&entry.id, Owner::Claim { epoch: 0, member: &entry.sender }) }
}
