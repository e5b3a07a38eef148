//! Everything that the cluster stores about a person, for an erasure. Reports connect a login or a user id with the identities of
//! its devices, and these lead to the other objects.

use super::object_search::involves;
use super::person_name::{ANY_APPLICATION_USER, PersonName, names_application, of_identity};
use super::room_search::{of_ingress, revoked_tokens, unfinished_recordings};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use serde::Deserialize;
use starling_erasure::{Name, Subject, meeting_of};
use starling_integrations::bigbluebutton::{BigBlueButton, account, is_meeting_room, user_in};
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
#[derive(Debug)]
pub(super) struct PersonData<'a> {
    name: PersonName<'a>,
    applications: &'a BigBlueButton,
    /// The full names of the people whom `name` fits. The search fails unless they are one person.
    found: BTreeSet<String>,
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
    pub(super) async fn find(state: &'a HttpState, name: &'a str) -> Result<Self, Refusal> {
        let rooms = state.rooms()?;
        let applications = &state.eraser()?.stores.bigbluebutton;
        let mut data = Self {
            name: PersonName(name),
            applications,
            found: BTreeSet::new(),
            devices: BTreeMap::new(),
            objects: Vec::new(),
            obstacle: None,
            remaining: Vec::new(),
        };
        data.search_running_rooms(rooms).await?;

        let unfinished = unfinished_recordings(rooms).await?;
        data.search_reports(rooms.objects()).await?;
        data.objects = rooms.objects().select(|entry| data.is_erased(entry).then(|| entry.clone())).await;

        data.add_senders();
        data.search_audit_trail(state).await?;
        data.name.check_unique(&data.found, applications.has_several_applications()).map_err(Refusal::InUse)?;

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
        let account = self.found.first().map_or(self.name.0, String::as_str);
        let mut names = vec![Name::Identity(self.name.identity()), Name::Account(account)];

        for (meeting, identities) in &self.devices {
            for identity in identities {
                names.push(Name::Identity(identity));
                // An erasure of one device leaves the user's other ones.
                let user = user_in(meeting, identity).filter(|user| user_of(account) == Some(user));
                names.extend(user.map(|user| Name::UserIn { meeting, user }));
            }
        }

        names.into_iter().collect()
    }

    /// The main reports go last: as long as they have the person, a repeated request finds the rest.
    pub(super) async fn erase(&self, state: &HttpState) -> Result<(), Refusal> {
        self.erase_from_audit_trail(state, false).await?;

        let objects = state.rooms()?.objects();
        let of_kind = |kind: Kind| Vec::from_iter(self.objects.iter().filter(|it| it.kind() == kind).cloned());
        objects.delete(of_kind(Kind::File)).await?;

        for kind in [Kind::Connections, Kind::Report] {
            let mut result = Ok(());
            for mut entry in of_kind(kind) {
                let identities = self.identities_in(&entry.about.room);
                // By this hash, a later request still names the recordings of the room.
                entry.erased.push(Person::with_account(self.name.0));
                result = result.and(objects.erase_from(entry, &identities).await);
            }
            result?;
        }

        Ok(())
    }

    /// Returns the number of entries that name the person.
    pub(super) async fn erase_from_audit_trail(&self, state: &HttpState, dry_run: bool) -> Result<usize, Unavailable> {
        let identities = self.identities();
        let is_person = |room: &RoomName, text: &str| {
            text == self.name.identity() || identities.contains(text) || self.name.fits(&self.full_account(room, text))
        };
        state.audit_trail.erase_person(is_person, dry_run).await
    }

    /// Adds the accounts that the audit trail has. They need not have attended a meeting.
    async fn search_audit_trail(&mut self, state: &HttpState) -> Result<(), Unavailable> {
        let accounts = Mutex::new(BTreeSet::new());
        let note = |room: &RoomName, text: &str| {
            let account = self.full_account(room, text);
            if user_of(&account).is_some() && self.name.fits(&account) {
                accounts.lock().insert(account);
            }
            false
        };
        state.audit_trail.erase_person(note, true).await?;

        self.found.extend(accounts.into_inner());
        Ok(())
    }

    /// Adds the senders of files whose meeting has no report any more.
    fn add_senders(&mut self) {
        let files = self.objects.iter().filter(|entry| entry.kind() == Kind::File);
        let senders = files.map(|file| (&file.about.room, ParticipantIdentity::from_ref(&file.about.sender)));
        let unknown = senders.filter(|(room, sender)| !self.has_device(room, sender));

        let names: Vec<String> = unknown.filter_map(|(room, sender)| self.full_name(room, sender, "")).collect();
        self.found.extend(names);
    }

    /// An account with the name of its application, which releases up to 0.3.0 did not store.
    fn full_account(&self, room: &RoomName, stored: &str) -> String {
        match stored.strip_prefix(ANY_APPLICATION_USER) {
            Some(user) => self.account_of_user(room, user),
            None => stored.to_owned(),
        }
    }

    fn account_of_user(&self, room: &RoomName, user: &str) -> String {
        account(&self.applications.creator_of(&meeting_of(room)).unwrap_or_default(), user)
    }

    /// The account of a device. Releases before 0.3.0 stored none, but BigBlueButton's identities begin with the `userID`.
    fn account_of(&self, room: &RoomName, identity: &ParticipantIdentity, stored: &str) -> String {
        match user_in(room, identity) {
            Some(user) if !names_application(stored) => self.account_of_user(room, user),
            _ => stored.to_owned(),
        }
    }

    /// The full name by which the given name selects a device; `None` for a device of somebody else.
    fn full_name(&self, room: &RoomName, identity: &ParticipantIdentity, stored_account: &str) -> Option<String> {
        let account = self.account_of(room, identity, stored_account);
        if !account.is_empty() && self.name.fits(&account) {
            Some(account)
        } else {
            (identity == self.name.identity()).then(|| of_identity(identity))
        }
    }

    fn has_device(&self, room: &RoomName, identity: &ParticipantIdentity) -> bool {
        self.devices.get(&meeting_of(room)).is_some_and(|devices| devices.contains(identity))
    }

    fn has_identity(&self, room: &RoomName, identity: &ParticipantIdentity) -> bool {
        self.has_device(room, identity) || self.full_name(room, identity, "").is_some()
    }

    /// The hashes by which the catalog finds the given name.
    fn hashes(&self) -> [Person; 2] {
        [Person::with_identity(&self.name.identity().into()), Person::with_account(self.name.0)]
    }

    fn identities_in(&self, room: &RoomName) -> Vec<ParticipantIdentity> {
        let devices = self.devices.get(&meeting_of(room)).into_iter().flatten();
        devices.cloned().chain([self.name.identity().into()]).collect()
    }

    fn has(&self, entry: &Entry) -> bool {
        self.identities_in(&entry.about.room).iter().any(|identity| entry.has(Person::with_identity(identity)))
    }

    fn is_erased(&self, entry: &Entry) -> bool {
        // An earlier erasure may have failed before it had changed the content.
        let is_pending = || {
            entry.content.is_some_and(|content| content.erasures < entry.erased.len())
                && self.hashes().iter().any(|person| entry.erased.contains(person))
        };

        match entry.kind() {
            Kind::Recording | Kind::Transcript => false,
            Kind::File => self.has_identity(&entry.about.room, ParticipantIdentity::from_ref(&entry.about.sender)),
            Kind::Report | Kind::Connections => self.has(entry) || is_pending(),
        }
    }

    /// Notes the person's devices in a report. Returns whether it has any.
    fn add_devices(&mut self, report: &Report) -> bool {
        let mut has_any = false;
        for Attendance { identity, account, .. } in &report.participants {
            let Some(name) = self.full_name(&report.room, identity, account) else { continue };
            has_any = true;

            let account = self.full_account(&report.room, account);
            if !account.is_empty() && account != name {
                self.remaining.push(format!("other devices of {account}: erase that account too"));
            }

            self.found.insert(name);
            self.devices.entry(meeting_of(&report.room)).or_default().insert(identity.clone());
        }
        has_any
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
            format!("{} is in room {}, whose report is written when it ends", self.name.0, public_name(&room.name))
        });

        Ok(())
    }

    async fn search_reports(&mut self, objects: &Objects) -> Result<(), Unavailable> {
        let hashes = self.hashes();
        let has_person = |entry: &Entry| hashes.iter().any(|hash| entry.has(*hash));
        // A kept chat can outlast its report.
        let names_people = |entry: &Entry| entry.kind() == Kind::Report || entry.is_shared_content();
        let may_have = |entry: &Entry| names_people(entry) && (has_person(entry) || is_meeting_room(&entry.about.room));
        let candidates = objects.select(|entry| may_have(entry).then(|| entry.clone())).await;

        let read = |entry: Entry| async move { (objects.people_in(&entry).await, entry) };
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
        let namesake = Person::named(self.name.0);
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
                kept.push(format!("whiteboard, notes and polls of {}: they name no authors", entry.id));
            }
        }

        self.remaining.extend(kept);
    }

    /// Whether the person is in an object; `None` if that is unknown.
    fn is_in(&self, catalog: &Catalog, entry: &Entry) -> Option<bool> {
        let has_identity =
            involves(catalog, entry, Person::with_identity(&self.name.identity().into()))? || self.has(entry);
        let report = entry.egress().and_then(|info| catalog.get(&info.room_id));
        let was_in_room = |report: &Entry| {
            // An earlier erasure has removed the identities.
            report.erased.contains(&Person::with_account(self.name.0)) || entry.people.is_empty() && self.has(report)
        };
        Some(has_identity || report.is_some_and(was_in_room))
    }

    /// Names the meetings, ingresses and revocations of the person, on which others depend.
    async fn name_settings(&mut self, state: &HttpState) -> Result<(), Refusal> {
        let stores = &state.eraser()?.stores;
        let is_owned = |meeting: &StoredMeeting| meeting.owner().is_some_and(|it| self.name.fits(it));
        let owned = state.stored_meetings().await?.page("", usize::MAX, is_owned);
        self.remaining.extend(owned.iter().map(|it| format!("stored meeting {}: this person owns it", it.room)));

        let is_shared = |meeting: &StoredMeeting| meeting.co_owners().iter().any(|it| self.name.fits(it));
        let shared = state.stored_meetings().await?.page("", usize::MAX, is_shared);
        self.remaining.extend(shared.iter().map(|it| format!("stored meeting {}: this person is a co-owner", it.room)));

        for ingress in stores.ingress.list(&"".into(), "").await.map_err(of_ingress)? {
            if ingress.participant_identity == self.name.identity() {
                self.remaining.push(format!("ingress {}: its sender has this identity", ingress.ingress_id));
            }
        }

        let is_own = |it: &Revocation| self.has_identity(&it.room, &it.identity) || self.name.fits(&it.identity);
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
