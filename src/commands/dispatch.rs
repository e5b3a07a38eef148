//! Selects the command to run.

use crate::commands::cli::{Command, ConfigCommand, TokenCommand};
use crate::commands::error::AnyError;
use crate::commands::key_flags::new_api_key;
use crate::commands::livekit_flags::with_settings;
use crate::commands::output::println;
use crate::commands::user::{self, UserCommand};
use crate::commands::{
    audit, autoscale, backup, config, flag_order, integrations, load_test, meeting, objects, operate, query, recording,
    secrets, serve, setup, status, stream, token,
};
use starling::http::clock::now_s;

/// Runs the command that the arguments of this process name.
pub(crate) fn run() -> Result<(), AnyError> {
    let cli = flag_order::parse(with_settings(std::env::args_os()));
    match cli.command.unwrap_or(Command::Serve(Box::new(cli.serve))) {
        Command::Serve(arguments) => serve::run(&arguments),
        Command::Token { command: TokenCommand::Create(arguments) } => {
            println!("{}", token::create(&arguments, now_s())?);
            Ok(())
        }
        Command::GenerateKeys => {
            let (key, secret) = new_api_key();
            println!("API Key:  {key}\nAPI Secret:  {secret}");
            Ok(())
        }
        Command::ClusterKey => secrets::print_cluster_key(),
        Command::Setup(arguments) => setup::run(&arguments),
        Command::Status(arguments) => status::run(&arguments, now_s),
        Command::Autoscale(arguments) => autoscale::run(&arguments, now_s),
        Command::Node { command } => operate::node(&command, now_s),
        Command::Room { command } => operate::room(&command, now_s),
        Command::Participant { command } => operate::participant(&command, now_s),
        Command::Meeting { command } => meeting::run(&command, now_s),
        Command::Integrations(flags) => integrations::print(flags),
        Command::Events(arguments) => query::events(&arguments, now_s),
        Command::Audit(arguments) => audit::run(&arguments, now_s),
        Command::Recording { command } => recording::run(&command, now_s),
        Command::Report { command } => objects::report(&command, now_s),
        Command::File { command } => objects::file(&command, now_s),
        Command::User { command: UserCommand::Offboard(arguments) } => user::offboard(&arguments, now_s),
        Command::User { command: UserCommand::Readmit(arguments) } => user::readmit(&arguments, now_s),
        Command::Erase { command } => objects::erase(&command, now_s),
        Command::Backup(arguments) => backup::backup(&arguments, now_s),
        Command::Restore(arguments) => backup::restore(&arguments, now_s),
        Command::Stream { command } => stream::run(&command, now_s),
        Command::LoadTest(arguments) => load_test::run(&arguments),
        Command::PasswordHash => secrets::print_password_hash(),
        Command::Ports(arguments) => {
            config::print_ports(&config::load_configuration(&arguments)?.config);
            Ok(())
        }
        Command::Config { command: ConfigCommand::Check(arguments) } => config::check(&arguments),
    }
}
