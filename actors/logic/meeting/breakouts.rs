//! Breakout rooms: rooms into which the participants of a main room move for a while. The main room has the plan, and stays open while
//! everybody is away.

mod closing;
mod groups;
mod help;

use crate::events::{BreakoutMessage, BreakoutPlan, Event};
use crate::method::BreakoutsMethod;
use crate::request::{Caller, MeetingError, read};
use crate::{Meeting, MeetingEffect, TokenFacts};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_actor_types::blob::Blob;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::BTreeMap;

/// Breakout rooms of one meeting.
pub const ROOMS_MAX: usize = 50;
/// Participants with a place in a breakout room.
const PLACES_MAX: usize = 2_000;
const ROOM_NAME_BYTES_MAX: usize = 100;
const MESSAGE_BYTES_MAX: usize = 2_000;
/// Longest time for which breakout rooms are open, and that without a timer: the main room closes after it if all have left.
const MINUTES_MAX: usize = 240;
/// Interval at which open breakout rooms receive the rules again. That repairs a missed change, and keeps empty rooms open.
const SHARING_INTERVAL_MS: i64 = 10_000;

const MINUTE_MS: i64 = 60_000;
const PLAN: &str = "breakouts/plan";
const PLACES: &str = "breakouts/places/";
/// In a room's name, between that of the main room and the number.
const SEPARATOR: &str = "/breakout-";

/// Actions in other rooms of the meeting. Room 0 is the main room.
#[derive(Clone, Debug, PartialEq)]
pub enum BreakoutEffect {
    /// Move participants.
    Move {
        /// Identities of the participants.
        identities: Vec<ParticipantIdentity>,
        /// Number of the room in which they are.
        from: usize,
        /// Number of their next room.
        to: usize,
    },
    /// Move everybody in a breakout room to the main room, except those whose place is there by then.
    Recall {
        /// Number of the room.
        room: usize,
    },
    /// Copy the rules of the main room to the breakout rooms that exist.
    ShareRules {
        /// Number of the breakout rooms.
        rooms: usize,
    },
    /// Report to the main room that a participant was removed from this breakout room.
    Removed {
        /// Identity of the participant.
        identity: ParticipantIdentity,
        /// Body of [`crate::method::InternalMethod::Removed`].
        token: TokenFacts,
    },
    /// Send the work of this breakout room to the main room.
    HandOver {
        /// Body of [`crate::method::InternalMethod::KeepWork`].
        work: Blob,
    },
    /// End a breakout room.
    Close {
        /// Number of the room.
        room: usize,
    },
    /// Send a message to the pages in a breakout room.
    Send {
        /// Number of the room.
        room: usize,
        /// JSON.
        payload: Vec<u8>,
    },
}

/// Name of a room of the meeting.
pub fn room_name(main: &RoomName, number: usize) -> RoomName {
    if number == 0 { main.clone() } else { format!("{main}{SEPARATOR}{number}").into() }
}

/// Name of the main room of a breakout room, with the number of the latter; `None` for other rooms.
pub fn main_room(name: &RoomName) -> Option<(RoomName, usize)> {
    split_name(name).map(|(main, number)| (main.into(), number))
}

/// Name of the main room of a breakout room; for any other room, its own name.
pub fn main_room_or_self(name: &RoomName) -> RoomName {
    main_room(name).map_or_else(|| name.clone(), |(main, _)| main)
}

/// The parts of a breakout room's name, before and after [`SEPARATOR`].
pub(crate) fn split_name(name: &RoomName) -> Option<(&str, usize)> {
    let (main, number) = name.rsplit_once(SEPARATOR)?;
    let number = number.parse().ok().filter(|number| (1..=ROOMS_MAX).contains(number))?;
    (!main.is_empty()).then_some((main, number))
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Plan {
    /// Chosen by the page, so that a repeated request opens nothing twice.
    id: String,
    rooms: Vec<String>,
    /// Whether participants choose their rooms.
    may_choose: bool,
    has_timer: bool,
    opened_at_ms: i64,
    ends_at_ms: i64,
    /// End of the attempts to call everybody back; `None` while the rooms are open.
    recall_until_ms: Option<i64>,
    /// Number of rooms of the previous plans, while participants are still being called back from them.
    former_rooms: usize,
    /// The latest message to all rooms, for pages that were reconnecting or changing rooms when it was sent.
    message: Option<Announcement>,
    /// Numbers of the rooms that have asked for a host, in the order of their requests.
    help: Vec<usize>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Announcement {
    name: String,
    text: String,
}

/// One opening of the breakout rooms.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Round {
    pub opened_at_ms: i64,
    /// Names of the rooms.
    pub rooms: Vec<String>,
}

/// Room of a device that has been in a breakout room.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Place {
    name: String,
    is_host: bool,
    room: usize,
    /// The next room of a participant who is still on the way back from the previous breakout rooms, and moves on after arriving.
    next: Option<usize>,
    #[serde(skip_serializing_if = "TokenFacts::is_empty")]
    token: TokenFacts,
}

