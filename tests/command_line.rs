//! Configurations as their users write them, given to the real binary.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const SECRET: &str = "01234567890123456789012345678901";

/// A folder that is removed at the end of the test.
struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("starling-command-line-{name}-{}", std::process::id()));
        fs::create_dir_all(&path).expect("a temporary folder");
        Self(path)
    }

    /// Writes a file that only its owner can read.
    fn file(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.0.join(name);
        fs::write(&path, content).expect("a file");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("permissions");
        path.display().to_string()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Runs the binary without inherited variables. Returns whether it succeeded, and its output with its errors.
fn starling(arguments: &[&str], environment: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_starling"));
    command
        .args(arguments)
        .env_clear()
        .env("XDG_STATE_HOME", env!("CARGO_TARGET_TMPDIR"))
        .envs(environment.iter().copied());
    let Output { status, stdout, stderr } = command.output().expect("the binary runs");
    (status.success(), String::from_utf8([stdout, stderr].concat()).expect("text"))
}

#[test]
fn check_and_start_report_the_same_errors_at_once() {
    let folder = Folder::new("errors");
    let faults = [
        ("logging: {level: verbose}", "logging.level is \"verbose\", but must be error, warn, info, debug, trace, off"),
        ("room: {enabled_codecs: [{mime: video/theora}]}", "room.enabled_codecs is \"video/theora\""),
        ("bind_addresses: [nowhere, 192.0.2.250]", "bind_addresses is \"nowhere\""),
        ("", "cannot listen on 192.0.2.250:7880"),
        ("prometheus_port: 7880", "port and prometheus_port both use port 7880"),
        ("cluster: {key_file: /missing/cluster.key}", "/missing/cluster.key cannot be read"),
        ("key_file: /missing/keys.yaml", "cannot read /missing/keys.yaml"),
        ("data_dir: /dev/null/data", "/dev/null cannot be written: not a directory"),
        ("tls: {cert_file: /missing/cert.pem, key_file: key.pem}", "cannot read tls.cert_file /missing/cert.pem"),
        ("storage: s3:///no-bucket", "storage is \"s3:///no-bucket\", which must be s3://BUCKET"),
        ("rtc:\n  ips: {includes: [10.0.0.0/99]}", "rtc.ips.includes is \"10.0.0.0/99\""),
        ("  interfaces: {includes: [no-such-interface]}", "rtc.interfaces and rtc.ips select no address"),
        ("  upd_port: 1", "line 14: unknown key \"rtc.upd_port\", did you mean \"rtc.udp_port\"?"),
    ];

    let lines: Vec<&str> = faults.iter().map(|(line, _)| *line).filter(|line| !line.is_empty()).collect();
    let file = folder.file("node.yaml", format!("keys: {{key: '{SECRET}'}}\n{}\n", lines.join("\n")));
    for arguments in [&["config", "check", &file][..], &["--config", &file]] {
        let (is_accepted, output) = starling(arguments, &[]);
        assert!(!is_accepted && output.contains(&format!("starling: {} errors:", faults.len())), "{output}");
        for (_, expected) in faults {
            assert!(output.contains(expected), "{expected} is missing in {output}");
        }
        assert!(!output.contains(SECRET), "{output}");
    }
}

#[test]
fn files_are_read_in_every_form_in_which_editors_save_them() {
    let folder = Folder::new("encodings");
    let (_, cluster_key) = starling(&["cluster-key"], &[]);
    let texts = [("cluster.key", cluster_key), ("keys.yaml", format!("one: {SECRET}\n"))];

    type Encode = fn(&str) -> Vec<u8>;

    let forms: [(&str, Encode); 4] = [
        ("plain", |text| text.into()),
        ("crlf", |text| text.replace('\n', "\r\n").into()),
        ("mark", |text| format!("\u{feff}{text}").into()),
        ("utf16", |text| [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect()),
    ];

    for (form, encode) in forms {
        let [cluster_key, keys] = texts.each_ref().map(|(name, text)| folder.file(name, encode(text)));
        let text = format!("# caf\u{e9}\nkey_file: {keys}\nroles: [room]\ncluster:\n  key_file: {cluster_key}\n");
        let file = folder.file("node.yaml", encode(&text));
        let (is_accepted, output) = starling(&["config", "check", &file], &[]);
        assert!(is_accepted && output == format!("{file} is a valid configuration\n"), "{form}: {output}");
    }

    let latin1 = folder.file("latin1.yaml", b"port: 7880\n# caf\xe9\n");
    let (is_accepted, output) = starling(&["config", "check", &latin1], &[]);
    assert!(!is_accepted && output.contains("line 2 is not UTF-8 text: save the file as UTF-8"), "{output}");
}

#[test]
fn unknown_keys_are_warnings_without_strict_config() {
    let folder = Folder::new("strict");
    let file = folder.file("node.yaml", format!("keys: {{key: '{SECRET}'}}\nnew_setting: 1\n"));
    let (is_accepted, output) = starling(&["config", "check", &file], &[]);
    assert!(!is_accepted && output.contains("line 2: unknown key \"new_setting\""), "{output}");
    let (is_accepted, output) = starling(&["config", "check", "--disable-strict-config", &file], &[]);
    assert!(is_accepted && output.starts_with("warning: new_setting: unknown key"), "{output}");
    let (is_accepted, output) = starling(&["ports", "--disable-strict-config", "--config", &file], &[]);
    assert!(is_accepted, "{output}");
}

#[test]
fn check_warns_if_recordings_cannot_be_composed() {
    let folder = Folder::new("ffmpeg");
    let data = folder.0.join("data").display().to_string();
    let file = folder.file("node.yaml", format!("keys: {{key: '{SECRET}'}}\ndata_dir: {data}\n"));
    let (is_accepted, output) = starling(&["config", "check", &file], &[]);
    assert!(is_accepted && output.starts_with("warning: roles: this node composes no recordings"), "{output}");
    std::os::unix::fs::symlink("/bin/true", folder.0.join("ffmpeg")).unwrap();
    let (is_accepted, output) = starling(&["config", "check", &file], &[("PATH", &folder.0.display().to_string())]);
    assert!(is_accepted && !output.contains("warning"), "{output}");
}

#[test]
fn check_names_settings_that_do_not_work_with_a_bucket() {
    let folder = Folder::new("bucket");
    let text = format!("keys: {{key: '{SECRET}'}}\nstorage: s3://meetings\nrecording: {{max_disk_mb: 1}}\n");
    let file = folder.file("node.yaml", text);
    let (is_accepted, output) = starling(&["config", "check", &file], &[("AWS_ENDPOINT_URL", "127.0.0.1:9000")]);
    assert!(!is_accepted && output.contains("AWS_ENDPOINT_URL must be a URL"), "{output}");
    let (is_accepted, output) = starling(&["config", "check", &file], &[("AWS_ENDPOINT_URL", "http://127.0.0.1:9000")]);
    assert!(is_accepted && output.contains("warning: recording.max_disk_mb: no effect with a bucket"), "{output}");
}

#[test]
fn check_warns_of_a_capacity_that_admits_nobody() {
    let folder = Folder::new("capacity");
    for (capacity, is_too_small) in [("4m", true), ("2,3Mbps", true), ("500m,100Mbps", false)] {
        let file = folder.file("node.yaml", format!("keys: {{key: '{SECRET}'}}\ncapacity: {capacity}\n"));
        let (is_accepted, output) = starling(&["config", "check", &file], &[]);
        let warns =
            output.contains("warning: capacity: a single meeting of three would fill this node: it needs 5m and 4Mbps");
        assert!(is_accepted && warns == is_too_small, "{capacity}: {output}");
    }
}

#[test]
fn flags_of_livekit_server_are_accepted() {
    let arguments = ["--rtc.tcp_port", "7991", "--port=7990", "--redis-host", "redis:6379", "--turn.enabled", "--dev"];
    let (is_accepted, output) = starling(&[&["ports"], &arguments[..]].concat(), &[]);
    assert!(is_accepted && output.contains("TCP 7990 ") && output.contains("TCP 7991 "), "{output}");
    let (is_accepted, output) = starling(&["--rtc.tcp_prot", "7991"], &[]);
    assert!(
        !is_accepted && output.contains("unknown setting \"rtc.tcp_prot\", did you mean \"rtc.tcp_port\"?"),
        "{output}"
    );
}

#[test]
fn ports_include_those_of_https_rtmp_and_the_telephone() {
    let (_, closed) = starling(&["ports"], &[]);
    let flags = ["ports", "--ingress.rtmp_port=1935", "--telephone.port=5060", "--telephone.tls_port=5061"];
    let (_, open) = starling(&flags, &[("STARLING_TLS_DOMAIN", "meet.example.com"), ("STARLING_DATA_DIR", "data")]);
    for port in ["UDP 443 ", "TCP 1935 ", "UDP 5060 ", "TCP 5060 ", "TCP 5061 ", "UDP 10000-11999 "] {
        assert!(open.contains(port) && !closed.contains(port), "{port}\n{open}\n{closed}");
    }
}

#[test]
fn secrets_of_variables_are_not_in_the_help() {
    let (_, output) = starling(&["--help"], &[("LIVEKIT_CONFIG", "keys: {k: hush}"), ("LIVEKIT_KEYS", "k: hush")]);
    assert!(output.contains("LIVEKIT_CONFIG") && !output.contains("hush"), "{output}");
}

#[test]
fn livekit_configuration_starts_a_node_with_a_warning_for_each_setting_without_effect() {
    let folder = Folder::new("livekit");
    let text = format!(
        "port: 0\nbind_addresses: [127.0.0.1]\nturn: {{enabled: true}}\nredis: {{address: \"r:1\"}}\nkeys: {{key: {SECRET}}}\nrtc: {{tcp_port: 0, udp_port: 0, ips: {{includes: [127.0.0.1/8]}}}}\n"
    );
    let file = folder.file("livekit.yaml", text);
    let log = folder.0.join("log");
    let mut node = Command::new(env!("CARGO_BIN_EXE_starling"));
    let ports = folder.0.join("ports.json");

    node.args(["--config", &file, "--ports-file"])
        .arg(&ports)
        .env_clear()
        .env("XDG_STATE_HOME", &folder.0)
        .stderr(fs::File::create(&log).expect("a log"));

    let mut node = node.spawn().expect("the binary runs");
    let started = wait_for(&ports);
    node.kill().and_then(|()| node.wait()).expect("the node ends");

    let log = fs::read_to_string(log).expect("the log");
    assert!(started, "{log}");
    for expected in ["turn.enabled: no TURN", "redis: not needed"] {
        assert!(log.lines().any(|line| line.contains("WARN") && line.contains(expected)), "{log}");
    }
    assert!(!log.contains('\u{1b}') && !log.contains(SECRET), "no colours, no secrets: {log:?}");
}

/// Runs `starling setup` for this folder, without starting the node.
fn setup(folder: &Folder, name: &str, arguments: &[&str]) -> (bool, String) {
    let configuration = folder.0.join(name).display().to_string();
    let programs = folder.0.join("programs").display().to_string();
    let common = ["setup", "--no-start", "--folder", &configuration];
    starling(&[&common, arguments].concat(), &[("PATH", &programs)])
}

/// The join token in the output of `starling setup`.
fn join_token(output: &str) -> &str {
    output.split_whitespace().find(|word| word.starts_with("join1-")).expect("a join token")
}

/// API keys and cluster key of a configuration.
fn keys(text: &str) -> Vec<&str> {
    text.lines().filter(|line| line.contains("\"API") || line.contains("  key: ")).collect()
}

#[test]
fn setup_gives_all_machines_the_same_keys() {
    let folder = Folder::new("setup-join");
    let (is_accepted, output) = setup(&folder, "one", &[]);
    assert!(!is_accepted && output.contains("--domain is missing"), "{output}");

    let (is_accepted, output) = setup(&folder, "one", &["--domain", "https://meet.example.org"]);
    assert!(!is_accepted && output.contains("tls.domain is \"https://meet.example.org\""), "{output}");
    assert!(!folder.0.join("one").exists(), "nothing is written after an error");

    let (is_accepted, output) = setup(&folder, "one", &["--domain", "meet.example.org"]);
    assert!(is_accepted, "{output}");
    let token = join_token(&output);
    let (is_accepted, output) = setup(&folder, "two", &["--join", token]);
    assert!(is_accepted, "{output}");

    let (is_accepted, output) = setup(&folder, "two", &["--join", &token[..token.len() - 1]]);
    assert!(!is_accepted && output.contains("the join token is incomplete or damaged"), "{output}");

    let [one, two] = ["one", "two"].map(|name| folder.0.join(name).join("node.yaml"));
    assert_eq!(fs::metadata(&two).expect("a file").permissions().mode() & 0o777, 0o600);
    let [one, two] = [one, two].map(|file| fs::read_to_string(file).expect("a configuration"));
    assert!(keys(&one).len() == 2 && keys(&one) == keys(&two), "{one}\n{two}");
    assert!([&one, &two].iter().all(|text| text.ends_with("meetings:\n  private: true\n")), "{one}\n{two}");
    assert!(two.contains("domain: [\"meet.example.org\"]") && two.contains(":7946\"]"), "{two}");
}

#[test]
fn setup_replaces_a_configuration_only_with_force() {
    let folder = Folder::new("setup-force");
    let file = folder.0.join("one/node.yaml");
    let copy = folder.0.join("one/node.yaml.old1");
    let read = || fs::read_to_string(&file).expect("a configuration");
    let (_, output) = setup(&folder, "one", &["--domain", "a.example.org"]);
    let first = read() + "\nprometheus: {port: 9090}\n";
    fs::write(&file, &first).expect("a changed configuration");

    for arguments in [&["--domain", "a.example.org"][..], &[], &["--join", join_token(&output)]] {
        let (is_accepted, output) = setup(&folder, "one", arguments);
        assert!(is_accepted && output.contains("has these settings already") && read() == first, "{output}");
    }

    let (is_accepted, output) = setup(&folder, "one", &["--domain", "b.example.org"]);
    assert!(!is_accepted && output.contains("has other values of tls.domain: change them there") && read() == first);
    let (is_accepted, output) = setup(&folder, "one", &["--domain", "b.example.org", "--force"]);
    assert!(is_accepted && output.contains("the new one lacks: prometheus.port"), "{output}");
    assert!(read().contains("b.example.org") && keys(&read()) == keys(&first));
    assert_eq!(fs::read_to_string(copy).expect("a copy"), first);
}

#[test]
fn setup_opens_the_firewall_only_with_its_flag() {
    let folder = Folder::new("setup-firewall");
    fs::create_dir(folder.0.join("programs")).expect("a folder");
    let log = folder.0.join("log");
    for name in ["ufw", "firewall-cmd"] {
        let program =
            folder.file(&format!("programs/{name}"), format!("#!/bin/sh\necho {name} \"$@\" >> {}\n", log.display()));
        fs::set_permissions(program, fs::Permissions::from_mode(0o700)).expect("permissions");
    }

    let (is_accepted, output) = setup(&folder, "one", &["--domain", "a.example.org"]);
    assert!(is_accepted && output.contains("  ufw allow 443/tcp\n") && !log.exists(), "{output}");
    let (is_accepted, output) = setup(&folder, "one", &["--firewall", "--nodes", "192.0.2.0/29"]);
    let output = output.replace('\'', "");
    let commands = fs::read_to_string(log).expect("the commands");
    assert!(is_accepted && commands.lines().all(|command| output.contains(&format!("  {command}\n"))), "{output}");
    assert!(commands.contains("ufw allow 7882/udp\n") && commands.ends_with("firewall-cmd --reload\n"), "{commands}");
}

/// Waits up to 20 seconds until a file exists.
#[expect(clippy::disallowed_methods, reason = "another process writes the file")]
fn wait_for(path: &Path) -> bool {
    (0..400).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(50));
        path.exists()
    })
}
