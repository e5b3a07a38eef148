//! Node metadata as chitchat's keys and values. Pure.
//!
//! The address is not encoded: chitchat's identity of a node contains it.

use crate::limits::{LOAD_CPU_STEP, LOAD_EGRESS_STEP, LOAD_LAG_MS_MIN, MEDIA_ADDRESSES_MAX, METADATA_VALUE_BYTES_MAX};
use crate::member::{
    Capacity, Fault, Health, Load, MediaAddresses, MemberId, NodeMetadata, Problem, RecordingLoad, Role,
};
use std::collections::BTreeSet;
use std::str::FromStr;

// Keys of chitchat. Released nodes read them, so they must not change.
const HTTP: &str = "http";
const MEDIA: &str = "media";
const ROLES: &str = "roles";
const REGION: &str = "region";
const ZONE: &str = "zone";
const VERSION: &str = "ver";
const CAPACITY: &str = "cap";
pub(super) const LOAD: &str = "load";
const DRAINING: &str = "drain";
/// Always set. 0.3.0 refuses features, or does without them, while a member lacks one of these keys.
const FEATURES: [&str; 5] = ["sub", "beat", "cat", "int", "vote"];
const TELEPHONE: &str = "tel";
const HEALTH: &str = "health";
const PROBLEMS: &str = "prob";
const PAUSE: &str = "pause";
/// Written last and therefore received last: metadata counts as complete once this key is there.
const READY: &str = "ready";
/// Numbers in the value of [`LOAD`].
const LOAD_NUMBERS: usize = 23;

/// A metadata value above the limit, which would block chitchat.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("metadata {key:?} has {bytes} bytes, the limit is {METADATA_VALUE_BYTES_MAX}")]
pub struct MetadataTooLarge {
    /// The key.
    pub key: &'static str,
    /// Size of the value, bytes.
    pub bytes: usize,
}

/// Encodes metadata as keys and values, in the order in which they must be written.
///
/// # Errors
/// [`MetadataTooLarge`] for a value above [`METADATA_VALUE_BYTES_MAX`].
pub fn encode(metadata: &NodeMetadata) -> Result<Vec<(&'static str, String)>, MetadataTooLarge> {
    let roles: Vec<&str> = metadata.roles.iter().map(|role| role_name(*role)).collect();
    let Capacity { cpu_millicores, egress_mbps } = metadata.capacity;
    let mut pairs = vec![
        (HTTP, metadata.http.clone()),
        (MEDIA, format_media(&metadata.media)),
        (ROLES, roles.join(",")),
        (REGION, metadata.region.clone()),
        (ZONE, metadata.zone.clone()),
        (VERSION, metadata.version.clone()),
        (CAPACITY, format!("{cpu_millicores},{egress_mbps}")),
        (LOAD, format_load(quantised(metadata.load))),
        (HEALTH, format_health(metadata.health)),
        (PROBLEMS, Vec::from_iter(metadata.problems.iter().map(|problem| problem.name())).join(",")),
        (PAUSE, metadata.paused_since_ms.map(|since_ms| since_ms.to_string()).unwrap_or_default()),
        (DRAINING, format_flag(metadata.draining).to_owned()),
    ];
    pairs.extend(FEATURES.map(|key| (key, format_flag(true).to_owned())));
    pairs.push((TELEPHONE, format_flag(metadata.has_telephone).to_owned()));
    pairs.push((READY, format_flag(metadata.ready).to_owned()));

    match pairs.iter().find(|(_, value)| value.len() > METADATA_VALUE_BYTES_MAX) {
        Some((key, value)) => Err(MetadataTooLarge { key, bytes: value.len() }),
        None => Ok(pairs),
    }
}