impl Place {
    /// The place of a device in the main room.
    fn of(who: &Caller) -> Self {
        Self { name: who.name.clone(), is_host: who.is_host, token: who.token.clone(), ..Self::default() }
    }
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "OpenBreakoutsBody", optional_fields = nullable))]
pub(crate) struct OpenBody {
    id: String,
    rooms: Vec<String>,
    #[serde(default)]
    #[cfg_attr(test, ts(as = "BTreeMap<String, usize>"))]
    places: BTreeMap<ParticipantIdentity, usize>,
    #[serde(default)]
    may_choose: bool,
    minutes: Option<usize>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct AssignBody {
    #[cfg_attr(test, ts(as = "BTreeMap<String, usize>"))]
    places: BTreeMap<ParticipantIdentity, usize>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ChooseBody {
    room: usize,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(optional_fields = nullable))]
pub(crate) struct TimerBody {
    minutes: Option<usize>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "CloseBreakoutsBody"))]
pub(crate) struct CloseBody {
    #[serde(default)]
    #[cfg_attr(test, ts(as = "Option<_>", optional))]
    seconds: u32,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct HelpBody {
    room: usize,
    wanted: bool,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "BreakoutMessageBody"))]
pub(crate) struct MessageBody {
    id: String,
    text: String,
}

/// The breakout rooms as one participant sees them.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct BreakoutState {
    #[serde(flatten)]
    plan: BreakoutPlan,
    /// The participant's room; 0 is the main room.
    room: usize,
    /// The latest message to all rooms.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    message: Option<Announcement>,
    /// The rooms that have asked for a host; for guests, only their own.
    help: Vec<usize>,
    work: Vec<GroupWork>,
    /// Only for hosts.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    people: Option<Vec<PlacedPerson>>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct PlacedPerson {
    #[cfg_attr(test, ts(as = "String"))]
    identity: ParticipantIdentity,
    name: String,
    room: usize,
}

/// The work of a former breakout room.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct GroupWork {
    pub id: String,
    pub name: String,
    pub opened_at_ms: i64,
    #[cfg_attr(test, ts(type = "Array<WorkPart>"))]
    pub parts: Vec<String>,
    /// Parts for which the meeting had no space.
    #[cfg_attr(test, ts(type = "Array<WorkPart>"))]
    pub dropped: Vec<String>,
}

fn check(what: &'static str, value: usize, max: usize) -> Result<(), MeetingError> {
    if value > max { Err(MeetingError::TooLarge { what, max }) } else { Ok(()) }
}

fn end_ms(minutes: Option<usize>, now_ms: i64) -> Result<i64, MeetingError> {
    check("number of minutes", minutes.unwrap_or_default(), MINUTES_MAX)?;
    Ok(now_ms + i64::try_from(minutes.unwrap_or(MINUTES_MAX)).unwrap_or_default() * MINUTE_MS)
}

impl Meeting {
    /// Whether the room has to stay open without participants: they are in its breakout rooms, its own round is open, or its
    /// main room lacks their work.
    pub fn has_breakouts(&self) -> bool {
        self.records.contains(PLAN) || self.group_open_until_ms().is_some() || self.next_handover_ms().is_some()
    }

    /// A participant who is in a breakout room.
    pub fn away(&self, identity: &ParticipantIdentity) -> Option<Caller> {
        let place: Place = self.records.get(&place_key(identity))?;
        (place.room > 0).then(|| self.caller_at(identity, place))
    }

