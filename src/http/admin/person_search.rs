//! Everything that the cluster stores about a person, for an erasure. Reports connect a login or a user id with the identities of
//! its devices, and these lead to the other objects.

use super::object_search::involves;
use super::room_search::{of_ingress, revoked_tokens, unfinished_recordings};
use crate::erasure::{Name, Subject, meeting_of};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use futures_util::{StreamExt, stream};
use serde::Deserialize;
use starling_integrations::bigbluebutton::{is_meeting_room, user_in};
use starling_meeting::Caller;
use starling_meeting::method::AttendanceMethod;
use starling_node::{RoomAnswer, RoomCall, Rooms, Unavailable};
use starling_objects::{Attendance, Catalog, Entry, Kind, Objects, Person, Report, user_of};
use starling_protocol::subroom::public_name;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_revocation::Revocation;
use starling_room_logic::RoomSnapshot;
use starling_stored_meetings::StoredMeeting;
use std::collections::{BTreeMap, BTreeSet};

/// Reports or rooms that are read at the same time.
const PARALLEL_READS: usize = 16;

/// A running room's answer about its attendance.
#[derive(Debug, Default, Deserialize)]
struct RoomAttendance {
    report: Report,
}

/// The data of a person.
#[derive(Debug, Default)]
pub(super) struct PersonData<'a> {
    /// An identity, a user id or an account.
    name: &'a str,
    /// The identities of the person's devices, by main room. In another meeting, an application may give them to somebody else.
    devices: BTreeMap<RoomName, BTreeSet<ParticipantIdentity>>,
    /// Chat files, reports and their parts.
    pub(super) objects: Vec<Entry>,
    /// The reason why the data cannot be erased now.
    pub(super) obstacle: Option<String>,
    /// The data that an erasure leaves, each with the reason.
    pub(super) remaining: Vec<String>,
}

impl<'a> PersonData<'a> {
    pub(super) async fn find(state: &HttpState, name: &'a str) -> Result<Self, Refusal> {
        let rooms = state.node()?;
        let mut data = Self { name, ..Self::default() };
        data.search_running_rooms(rooms).await?;

        let unfinished = unfinished_recordings(rooms).await?;
        data.search_reports(rooms.objects()).await?;
        data.objects = rooms.objects().select(|entry| data.is_erased(entry).then(|| entry.clone())).await;

        for info in unfinished {
            if data.devices.contains_key(&meeting_of(RoomName::from_ref(&info.room_name))) {
                data.remaining.push(format!("recording {} of {}: it has not ended", info.egress_id, info.room_name));
            }
        }

        data.name_kept_objects(rooms.objects()).await;
        data.name_settings(state).await?;
        Ok(data)
    }

    pub(super) fn identities(&self) -> BTreeSet<&str> {
        self.devices.values().flatten().map(ParticipantIdentity::as_str).collect()
    }

    pub(super) fn subject(&self) -> Subject {
        let names = [Name::Identity(self.name), Name::Account(self.name), Name::User(self.application_user())];
        self.identities().into_iter().map(Name::Identity).chain(names).collect()
    }

    /// The main reports go last: as long as they have the person, a repeated request finds the rest.
    pub(super) async fn erase(&self, state: &HttpState) -> Result<(), Refusal> {
        self.erase_from_audit_trail(state, false).await?;

        let objects = state.node()?.objects();
        let of_kind = |kind: Kind| Vec::from_iter(self.objects.iter().filter(|it| it.kind() == kind).cloned());
        objects.delete(of_kind(Kind::File)).await?;

        for kind in [Kind::Connections, Kind::Report] {
            let mut result = Ok(());
            for mut entry in of_kind(kind) {
                let identities = self.identities_in(&entry.about.room);
                // By this hash, a later request still names the recordings of the room.
                entry.erased.push(Person::with_account(self.name));
                result = result.and(objects.erase_from(entry, &identities).await);
            }
            result?;
        }

        Ok(())
    }

    /// Returns the number of entries that name the person.
    pub(super) async fn erase_from_audit_trail(&self, state: &HttpState, dry_run: bool) -> Result<usize, Unavailable> {
        let identities = self.identities();
        state.audit_trail.erase_person(|text| self.is_named(text) || identities.contains(text), dry_run).await
    }

    /// Whether a text is the given name, or an account with this user id.
    fn is_named(&self, account: &str) -> bool {
        account == self.name || user_of(account) == Some(self.name)
    }

