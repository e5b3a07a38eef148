//! Merges command-line flags, the YAML file and environment variables into one [`Config`]. Flags override the file, and
//! the file overrides variables.

use super::api_keys::{add_keys, read_client_secret, read_eab_key, read_turn_secrets};
use super::key::{self, KeyError, OLDER_KEYS, set};
use super::load_error::LoadError;
use super::typed;
use super::without_effect::{self, WITHOUT_EFFECT, Warning};
use super::yaml::{self, Node, Place, Section, Value};
use super::{CodecSpec, Config, MeetingUser, TurnServer, User};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

/// Sources of the settings. It has no `Debug`, because they contain secrets.
#[derive(Clone, Default)]
#[expect(missing_debug_implementations, reason = "the texts contain secrets")]
pub struct Sources {
    /// All environment variables.
    pub environment: BTreeMap<String, String>,
    /// Text of the YAML file.
    pub yaml: Option<String>,
    /// Dotted path and YAML text of every given flag.
    pub flags: Vec<(String, String)>,
    /// `key: secret` lines of `--keys`.
    pub keys: Option<String>,
    /// Whether unknown keys of the file are warnings.
    pub allow_unknown_keys: bool,
}

/// The merged configuration.
#[derive(Debug)]
pub struct Loaded {
    /// The configuration, not validated yet. Settings with errors have their defaults.
    pub config: Config,
    /// Settings without effect, and what follows.
    pub warnings: Vec<Warning>,
    /// Everything that is wrong, in the order of the file.
    pub errors: Vec<LoadError>,
}

/// Merges the sources.
#[must_use]
pub fn load(sources: &Sources) -> Loaded {
    let known = known_settings();
    let mut merge = Merge { known: &known, merged: Section::new(), warnings: Vec::new(), errors: Vec::new() };
    merge.add_environment(&sources.environment);
    if let Some(text) = &sources.yaml {
        merge.add_file(text, sources.allow_unknown_keys);
    }

    merge.add_flags(&sources.flags);
    let mut config = merge.config();
    let Merge { mut warnings, mut errors, .. } = merge;
    if config.room.enabled_codecs.iter().any(|codec| !codec.fmtp_line.is_empty()) {
        warnings.push(Warning {
            setting: "room.enabled_codecs.fmtp_line".to_owned(),
            consequence: "clients negotiate the parameters of a codec themselves".to_owned(),
        });
    }

    if !config.ingress.rtmp_base_url.is_empty() && config.ingress.rtmp_port == 0 && !config.development {
        warnings.push(Warning {
            setting: "ingress.rtmp_base_url".to_owned(),
            consequence: "this node accepts no RTMP until ingress.rtmp_port is set".to_owned(),
        });
    }

    if config.ingress.whip_base_url.trim_end_matches('/').ends_with("/w") {
        warnings.push(Warning {
            setting: "ingress.whip_base_url".to_owned(),
            consequence: "nodes accept WHIP at /whip of their HTTP port, not at /w".to_owned(),
        });
    }

    add_keys(sources, &mut config, &mut errors);
    config.keys.link_key.clone_from(&config.link_key);
    errors.extend(read_client_secret(sources, &mut config).err());
    errors.extend(read_eab_key(sources, &mut config).err());
    errors.extend(read_turn_secrets(sources, &mut config).err());
    errors.sort_by_key(LoadError::line);

    Loaded { config, warnings, errors }
}

/// All settings with their defaults. Lists of sections have one entry, which shows its keys.
pub(super) fn known_settings() -> Map<String, Json> {
    let mut config = Config::default();
    config.admin.users.push(User::default());
    config.meetings.users.push(MeetingUser::default());
    config.rtc.turn_servers.push(TurnServer::default());
    config.room.enabled_codecs = vec![CodecSpec { mime: "video/VP8".to_owned(), fmtp_line: "a=b".to_owned() }];
    match serde_json::to_value(config) {
        Ok(Json::Object(known)) => known,
        _ => Map::new(),
    }
}

/// Settings that are merged, lowest priority first.
struct Merge<'a> {
    known: &'a Map<String, Json>,
    merged: Section,
    warnings: Vec<Warning>,
    errors: Vec<LoadError>,
}