    /// A device with the role that it has now.
    fn caller_at(&self, identity: &ParticipantIdentity, place: Place) -> Caller {
        let Place { name, is_host, token, .. } = place;
        let mut who = Caller { identity: identity.clone(), name, is_host, may_write: true, is_service: false, token };
        if !who.is_host_by_token() {
            let role = self.cohost(&who);
            who.is_host = role.is_some();
            who.token.is_cohost = role.is_some();
            who.token.may_record = role.is_some_and(|role| role.may_record);
        }
        who
    }

    /// The devices in breakout rooms.
    pub(crate) fn all_away(&self) -> Vec<Caller> {
        let places = self.records.by_identity::<Place>(PLACES).filter(|(_, place)| place.room > 0);
        places.map(|(identity, place)| self.caller_at(&identity, place)).collect()
    }

    /// Whether a device is or was in one of the current breakout rooms.
    pub fn has_place(&self, identity: &ParticipantIdentity) -> bool {
        self.records.contains(&place_key(identity))
    }

    /// A participant has entered the main room.
    pub(crate) fn returned(&mut self, identity: &ParticipantIdentity, now_ms: i64) {
        if let Some(place) = self.records.get::<Place>(&place_key(identity)).filter(|place| place.room > 0) {
            self.records.change(&place_key(identity), &Place { room: 0, ..place }, now_ms);
        }
    }

    /// A device's connection to the main room is established, so that it can move on to the group of its person.
    pub fn connected(&mut self, who: &Caller, now_ms: i64) {
        let Ok(plan) = self.open_plan() else { return };
        let key = place_key(&who.identity);
        let next = self.records.get::<Place>(&key).and_then(|place| place.next);
        let Some(to) = self.group_of(&plan, who).or(next).filter(|to| *to > 0) else { return };

        let place = Place { room: to, ..Place::of(who) };
        if self.records.contains(&key) {
            self.records.change(&key, &place, now_ms);
        } else if self.add_device(who, &place, now_ms).is_err() {
            // The device stays in the main room, where hosts see it.
            return;
        }

        let identities = vec![who.identity.clone()];
        self.effects.push_back(MeetingEffect::Breakout(BreakoutEffect::Move { identities, from: 0, to }));
    }

    pub(crate) fn breakouts_opened_at_ms(&self) -> i64 {
        self.records.get::<Plan>(PLAN).map_or(0, |plan| plan.opened_at_ms)
    }

    pub(crate) fn open_round(&self) -> Option<Round> {
        self.open_plan().ok().map(|Plan { opened_at_ms, rooms, .. }| Round { opened_at_ms, rooms })
    }

    /// Sends the rules to the breakout rooms. Participants who move take them along.
    pub(crate) fn share_rules(&mut self, now_ms: i64) {
        if let Some(plan) = self.records.get::<Plan>(PLAN) {
            self.next_sharing_ms = now_ms + SHARING_INTERVAL_MS;
            self.effects.push_back(MeetingEffect::Breakout(BreakoutEffect::ShareRules { rooms: plan.all_rooms() }));
        }
    }

    pub(crate) fn perform_breakouts(
        &mut self,
        caller: &Caller,
        method: BreakoutsMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        use BreakoutsMethod::{Assign, Choose, Close, Help, Message, Open, State, Timer, Work};

        if !matches!(method, State | Work | Help | Choose) {
            caller.require_host()?;
        }

        match method {
            State => {}
            Work => return self.read_work(caller, body),
            Help => self.ask_for_help(caller, &read(body)?, now_ms)?,
            Choose => self.choose_breakout(caller, read::<ChooseBody>(body)?.room, now_ms)?,
            Open => self.open_breakouts(read(body)?, now_ms)?,
            Assign => self.assign_breakouts(&read::<AssignBody>(body)?.places, now_ms)?,
            Timer => self.set_breakout_timer(read::<TimerBody>(body)?.minutes, now_ms)?,
            Message => self.send_to_breakouts(caller, &read(body)?, now_ms)?,
            Close if body.is_empty() => self.close_breakouts(now_ms),
            Close => self.close_breakouts_in(read::<CloseBody>(body)?.seconds, now_ms)?,
        }

        Ok(json!(self.breakout_state(caller, now_ms)))
    }