    fn application_user(&self) -> &str {
        self.name.strip_prefix("bigbluebutton:").filter(|user| !user.is_empty()).unwrap_or(self.name)
    }

    /// Older versions store no account, but BigBlueButton's identities begin with the `userID`.
    fn has_identity(&self, room: &RoomName, identity: &ParticipantIdentity) -> bool {
        identity == self.name
            || user_in(room, identity) == Some(self.application_user())
            || self.devices.get(&meeting_of(room)).is_some_and(|devices| devices.contains(identity))
    }

    fn identities_in(&self, room: &RoomName) -> Vec<ParticipantIdentity> {
        let devices = self.devices.get(&meeting_of(room)).into_iter().flatten();
        devices.cloned().chain([self.name.into()]).collect()
    }

    fn has(&self, entry: &Entry) -> bool {
        self.identities_in(&entry.about.room).iter().any(|identity| entry.has(Person::with_identity(identity)))
    }

    fn is_erased(&self, entry: &Entry) -> bool {
        // An earlier erasure may have failed before it had changed the content.
        let is_pending = || {
            entry.content.is_some_and(|content| content.erasures < entry.erased.len())
                && [Person::with_identity(&self.name.into()), Person::with_account(self.name)]
                    .iter()
                    .any(|person| entry.erased.contains(person))
        };

        match entry.kind() {
            Kind::Recording | Kind::Transcript => false,
            Kind::File => self.has_identity(&entry.about.room, ParticipantIdentity::from_ref(&entry.about.sender)),
            Kind::Report | Kind::Connections => self.has(entry) || is_pending(),
        }
    }

    /// Notes the person's devices in a report. Returns whether it has any.
    fn add_devices(&mut self, report: &Report) -> bool {
        let is_person = |it: &&Attendance| self.is_named(&it.account) || self.has_identity(&report.room, &it.identity);
        let own: Vec<&Attendance> = report.participants.iter().filter(is_person).collect();
        for participant in &own {
            self.devices.entry(meeting_of(&report.room)).or_default().insert(participant.identity.clone());
            if !participant.account.is_empty() && !self.is_named(&participant.account) {
                self.remaining.push(format!("other devices of {}: erase that account too", participant.account));
            }
        }
        !own.is_empty()
    }

    async fn search_running_rooms(&mut self, rooms: &Rooms) -> Result<(), Refusal> {
        let running = rooms.complete_rooms().await?;
        self.remaining
            .extend(running.missing.iter().map(|node| format!("the rooms on node {node}: it does not answer")));

        let names: BTreeSet<String> = running.rooms.iter().map(|room| public_name(&room.name).to_owned()).collect();
        let read = |name: String| async move { (attendance(rooms, RoomName::from_ref(&name)).await, name) };
        let attendances: Vec<_> = stream::iter(names).map(read).buffered(PARALLEL_READS).collect().await;
        for (report, name) in attendances {
            let reason = match report {
                Some(report) if self.add_devices(&report) => "this person was in it",
                Some(_) => continue,
                None => "its attendance is unknown",
            };
            self.remaining.push(format!("running room {name}: {reason}, so erase again after its end"));
        }

        let has_person = |room: &&RoomSnapshot| {
            room.participants.iter().any(|it| self.has_identity(&room.name.public(), &it.identity))
        };
        self.obstacle = running.rooms.iter().find(has_person).map(|room| {
            format!("{} is in room {}, whose report is written when it ends", self.name, public_name(&room.name))
        });

        Ok(())
    }

    async fn search_reports(&mut self, objects: &Objects) -> Result<(), Unavailable> {
        let hashes = [Person::with_identity(&self.name.into()), Person::with_account(self.name)];
        let has_person = |entry: &Entry| hashes.iter().any(|hash| entry.has(*hash));
        let may_have =
            |entry: &Entry| entry.kind() == Kind::Report && (has_person(entry) || is_meeting_room(&entry.about.room));
        let candidates = objects.select(|entry| may_have(entry).then(|| entry.clone())).await;

        let read = |entry: Entry| async move { (objects.report(&entry.id).await, entry) };
        let mut reports = stream::iter(candidates).map(read).buffered(PARALLEL_READS);
        while let Some((report, entry)) = reports.next().await {
            match report {
                Ok(Some(report)) => _ = self.add_devices(&report),
                Ok(None) => {}
                Err(error) if has_person(&entry) => return Err(error),
                Err(_) => self.remaining.push(format!("report {}, if it has this person: no copy answers", entry.id)),
            }
        }

        self.remaining.sort();
        self.remaining.dedup();
        Ok(())
    }

