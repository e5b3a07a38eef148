//! Priority of the sources, accepted files, warnings and error messages.

use super::*;

fn yaml(text: &str) -> Sources {
    Sources { yaml: Some(text.to_owned()), ..Sources::default() }
}

/// The configuration of valid sources.
fn config(sources: &Sources) -> Config {
    let loaded = load(sources);
    assert!(loaded.errors.is_empty(), "{:?}", loaded.errors);
    loaded.config
}

fn messages(sources: &Sources) -> Vec<String> {
    load(sources).errors.iter().map(ToString::to_string).collect()
}

/// Secrets of the API keys, in the order of the keys.
fn secrets(sources: &Sources) -> Vec<String> {
    config(sources).keys.iter().map(|(key, secret)| format!("{key}={}", secret.reveal())).collect()
}

#[test]
fn flags_override_the_file_and_the_file_the_environment() {
    let environment = [
        ("LIVEKIT_PORT", "1"),
        ("LIVEKIT_RTC_TCP_PORT", "2"),
        ("UDP_PORT", "3"),
        ("LIVEKIT_REGION", "012"),
        ("NODE_IP", ""),
    ];

    let sources = Sources {
        environment: environment.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        yaml: Some("port: 10\nrtc:\n  tcp_port: 20\n  use_ice_lite: true".into()),
        flags: vec![("port".into(), "100".into()), ("node_id".into(), "1e10".into())],
        ..Sources::default()
    };

    let config = config(&sources);
    assert_eq!((config.port, config.rtc.tcp_port, config.rtc.udp_port.first), (100, 20, 3));
    assert_eq!((config.region.as_str(), config.node_id.as_str()), ("012", "1e10"));
    assert!(config.rtc.use_ice_lite);
}

#[test]
fn misspelt_variables_get_a_warning() {
    let warnings = |name: &str, text: &str| {
        let sources = Sources { environment: [(name.to_owned(), text.to_owned())].into(), ..Sources::default() };
        load(&sources).warnings.into_iter().map(|warning| warning.consequence).collect::<Vec<_>>()
    };
    for (wrong, right) in [
        ("STARLING_RTC_TCP_PORT", "LIVEKIT_RTC_TCP_PORT"),
        ("STARLING_CLUSTER_SEED", "STARLING_CLUSTER_SEEDS"),
        ("STARLING_DATADIR", "STARLING_DATA_DIR"),
        ("STARLING_PORT", "LIVEKIT_PORT"),
        ("LIVEKIT_BIND_ADDRESS", "LIVEKIT_BIND_ADDRESSES"),
    ] {
        assert_eq!(warnings(wrong, "1"), [format!("the variable {wrong} has no effect; did you mean {right}?")]);
    }

    assert!(warnings("STARLING_PORT", "tcp://10.0.0.1:7880").is_empty());
    let known = known_settings();
    let of_others =
        ["LIVEKIT_API_KEY", "LIVEKIT_URL", "LIVEKIT_HOST", "LIVEKIT_KEYS", "LIVEKIT_CONFIG", "STARLING_SERVICE_HOST"]
            .map(String::from);
    for name in key::leaves(&known).iter().flat_map(|(path, _)| variables(path)).chain(of_others) {
        assert_eq!(misspelt_variable(&name, &known), None);
    }
}

#[test]
fn api_keys_come_from_flag_then_file_then_environment() {
    let mut sources = yaml("keys:\n  file: f");
    sources.environment.insert("LIVEKIT_KEYS".into(), "variable: v".into());
    assert_eq!(secrets(&sources), ["file=f"]);
    sources.keys = Some("flag: f".into());
    assert_eq!(secrets(&sources), ["flag=f"]);
    sources = Sources { yaml: None, keys: None, ..sources };
    assert_eq!(secrets(&sources), ["variable=v"]);
    sources.environment.insert("LIVEKIT_KEYS".into(), "{one: 1e10, \"two\": \"0x1f\"}".into());
    assert_eq!(secrets(&sources), ["one=1e10", "two=0x1f"]);
}

#[test]
fn keys_and_secrets_are_the_texts_as_written() {
    let texts =
        ["1e10", "0x1f", "12345678901234567890123456789012", "007", "1_000", "yes", "true", "null", "~", "1.50", "+1"];
    for text in texts {
        let line = format!("{text}: {text}");
        let expected = [format!("{text}={text}")];
        let variable =
            Sources { environment: [("LIVEKIT_KEYS".to_owned(), line.clone())].into(), ..Sources::default() };

        let flag = Sources { keys: Some(line.clone()), ..Sources::default() };
        for sources in [yaml(&format!("keys:\r\n  {line}\r\n")), yaml(&format!("keys: {{{line}}}")), variable, flag] {
            assert_eq!(secrets(&sources), expected);
        }
        let others = config(&yaml(&format!("cluster: {{key: {text}}}\nprometheus: {{password: {text}}}")));
        assert_eq!((others.cluster.key.reveal(), others.prometheus.password.reveal()), (text, text));
    }
}

