//! `starling setup`: writes the configuration of this machine, starts its node, prints the command for the next machine, and
//! tests what browsers will meet.
//!
//! - `settings`: the configuration from flags, join token and the existing file; without I/O
//! - `join_token`: everything that a further machine needs, in one text
//! - `flags`, and `questions` on the terminal about settings that no flag has
//! - `firewall`: commands that open the ports
//! - `machine`: files, programs and addresses of this machine
//! - `udp_buffers`: the kernel's limits for media sockets
//! - `probe` observes DNS, ports, certificates and clocks; `findings` says what follows

mod findings;
mod firewall;
mod flags;
mod join_token;
mod machine;
mod probe;
mod questions;
mod settings;
mod tls_client;
mod udp_buffers;

pub(crate) use flags::Setup;

use crate::commands::key_flags::new_api_key;
use crate::commands::output::println;
use findings::Verdict;
use firewall::Firewall;
use flags::{FOLDER, SetupCommand, SetupFlags};
use join_token::JoinToken;
use questions::Terminal;
use starling::config::{Config, Sources, load, read_file, shared_settings};
use starling_cluster::key::ClusterKey;
use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::path::Path;
use std::time::Duration;

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Time for which the self-test waits for a certificate that the node has just ordered.
const CERTIFICATE_PATIENCE: Duration = Duration::from_secs(60);

/// Error without a terminal: no other setting lacks a default.
const NO_DOMAIN: &str = "--domain is missing: give the DNS name that browsers open, or '' if a proxy provides HTTPS; on a further \
                         machine, give --join with the token of the first one";

/// Error of a further machine, whose cluster port would stay closed.
const NO_NODES: &str = "--nodes is missing: give the IP addresses or the network of all machines of the cluster, to which \
                        --firewall opens the cluster port";

/// Runs `starling setup` or `starling setup check`.
///
/// # Errors
/// Invalid or missing settings, an existing configuration with other settings, and failed commands. Problems that only the
/// self-test finds are errors of `starling setup check`, because a new machine may still lack its DNS record.
pub(crate) fn run(arguments: &Setup) -> Result<(), AnyError> {
    if let Some(SetupCommand::Check { config }) = &arguments.command {
        let problems = test(config, Duration::ZERO)?;
        return if problems == 0 { Ok(()) } else { Err(format!("browsers outside meet {problems} problems").into()) };
    }

    let flags = &arguments.flags;
    let joins = flags.join.is_some() || !flags.seed.is_empty();
    if flags.firewall && joins && flags.nodes.is_empty() {
        return Err(NO_NODES.into());
    }

    let file = flags.folder.join(machine::NODE_FILE);
    let token = flags.join.as_deref().map(machine::read_token).transpose()?;
    let Configured { config, environment, has_changed } = configure(flags, &file, token)?;
    open_firewall(&config, flags)?;

    let is_started = !flags.no_start && start(flags, &file, has_changed)?;
    print_next_machine(&config, environment, shared_settings(&read_file(&file)?), flags);
    if is_started {
        println!();
        test(&file, CERTIFICATE_PATIENCE)?;
    }

    Ok(())
}

struct Configured {
    config: Config,
    /// Variables of the service.
    environment: BTreeMap<String, String>,
    has_changed: bool,
}

/// Merges the settings and writes them, unless the existing configuration has them already.
fn configure(flags: &SetupFlags, file: &Path, token: Option<JoinToken>) -> Result<Configured, AnyError> {
    let existing = match machine::read_configuration(file) {
        Err(_) if flags.force => None,
        existing => existing?,
    };
    let is_new = existing.as_ref().is_none_or(settings::has_only_keys);
    let mut config = existing.clone().unwrap_or_default();
    let token = if is_new { complete(&mut config, flags, token)? } else { token };
    settings::apply(&mut config, token.as_ref(), flags);
    config.validate()?;

    let shared = token.as_ref().map(|token| token.shared_settings.clone()).unwrap_or_default();
    let environment = environment(&config, flags, token);
    let mut has_changed = true;
    match existing {
        Some(existing) if !is_new && !flags.force => {
            let different = settings::differences(&existing, &config);
            if !different.is_empty() {
                let file = file.display();
                let settings = different.join(", ");
                return Err(format!(
                    "{file} has other values of {settings}: change them there, or replace the file with --force"
                )
                .into());
            }

            if shared.is_empty() || shared == shared_settings(&read_file(file)?) {
                println!("{} has these settings already.", file.display());
            } else {
                println!("{} stays as it is, but the token has other settings: --force takes them.", file.display());
            }

            has_changed = false;
        }
        _ => write(&mut config, &shared, file)?,
    }

    if let Some(path) = machine::write_environment(&flags.folder, &environment)? {
        println!("{} has the credentials of the storage.", path.display());
        has_changed = true;
    }
    Ok(Configured { config, environment, has_changed })
}

