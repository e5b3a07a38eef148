//! The configuration of this machine, from its existing one, the join token and the flags. Without I/O.

use super::flags::SetupFlags;
use super::join_token::JoinToken;
use serde_json::Value;
use starling::config::{Cluster, Config, PortRange, SYSTEM_DATA_DIR, Sources, Tls, load};
use starling_protocol::keys::{KeyRing, Secret};

/// Addresses of a proxy on this machine.
pub(crate) const LOCAL_PROXY: [&str; 2] = ["127.0.0.1", "::1"];

/// Settings that `starling setup` writes.
type Setting = (&'static str, fn(&Config, &Config) -> bool);
const SETTINGS: [Setting; 8] = [
    ("tls.domain", |one, other| one.tls.domain == other.tls.domain),
    ("tls.email", |one, other| one.tls.email == other.tls.email),
    ("trusted_proxies", |one, other| one.trusted_proxies == other.trusted_proxies),
    ("storage", |one, other| one.storage == other.storage),
    ("rtc.node_ip", |one, other| one.rtc.node_ip == other.rtc.node_ip),
    ("cluster.seeds", |one, other| one.cluster.seeds == other.cluster.seeds),
    ("cluster.key", |one, other| one.cluster.key == other.cluster.key),
    ("keys", |one, other| one.keys == other.keys),
];

/// Names of the settings that differ.
pub(crate) fn differences(one: &Config, other: &Config) -> Vec<&'static str> {
    SETTINGS.iter().filter(|(_, is_equal)| !is_equal(one, other)).map(|(name, _)| *name).collect()
}

/// Settings of a configuration that the text of its file lacks: those that `starling setup` does not write.
pub(crate) fn lost(config: &Config, text: &str) -> Vec<String> {
    let written = load(&Sources { yaml: Some(text.to_owned()), ..Sources::default() }).config;
    let mut lost = Vec::new();

    // The values of both have the same form, because they are of the same type. Secrets are equal in it.
    if let (Ok(config), Ok(written)) = (serde_json::to_value(config), serde_json::to_value(written)) {
        add_differences(&config, &written, "", &mut lost);
    }

    // A setting that had its default is not lost when the text gives it a value.
    let mut given = Vec::new();
    add_differences(&serde_json::json!(config), &serde_json::json!(Config::default()), "", &mut given);
    lost.retain(|setting| given.iter().any(|given| setting.starts_with(given.as_str())));
    lost
}

fn add_differences(one: &Value, other: &Value, path: &str, found: &mut Vec<String>) {
    match (one.as_object(), other.as_object()) {
        (Some(section), Some(others)) => {
            for (key, value) in section {
                add_differences(value, others.get(key).unwrap_or(&Value::Null), &format!("{path}.{key}"), found);
            }
        }
        _ if one != other => found.push(path.trim_start_matches('.').to_owned()),
        _ => {}
    }
}

/// Applies the token, then the flags.
pub(crate) fn apply(config: &mut Config, token: Option<&JoinToken>, flags: &SetupFlags) {
    if let Some(token) = token {
        token.apply(config);
    }

    let given = |list: &[String]| -> Option<Vec<String>> {
        // An empty text unsets the setting.
        (!list.is_empty()).then(|| list.iter().filter(|text| !text.is_empty()).cloned().collect())
    };
    if let Some(domain) = given(&flags.domain) {
        config.tls.domain = domain;
    }
    if let Some(proxies) = given(&flags.proxy) {
        config.trusted_proxies = proxies;
    }
    if let Some(seeds) = given(&flags.seed) {
        config.cluster.seeds = seeds;
    }

    let texts = [
        (&mut config.tls.email, &flags.email),
        (&mut config.storage, &flags.storage),
        (&mut config.rtc.node_ip, &flags.node_ip),
    ];

    for (setting, flag) in texts {
        if let Some(text) = flag {
            setting.clone_from(text);
        }
    }
}

/// Whether a configuration has nothing but keys, as the Debian package writes it.
pub(crate) fn has_only_keys(config: &Config) -> bool {
    let cluster = Cluster { key: config.cluster.key.clone(), ..Cluster::default() };
    *config == Config { keys: config.keys.clone(), cluster, ..Config::default() }
}

/// Adds the keys that are missing, and the data directory.
pub(crate) fn complete(config: &mut Config, api_key: (String, String), cluster_key: String) {
    if config.keys.is_empty() {
        config.keys = KeyRing::single(api_key.0, api_key.1);
    }
    if config.cluster.key.is_empty() {
        config.cluster.key = Secret::new(cluster_key);
    }
    if config.data_dir.is_empty() {
        config.data_dir = SYSTEM_DATA_DIR.to_owned();
    }
}