#[test]
fn errors_never_contain_a_secret() {
    let files = [
        "keys: \"k: hush\"",
        "keys: [k: hush]",
        "keys: [hush]",
        "keys:\n  k:hush",
        "keys: {k:hush}",
        "{k:hush}",
        "keys:\n  k: [hush]",
        "keys:\n  k: {hush: 1}",
        "keys:\n  k: hush\n  k: hush",
        "keys:\n  k: \"hush",
        "keys:\n  k: @hush",
        "keys:\n  k: *hush",
        "keys:\n  k: %hush\n hush",
        "cluster: {key: [hush]}",
        "prometheus: {password: {a: hush}}",
        "prometheus: hush",
        "admin: {users: [hush]}",
        "admin: {users: [{password_hash:hush}]}",
        "hush",
    ];

    for file in files {
        let Loaded { config, warnings, errors } = load(&yaml(file));
        let invalid = config.errors();
        let texts: Vec<String> =
            errors.iter().map(ToString::to_string).chain(invalid.iter().map(ToString::to_string)).collect();
        assert!(!texts.is_empty(), "{file} is accepted");
        let all = format!("{texts:?} {errors:?} {invalid:?} {warnings:?} {config:?}");
        let shown = all.replace("{\"hush\"", "");
        assert!(!shown.contains("hush"), "{file}: {shown}");
    }
}

#[test]
fn livekit_configuration_loads_and_each_setting_without_effect_is_explained() {
    let Loaded { config, warnings, errors } = load(&yaml(include_str!("../livekit_config_test.yaml")));
    assert!(errors.is_empty() && config.validate().is_ok(), "{errors:?}");
    assert_eq!((config.keys.len(), config.audio.active_level), (2, 35));
    assert_eq!(config.rtc.udp_ports(), crate::config::PortRange { first: 50_000, last: 60_000 });
    assert_eq!(config.rtc.node_ips().map(|ips| ips.len()), Some(2));
    assert_eq!(config.room.enabled_codecs.len(), 2);
    assert_eq!(config.limit.max_metadata_size, 70_000, "room.max_metadata_size is its older name");

    let settings: Vec<&str> = warnings.iter().map(|warning| warning.setting.as_str()).collect();
    let expected = [
        "debug_handler",
        "node_selector",
        "node_selector.regions",
        "redis",
        "rtc.packet_buffer_size",
        "signal_relay",
        "room.enabled_codecs.fmtp_line",
        "ingress.rtmp_base_url",
    ];
    assert_eq!(settings, expected);
}

#[test]
fn warning_depends_on_the_value() {
    let cases = [
        ("turn: {enabled: true, udp_port: 3478, secretName: tls, loadBalancerAnnotations: {a: b}}", ""),
        ("turn: {udp_prot: 3478}", "turn.udp_prot: no effect"),
        ("room: {create_room_enabled: true}", ""),
        ("room: {create_room_enabled: false}", "room.create_room_enabled: only the grants"),
        ("audio: {active_level: 30, update_interval: 500}", ""),
        ("audio: {update_interval: 100}", "audio.update_interval: clients receive speaker updates every 500 ms"),
        ("redis: {address: \"redis:6379\"}", "redis: not needed"),
        ("redis: {address: \"\"}\nsip:\nrtc: {turn_servers: []}", ""),
        ("ingress: {whip_base_url: \"https://example.org/w\"}", "ingress.whip_base_url: nodes accept WHIP at /whip"),
        ("psrpc: {timeout: 500ms}", "psrpc: not needed"),
        ("rtc: {pli_throttle: {low_quality: 500ms, mid_quality: 1s}}", ""),
        ("rtc: {pli_throttle: {low_quality: 2s}}", "rtc.pli_throttle: "),
    ];

    for (file, expected) in cases {
        let Loaded { warnings, errors, .. } = load(&yaml(file));
        assert!(errors.is_empty(), "{errors:?}");
        let texts: Vec<String> = warnings.iter().map(ToString::to_string).collect();
        assert_eq!(texts.len(), usize::from(!expected.is_empty()), "{file}: {texts:?}");
        assert!(texts.iter().all(|text| text.starts_with(expected)), "{texts:?}");
    }

    let environment = [("LIVEKIT_TURN_TTL_SECONDS".to_owned(), "300".to_owned())].into();
    let warnings = load(&Sources { environment, ..Sources::default() }).warnings;
    assert_eq!(warnings.len(), 1, "{warnings:?}");
}