/// Completes the settings of a new machine, by questions if there is a terminal. Returns the join token.
fn complete(config: &mut Config, flags: &SetupFlags, token: Option<JoinToken>) -> Result<Option<JoinToken>, AnyError> {
    let mut input = std::io::stdin().lock();
    let mut output = std::io::stdout();
    let has_terminal = input.is_terminal() && flags.join.as_deref() != Some("-");
    let mut terminal = has_terminal.then_some(Terminal { input: &mut input, output: &mut output });
    let token = match (&mut terminal, token) {
        (Some(terminal), None) => terminal.ask_token(flags)?,
        (_, token) => token,
    };

    settings::apply(config, token.as_ref(), flags);
    // A further machine gets the setting of its cluster from the token.
    config.meetings.private = token.is_none();
    settings::complete(config, new_api_key(), ClusterKey::generate()?.to_base64());

    match &mut terminal {
        Some(terminal) => terminal.ask_settings(config, flags, token.is_some(), machine::is_private())?,
        None if token.is_none() && flags.domain.is_empty() => return Err(NO_DOMAIN.into()),
        None if token.is_none() && config.tls.domain.is_empty() && config.trusted_proxies.is_empty() => {
            config.trusted_proxies = settings::LOCAL_PROXY.map(str::to_owned).into();
            println!("The node trusts a proxy on this machine. For one elsewhere, give --proxy with its address.");
        }
        None => {}
    }

    Ok(token)
}

/// Writes the configuration file with the `shared` settings of a join token, which `config` gets too.
fn write(config: &mut Config, shared: &str, file: &Path) -> Result<(), AnyError> {
    let previous = config.clone();
    // The file must not have the section twice.
    config.meetings.private &= shared.is_empty();
    if shared.lines().any(|line| line.starts_with("trusted_proxies:")) {
        config.trusted_proxies.clear();
    }

    let mut text = settings::file_text(config, &file.display().to_string());
    if !shared.is_empty() {
        text += &format!("\n# Settings from the join token, which are the same on all nodes.\n{shared}");
        *config = check(&text).map_err(|error| format!("the settings of the join token do not work here: {error}"))?;
    }

    let copy = machine::write_file(file, &text)?;
    println!("{} has the configuration.", file.display());
    if let Some(copy) = copy {
        let lost = settings::lost(&previous, &text).join(", ");
        let lost = if lost.is_empty() { lost } else { format!(", with settings that the new one lacks: {lost}") };
        println!("The previous file is {}{lost}.", copy.display());
    }

    Ok(())
}

/// Reads a configuration, with the files that it names.
fn check(text: &str) -> Result<Config, AnyError> {
    let loaded = load(&Sources { yaml: Some(text.to_owned()), ..Sources::default() });
    loaded.errors.first().map_or(Ok(()), |error| Err(error.to_string()))?;
    loaded.config.validate()?;
    let logo = &loaded.config.meetings.logo;
    if !logo.is_empty() && !Path::new(logo).exists() {
        return Err(format!("copy {logo} (meetings.logo) to this machine first").into());
    }
    Ok(loaded.config)
}

