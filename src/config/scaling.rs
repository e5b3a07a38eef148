//! The section `scaling`: the policy from which every node computes how many nodes each pool wants.

use super::error::ConfigError;
use super::{cluster, duration};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use starling_cluster::member::{NodeId, Role};
use starling_scaling::{Period, Policy, PoolPolicy, ScheduleError};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

/// Longest name of a pool. It becomes part of the names of machines and pods.
const NAME_BYTES_MAX: usize = 30;
/// Most nodes of a pool; a cluster has at most 1,024 members.
const NODES_MAX: u32 = 1_000;
/// Most periods of a schedule.
const PERIODS_MAX: usize = 100;
const QUIET_TIMES: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(24 * 3_600);
const BOOT_TIME_MAX: Duration = Duration::from_secs(30 * 60);

/// The section `scaling`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Scaling {
    /// Time zone of the schedules, such as `Europe/Berlin`.
    pub time_zone: String,
    /// Pools by name; without any, the node gives no advice.
    pub pools: BTreeMap<String, Pool>,
}

impl Default for Scaling {
    fn default() -> Self {
        Self { time_zone: "UTC".to_owned(), pools: BTreeMap::new() }
    }
}

/// The settings of one pool. [`PoolPolicy`] describes them, and has the defaults of those that depend on the roles.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Pool {
    #[serde(deserialize_with = "cluster::list")]
    roles: Vec<Role>,
    min: Option<u32>,
    max: Option<u32>,
    #[serde(deserialize_with = "share")]
    target_load: f64,
    spare: Option<u32>,
    free_recording_slots: u32,
    #[serde(with = "duration")]
    quiet_time: Duration,
    #[serde(with = "duration")]
    boot_time: Duration,
    #[serde(deserialize_with = "cluster::list")]
    keep: Vec<String>,
    /// Higher minimums at certain times of the week.
    pub schedule: Vec<ScheduleEntry>,
}

impl Default for Pool {
    fn default() -> Self {
        let roles = cluster::every_role();
        let PoolPolicy { target_load, free_recording_slots, quiet_time, boot_time, .. } =
            PoolPolicy::new(roles.iter().copied().collect(), 0);
        let keep = Vec::new();
        let schedule = Vec::new();

        Self {
            roles,
            min: None,
            max: None,
            target_load,
            spare: None,
            free_recording_slots,
            quiet_time,
            boot_time,
            keep,
            schedule,
        }
    }
}

/// One period of a schedule; by default all day, every day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ScheduleEntry {
    #[serde(deserialize_with = "cluster::list")]
    days: Vec<String>,
    from: String,
    to: String,
    min: Option<u32>,
}

impl Default for ScheduleEntry {
    fn default() -> Self {
        Self { days: vec!["mon-sun".to_owned()], from: "00:00".to_owned(), to: "24:00".to_owned(), min: None }
    }
}

/// Reads a share such as `0.6` or `60%`.
fn share<'de, D: Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let percent = value.as_str().and_then(|text| text.strip_suffix('%')?.trim().parse::<f64>().ok());
    let share =
        value.as_f64().or_else(|| value.as_str()?.trim().parse().ok()).or(percent.map(|percent| percent / 100.0));
    share.ok_or_else(|| D::Error::custom("must be a share such as 0.6 or 60%"))
}

/// Collects the errors of the settings below one path.
struct Check<'a> {
    path: String,
    errors: &'a mut Vec<ConfigError>,
}

impl Check<'_> {
    fn refuse(&mut self, key: &str, problem: String) {
        self.errors.push(ConfigError::Scaling { setting: format!("{}{key}", self.path), problem });
    }

    fn require(&mut self, is_met: bool, key: &str, value: impl std::fmt::Debug, rule: &str) {
        if !is_met {
            self.refuse(key, format!("is {value:?}, but must be {rule}"));
        }
    }

    fn parse<T: FromStr<Err = ScheduleError>>(&mut self, key: &str, text: &str) -> Option<T> {
        text.parse().map_err(|error| self.refuse(key, format!("is wrong: {error}"))).ok()
    }
}

impl Scaling {
    /// The policy. It is complete only if the configuration is valid.
    #[must_use]
    pub fn policy(&self) -> Policy {
        self.read(&mut Vec::new())
    }

    /// Adds an error if the pool of a node with these roles is to keep slots free, although the node has no limit of slots.
    pub(super) fn check_slots(&self, roles: &[Role], max_captures: u32, errors: &mut Vec<ConfigError>) {
        let is_own = |pool: &Pool| BTreeSet::from_iter(&pool.roles) == BTreeSet::from_iter(roles);
        for (name, pool) in self.pools.iter().filter(|(_, pool)| is_own(pool) && roles.contains(&Role::Record)) {
            let slots = pool.free_recording_slots;
            let rule = "0 without recording.max_captures, which is the number of slots of a node";
            let mut check = Check { path: format!("scaling.pools.{name}"), errors };
            check.require(slots == 0 || max_captures > 0, ".free_recording_slots", slots, rule);
        }
    }