#[test]
fn numbers_and_truth_values_have_the_notations_of_go() {
    let config =
        config(&yaml("port: 0x1ec8\nlimit: {max_metadata_size: 1_000_000, num_tracks: -1}\nroom: {auto_create: no}"));
    assert_eq!((config.port, config.limit.max_metadata_size, config.limit.num_tracks), (7880, 1_000_000, -1));
    assert!(!config.room.auto_create);
}

#[test]
fn unknown_key_is_an_error_with_its_line_and_a_similar_key() {
    let cases = [
        ("prot: 1", "configuration line 1: unknown key \"prot\", did you mean \"port\"?"),
        ("rtc:\n  tcp_prot: 1", "configuration line 2: unknown key \"rtc.tcp_prot\", did you mean \"rtc.tcp_port\"?"),
        (
            "rtc:\n  congestion_control:\n    enable: true",
            "configuration line 3: unknown key \"rtc.congestion_control.enable\", did you mean \"rtc.congestion_control.enabled\"?",
        ),
        (
            "room:\n  enabled_codecs:\n    - mime: audio/opus\n      mimes: x",
            "configuration line 4: unknown key \"room.enabled_codecs[].mimes\", did you mean \"room.enabled_codecs[].mime\"?",
        ),
        ("\n\nudp_port: 1", "configuration line 3: unknown key \"udp_port\", did you mean \"rtc.udp_port\"?"),
    ];

    for (text, expected) in cases {
        assert_eq!(messages(&yaml(text)), [expected]);
        let lenient = load(&Sources { allow_unknown_keys: true, ..yaml(text) });
        assert_eq!((lenient.errors.len(), lenient.warnings.len()), (0, 1), "{text}");
    }

    assert_eq!(messages(&yaml("rtc: 7")), ["configuration line 1: \"rtc\" must be a section with keys"]);
    assert_eq!(messages(&yaml("- a")), ["configuration must be a YAML map"]);
}

#[test]
fn all_wrong_values_are_reported_with_their_lines() {
    let file = "port: here\nrtc:\n  tcp_port: 70000\n  udp_port: x-y\nroom:\n  auto_create: 3\nprot: 1\nwebhook: {urls: a}\nvideo: {dynacast_pause_delay: 5}";
    let expected = [
        "configuration line 1: port: \"here\" is not a number from 0 to 65535",
        "configuration line 3: rtc.tcp_port: \"70000\" is not a number from 0 to 65535",
        "configuration line 4: rtc.udp_port: \"x\" is not a port or a range such as \"7882-7892\"",
        "configuration line 6: room.auto_create: must be true or false",
        "configuration line 7: unknown key \"prot\", did you mean \"port\"?",
        "configuration line 8: webhook.urls: must be a list",
        "configuration line 9: video.dynacast_pause_delay: \"5\" is not a duration such as \"500ms\", \"5s\" or \"1m30s\"",
    ];
    assert_eq!(messages(&yaml(file)), expected);

    let variable = Sources { environment: [("LIVEKIT_PORT".to_owned(), "x".to_owned())].into(), ..Sources::default() };
    assert_eq!(messages(&variable), ["variable LIVEKIT_PORT: port: \"x\" is not a number from 0 to 65535"]);
}

#[test]
fn udp_port_is_a_number_or_a_range() {
    let range = |text: &str| config(&yaml(text)).rtc.udp_port;
    assert_eq!(range("rtc: {udp_port: 7882}"), crate::config::PortRange { first: 7882, last: 7882 });
    assert_eq!(range("rtc: {udp_port: 7882-7892}"), crate::config::PortRange { first: 7882, last: 7892 });
}

#[test]
fn empty_file_and_empty_sections_give_the_defaults() {
    for text in ["", "\u{feff}# nothing", "rtc:\nroom:", "port:\nregion: null\nroles: ~\nkeys:\ncluster: {key: }"] {
        assert_eq!(config(&yaml(text)), Config::default(), "{text}");
    }
}

#[test]
fn flag_for_an_unknown_setting_is_refused() {
    let sources = Sources { flags: vec![("rtc.tcp_prot".into(), "1".into())], ..Sources::default() };
    assert_eq!(messages(&sources), ["unknown setting \"rtc.tcp_prot\", did you mean \"rtc.tcp_port\"?"]);
}

