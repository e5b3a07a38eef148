//! Files, programs and the service of this machine.

use super::join_token::JoinToken;
use starling::config::{Config, Sources, load, read_file};
use starling::{default_address, machine_addresses};
use starling_cluster::key::{ClusterKey, ClusterKeys};
use starling_protocol::keys::Secret;
use starling_runtime::address::is_public;
use std::collections::BTreeMap;
use std::fs::{self, OpenOptions, Permissions};
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Name of the configuration file.
pub(crate) const NODE_FILE: &str = "node.yaml";
/// Name of the file with the variables of the service.
const ENVIRONMENT_FILE: &str = "environment";
/// Credentials and server of the storage.
const STORAGE_VARIABLES: [&str; 4] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION", "AWS_ENDPOINT_URL"];
/// Longest join token on standard input, bytes.
const TOKEN_BYTES_MAX: u64 = 1024 * 1024;

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Reads a configuration file with its keys, also those in other files. `None` if there is none.
pub(crate) fn read_configuration(path: &Path) -> Result<Option<Config>, AnyError> {
    if !path.try_exists().map_err(|error| format!("cannot read {}: {error}", path.display()))? {
        return Ok(None);
    }

    let loaded = load(&Sources { yaml: Some(read_file(path)?), ..Sources::default() });
    if let Some(error) = loaded.errors.first() {
        return Err(format!("{}: {error}", path.display()).into());
    }

    let mut config = loaded.config;
    if !config.cluster.key_file.is_empty() {
        let keys = ClusterKeys::read_file(Path::new(&config.cluster.key_file))?;
        let lines: Vec<String> = keys.iter().map(ClusterKey::to_base64).collect();
        config.cluster.key = Secret::new(lines.join("\n"));
        config.cluster.key_file.clear();
    }

    Ok(Some(config))
}

/// Writes a file that only its owner can read, and returns the copy of the previous one.
pub(crate) fn write_file(path: &Path, text: &str) -> Result<Option<PathBuf>, AnyError> {
    let failed = |path: &Path, error: std::io::Error| format!("cannot write {}: {error}", path.display());
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(|error| failed(folder, error))?;
    }

    let copy = path.exists().then(|| {
        let named = |number: u32| PathBuf::from(format!("{}.old{number}", path.display()));
        (1..).map(named).find(|copy| !copy.exists()).unwrap_or_else(|| named(0))
    });
    if let Some(copy) = &copy {
        fs::copy(path, copy)
            .and_then(|_| fs::set_permissions(copy, Permissions::from_mode(0o600)))
            .map_err(|error| failed(copy, error))?;
    }

    // A second file is renamed, so that the configuration is never incomplete.
    let partial = path.with_extension("partial");
    let _ = fs::remove_file(&partial);
    OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&partial)
        .and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
        .and_then(|()| fs::rename(&partial, path))
        .map_err(|error| failed(path, error))?;

    Ok(copy)
}

/// Variables that the service gets from its file.
pub(crate) fn service_variables(folder: &Path) -> BTreeMap<String, String> {
    parse_environment(&fs::read_to_string(folder.join(ENVIRONMENT_FILE)).unwrap_or_default())
}

/// Variables of the storage, from this process or from the file of the service.
pub(crate) fn storage_variables(folder: &Path) -> BTreeMap<String, String> {
    let mut variables = service_variables(folder);
    variables.retain(|name, _| STORAGE_VARIABLES.contains(&name.as_str()));
    let own = STORAGE_VARIABLES.into_iter().filter_map(|name| Some((name.to_owned(), std::env::var(name).ok()?)));
    variables.extend(own.filter(|(_, value)| !value.is_empty()));
    variables
}

/// Adds variables to the file from which the systemd unit reads them. Returns the file if it has changed.
pub(crate) fn write_environment(
    folder: &Path,
    variables: &BTreeMap<String, String>,
) -> Result<Option<PathBuf>, AnyError> {
    let path = folder.join(ENVIRONMENT_FILE);
    let text = fs::read_to_string(&path).unwrap_or_default();
    let known = parse_environment(&text);
    if variables.iter().all(|(name, value)| known.get(name) == Some(value)) {
        return Ok(None);
    }
    write_file(&path, &with_variables(&text, variables))?;
    Ok(Some(path))
}