    /// Adds an error for each invalid setting of the section, and returns the policy of the others.
    pub(super) fn read(&self, errors: &mut Vec<ConfigError>) -> Policy {
        let time_zone = Check { path: "scaling".to_owned(), errors }.parse(".time_zone", &self.time_zone);
        let mut pools = BTreeMap::<String, PoolPolicy>::new();
        for (name, pool) in &self.pools {
            let mut check = Check { path: format!("scaling.pools.{name}"), errors };
            if !is_pool_name(name) {
                let rule = "up to 30 lower-case letters, digits and hyphens, with a letter first and no hyphen last";
                check.refuse("", format!("needs another name: {rule}"));
            }

            let policy = pool.read(&mut check);
            if let Some((other, _)) = pools.iter().find(|(_, other)| other.roles == policy.roles) {
                let problem = format!("are those of the pool {other}, but a pool is all nodes with the same roles");
                check.refuse(".roles", problem);
            }
            pools.insert(name.clone(), policy);
        }

        Policy { time_zone: time_zone.unwrap_or_default(), pools }
    }
}

/// The paths of a pool's settings, with `NAME` for the pool.
pub(super) fn pool_keys() -> Vec<String> {
    let Ok(Value::Object(settings)) = serde_json::to_value(Pool::default()) else { return Vec::new() };
    settings.keys().map(|key| format!("scaling.pools.NAME.{key}")).collect()
}

fn is_pool_name(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-';
    let has_ends = name.starts_with(|first: char| first.is_ascii_lowercase()) && !name.ends_with('-');
    has_ends && name.len() <= NAME_BYTES_MAX && name.chars().all(is_plain)
}

impl Pool {
    fn read(&self, check: &mut Check<'_>) -> PoolPolicy {
        let is_max = |max: &u32| (1..=NODES_MAX).contains(max);
        match self.max {
            Some(max) => check.require(is_max(&max), ".max", max, "from 1 to 1000"),
            None => check.refuse(".max", "is missing: every pool needs a maximum number of nodes".to_owned()),
        }

        let max = self.max.filter(is_max).unwrap_or(NODES_MAX);
        let defaults = PoolPolicy::new(self.roles.iter().copied().collect(), max);
        let min = self.min.unwrap_or(defaults.min);
        let spare = self.spare.unwrap_or(defaults.spare);
        let Self { target_load, free_recording_slots, quiet_time, boot_time, .. } = *self;
        check.require(!self.roles.is_empty(), ".roles", &self.roles, "at least one of room, record and transcode");
        check.require((1..=max).contains(&min), ".min", min, &format!("from 1 to max, which is {max}"));

        check.require(
            self.spare.is_none_or(|spare| spare < max),
            ".spare",
            spare,
            &format!("below max, which is {max}"),
        );

        check.require(
            (0.05..=1.0).contains(&target_load),
            ".target_load",
            target_load,
            "from 0.05 to 1, such as 0.6 or 60%",
        );

        let can_record = free_recording_slots == 0 || self.roles.contains(&Role::Record);
        check.require(can_record, ".free_recording_slots", free_recording_slots, "0 in a pool without the role record");
        check.require(QUIET_TIMES.contains(&quiet_time), ".quiet_time", quiet_time, "from 1s to 24h");
        check.require(boot_time <= BOOT_TIME_MAX, ".boot_time", boot_time, "at most 30m");
        check.require(self.schedule.len() <= PERIODS_MAX, ".schedule", self.schedule.len(), "a list of at most 100");
        check.require(self.keep.len() <= max as usize, ".keep", self.keep.len(), "a list of at most max ids");

        let node = |id: &String| {
            let node = NodeId::try_from(id.clone()).ok();
            check.require(node.is_some(), ".keep", id, "a node's id: 1 to 64 letters, digits, '-', '_' and '.'");
            node
        };

        let keep = self.keep.iter().filter_map(node).collect();
        let period = |(index, entry): (usize, &ScheduleEntry)| {
            entry.read(
                min.min(max)..=max,
                &mut Check { path: format!("{}.schedule[{index}]", check.path), errors: check.errors },
            )
        };
        let schedule = self.schedule.iter().enumerate().filter_map(period).collect();

        PoolPolicy { min, target_load, spare, free_recording_slots, quiet_time, boot_time, keep, schedule, ..defaults }
    }
}

impl ScheduleEntry {
    fn read(&self, sizes: RangeInclusive<u32>, check: &mut Check<'_>) -> Option<Period> {
        match self.min {
            Some(min) => check.require(
                sizes.contains(&min),
                ".min",
                min,
                &format!("from the pool's min to its max, which are {} and {}", sizes.start(), sizes.end()),
            ),
            None => check.refuse(".min", "is missing".to_owned()),
        }

        let days = check.parse(".days", &self.days.join(","));
        let from = check.parse(".from", &self.from);
        let to = check.parse(".to", &self.to);
        check.require(from.is_none() || from != to, ".to", &self.to, "another time than from");
        Some(Period { days: days?, from: from?, to: to?, min: self.min? })
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Sources, load};
    use std::time::Duration;

