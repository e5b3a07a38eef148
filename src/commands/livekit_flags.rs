//! LiveKit's flags for settings: each setting has a flag with its path, such as `--rtc.tcp_port 7881`. They become
//! `--set rtc.tcp_port=7881`.

use std::ffi::OsString;

/// Flags of LiveKit whose names are not the paths of their settings.
const NAMED: [(&str, &str); 4] = [
    ("redis-host", "redis.address"),
    ("redis-password", "redis.password"),
    ("turn-cert", "turn.cert_file"),
    ("turn-key", "turn.key_file"),
];

/// Replaces LiveKit's flags for settings in the arguments of the process. Only nodes have them, but no subcommands.
pub(crate) fn with_settings(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments = arguments.peekable();
    let mut replaced: Vec<OsString> = arguments.next().into_iter().collect();
    let is_of_node = arguments
        .peek()
        .and_then(|first| first.to_str())
        .is_some_and(|first| first.starts_with("--") || ["serve", "ports"].contains(&first));

    while let Some(argument) = arguments.next() {
        let found = if is_of_node { argument.to_str().and_then(setting) } else { None };
        let Some((path, value)) = found else {
            replaced.push(argument);
            continue;
        };

        // As in LiveKit, a flag without a value switches something on.
        let next = || arguments.next_if(|next| next.to_str().is_some_and(is_value));
        let value = value.map(OsString::from).or_else(next).unwrap_or_else(|| "true".into());
        let mut text = OsString::from(format!("{path}="));
        text.push(value);
        replaced.extend(["--set".into(), text]);
    }

    replaced
}

/// Path of the setting, and its value if the argument has one. No flag of Starling has a dot or an underscore.
fn setting(argument: &str) -> Option<(&str, Option<&str>)> {
    let flag = argument.strip_prefix("--")?;
    let (name, value) = flag.split_once('=').map_or((flag, None), |(name, value)| (name, Some(value)));
    let named = NAMED.iter().find(|(flag, _)| *flag == name).map(|(_, path)| *path);
    Some((named.or_else(|| name.contains(['.', '_']).then_some(name))?, value))
}

fn is_value(argument: &str) -> bool {
    !argument.starts_with('-') || argument.parse::<f64>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_with_the_path_of_a_setting_are_replaced() {
        let cases = [
            ("--rtc.tcp_port 7881 --dev", "--set rtc.tcp_port=7881 --dev"),
            ("--rtc.use_external_ip --config a_b.yaml", "--set rtc.use_external_ip=true --config a_b.yaml"),
            ("--limit.num_tracks -1", "--set limit.num_tracks=-1"),
            ("serve --log_level=debug --redis-host r:1", "serve --set log_level=debug --set redis.address=r:1"),
            ("--set a.b=c --node-ip 192.0.2.7", "--set a.b=c --node-ip 192.0.2.7"),
            ("room list --a.b", "room list --a.b"),
        ];

        for (given, expected) in cases {
            let arguments = format!("starling {given}");
            let replaced = with_settings(arguments.split(' ').map(OsString::from));
            let words: Vec<&str> = replaced.iter().skip(1).filter_map(|word| word.to_str()).collect();
            assert_eq!(words.join(" "), expected);
        }
    }
}