/// Decodes the metadata of `member`. Unknown keys are ignored. An unreadable value is replaced by its default and
/// counted in `unreadable`. `None` until the last key has arrived.
pub fn decode<'a>(
    member: &MemberId,
    pairs: impl Iterator<Item = (&'a str, &'a str)>,
    unreadable: &mut u64,
) -> Option<NodeMetadata> {
    let mut metadata = NodeMetadata { roles: BTreeSet::new(), ready: false, ..NodeMetadata::new(member.clone()) };

    let mut complete = false;
    for (key, value) in pairs {
        let readable = match key {
            HTTP => assign(&mut metadata.http, parse_text(value)),
            MEDIA => assign(&mut metadata.media, media(value)),
            ROLES => assign(&mut metadata.roles, roles(value)),
            REGION => assign(&mut metadata.region, parse_text(value)),
            ZONE => assign(&mut metadata.zone, parse_text(value)),
            VERSION => assign(&mut metadata.version, parse_text(value)),
            CAPACITY => assign(&mut metadata.capacity, capacity(value)),
            LOAD => assign(&mut metadata.load, load(value)),
            HEALTH => assign(&mut metadata.health, health(value)),
            PROBLEMS => assign(&mut metadata.problems, Some(problems(value))),
            PAUSE => value.is_empty() || assign(&mut metadata.paused_since_ms, value.parse().ok().map(Some)),
            DRAINING => assign(&mut metadata.draining, parse_flag(value)),
            TELEPHONE => assign(&mut metadata.has_telephone, parse_flag(value)),
            READY => {
                complete = true;
                assign(&mut metadata.ready, parse_flag(value))
            }
            _ => true,
        };
        *unreadable += u64::from(!readable);
    }

    complete.then_some(metadata)
}

/// Rounds a load to the steps in which it is published, so that small changes cause no gossip.
#[must_use]
pub fn quantised(load: Load) -> Load {
    Load {
        cpu_millicores: rounded_to_step(load.cpu_millicores, LOAD_CPU_STEP),
        egress_mbps: rounded_to_step(load.egress_mbps, LOAD_EGRESS_STEP),
        control_lag_ms: rounded_lag(load.control_lag_ms),
        media_lag_ms: rounded_lag(load.media_lag_ms),
        recordings: RecordingLoad {
            ffmpeg_millicores: rounded_to_step(load.recordings.ffmpeg_millicores, LOAD_CPU_STEP),
            ..load.recordings
        },
        ..load
    }
}

fn rounded_lag(ms: u32) -> u32 {
    if ms < LOAD_LAG_MS_MIN { 0 } else { ms.checked_next_power_of_two().unwrap_or(u32::MAX) }
}

fn rounded_to_step(number: u32, step: u32) -> u32 {
    number.saturating_add(step / 2) / step * step
}

fn assign<T>(place: &mut T, value: Option<T>) -> bool {
    let readable = value.is_some();
    if let Some(value) = value {
        *place = value;
    }
    readable
}

fn parse_text(value: &str) -> Option<String> {
    let printable = value.len() <= METADATA_VALUE_BYTES_MAX && !value.chars().any(char::is_control);
    printable.then(|| value.to_owned())
}

/// Parses roles. Those that this version does not have are skipped, since a later version may add some.
fn roles(value: &str) -> Option<BTreeSet<Role>> {
    let words = value.split(',').filter(|word| !word.is_empty());
    let known = words.filter_map(|word| {
        [Role::Room, Role::Record, Role::Transcode].into_iter().find(|role| role_name(*role) == word)
    });
    (value.len() <= METADATA_VALUE_BYTES_MAX).then(|| known.collect())
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Room => "room",
        Role::Record => "record",
        Role::Transcode => "transcode",
    }
}

/// Formats media addresses as `10.0.0.1@7882-7885,2001:db8::1@7882-7885`.
fn format_media(media: &[MediaAddresses]) -> String {
    let ranges = media.iter().take(MEDIA_ADDRESSES_MAX);
    ranges.map(|MediaAddresses { ip, first, last }| format!("{ip}@{first}-{last}")).collect::<Vec<_>>().join(",")
}

