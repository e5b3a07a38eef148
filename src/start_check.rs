//! Checks of a configuration on this machine: files, addresses and network interfaces. The start and `starling config
//! check` use them, so that the command finds whatever would stop the start before its ports are opened.

use crate::cluster;
use crate::cluster::resolve_advertise;
use crate::config::{Config, Logo, Warning};
use crate::http::meetings::languages::Languages;
use crate::machine::capacity::capacity_problem;
use crate::machine::local_address::machine_addresses;
use crate::media::MediaConfig;
use crate::node::ListenError;
use crate::node::{StartError, StoredData};
use crate::telemetry::log_filter;
use rustix::fs::{Access, access};
use starling_cluster::identity::{Identity, IdentityError};
use starling_cluster::member::Role;
use starling_room_logic::{RoomSettings, check_auto_egress};
use starling_storage::Store;
use starling_webhooks::is_https;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;

/// Shortest API secret that LiveKit recommends, bytes.
const SECRET_BYTES_MIN: usize = 32;

/// Everything on this machine that would stop the start of a node with valid settings.
#[must_use]
pub fn start_errors(config: &Config) -> Vec<StartError> {
    let mut errors: Vec<StartError> = Vec::new();
    errors.extend(log_filter(config.log_filter()).err().map(StartError::Level));
    errors.extend(cluster::keys(config).err().map(StartError::ClusterKey));
    match (data_dir_error(config), cluster::keys(config)) {
        (Some(error), _) => errors.push(error.into()),
        (None, Ok(keys)) => errors.extend(StoredData::read(config, keys.as_ref()).err().map(StartError::Data)),
        (None, Err(_)) => {}
    }

    // Opens no connection. Other URLs are invalid settings.
    let bucket = Some(&config.storage).filter(|url| url.starts_with("s3://")).map(|url| Store::bucket(url));
    errors.extend(bucket.and_then(Result::err).map(StartError::Storage));
    errors.extend(roots_error(config));
    errors.extend(address_errors(config));
    errors.extend(port_errors(config));
    errors.extend(config.tls.files().and_then(|files| files.load().err()).map(StartError::Certificate));
    errors.extend(Logo::read(&config.meetings.logo).err().map(StartError::from));
    errors.extend(crate::config::read_languages(&config.meetings.languages).err().map(StartError::from));
    errors.extend(config.telephone.read_prompts().err().map(StartError::from));
    errors.extend(interface_error(config));
    errors.extend(resolve_advertise(config).err().map(StartError::Advertise));

    errors
}

/// Tries the bucket with these variables of the service. Returns the reason why the node cannot use it.
pub async fn bucket_error(config: &Config, variables: &BTreeMap<String, String>) -> Option<String> {
    let check = async {
        let bucket = Store::bucket_with(&config.storage, variables)?;
        let data = StoredData::read(config, cluster::keys(config)?.as_ref())?;
        bucket.check_owner(&data.claimant).await?;
        Ok::<_, Box<dyn std::error::Error>>(bucket.check_writes().await?)
    };

    // The XML of a bucket's errors has line breaks.
    check.await.err().map(|error| error.to_string().replace(['\r', '\n'], " "))
}

