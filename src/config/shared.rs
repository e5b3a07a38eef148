//! The parts of a configuration file that all nodes of a cluster have in common, besides keys, domain and storage.

use super::yaml::{self, Node, Value};

const SHARED: [&str; 23] = [
    "admin",
    "audio",
    "audit",
    "egress",
    "enable_data_tracks",
    "enable_participant_data_blob",
    "ingress",
    "integrations",
    "limit",
    "link_key",
    "meetings",
    "path_prefix",
    "recording",
    "report",
    "room",
    "scaling",
    "signal",
    "telephone",
    "transcription",
    "trusted_proxies",
    "upload",
    "video",
    "webhook",
];

/// These parts of a valid file as YAML, with their secrets; empty if it has none.
#[must_use]
pub fn shared_settings(file: &str) -> String {
    let Ok(Node { value: Value::Section(mut all), .. }) = yaml::parse(file) else { return String::new() };
    if let Some(Node { value: Value::Section(admin), .. }) = all.get_mut("admin") {
        // The address of one node.
        admin.remove("url");
    }

    if let Some(Node { value: Value::Section(telephone), .. }) = all.get_mut("telephone") {
        telephone.retain(|key, _| !key.ends_with("address"));
    }
    let shared = all.iter().filter(|(key, _)| SHARED.contains(&key.as_str()));
    shared.map(|(key, node)| format!("{key}:{}\n", block(node, "\n  "))).collect()
}

/// The text of a value after its colon or dash. `indent` begins each of its lines.
fn block(node: &Node, indent: &str) -> String {
    let inner = |node| block(node, &format!("{indent}  "));
    // JSON texts are YAML too.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let key = |key: &String| match !key.is_empty() && key.chars().all(|it| it.is_ascii_alphanumeric() || it == '_') {
        true => key.clone(),
        false => quoted(key),
    };

    match &node.value {
        Value::Plain(text) if !text.contains('\n') => format!(" {text}"),
        Value::Plain(text) | Value::Quoted(text) => format!(" {}", quoted(text)),
        Value::List(items) if items.is_empty() => " []".into(),
        Value::Section(section) if section.is_empty() => " {}".into(),
        Value::List(items) => items.iter().map(|item| format!("{indent}-{}", inner(item))).collect(),
        Value::Section(section) => {
            section.iter().map(|(name, node)| format!("{indent}{}:{}", key(name), inner(node))).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, Sources, load};

    fn read(yaml: &str) -> Config {
        let loaded = load(&Sources { yaml: Some(yaml.into()), ..Sources::default() });
        assert!(loaded.errors.is_empty(), "{:?}", loaded.errors);
        loaded.config
    }

    #[test]
    fn shared_settings_keep_their_values_and_leave_out_those_of_the_machine() {
        let shared = "meetings: {access: link, users: [{name: 007, password_hash: '$a,b: #c'}]}\r\n\
            webhook:\r\n  api_key: *key\r\n  urls:\r\n  - https://example.org/a,b#c\r\nreport: {keep: 7d}\r\n";
        let file = format!("node_id: &key one\r\nport: 80\r\nadmin: {{url: 'https://one'}}\r\n{shared}");
        assert!(read(&shared_settings(&file)) == read(&shared.replace("*key", "one")));
        let example = include_str!("../../node.example.yaml");
        assert!(read(&shared_settings(example)) == read(example));
    }
}