    fn open_plan(&self) -> Result<Plan, MeetingError> {
        let plan = self.records.get::<Plan>(PLAN).filter(|plan| plan.recall_until_ms.is_none());
        plan.ok_or(MeetingError::Conflict("no breakout rooms are open"))
    }

    fn open_breakouts(&mut self, body: OpenBody, now_ms: i64) -> Result<(), MeetingError> {
        let OpenBody { id, rooms, places, may_choose, minutes } = body;
        let former_rooms = match self.records.get::<Plan>(PLAN) {
            Some(plan) if plan.id == id => return Ok(()),
            Some(plan) if plan.recall_until_ms.is_some() => plan.all_rooms(),
            Some(_) => return Err(MeetingError::Conflict("the meeting's previous breakout rooms are still open")),
            None => 0,
        };

        check("number of breakout rooms", rooms.len(), ROOMS_MAX)?;
        if rooms.is_empty() {
            return Err(MeetingError::NoSuch("breakout room: at least one is needed"));
        }

        for name in rooms.iter().chain([&id]) {
            check("name of a breakout room in bytes", name.len(), ROOM_NAME_BYTES_MAX)?;
        }

        let has_timer = minutes.is_some();
        let ends_at_ms = end_ms(minutes, now_ms)?;
        let plan = Plan {
            id,
            rooms,
            may_choose,
            has_timer,
            opened_at_ms: now_ms,
            ends_at_ms,
            former_rooms,
            ..Plan::default()
        };

        self.remove_places(|place| former_rooms == 0 || place.room == 0);
        self.end_groups();
        self.check_places(&plan, &places)?;
        self.records.put(PLAN, &plan, now_ms)?;
        self.next_sharing_ms = now_ms + SHARING_INTERVAL_MS;

        for (key, place) in self.places() {
            self.records.change(&key, &Place { next: Some(0), ..place }, now_ms);
        }
        self.announce_breakouts(now_ms);
        self.assign_breakouts(&places, now_ms)
    }

    /// All places with their keys.
    fn places(&self) -> Vec<(String, Place)> {
        self.records.by_identity(PLACES).map(|(identity, place)| (place_key(&identity), place)).collect()
    }

    fn remove_places(&mut self, is_obsolete: impl Fn(&Place) -> bool) {
        self.places().iter().filter(|(_, place)| is_obsolete(place)).for_each(|(key, _)| self.records.remove(key));
    }

    fn check_places(&self, plan: &Plan, places: &BTreeMap<ParticipantIdentity, usize>) -> Result<(), MeetingError> {
        check("number of participants in breakout rooms", places.len(), PLACES_MAX)?;
        if places.values().any(|room| *room > plan.rooms.len()) {
            return Err(MeetingError::NoSuch("breakout room"));
        }
        let is_known = |identity: &ParticipantIdentity| {
            self.people.present.contains_key(identity) || self.records.contains(&place_key(identity))
        };
        if places.keys().all(is_known) { Ok(()) } else { Err(MeetingError::NoSuch("participant in the meeting")) }
    }

    /// Moves participants to their rooms, with all their devices.
    fn assign_breakouts(
        &mut self,
        places: &BTreeMap<ParticipantIdentity, usize>,
        now_ms: i64,
    ) -> Result<(), MeetingError> {
        let plan = self.open_plan()?;
        self.check_places(&plan, places)?;
        let mut moves: BTreeMap<(usize, usize), Vec<ParticipantIdentity>> = BTreeMap::new();
        let places = &self.assign_groups(&plan, places, now_ms)?;
        for (identity, room) in places {
            let here = self.people.present.get(identity).map(|who| Place {
                next: (plan.former_rooms > 0 && self.people.connecting.contains(identity)).then_some(0),
                ..Place::of(who)
            });
            let before = here.or_else(|| self.records.get(&place_key(identity))).unwrap_or_default();
            if before.next.is_some() {
                self.records.put(&place_key(identity), &Place { next: Some(*room), ..before }, now_ms)?;
            } else if before.room != *room {
                moves.entry((before.room, *room)).or_default().push(identity.clone());
                self.records.put(&place_key(identity), &Place { room: *room, ..before }, now_ms)?;
            }
        }

        let moves = moves.into_iter().map(|((from, to), identities)| BreakoutEffect::Move { identities, from, to });
        self.effects.extend(moves.map(MeetingEffect::Breakout));
        for (identity, room) in places {
            if self.away(identity).is_some_and(|person| person.is_host) {
                self.set_help(*room, false, now_ms)?;
            }
        }

        Ok(())
    }