/// Variables with which the service reaches the storage.
fn environment(config: &Config, flags: &SetupFlags, token: Option<JoinToken>) -> BTreeMap<String, String> {
    if config.storage.is_empty() {
        return BTreeMap::new();
    }

    let mut variables = machine::storage_variables(&flags.folder);
    variables.extend(token.into_iter().flat_map(|token| token.environment));
    if variables.is_empty() {
        println!(
            "The storage needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and repeat this command."
        );
    }

    variables
}

/// Prints the commands that open the ports, and runs them if the user has asked for it.
fn open_firewall(config: &Config, flags: &SetupFlags) -> Result<(), AnyError> {
    let rules = firewall::rules(config, &flags.nodes);
    let installed = Firewall::ALL.into_iter().filter(|firewall| starling::has_program(firewall.program()));
    let commands: Vec<Vec<String>> = installed.flat_map(|firewall| firewall.commands(&rules)).collect();

    if commands.is_empty() {
        let ports = rules.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        println!("\nThe node needs these ports: {ports}. This machine has neither ufw nor firewalld.");
    } else {
        let hint = if flags.firewall { "" } else { "; --firewall runs these commands" };
        println!("\nPorts of the node{hint}:");
    }
    for command in &commands {
        println!("  {}", firewall::for_shell(command));
    }
    if flags.nodes.is_empty() {
        let port = config.cluster.port;
        println!(
            "Further machines also need port {port} for TCP and UDP: repeat this command with --nodes and their addresses."
        );
    }

    if flags.firewall { commands.iter().try_for_each(|command| machine::run(command)) } else { Ok(()) }
}

/// Starts the service, or restarts it with a new configuration. False if this machine has no service for the node.
fn start(flags: &SetupFlags, file: &Path, has_changed: bool) -> Result<bool, AnyError> {
    if flags.folder != Path::new(FOLDER) || !machine::has_service() {
        println!("\nStart the node: starling --config {}", file.display());
        return Ok(false);
    }
    machine::run(&["systemctl", "enable", "--quiet", "starling"])?;
    // A restart with an unchanged configuration would move the rooms for nothing.
    machine::run(&["systemctl", if has_changed { "restart" } else { "start" }, "starling"])?;
    println!("\nThe node runs.");
    Ok(true)
}

/// Prints the command for the next machine.
fn print_next_machine(
    config: &Config,
    environment: BTreeMap<String, String>,
    shared_settings: String,
    flags: &SetupFlags,
) {
    let mut token = JoinToken::new(config, machine::seeds(config), environment);
    token.shared_settings = shared_settings;
    let token = token.to_text();
    let firewall = match (flags.firewall, flags.nodes.as_slice()) {
        (false, _) => String::new(),
        (true, []) => " --firewall --nodes ADDRESSES".to_owned(),
        (true, nodes) => format!(" --firewall --nodes {}", nodes.join(",")),
    };
    println!(
        "\nThis adds the next machine, after `starling` is installed there:\n\n starling setup{firewall} --join {token}\n\n\
         The token contains the keys of the cluster. Shells store commands in their history: bash leaves out those that begin \
         with a space if HISTCONTROL is ignorespace or ignoreboth. `starling setup{firewall} --join -` reads the token from \
         standard input instead."
    );
}

/// Prints the findings of the self-test, and returns the number of problems.
fn test(file: &Path, patience: Duration) -> Result<usize, AnyError> {
    let variables = file.parent().map(machine::service_variables).unwrap_or_default();
    let environment = variables.clone();
    let loaded = load(&Sources { yaml: Some(read_file(file)?), environment, ..Sources::default() });
    if let Some(error) = loaded.errors.first() {
        return Err(format!("{}: {error}", file.display()).into());
    }

    if let Some(advice) = udp_buffers::advice() {
        println!("{advice}\n");
    }

    let hint = if patience.is_zero() { "" } else { " (a new certificate takes up to a minute)" };
    println!("Browsers outside meet this{hint}:");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let facts = runtime.block_on(probe::observe(&loaded.config, &variables, patience));
    let findings = findings::findings(&loaded.config, &facts);
    for finding in &findings {
        println!("  {finding}");
    }

    Ok(findings.iter().filter(|finding| finding.verdict == Verdict::Problem).count())
}
