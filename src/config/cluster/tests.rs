//! Sources, limits and error messages of the cluster settings.

use super::super::{Config, Loaded, Sources, load};
use super::*;
use starling_protocol::keys::KeyRing;

fn sources(yaml: &str, flags: &[(&str, &str)], environment: &[(&str, &str)]) -> Sources {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    Sources {
        environment: environment.iter().map(owned).collect(),
        yaml: Some(yaml.to_owned()),
        flags: flags.iter().map(owned).collect(),
        ..Sources::default()
    }
}

fn config(yaml: &str, flags: &[(&str, &str)], environment: &[(&str, &str)]) -> Config {
    let Loaded { mut config, errors, .. } = load(&sources(yaml, flags, environment));
    assert!(errors.is_empty(), "{errors:?}");
    config.keys = KeyRing::single("key", "secret");
    config
}

fn refused(yaml: &str) -> String {
    let Loaded { config, errors, .. } = load(&sources(yaml, &[], &[]));
    let config = Config { keys: KeyRing::single("key", "secret"), ..config };
    let first = errors.first().map(ToString::to_string);
    first.unwrap_or_else(|| config.validate().expect_err(yaml).to_string())
}

#[test]
fn flags_override_the_file_and_the_file_the_environment() {
    let environment = [
        ("STARLING_CLUSTER_NAME", "variable"),
        ("STARLING_CLUSTER_PORT", "1"),
        ("STARLING_CLUSTER_SEEDS", "a:1, b:2"),
        ("STARLING_NODE_ID", "variable"),
        ("STARLING_ROLES", "room,record"),
        ("LIVEKIT_CLUSTER_JOIN_WAIT", "9s"),
    ];

    let config = config("cluster: {name: file, port: 2}\nnode_id: 12", &[("cluster.port", "3")], &environment);
    assert_eq!((config.cluster.name.as_str(), config.cluster.port), ("file", 3));
    assert_eq!(config.cluster.seeds, ["a:1", "b:2"]);
    assert_eq!((config.node_id.as_str(), config.roles), ("12", vec![Role::Room, Role::Record]));
    assert_eq!(config.cluster.join_wait, Duration::from_secs(9));
}

#[test]
fn cluster_key_comes_from_the_source_with_highest_priority() {
    let environment = [("STARLING_CLUSTER_KEY", "secret")];
    let of = |yaml: &str, flags: &[(&str, &str)]| {
        let cluster = config(yaml, flags, &environment).cluster;
        (cluster.key.reveal().to_owned(), cluster.key_file)
    };
    assert_eq!(of("", &[]), ("secret".to_owned(), String::new()));
    assert_eq!(of("cluster: {key_file: f}", &[]), (String::new(), "f".to_owned()));
    assert_eq!(of("cluster: {key: k}", &[("cluster.key_file", "g")]), (String::new(), "g".to_owned()));
    assert_eq!(
        refused("cluster: {key: k, key_file: f}"),
        "cluster.key and cluster.key_file are both set; give one of them"
    );
}

#[test]
fn seeds_without_a_cluster_key_are_refused() {
    let message = refused("cluster: {seeds: [\"a:7946\"]}");
    assert!(message.contains("starling cluster-key > cluster.key"), "{message}");
    config("cluster: {seeds: [\"a:7946\", \"[::1]:1\"], key: k}", &[], &[]).validate().expect("seeds with a key");
}

#[test]
fn invalid_setting_is_reported_with_its_value_and_limits() {
    let cases = [
        ("cluster: {name: a b}", "cluster.name is \"a b\", but must be 1 to 64 letters, digits, '-', '_' and '.'"),
        ("node_id: a/b", "node_id is \"a/b\", but must be 1 to 64 letters, digits, '-', '_' and '.'"),
        (
            "cluster: {key: k, seeds: [here]}",
            "cluster.seeds is \"here\", but must be HOST:PORT with a port from 1 to 65535",
        ),
        (
            "cluster: {key: k, seeds: \"a:1,b:0\"}",
            "cluster.seeds is \"b:0\", but must be HOST:PORT with a port from 1 to 65535",
        ),
        ("cluster: {bind: here}", "cluster.bind is \"here\", but must be an IP address"),
        ("cluster: {advertise: \"a b\"}", "cluster.advertise is \"a b\", but must be HOST or HOST:PORT"),
        ("cluster: {heartbeat_timeout: 100ms}", "cluster.heartbeat_timeout is 100ms, but must be 200ms to 2s"),
        ("cluster: {heartbeat_timeout: 3s}", "cluster.heartbeat_timeout is 3s, but must be 200ms to 2s"),
        ("cluster: {join_wait: 0s}", "cluster.join_wait is 0ns, but must be more than 0 and at most 10m"),
    ];

    for (yaml, expected) in cases {
        assert_eq!(refused(yaml), expected);
    }

    let unknown = refused("cluster: {sedes: []}");
    assert_eq!(unknown, "configuration line 1: unknown key \"cluster.sedes\", did you mean \"cluster.seeds\"?");
    for (yaml, part) in
        [("roles: [dance]", "dance"), ("roles: \"room,dance\"", "dance"), ("cluster: {port: 70000}", "port")]
    {
        let message = refused(yaml);
        assert!(message.contains(part), "{message}");
    }
}

#[test]
fn capacity_is_parsed_in_all_notations() {
    let capacity = |text: &str| {
        let capacity = config(text, &[], &[]).capacity;
        (capacity.cpu_millicores, capacity.egress_mbps)
    };
    assert_eq!(capacity("capacity: 4000m,1000Mbps"), (Some(4_000), Some(1_000)));
    assert_eq!(capacity("capacity: 10Gbps"), (None, Some(10_000)));
    assert_eq!(capacity("capacity: 0.5"), (Some(500), None));
    assert_eq!(capacity("capacity: {cpu: 4, egress: 1Gbps}"), (Some(4_000), Some(1_000)));
    assert_eq!(capacity("capacity: {cpu: 1500m}"), (Some(1_500), None));
    assert_eq!(capacity("capacity: {egress: 200}"), (None, Some(200)));
    assert_eq!(capacity("capacity: \"\""), (None, None));

    for (text, part) in [
        ("capacity: 0m", "cpu is \"0m\", but must be a number of cores"),
        ("capacity: {cpu: 4000}", "cpu is \"4000\", but must be a number of cores"),
        ("capacity: 9000Gbps", "from 1Mbps to 1000Gbps"),
        ("capacity: 1,2", "sets cpu twice"),
        ("capacity: {memory: 1}", "capacity: must be a text such as"),
    ] {
        let message = refused(text);
        assert!(message.contains(part), "{message}");
    }
}