    /// The messages of `config check` for these pools.
    fn errors(pools: &str) -> Vec<String> {
        let yaml = format!("keys: {{key: secret}}\nscaling:\n  pools: {pools}");
        let loaded = load(&Sources { yaml: Some(yaml), ..Sources::default() });
        let invalid =
            loaded.config.errors().into_iter().filter(|it| !loaded.errors.iter().any(|error| error.explains(it)));
        loaded.errors.iter().map(ToString::to_string).chain(invalid.map(|error| error.to_string())).collect()
    }

    #[test]
    fn defaults_follow_the_roles() {
        let yaml = "scaling: {pools: {main: {max: 9}, small: {roles: room, max: 2}, \
            rec: {roles: [record, transcode], max: 4, target_load: 75%, quiet_time: 90s, schedule: [{days: [sat, sun], min: 2}]}}}";
        let policy = load(&Sources { yaml: Some(yaml.into()), ..Sources::default() }).config.scaling.policy();
        let numbers =
            |name: &str| policy.pools.get(name).map(|it| (it.min, it.max, it.spare, it.target_load, it.quiet_time));
        assert_eq!(numbers("main"), Some((3, 9, 1, 0.6, Duration::from_secs(600))));
        assert_eq!(numbers("small"), Some((2, 2, 1, 0.6, Duration::from_secs(600))));
        assert_eq!(numbers("rec"), Some((1, 4, 0, 0.75, Duration::from_secs(90))));
        assert_eq!(policy.pools["rec"].schedule[0].days, "sat,sun".parse().unwrap());
    }

    #[test]
    fn wrong_policy_is_refused_with_its_cause() {
        for (pools, cause) in [
            ("{a: {min: 2}}", "scaling.pools.a.max is missing"),
            ("{a: {max: 0}}", "scaling.pools.a.max is 0, but must be from 1 to 1000"),
            ("{a: {max: ten}}", "scaling.pools.a.max: \"ten\" is not a number"),
            ("{a: {max: 3, min: 4}}", "scaling.pools.a.min is 4, but must be from 1 to max, which is 3"),
            ("{a: {max: 3, min: 0}}", "scaling.pools.a.min is 0"),
            ("{a: {max: 3, spare: 3}}", "scaling.pools.a.spare is 3"),
            ("{a: {max: 3, target_load: 60}}", "scaling.pools.a.target_load is 60.0, but must be from 0.05 to 1"),
            ("{a: {max: 3, target_load: '1.5'}}", "scaling.pools.a.target_load is 1.5, but must be from 0.05 to 1"),
            ("{a: {max: 3, target_load: high}}", "must be a share such as 0.6 or 60%"),
            ("{a: {max: 3, quiet_time: 10}}", "is not a duration"),
            ("{a: {max: 3, quiet_time: 0s}}", "must be from 1s to 24h"),
            ("{a: {max: 3, boot_time: 1h}}", "must be at most 30m"),
            ("{a: {max: 3, maximum: 4}}", "unknown field `maximum`"),
            ("{a: {max: 3, roles: []}}", "at least one of room, record and transcode"),
            ("{a: {max: 3, roles: room, free_recording_slots: 1}}", "0 in a pool without the role record"),
            ("{a: {max: 3, free_recording_slots: 1}}", "must be 0 without recording.max_captures"),
            ("{a: {max: 3, keep: [a b]}}", "scaling.pools.a.keep is \"a b\""),
            ("{a: {max: 3}, b: {max: 3}}", "scaling.pools.b.roles are those of the pool a"),
            ("{Main: {max: 3}}", "scaling.pools.Main needs another name"),
            ("{a: {max: 3, schedule: [{days: mon}]}}", "scaling.pools.a.schedule[0].min is missing"),
            ("{a: {max: 3, schedule: [{min: 4}]}}", "schedule[0].min is 4, but must be from the pool's min to its max"),
            ("{a: {max: 5, schedule: [{min: 1}]}}", "to its max, which are 3 and 5"),
            ("{a: {max: 1, keep: [one, two]}}", "scaling.pools.a.keep is 2, but must be a list of at most max ids"),
            ("{a: {max: 3, schedule: [{min: 3, days: weekdays}]}}", "\"weekdays\" is not a day"),
            ("{a: {max: 3, schedule: [{min: 3, from: 8am}]}}", "\"8am\" is not a time"),
            ("{a: {max: 3, schedule: [{min: 3, from: 8:00, to: 08:00}]}}", "another time than from"),
            ("{}\n  max: 5", "did you mean \"scaling.pools.NAME.max\"?"),
            ("{}\n  time_zone: Berlin", "\"Berlin\" is not the name of a time zone"),
        ] {
            let errors = errors(pools);
            assert!(errors.len() == 1 && errors[0].contains(cause), "{pools}: {errors:?}");
        }
    }
}