/// Settings with which a node starts, but does less than the operator expects.
#[must_use]
pub fn start_warnings(config: &Config) -> Vec<Warning> {
    let warning = |setting: &str, consequence| Warning { setting: setting.to_owned(), consequence };
    let mut warnings = Vec::new();
    for (setting, keys) in [("keys", &config.keys)].into_iter().chain(config.integrations.settings()) {
        let short = keys.iter().filter(|(_, secret)| !config.is_open_to_all() && secret.len() < SECRET_BYTES_MIN);
        warnings.extend(short.map(|(key, secret)| {
            let bytes = secret.len();
            let text =
                format!("the secret of {key:?} has {bytes} bytes and can be guessed; use at least {SECRET_BYTES_MIN}");
            warning(setting, text)
        }));
    }

    if config.telephone.port == 0 && !config.telephone.providers.is_empty() {
        warnings.push(warning("telephone.providers", "this node takes no calls until telephone.port is set".into()));
    }

    let problems = config.webhook.urls.iter().filter_map(|url| starling_webhooks::url_problem(url));
    warnings.extend(problems.map(|problem| warning("webhook.urls", problem.to_owned())));
    let unknown = config.webhook.filter_params.unknown_events();
    warnings.extend(unknown.map(|event| warning("webhook.filter_params", format!("no event is named {event:?}"))));

    if !config.tls.domain.is_empty() && config.declines_data_dir() {
        let text =
            "without data_dir, each start orders a new certificate, and Let's Encrypt issues at most five per week";
        warnings.push(warning("tls.domain", text.to_owned()));
    }

    let stores = !config.declines_data_dir() || !config.storage.is_empty();
    if stores && config.roles.contains(&Role::Transcode) && !has_program("ffmpeg") {
        let text =
            "this node composes no recordings, because ffmpeg is not installed; install it, or leave out transcode";
        warnings.push(warning("roles", text.to_owned()));
    }

    if config.recording.max_disk_mb > 0 && !config.storage.is_empty() {
        let text = "no effect with a bucket; recordings leave the disk after recording.keep_capture";
        warnings.push(warning("recording.max_disk_mb", text.to_owned()));
    }

    warnings.extend(config.meetings.openid_problems().into_iter().map(|(setting, text)| warning(setting, text)));
    let (_, skipped_texts) = Languages::read(&config.meetings.languages);
    warnings.extend(skipped_texts.into_iter().map(|text| warning("meetings.languages", text)));
    warnings.extend(turn_warning(config));
    warnings.extend(capacity_problem(config).map(|text| warning("capacity", text)));
    for (name, preset) in &config.room.room_configurations {
        let error = check_auto_egress(&RoomSettings::from_json(preset).egress).err();
        let setting = format!("room.room_configurations.{name}.egress");
        warnings.extend(error.map(|error| warning(&setting, format!("a recording will not start, because {error}"))));
    }

    let interfaces = interfaces();
    let missing = config.rtc.interfaces.includes.iter().filter(|name| !interfaces.contains(*name));
    warnings.extend(missing.map(|name| {
        let text = format!("this machine has no network interface {name:?}");
        warning("rtc.interfaces.includes", text)
    }));

    warnings
}

/// Whether a program is in one of the folders of `PATH`.
#[must_use]
pub fn has_program(name: &str) -> bool {
    which::which(name).is_ok()
}

fn interfaces() -> BTreeSet<String> {
    machine_addresses().into_iter().map(|(name, _)| name).collect()
}

/// The reason why the data directory cannot be used. The directory is neither made nor locked.
fn data_dir_error(config: &Config) -> Option<IdentityError> {
    let folder = cluster::data_dir(config)?;
    let existing = folder.ancestors().find(|folder| folder.exists()).unwrap_or(Path::new("."));
    let existing = if existing.as_os_str().is_empty() { Path::new(".") } else { existing };
    let usable = match existing.is_dir() {
        true => access(existing, Access::WRITE_OK | Access::EXEC_OK).map_err(std::io::Error::from),
        false => Err(std::io::ErrorKind::NotADirectory.into()),
    };
    if let Err(error) = usable {
        return Some(IdentityError::Io { path: existing.to_owned(), action: "written", error });
    }

    let node_id = (!config.node_id.is_empty()).then_some(config.node_id.as_str());
    Identity::check(&folder, node_id).err()
}