impl Merge<'_> {
    fn add_environment(&mut self, environment: &BTreeMap<String, String>) {
        // `LIVEKIT_KEYS` has a format of its own.
        for (path, default) in key::leaves(self.known).into_iter().filter(|(path, _)| path != "keys") {
            let found = variables(&path).into_iter().find_map(|name| Some((environment.get(&name)?, name)));
            // Compose files pass variables without a value as empty ones.
            let Some((text, name)) = found.filter(|(text, _)| !text.is_empty()) else { continue };
            let place = Place::Source(format!("variable {name}"));
            if default.is_string() {
                set(&mut self.merged, &path, Node::quoted(text, place));
            } else {
                self.add_yaml(&path, text, &place);
            }
        }

        // Kubernetes sets STARLING_PORT=tcp://… for a service of this name.
        let set = environment.iter().filter(|(_, text)| !text.is_empty() && !text.starts_with("tcp://"));
        self.warnings.extend(set.filter_map(|(name, _)| misspelt_variable(name, self.known)));
        for row in WITHOUT_EFFECT {
            if let Some(text) = environment.get(&livekit_variable(row.setting)) {
                let value = Node { place: Place::Flag, value: Value::Plain(text.clone()) };
                self.warnings.extend(without_effect::warnings(row.setting, &value));
            }
        }
    }

    fn add_file(&mut self, text: &str, allow_unknown_keys: bool) {
        let mut file = match yaml::parse(text) {
            Ok(node) if node.is_null() => return,
            Ok(Node { value: Value::Section(file), .. }) => file,
            Ok(_) => return self.errors.push(LoadError::NotMap),
            Err(source) => {
                return self.errors.push(LoadError::Syntax { place: Place::Line(source.line), source });
            }
        };

        let check = key::check(&mut file, self.known);
        self.warnings.extend(check.warnings);
        for error in check.errors {
            match error {
                KeyError::Unknown { place, path, nearest } if allow_unknown_keys => self.warnings.push(Warning {
                    consequence: format!("unknown key without effect, {place}; did you mean {nearest:?}?"),
                    setting: path,
                }),
                error => self.errors.push(error.into()),
            }
        }

        if has_cluster_key(&file) {
            self.remove_cluster_key();
        }
        overlay(&mut self.merged, file);
    }

    fn add_flags(&mut self, flags: &[(String, String)]) {
        let is_cluster_key =
            |path: &str| CLUSTER_KEY_SETTINGS.iter().any(|name| path.strip_prefix("cluster.") == Some(name));
        if flags.iter().any(|(path, _)| is_cluster_key(path)) {
            self.remove_cluster_key();
        }

        for (path, text) in flags {
            let newer = OLDER_KEYS.iter().find(|(older, _)| older == path).map_or(path.as_str(), |(_, newer)| newer);
            match lookup(self.known, newer) {
                // Texts may be in quotes, as in the file.
                Some(default) if default.is_string() && !text.starts_with(['"', '\'']) => {
                    set(&mut self.merged, newer, Node::quoted(text, Place::Flag));
                }
                Some(_) => self.add_yaml(newer, text, &Place::Flag),
                None if without_effect::row_of(path).is_some() => {
                    let value = Node { place: Place::Flag, value: Value::Plain(text.clone()) };
                    self.warnings.extend(without_effect::warnings(path, &value));
                }
                None => self.errors.push(LoadError::NoSetting {
                    name: path.clone(),
                    nearest: key::nearest(path, std::iter::empty(), self.known),
                }),
            }
        }
    }

    fn add_yaml(&mut self, path: &str, text: &str, place: &Place) {
        match yaml::parse(text) {
            Ok(node) => set(&mut self.merged, path, node.moved_to(place)),
            Err(source) => self.errors.push(LoadError::Syntax { place: place.clone(), source }),
        }
    }

    fn remove_cluster_key(&mut self) {
        if let Some(Node { value: Value::Section(section), .. }) = self.merged.get_mut("cluster") {
            section.retain(|name, _| !CLUSTER_KEY_SETTINGS.contains(&name.as_str()));
        }
    }

    /// Converts the merged settings. After an error, the others are read without the wrong one, so that all errors are
    /// found at once.
    fn config(&mut self) -> Config {
        loop {
            let root = Node { place: Place::Flag, value: Value::Section(self.merged.clone()) };
            match typed::from_node(&root) {
                Ok(config) => return config,
                Err(error) => {
                    let is_removed = typed::remove(&mut self.merged, &error.path);
                    self.errors.push(LoadError::Value(error));
                    if !is_removed {
                        return Config::default();
                    }
                }
            }
        }
    }
}