/// Text of the configuration file with the settings that `starling setup` writes.
pub(crate) fn file_text(config: &Config, path: &str) -> String {
    // JSON texts and lists are YAML too.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let list = |texts: &[String]| serde_json::json!(texts).to_string();
    let mut text = format!(
        "# Configuration of this node, written by `starling setup`. `node.example.yaml` has all settings.\n\
         # After a change: starling config check {path} && systemctl restart starling\n\n"
    );

    let tls = &config.tls;
    if !tls.domain.is_empty() {
        text += &format!("tls:\n  domain: {}\n", list(&tls.domain));
        text += &[
            ("email", tls.email.as_str(), ""),
            ("acme_url", &tls.acme_url, &Tls::default().acme_url),
            ("eab_key_id", &tls.eab_key_id, ""),
            ("eab_hmac_key", tls.eab_hmac_key.reveal(), ""),
        ]
        .iter()
        .filter(|(_, value, default)| value != default)
        .map(|(name, value, _)| format!("  {name}: {}\n", quoted(value)))
        .collect::<String>();

        text.push('\n');
    }

    if !config.trusted_proxies.is_empty() {
        text += "# Proxies that terminate TLS, and name their clients in X-Forwarded-For.\n";
        text += &format!("trusted_proxies: {}\n\n", list(&config.trusted_proxies));
    }

    text += &format!("data_dir: {}\n", quoted(&config.data_dir));
    if !config.storage.is_empty() {
        text += &format!("storage: {}\n", quoted(&config.storage));
    }

    let PortRange { first, last } = config.rtc.udp_port;
    let ports = if first == last { first.to_string() } else { format!("{first}-{last}") };
    text += &format!("\nrtc:\n  udp_port: {ports}\n");
    if !config.rtc.node_ip.is_empty() {
        text += &format!("  node_ip: {}\n", quoted(&config.rtc.node_ip));
    }

    text += "\n# API keys and their secrets, which sign access tokens.\nkeys:\n";
    for (key, secret) in config.keys.iter() {
        text += &format!("  {}: {}\n", quoted(key), quoted(secret.reveal()));
    }

    let cluster = &config.cluster;
    text += "\n# All nodes have the same keys.\ncluster:\n";
    if cluster.name != Cluster::default().name {
        text += &format!("  name: {}\n", quoted(&cluster.name));
    }

    text += &format!("  key: {}\n  seeds: {}\n", quoted(cluster.key.reveal()), list(&cluster.seeds));
    if config.meetings.private {
        text += "\n# Only its owner and co-owners are hosts of a meeting by their login. Add access and users here.\n";
        text += "meetings:\n  private: true\n";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(yaml: &str) -> Config {
        let loaded = load(&Sources { yaml: Some(yaml.to_owned()), ..Sources::default() });
        assert!(loaded.errors.is_empty(), "{:?}", loaded.errors);
        loaded.config
    }

    fn completed(flags: &SetupFlags) -> Config {
        let mut config = Config::default();
        apply(&mut config, None, flags);
        complete(&mut config, ("API1".into(), "s\"1' #e10".into()), "AAAB".into());
        config
    }

    #[test]
    fn file_has_all_settings_of_the_flags() {
        let flags = SetupFlags {
            domain: vec!["meet.example.org".into(), "rooms.example.org".into()],
            email: Some("ada@example.org".into()),
            seed: vec!["nodes.example.org:7946".into()],
            storage: Some("s3://meetings/prod".into()),
            node_ip: Some("203.0.113.7".into()),
            ..SetupFlags::default()
        };

        for last in [7882, 7885] {
            let mut config = completed(&flags);
            config.rtc.udp_port.last = last;
            assert!(read(&file_text(&config, "node.yaml")) == config, "{}", file_text(&config, "node.yaml"));
        }

        assert!(file_text(&completed(&flags), "node.yaml").contains("udp_port: 7882\n"));
        let mut more = completed(&flags);
        more.port = 80;
        more.rtc.tcp_port = 0;
        assert_eq!(lost(&more, &file_text(&more, "node.yaml")), ["port", "rtc.tcp_port"]);

        let plain = completed(&SetupFlags::default());
        assert!(read(&file_text(&plain, "node.yaml")) == plain && !file_text(&plain, "").contains("tls:"));
    }

    #[test]
    fn configuration_of_the_debian_package_has_only_keys() {
        let written = read("keys:\n  k: s\ncluster:\n  key: abc\n  seeds: []\n");
        assert!(has_only_keys(&written));
        for line in ["port: 80", "storage: s3://a", "tls: {domain: a.example}"] {
            assert!(!has_only_keys(&read(&format!("keys: {{k: s}}\n{line}\n"))));
        }
    }

    #[test]
    fn differences_are_named() {
        let config = completed(&SetupFlags::default());
        let mut other = config.clone();
        apply(&mut other, None, &SetupFlags { domain: vec!["a.example".into()], ..SetupFlags::default() });
        assert_eq!(differences(&config, &other), ["tls.domain"]);
        apply(&mut other, None, &SetupFlags { domain: vec![String::new()], ..SetupFlags::default() });
        assert_eq!(differences(&config, &other), [""; 0]);
    }
}