/// The error of settings that need HTTPS on a machine without root certificates. A bucket reports its own.
fn roots_error(config: &Config) -> Option<StartError> {
    let settings = [
        ("webhook.urls", config.webhook.urls.iter().any(|url| is_https(url))),
        ("meetings.openid.issuer", is_https(&config.meetings.openid.issuer)),
        ("tls.domain", !config.tls.domain.is_empty()),
    ];

    let settings: Vec<&str> = settings.into_iter().filter_map(|(name, is_needed)| is_needed.then_some(name)).collect();
    if settings.is_empty() {
        return None;
    }
    let cause = starling_http_client::root_certificates().err()?;
    Some(StartError::Roots { settings: settings.join(" and "), cause })
}

/// Why the node serves less TURN than the section `turn` asks for.
fn turn_warning(config: &Config) -> Option<Warning> {
    let turn = Some(&config.turn).filter(|turn| turn.enabled)?;
    let (setting, consequence) = if turn.tls_port != 0 && config.tls.is_on() {
        let is_replaced = config.has_turn_on_https();
        let why = if is_replaced { "the HTTPS port serves TURN over TLS" } else { "rtc.allow_tcp_fallback is off" };
        ("turn.tls_port", format!("not opened, because {why}"))
    } else if turn.tls_port != 0 && config.turn_tls_port().is_none() {
        (
            "turn.tls_port",
            "not opened, because it needs turn.domain, and turn.cert_file or turn.external_tls".to_owned(),
        )
    } else if let Some(error) = config.turn_certificate_files().and_then(|files| files.load().err()) {
        ("turn.tls_port", format!("no TURN over TLS: {error}"))
    } else if !config.has_turn() {
        ("turn.enabled", "no TURN, because it needs turn.udp_port, turn.tls_port or HTTPS".to_owned())
    } else {
        return None;
    };
    Some(Warning { setting: setting.to_owned(), consequence })
}

/// Errors of addresses that this machine does not have.
fn address_errors(config: &Config) -> Vec<StartError> {
    let http = config.bind_addresses.iter().map(|address| ("port", address, config.port));
    let cluster = config.cluster.has_key().then_some(("cluster.port", &config.cluster.bind, config.cluster.port));
    let addresses =
        http.chain(cluster).filter_map(|(setting, text, port)| Some((setting, text.parse::<IpAddr>().ok()?, port)));
    let unusable = addresses.filter_map(|(setting, ip, port)| {
        // The configured port may belong to the running node, so that the system chooses one.
        let error = TcpListener::bind((ip, 0)).err()?;
        Some(ListenError::new(setting, SocketAddr::new(ip, port), error).into())
    });
    unusable.collect()
}

/// Errors of ports that this user may not open. Other errors could come from the running node, which has the port.
fn port_errors(config: &Config) -> Vec<StartError> {
    let mut ports = vec![("port", config.port)];
    if config.tls.is_on() {
        ports.extend([("tls.port", config.tls.port), ("tls.redirect_port", config.tls.redirect_port)]);
    }

    ports.extend(config.turn_udp_port().map(|port| ("turn.udp_port", port)));
    ports.extend(config.turn_tls_port().map(|port| ("turn.tls_port", port)));

    // Inherited sockets need no permission.
    let is_inherited = std::env::var_os("LISTEN_FDS").is_some();
    let privileged = ports.into_iter().filter(|(_, port)| !is_inherited && (1..1024).contains(port));
    let denied = privileged.filter_map(|(setting, port)| {
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port);
        let error = TcpListener::bind(address).err().filter(|error| error.kind() == ErrorKind::PermissionDenied)?;
        Some(ListenError::new(setting, address, error).into())
    });
    denied.collect()
}

/// The error of filters that leave no address for media.
fn interface_error(config: &Config) -> Option<StartError> {
    let machine = machine_addresses();
    if !MediaConfig::new(config, 1).bind_addresses(&machine).is_empty() {
        return None;
    }
    let machine = machine.iter().map(|(name, address)| format!("{name} {address}")).collect::<Vec<_>>().join(", ");
    Some(StartError::NoMediaAddress { machine })
}