/// Variables in the form of systemd's `EnvironmentFile=`.
fn parse_environment(text: &str) -> BTreeMap<String, String> {
    let unquoted = |value: &str| match value.strip_prefix('"').and_then(|value| value.strip_suffix('"')) {
        Some(inside) => inside.replace("\\\"", "\"").replace("\\\\", "\\"),
        None => value.to_owned(),
    };
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines
        .filter_map(|line| line.split_once('='))
        .map(|(name, value)| (name.trim().into(), unquoted(value.trim())))
        .collect()
}

/// The text of an environment file after some variables have changed.
fn with_variables(text: &str, variables: &BTreeMap<String, String>) -> String {
    let is_kept = |line: &&str| !line.split_once('=').is_some_and(|(name, _)| variables.contains_key(name.trim()));
    let kept = text.lines().filter(is_kept).map(|line| format!("{line}\n"));
    let escaped = |value: &str| value.replace('\\', "\\\\").replace('"', "\\\"");
    kept.chain(variables.iter().map(|(name, value)| format!("{name}=\"{}\"\n", escaped(value)))).collect()
}

/// Reads the join token of a flag; `-` stands for standard input.
pub(crate) fn read_token(flag: &str) -> Result<JoinToken, AnyError> {
    if flag != "-" {
        return Ok(JoinToken::parse(flag)?);
    }
    let mut text = String::new();
    std::io::stdin().take(TOKEN_BYTES_MAX).read_to_string(&mut text)?;
    Ok(JoinToken::parse(&text)?)
}

/// Addresses of this machine's cluster port for other machines.
pub(crate) fn seeds(config: &Config) -> Vec<String> {
    let advertise = &config.cluster.advertise;
    let port = config.cluster.port;
    if !advertise.is_empty() {
        let has_port = advertise.parse::<IpAddr>().is_err() && advertise.contains(':');
        return vec![if has_port { advertise.clone() } else { format!("{advertise}:{port}") }];
    }

    // Machines in the same private network may not reach each other at their public addresses.
    let public = config.rtc.node_ips().unwrap_or_default();
    let addresses = [default_address()].into_iter().chain(public);
    addresses.map(|ip| SocketAddr::new(ip, port).to_string()).collect()
}

/// Whether browsers outside reach none of this machine's addresses.
pub(crate) fn is_private() -> bool {
    !machine_addresses().into_iter().any(|(_, address)| is_public(address))
}

/// Runs a command, whose output the user sees.
pub(crate) fn run(words: &[impl AsRef<std::ffi::OsStr>]) -> Result<(), AnyError> {
    let Some((program, arguments)) = words.split_first() else { return Ok(()) };
    let text = || words.iter().map(|word| word.as_ref().to_string_lossy()).collect::<Vec<_>>().join(" ");
    let status =
        Command::new(program).args(arguments).status().map_err(|error| format!("cannot run {}: {error}", text()))?;
    if status.success() { Ok(()) } else { Err(format!("{} failed with {status}", text()).into()) }
}

/// Whether systemd runs here and has the unit of the node.
pub(crate) fn has_service() -> bool {
    let known = || Command::new("systemctl").args(["cat", "starling.service"]).output();
    Path::new("/run/systemd/system").is_dir() && known().is_ok_and(|output| output.status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_file_keeps_other_variables() {
        let variables = BTreeMap::from([("AWS_REGION".to_owned(), "a\"b\\c".to_owned())]);
        let text = with_variables("# ours\nHTTPS_PROXY=http://proxy:3128\nAWS_REGION=old\n", &variables);
        assert!(text.starts_with("# ours\nHTTPS_PROXY=http://proxy:3128\n"), "{text}");
        let read = parse_environment(&text);
        assert_eq!((read.len(), &*read["AWS_REGION"]), (2, "a\"b\\c"));
    }

    #[test]
    fn addresses_of_private_networks_are_not_public() {
        for address in ["10.0.0.1", "172.17.0.1", "100.64.0.1", "127.0.0.1", "169.254.1.1", "fe80::1", "fd00::1", "::1"]
        {
            assert!(!is_public(address.parse().unwrap()), "{address}");
        }
        for address in ["198.51.100.1", "100.128.0.1", "2001:db8::1", "::ffff:8.8.8.8"] {
            assert!(is_public(address.parse().unwrap()), "{address}");
        }
    }
}
