//! Lets the later of two flags for one setting count, also if one of them is `--set`.

use crate::commands::cli::{Cli, Command, Serve};
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use std::ffi::OsString;

/// The flags of a node that have a name of their own, each with its setting.
const NAMED: [(&str, &str); 22] = [
    ("port", "port"),
    ("key_file", "key_file"),
    ("region", "region"),
    ("zone", "zone"),
    ("node_ip", "rtc.node_ip"),
    ("udp_port", "rtc.udp_port"),
    ("udp_port", "rtc.port_range_start"),
    ("udp_port", "rtc.port_range_end"),
    ("bind", "bind_addresses"),
    ("domain", "tls.domain"),
    ("dev", "development"),
    ("seed", "cluster.seeds"),
    ("cluster_key_file", "cluster.key_file"),
    ("cluster_name", "cluster.name"),
    ("cluster_port", "cluster.port"),
    ("advertise", "cluster.advertise"),
    ("adopt", "cluster.adopt"),
    ("node_id", "node_id"),
    ("data_dir", "data_dir"),
    ("storage", "storage"),
    ("roles", "roles"),
    ("capacity", "capacity"),
];

/// Parses the arguments of the process, or ends it with a message.
pub(crate) fn parse(arguments: Vec<OsString>) -> Cli {
    let matches = Cli::command().get_matches_from(arguments);
    let mut cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match (&mut cli.command, matches.subcommand()) {
        (Some(Command::Serve(serve) | Command::Ports(serve)), Some((_, matches))) => drop_overridden(serve, matches),
        (None, _) => drop_overridden(&mut cli.serve, &matches),
        _ => {}
    }
    cli
}

/// `--set` is applied after the named flags, so it has to go if one of them follows it.
fn drop_overridden(serve: &mut Serve, matches: &ArgMatches) {
    let last_place = |path: &str| {
        let (flag, _) = NAMED.iter().find(|(_, setting)| *setting == path)?;
        let is_given = matches.value_source(flag) == Some(clap::parser::ValueSource::CommandLine);
        if is_given { matches.indices_of(flag)?.max() } else { None }
    };

    let mut places = matches.indices_of("set").into_iter().flatten();
    serve.set.retain(|text| places.next() > text.split_once('=').and_then(|(path, _)| last_place(path.trim())));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn serve(line: &str) -> Serve {
        let cli = parse(line.split(' ').map(OsString::from).collect());
        match cli.command {
            Some(Command::Serve(serve)) => *serve,
            _ => cli.serve,
        }
    }

    #[test]
    fn later_flag_overrides_an_earlier_one() {
        for line in [
            "starling --port 7000 --port 7001",
            "starling --set port=7000 --port 7001",
            "starling --port 7000 --set port=7001",
            "starling serve --port 6000 --set port=7000 --dev --dev --port 7001",
        ] {
            let settings = serve(line).settings().unwrap();
            assert_eq!(settings.iter().rfind(|(path, _)| path == "port").unwrap().1, "7001", "{line}");
        }
    }

    #[test]
    fn each_named_flag_has_its_setting() {
        for (flag, setting) in NAMED {
            let value = if flag == "dev" { "" } else { "=1" };
            let settings = serve(&format!("starling --{}{value}", flag.replace('_', "-"))).settings().unwrap();
            assert!(settings.iter().any(|(path, _)| path == setting), "{flag}");
        }
    }
}