    /// Moves the caller: hosts to any room, others if they may choose. Everybody may return to the main room.
    fn choose_breakout(&mut self, caller: &Caller, room: usize, now_ms: i64) -> Result<(), MeetingError> {
        if room > 0 && !self.open_plan()?.may_choose {
            caller.require_host()?;
        }
        self.assign_breakouts(&BTreeMap::from([(caller.identity.clone(), room)]), now_ms)
    }

    fn send_to_breakouts(&mut self, caller: &Caller, message: &MessageBody, now_ms: i64) -> Result<(), MeetingError> {
        check("message in bytes", message.text.len(), MESSAGE_BYTES_MAX)?;
        let latest = Announcement { name: caller.name.clone(), text: message.text.clone() };
        let plan = Plan { message: Some(latest), ..self.open_plan()? };
        self.records.put(PLAN, &plan, now_ms)?;
        let event = BreakoutMessage { id: message.id.clone(), name: caller.name.clone(), text: message.text.clone() };
        self.send_to_all_rooms(plan.rooms.len(), &Event::BreakoutsMessage(event));
        Ok(())
    }

    fn announce_breakouts(&mut self, now_ms: i64) {
        if let Some(plan) = self.records.get::<Plan>(PLAN) {
            self.send_to_all_rooms(plan.rooms.len(), &Event::Breakouts(Some(plan.describe(now_ms))));
        }
    }

    fn send_to_all_rooms(&mut self, rooms: usize, event: &Event) {
        let payload = event.payload();
        let effects = (1..=rooms).map(|room| BreakoutEffect::Send { room, payload: payload.clone() });
        self.effects.extend(effects.map(MeetingEffect::Breakout));
        self.effects.push_back(MeetingEffect::Send { to: Vec::new(), payload });
    }

    /// The plan for a page; hosts also see who is where.
    fn breakout_state(&self, caller: &Caller, now_ms: i64) -> BreakoutState {
        let plan = self.records.get::<Plan>(PLAN).unwrap_or_default();
        let own = self.current_room(&caller.identity);

        BreakoutState {
            plan: plan.describe(now_ms),
            room: own,
            message: plan.message,
            help: plan.help.into_iter().filter(|room| caller.is_host || *room == own).collect(),
            work: self.list_work(caller),
            people: caller.is_host.then(|| self.placed_people()),
        }
    }

    /// Everybody in the meeting. Participants who are on their way have their next room.
    fn placed_people(&self) -> Vec<PlacedPerson> {
        let places = self.records.by_identity::<Place>(PLACES);
        let away = places.filter(|(identity, place)| place.room > 0 && !self.people.present.contains_key(identity));
        let away = away.map(|(identity, place)| (identity, place.name));
        let here = self.people.present.values().map(|person| (person.identity.clone(), person.name.clone()));

        let people = here.chain(away).map(|(identity, name)| {
            let room = self.place_of(&identity).next.unwrap_or_else(|| self.current_room(&identity));
            PlacedPerson { identity, name, room }
        });
        people.collect()
    }

    fn current_room(&self, identity: &ParticipantIdentity) -> usize {
        if self.people.present.contains_key(identity) {
            return 0;
        }

        let place = self.place_of(identity);
        if place.next.is_none() { place.room } else { 0 }
    }

    fn place_of(&self, identity: &ParticipantIdentity) -> Place {
        self.records.get(&place_key(identity)).unwrap_or_default()
    }
}

impl Plan {
    /// Number of the rooms in which participants may be.
    fn all_rooms(&self) -> usize {
        self.rooms.len().max(self.former_rooms)
    }

    fn describe(&self, now_ms: i64) -> BreakoutPlan {
        let remaining_ms = self.has_timer.then(|| (self.ends_at_ms - now_ms).max(0));
        let is_open = !self.rooms.is_empty() && self.recall_until_ms.is_none();
        BreakoutPlan { open: is_open, rooms: self.rooms.clone(), may_choose: self.may_choose, remaining_ms }
    }
}

fn place_key(identity: &ParticipantIdentity) -> String {
    format!("{PLACES}{identity}")
}