#[test]
fn key_file_adds_and_replaces_keys_and_others_must_not_read_it() {
    use std::os::unix::fs::PermissionsExt;

    let path = std::env::temp_dir().join(format!("starling-keys-{}", std::process::id()));
    std::fs::write(&path, "\u{feff}file: 1e10\r\nboth: new\r\n").expect("a temporary file");
    let sources = yaml(&format!("keys: {{here: \"a #b\", both: old}}\nkey_file: {}", path.display()));
    let mode = |mode| std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).expect("permissions");
    mode(0o644);

    let refused = messages(&sources);
    mode(0o600);
    let accepted = secrets(&sources);
    std::fs::remove_file(&path).expect("the temporary file");
    assert!(refused.len() == 1 && refused[0].contains("mode 644"), "{refused:?}");
    assert_eq!(accepted, ["both=new", "file=1e10", "here=a #b"]);
}

#[test]
fn turn_server_has_its_secret_in_a_file() {
    use std::os::unix::fs::PermissionsExt;
    let path = std::env::temp_dir().join(format!("starling-turn-secret-{}", std::process::id()));
    std::fs::write(&path, "north\n").expect("a temporary file");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).expect("permissions");
    let sources = yaml(&format!("rtc: {{turn_servers: [{{host: t, secret: \"\", secret_file: {}}}]}}", path.display()));
    let servers = config(&sources).rtc.turn_servers;
    std::fs::remove_file(&path).expect("the temporary file");
    assert_eq!(servers[0].secret.reveal(), "north");
    assert!(messages(&sources)[0].starts_with("cannot read "));
}

#[test]
fn the_protocol_of_a_turn_server_has_any_case() {
    let servers = config(&yaml("rtc: {turn_servers: [{host: t, secret: s, protocol: TLS}]}")).rtc.turn_servers;
    assert_eq!(servers[0].protocol, crate::config::TurnProtocol::Tls);
}

#[test]
fn presets_have_the_fields_and_types_of_room_configuration() {
    let file = "room:
  room_configurations:
    bare:
    webinar:
      name: webinar
      empty_timeout: 600
      maxParticipants: 1_000
      sync_streams: true
      metadata: 007
      tags: {starling.entry: waiting, floor: 3}
      agents: [{agent_name: notes, restart_policy: JRP_NEVER}]
      egress: {room: {audio_only: true, advanced: {key_frame_interval: 2}, file_outputs: [{file_type: MP4}]}}";

    let presets = config(&yaml(file)).room.room_configurations;
    assert_eq!(
        starling_room_logic::RoomSettings::from_json(&presets["bare"]),
        starling_room_logic::RoomSettings::default()
    );
    let webinar = starling_room_logic::RoomSettings::from_json(&presets["webinar"]);
    assert_eq!((webinar.empty_timeout_s, webinar.max_participants, webinar.media.sync_streams), (600, 1_000, true));
    assert_eq!(
        (&*webinar.metadata, &*webinar.tags["starling.entry"], &*webinar.tags["floor"]),
        ("007", "waiting", "3")
    );
    assert_eq!(
        (&*webinar.agents[0].agent_name, webinar.agents[0].restart_policy().as_str_name()),
        ("notes", "JRP_NEVER")
    );
    assert!(webinar.egress.room.is_some_and(|room| room.audio_only));

    let environment = [("LIVEKIT_ROOM_ROOM_CONFIGURATIONS".to_owned(), "{a: {empty_timeout: 1}}".to_owned())].into();
    assert_eq!(config(&Sources { environment, ..Sources::default() }).room.room_configurations.len(), 1);
}

#[test]
fn wrong_field_of_a_preset_is_an_error_that_names_it() {
    for (field, name) in [("empty_timout: 1", "empty_timout"), ("sync_streams: 3", "sync_streams")] {
        let messages = messages(&yaml(&format!("room:\n  room_configurations:\n    webinar:\n      {field}")));
        let is_named =
            |message: &String| message.contains("room.room_configurations.webinar") && message.contains(name);
        assert!(messages.len() == 1 && is_named(&messages[0]), "{messages:?}");
    }
}

#[test]
fn choices_are_read_in_any_letter_case() {
    let yaml = "meetings: {access: Link}
roles: [ROOM, Record]"
        .to_owned();
    let Loaded { config, errors, .. } = load(&Sources { yaml: Some(yaml), ..Sources::default() });
    assert!(errors.is_empty(), "{errors:?}");
    assert_eq!(
        serde_json::json!([config.meetings.access, config.roles]),
        serde_json::json!(["link", ["room", "record"]])
    );
}