/// Default of a setting; `None` if it does not exist or is a section.
fn lookup<'a>(known: &'a Map<String, Json>, path: &str) -> Option<&'a Json> {
    key::leaves(known).into_iter().find(|(known, _)| known == path).map(|(_, default)| default)
}

/// Two settings for the same key. Only the one from the source with the highest priority counts.
const CLUSTER_KEY_SETTINGS: [&str; 2] = ["key", "key_file"];

fn has_cluster_key(file: &Section) -> bool {
    match file.get("cluster").map(|node| &node.value) {
        Some(Value::Section(section)) => CLUSTER_KEY_SETTINGS.iter().any(|name| section.contains_key(*name)),
        _ => false,
    }
}

/// Environment variables of a setting; the first one that is set counts. `rtc.tcp_port` is `LIVEKIT_RTC_TCP_PORT`. Four
/// settings also have older names from LiveKit. Settings that LiveKit lacks also have names such as
/// `STARLING_CLUSTER_KEY`, which come first.
#[must_use]
pub fn variables(path: &str) -> Vec<String> {
    let older = [
        ("rtc.node_ip", "NODE_IP"),
        ("rtc.udp_port", "UDP_PORT"),
        ("turn.cert_file", "LIVEKIT_TURN_CERT"),
        ("turn.key_file", "LIVEKIT_TURN_KEY"),
    ];

    let name = livekit_variable(path);
    let is_ours = ["cluster.", "tls.", "meetings."].iter().any(|section| path.starts_with(section))
        || ["node_id", "data_dir", "storage", "roles", "capacity", "region", "zone"].contains(&path);
    let our_name = is_ours.then(|| name.replacen("LIVEKIT_", "STARLING_", 1));
    let older = older.iter().find(|(older_path, _)| *older_path == path).map(|(_, name)| (*name).to_owned());
    our_name.into_iter().chain([name]).chain(older).collect()
}

/// Warns of a variable that nearly names a setting. Others are left alone, because SDKs and Kubernetes use the same prefixes.
fn misspelt_variable(name: &str, known: &Map<String, Json>) -> Option<Warning> {
    let given = livekit_variable(name.strip_prefix("STARLING_").or_else(|| name.strip_prefix("LIVEKIT_"))?);
    let paths = key::leaves(known).into_iter().map(|(path, _)| path);
    let (typos, path) = paths.map(|path| (strsim::osa_distance(&given, &livekit_variable(&path)), path)).min()?;
    let names = variables(&path);
    let is_known =
        names.iter().any(|it| it == name) || WITHOUT_EFFECT.iter().any(|row| livekit_variable(row.setting) == name);
    let consequence = format!("the variable {name} has no effect; did you mean {}?", names.first()?);

    // Short names are close to other words: LIVEKIT_HOST is no misspelt LIVEKIT_PORT.
    let typos_max = if path.contains(['.', '_']) { 2 } else { 1 };
    (typos <= typos_max && !is_known).then_some(Warning { setting: path, consequence })
}

fn livekit_variable(path: &str) -> String {
    format!("LIVEKIT_{}", path.to_uppercase().replace('.', "_"))
}

fn overlay(below: &mut Section, above: Section) {
    for (key, node) in above {
        match (below.get_mut(&key).map(|node| &mut node.value), node) {
            (Some(Value::Section(section)), Node { value: Value::Section(above), .. }) => overlay(section, above),
            (_, node) => {
                below.insert(key, node);
            }
        }
    }
}

#[cfg(test)]
mod tests;