    /// Names the recordings with the person, and the objects that may be theirs.
    async fn name_kept_objects(&mut self, objects: &Objects) {
        let namesake = Person::named(self.name);
        let may_have = |entry: &Entry| match entry.kind() {
            Kind::Recording => true,
            Kind::File => entry.people.is_empty(),
            Kind::Report => entry.has(namesake) && !self.has(entry),
            Kind::Connections | Kind::Transcript => false,
        };

        let candidates = objects.select(|entry| (!entry.is_deleted() && may_have(entry)).then(|| entry.clone())).await;
        let attended: BTreeSet<u128> = self.objects.iter().map(Entry::room_tag).collect();

        let mut kept = Vec::new();
        for entry in &candidates {
            let id = &entry.id;
            let room = &entry.about.room;
            match self.is_in(&objects.catalog(), entry) {
                Some(true) if entry.kind() == Kind::Recording => {
                    kept.push(format!("recording {id} of {room}: it has this person's name, voice or picture"));
                }
                _ if entry.kind() == Kind::Report => {
                    kept.push(format!("report {id} of {room}: somebody with another identity has this display name"));
                }
                None if attended.contains(&entry.room_tag()) => {
                    kept.push(format!("{id}: it is of a room that this person attended, and names nobody"));
                }
                _ => {}
            }

            tokio::task::consume_budget().await;
        }

        for entry in &self.objects {
            if objects.catalog().parts_of(&entry.id).any(Entry::is_shared_content) {
                kept.push(format!("notes and polls of {}: they name no authors", entry.id));
            }
        }

        self.remaining.extend(kept);
    }

    /// Whether the person is in an object; `None` if that is unknown.
    fn is_in(&self, catalog: &Catalog, entry: &Entry) -> Option<bool> {
        let has_identity = involves(catalog, entry, Person::with_identity(&self.name.into()))? || self.has(entry);
        let report = entry.egress().and_then(|info| catalog.get(&info.room_id));
        let was_in_room = |report: &Entry| {
            // An earlier erasure has removed the identities.
            report.erased.contains(&Person::with_account(self.name)) || entry.people.is_empty() && self.has(report)
        };
        Some(has_identity || report.is_some_and(was_in_room))
    }

    /// Names the meetings, ingresses and revocations of the person, on which others depend.
    async fn name_settings(&mut self, state: &HttpState) -> Result<(), Refusal> {
        let stores = &state.eraser()?.stores;
        let is_owned = |meeting: &StoredMeeting| meeting.owner().is_some_and(|it| self.is_named(it));
        let owned = state.stored_meetings().await?.page("", usize::MAX, is_owned);
        self.remaining.extend(owned.iter().map(|it| format!("stored meeting {}: this person owns it", it.room)));

        let is_shared = |meeting: &StoredMeeting| meeting.co_owners().iter().any(|it| self.is_named(it));
        let shared = state.stored_meetings().await?.page("", usize::MAX, is_shared);
        self.remaining.extend(shared.iter().map(|it| format!("stored meeting {}: this person is a co-owner", it.room)));

        for ingress in stores.ingress.list(&"".into(), "").await.map_err(of_ingress)? {
            if ingress.participant_identity == self.name {
                self.remaining.push(format!("ingress {}: its sender has this identity", ingress.ingress_id));
            }
        }

        let is_own = |it: &Revocation| self.has_identity(&it.room, &it.identity) || self.is_named(&it.identity);
        let revoked = stores.rooms.revocations().of_identities(is_own);
        let identities: BTreeSet<&ParticipantIdentity> =
            revoked.iter().map(|revocation| &revocation.identity).collect();
        self.remaining.extend(identities.into_iter().map(revoked_tokens));
        Ok(())
    }
}

/// The report of a running room so far; `None` if the room does not give it.
async fn attendance(rooms: &Rooms, room: &RoomName) -> Option<Report> {
    let from = Caller { is_host: true, ..Caller::default() };
    let call = RoomCall::Meeting { from, method: AttendanceMethod::Recorded.into(), body: b"{}".to_vec().into() };
    let RoomAnswer::Meeting(reply) = rooms.call(room, call).await.ok()? else { return None };
    serde_json::from_slice::<RoomAttendance>(reply.body.as_ref()).ok().map(|attendance| attendance.report)
}
