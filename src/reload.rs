//! Changes of the configuration while the node runs. A reload adopts some settings; all others need a restart.

use crate::config::Config;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Settings that a reload adopts.
const ADOPTED: [&str; 8] =
    ["link_key", "keys", "key_file", "log_level", "logging.level", "admin.users", "admin.session", "meetings.users"];
/// Sections that a reload adopts.
const ADOPTED_SECTIONS: [&str; 3] = ["limit.", "scaling.", "webhook."];

/// Names of changed settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedSettings {
    /// In effect after the reload.
    pub adopted: BTreeSet<String>,
    /// In effect after a restart.
    pub need_restart: BTreeSet<String>,
}

/// Adopts the settings of `new` that a running node can change, and names all that differ.
pub fn adopt(running: &mut Config, new: &Config) -> ChangedSettings {
    let (mut adopted, mut need_restart): (BTreeSet<_>, BTreeSet<_>) =
        differences(running, new).into_iter().partition(|setting| is_adopted(setting));
    if running.has_turn() && running.keys.first() != new.keys.first() {
        need_restart.insert("keys, for the passwords of the TURN server".to_owned());
    }

    running.keys = new.keys.clone();
    running.key_file.clone_from(&new.key_file);
    running.link_key.clone_from(&new.link_key);
    running.log_level.clone_from(&new.log_level);
    running.logging.level.clone_from(&new.logging.level);
    running.admin.users.clone_from(&new.admin.users);
    running.admin.session = new.admin.session;
    running.meetings.users.clone_from(&new.meetings.users);
    running.limit.clone_from(&new.limit);
    running.webhook.clone_from(&new.webhook);

    // A gauge cannot be withdrawn, so a policy without one of the running pools needs a restart.
    if running.scaling.pools.keys().all(|name| new.scaling.pools.contains_key(name)) {
        running.scaling.clone_from(&new.scaling);
    } else {
        need_restart.extend(adopted.extract_if(.., |setting| setting.starts_with("scaling.")));
    }

    ChangedSettings { adopted, need_restart }
}

fn is_adopted(setting: &str) -> bool {
    ADOPTED.contains(&setting) || ADOPTED_SECTIONS.iter().any(|section| setting.starts_with(section))
}

/// Names of the settings that differ.
fn differences(running: &Config, new: &Config) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let json = |config| serde_json::to_value(config).unwrap_or_default();
    compare("", &json(running), &json(new), &mut found);

    // The JSON has no secrets.
    let secrets = [
        ("keys", running.keys != new.keys),
        ("admin.users", running.admin.users != new.admin.users),
        ("meetings.users", running.meetings.users != new.meetings.users),
        ("meetings.openid", running.meetings.openid != new.meetings.openid),
        ("integrations", running.integrations != new.integrations),
        ("cluster.key", running.cluster.key != new.cluster.key),
        ("tls.eab_hmac_key", running.tls.eab_hmac_key != new.tls.eab_hmac_key),
        ("prometheus.password", running.prometheus.password != new.prometheus.password),
        ("egress.storage", running.egress.storage != new.egress.storage),
        ("rtc.turn_servers", running.rtc.turn_servers != new.rtc.turn_servers),
    ];
    found.extend(secrets.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name.to_owned()));

    found
}

fn compare(path: &str, running: &Value, new: &Value, found: &mut BTreeSet<String>) {
    match (running, new) {
        // The names of API keys are not settings.
        (Value::Object(running), Value::Object(new)) if path != "keys" => {
            for name in running.keys().chain(new.keys()) {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                let value = |settings: &Map<String, Value>| settings.get(name).cloned().unwrap_or_default();
                compare(&path, &value(running), &value(new), found);
            }
        }
        _ if running != new => drop(found.insert(path.to_owned())),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{TurnServer, User};
    use starling_protocol::keys::{KeyRing, Secret};

    fn names(settings: &BTreeSet<String>) -> Vec<&str> {
        settings.iter().map(String::as_str).collect()
    }

    #[test]
    fn changed_settings_are_adopted_or_need_a_restart() {
        let mut running = Config { keys: KeyRing::single("key", "one"), ..Config::default() };
        let mut new = running.clone();
        assert_eq!(adopt(&mut running, &new), ChangedSettings::default());

        new.keys = KeyRing::single("key", "two");
        new.logging.level = "debug".into();
        new.admin.users = vec![User { name: "ada".into(), ..User::default() }];
        new.limit.num_tracks = 5;
        new.webhook.urls = vec!["http://a.example".into()];
        new.port = 8_880;
        new.rtc.tcp_port = 0;
        new.room.room_configurations.insert("large".into(), serde_json::json!({"maxParticipants": 9}));

        let changed = adopt(&mut running, &new);
        assert_eq!(
            names(&changed.adopted),
            ["admin.users", "keys", "limit.num_tracks", "logging.level", "webhook.urls"]
        );
        assert_eq!(names(&changed.need_restart), ["port", "room.room_configurations.large", "rtc.tcp_port"]);
        assert_eq!((running.port, &*running.logging.level, &running.keys), (7_880, "debug", &new.keys));
        assert_eq!((&running.limit, &running.webhook), (&new.limit, &new.webhook));

        // Settings that need a restart are named again, because they still differ.
        assert_eq!(adopt(&mut running, &new), ChangedSettings { adopted: BTreeSet::new(), ..changed });
    }

    #[test]
    fn scaling_policy_is_adopted_unless_it_drops_a_pool() {
        let mut running = Config::default();
        let mut new = Config::default();
        new.scaling.pools.insert("main".into(), crate::config::Pool::default());
        assert_eq!(names(&adopt(&mut running, &new).adopted), ["scaling.pools.main"]);
        let changed = adopt(&mut running, &Config::default());
        assert_eq!((names(&changed.adopted), names(&changed.need_restart)), (vec![], vec!["scaling.pools.main"]));
        assert_eq!(running.scaling, new.scaling);
    }

    #[test]
    fn changed_secrets_are_found_although_they_are_not_serialized() {
        let secret = || Secret::new("secret");
        let user = |hash| vec![User { name: "ada".into(), password_hash: Secret::new(hash), ..User::default() }];
        let running = Config::default();
        let mut new = running.clone();
        new.cluster.key = secret();
        new.prometheus.password = secret();
        new.tls.eab_hmac_key = secret();
        assert_eq!(names(&differences(&running, &new)), ["cluster.key", "prometheus.password", "tls.eab_hmac_key"]);

        let mut running = Config::default();
        let mut new = Config::default();
        running.admin.users = user("one");
        new.admin.users = user("two");
        running.rtc.turn_servers = vec![TurnServer { credential: secret(), ..TurnServer::default() }];
        new.rtc.turn_servers = vec![TurnServer { credential: Secret::new("other"), ..TurnServer::default() }];
        assert_eq!(names(&differences(&running, &new)), ["admin.users", "rtc.turn_servers"]);
    }
}
