//! Names that users' scripts, configurations and dashboards depend on. The test compares those of the product with
//! `tests/promises.txt` and fails with the difference.
//!
//! `UPDATE_PROMISES=1 cargo test --bin starling public_names` adds new names to the file.

use crate::commands::cli::Cli;
use clap::CommandFactory;
use serde_json::Value;
use starling::config::{
    CodecSpec, Config, MeetingUser, OLDER_KEYS, Pool, ScheduleEntry, User, WITHOUT_EFFECT, variables,
};
use starling::http::{HttpState, openapi, router};
use starling::telemetry::METRICS;
use starling_media::worker::MediaPlane;
use starling_protocol::keys::KeyRing;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

type Names = BTreeSet<String>;

#[test]
fn public_names_equal_the_list() {
    let mut names = Names::new();
    let mut command = Cli::command();

    // Positional arguments have no index before `build`.
    command.build();
    commands(&command, "starling", &mut names);
    settings(&mut names);
    routes(&mut names);
    admin_api(&openapi(), &mut names);

    for (metric, _, labels, _) in METRICS {
        names.insert(format!("metric {metric}"));
        names.extend(labels.iter().map(|label| format!("metric {metric}{{{label}}}")));
    }

    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/promises.txt");
    if std::env::var_os("UPDATE_PROMISES").is_some() {
        let text: String = names.iter().map(|name| format!("{name}\n")).collect();
        std::fs::write(&file, text).expect("a writable list");
        return;
    }

    let listed: Names = std::fs::read_to_string(&file).expect("the list").lines().map(str::to_owned).collect();
    let gone: Vec<&String> = listed.difference(&names).collect();
    let new: Vec<&String> = names.difference(&listed).collect();
    assert!(
        gone.is_empty() && new.is_empty(),
        "removed, although users of released versions depend on them: {gone:#?}\nnew, run with UPDATE_PROMISES=1 to add them: {new:#?}"
    );
}

/// Collects subcommands, their flags and arguments, and the environment variables of flags.
fn commands(command: &clap::Command, path: &str, names: &mut Names) {
    names.insert(format!("command {path}"));
    let is_ours = |argument: &&clap::Arg| !argument.is_hide_set() && argument.get_id() != "help";
    for argument in command.get_arguments().filter(is_ours) {
        let long = argument.get_long().map(|flag| format!("--{flag}"));
        let short = argument.get_short().map(|flag| format!("-{flag}"));
        let place = argument.get_index().map(|place| format!("{place} {}", argument.get_id()));
        for name in [long, short, place].into_iter().flatten() {
            names.insert(format!("argument {path} {name}"));
        }
        names.extend(argument.get_env().map(|variable| format!("variable {}", variable.to_string_lossy())));
    }

    for subcommand in command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help") {
        commands(subcommand, &format!("{path} {}", subcommand.get_name()), names);
    }
}

/// Collects keys of the configuration file, ignored keys of LiveKit, and environment variables.
fn settings(names: &mut Names) {
    let mut config = Config::default();
    // An empty list or text would hide keys.
    config.admin.users.push(User::default());
    config.meetings.users.push(MeetingUser::default());
    config.room.enabled_codecs = vec![CodecSpec { mime: "video/VP8".into(), fmtp_line: "a=b".into() }];
    keys(&serde_json::to_value(&config).expect("JSON"), "", names);

    let mut pool = Pool::default();
    pool.schedule.push(ScheduleEntry::default());

    // Variables cannot name the keys of a pool.
    keys(&serde_json::to_value(&pool).expect("JSON"), "scaling.pools[]", names);
    names.extend(OLDER_KEYS.iter().map(|(key, _)| format!("setting {key}")));
    names.extend(WITHOUT_EFFECT.iter().map(|row| format!("setting {} (not acted on)", row.setting)));
}