fn media(value: &str) -> Option<Vec<MediaAddresses>> {
    let ranges = value.split(',').filter(|range| !range.is_empty()).take(MEDIA_ADDRESSES_MAX);
    let parse = |range: &str| {
        let (ip, ports) = range.split_once('@')?;
        let (first, last) = ports.split_once('-')?;
        Some(MediaAddresses { ip: ip.parse().ok()?, first: first.parse().ok()?, last: last.parse().ok()? })
    };
    ranges.map(parse).collect()
}

/// Formats the health as `unreachable,1`; empty without a fault.
fn format_health(health: Health) -> String {
    health.fault.map_or_else(String::new, |fault| format!("{},{}", fault.name(), format_flag(health.is_out_of_service)))
}

fn health(value: &str) -> Option<Health> {
    if value.is_empty() {
        return Some(Health::default());
    }
    let mut parts = value.split(',');
    let name = parts.next()?;
    let fault = Fault::ALL.into_iter().find(|fault| fault.name() == name).unwrap_or(Fault::Unknown);
    Some(Health { fault: Some(fault), is_out_of_service: parse_flag(parts.next()?)? })
}

fn problems(value: &str) -> BTreeSet<Problem> {
    let named = |name| Problem::ALL.into_iter().find(|problem| problem.name() == name).unwrap_or(Problem::Unknown);
    value.split(',').filter(|name| !name.is_empty()).map(named).collect()
}

fn capacity(value: &str) -> Option<Capacity> {
    let [cpu_millicores, egress_mbps] = numbers(value)?;
    Some(Capacity { cpu_millicores, egress_mbps })
}

fn format_load(mut load: Load) -> String {
    let mut shedding = load.shedding.into();
    places(&mut load, &mut shedding).map(|number| number.to_string()).join(",")
}

fn load(value: &str) -> Option<Load> {
    let mut load = Load::default();
    let mut shedding = 0;
    for (place, number) in places(&mut load, &mut shedding).into_iter().zip(numbers::<LOAD_NUMBERS>(value)?) {
        *place = number;
    }
    load.shedding = u8::try_from(shedding).unwrap_or(u8::MAX);
    Some(load)
}

/// The numbers of a load in their published order.
fn places<'a>(load: &'a mut Load, shedding: &'a mut u32) -> [&'a mut u32; LOAD_NUMBERS] {
    let recordings = &mut load.recordings;
    [
        &mut load.cpu_millicores,
        &mut load.egress_mbps,
        &mut load.rooms,
        &mut load.participants,
        &mut load.control_lag_ms,
        &mut load.media_lag_ms,
        &mut recordings.capturing,
        &mut recordings.waiting,
        &mut recordings.composing,
        &mut recordings.slots,
        &mut load.egress_kbps,
        &mut recordings.ffmpeg_millicores,
        &mut recordings.capture_slots,
        &mut recordings.unstarted,
        &mut load.noticing_participants,
        &mut load.refused_rooms,
        &mut recordings.stream_millicores,
        &mut recordings.waiting_stream_millicores,
        shedding,
        &mut load.calls,
        &mut recordings.cores,
        &mut recordings.work_minutes,
        &mut recordings.assisting,
    ]
}

/// Parses the first `N` numbers; a later version may append more.
fn numbers<const N: usize>(value: &str) -> Option<[u32; N]> {
    let mut parts = value.split(',').map(|part| u32::from_str(part).ok());
    let mut numbers = [0; N];
    for number in &mut numbers {
        *number = parts.next()??;
    }
    Some(numbers)
}

fn format_flag(value: bool) -> &'static str {
    if value { "1" } else { "0" }
}

fn parse_flag(value: &str) -> Option<bool> {
    match value {
        "1" => Some(true),
        "0" => Some(false),
        _ => None,
    }
}