fn keys(value: &Value, path: &str, names: &mut Names) {
    match value {
        Value::Object(section) if !section.is_empty() => {
            for (key, value) in section {
                keys(value, format!("{path}.{key}").trim_start_matches('.'), names);
            }
        }
        Value::Array(entries) if entries.first().is_some_and(Value::is_object) => {
            if !path.contains("[]") {
                names.extend(variables(path).into_iter().map(|variable| format!("variable {variable}")));
            }
            keys(&entries[0], &format!("{path}[]"), names);
        }
        _ => {
            names.insert(format!("setting {path}"));
            if !path.contains("[]") {
                names.extend(variables(path).into_iter().map(|variable| format!("variable {variable}")));
            }
        }
    }
}

/// Collects methods and paths of all routes. axum shows them only in the debug text of the router.
fn routes(names: &mut Names) {
    let keys = KeyRing::single("key", "secret");
    let config = Config { keys, development: true, ..Config::default() };
    let (media, _commands) = MediaPlane::without_workers(1);
    let (state, _) = HttpState::new(&config, media, None);
    let text = format!("{:?}", router(state));

    let mut paths = BTreeMap::new();
    let mut methods = BTreeMap::new();
    for part in text.split("fallback_router").next().unwrap_or_default().split("RouteId(").skip(1) {
        let (id, route) = part.split_once("): ").expect("a route's number");
        match route.strip_prefix('"') {
            Some(path) => paths.insert(id, path.split('"').next().unwrap_or_default()),
            None => methods.insert(id, route.split("allow_header: Bytes(b\"").nth(1).unwrap_or("ANY\"")),
        };
    }

    assert!(paths.len() > 50 && paths.keys().eq(methods.keys()), "axum's debug form has changed: {text}");
    for (id, path) in paths {
        let allowed = methods[id].split('"').next().unwrap_or_default().split(',');
        // axum answers HEAD requests on every GET route.
        names.extend(allowed.filter(|method| *method != "HEAD").map(|method| format!("route {method} {path}")));
    }
}

/// Collects parameters, fields and enum values of the admin API from its OpenAPI document.
fn admin_api(document: &Value, names: &mut Names) {
    for (path, operations) in entries(&document["paths"]) {
        for (method, operation) in entries(operations) {
            let operation_name = format!("{} {path}", method.to_uppercase());
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                let name = parameter["name"].as_str().unwrap_or_default();
                names.insert(format!("parameter {operation_name} {name}"));
            }

            let answers = entries(&operation["responses"]).map(|(_, answer)| ("answer", answer));
            for (what, body) in answers.chain([("request", &operation["requestBody"])]) {
                for (_, content) in entries(&body["content"]) {
                    let mut fields =
                        Fields { document, prefix: format!("{what} {operation_name}"), names: &mut *names };
                    fields.collect(&content["schema"], "", &mut Vec::new());
                }
            }
        }
    }
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

struct Fields<'a> {
    document: &'a Value,
    prefix: String,
    names: &'a mut Names,
}

impl<'a> Fields<'a> {
    /// `within` holds the references that led here, because a type may contain itself.
    fn collect(&mut self, schema: &'a Value, path: &str, within: &mut Vec<&'a str>) {
        if let Some(reference) = schema["$ref"].as_str().filter(|reference| !within.contains(reference)) {
            within.push(reference);
            let target = self.document.pointer(reference.trim_start_matches('#'));
            self.collect(target.expect("a reference leads somewhere"), path, within);
            within.pop();
        }

        for (name, field) in entries(&schema["properties"]) {
            let path = format!("{path}.{name}");
            self.names.insert(format!("{} {}", self.prefix, path.trim_start_matches('.')));
            self.collect(field, &path, within);
        }

        for value in schema["enum"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            self.names.insert(format!("{} {} = {value}", self.prefix, path.trim_start_matches('.')));
        }

        for parts in ["oneOf", "anyOf", "allOf"] {
            for part in schema[parts].as_array().into_iter().flatten() {
                self.collect(part, path, within);
            }
        }

        for (part, mark) in [("items", "[]"), ("additionalProperties", ".*")] {
            if schema[part].is_object() {
                self.collect(&schema[part], &format!("{path}{mark}"), within);
            }
        }
    }
}
