//! `starling autoscale`: the shell of [`Autoscaler`]. It requests the advice, drains nodes, and runs the operator's command.

mod admin_api;
mod program;

use crate::commands::key_flags::KeyFlags;
use crate::commands::output::{self, println};
use admin_api::AdminApi;
use clap::Args;
use program::Program;
use starling::config::duration::from_flag;
use starling_runtime::clock;
use starling_scaling::Autoscaler;
use starling_scaling::autoscaler::{Effect, Input, Options, Report};
use std::collections::VecDeque;
use std::path::PathBuf;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

type AnyError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Args)]
pub(crate) struct Autoscale {
    /// Program that starts and ends machines. It is called as `FILE grow POOL COUNT` and `FILE remove NODE`.
    #[arg(long, value_name = "FILE", required_unless_present = "dry_run")]
    command: Option<PathBuf>,
    /// URL of a node that stays, or of the load balancer. Repeat it, so that the loss of one node does not stop the scaling.
    #[arg(
        long,
        value_name = "URL",
        default_value = "http://127.0.0.1:7880",
        env = "STARLING_URL",
        value_delimiter = ','
    )]
    url: Vec<String>,
    #[command(flatten)]
    key: KeyFlags,
    /// Print what would be done, and neither drain a node nor call the command.
    #[arg(long)]
    dry_run: bool,
    /// Time between two requests for the advice.
    #[arg(long, default_value = "10s", value_parser = period)]
    interval: Duration,
    /// Time after which a call of the command is killed, and counts as failed.
    #[arg(long, default_value = "2m", value_parser = period)]
    command_timeout: Duration,
    /// Time after which a drain is cancelled if rooms or data are left.
    #[arg(long, default_value = "10m", value_parser = period)]
    drain_timeout: Duration,
    /// Time after which a machine that has not joined is reported.
    #[arg(long, default_value = "10m", value_parser = period)]
    join_timeout: Duration,
    /// Period in which machines are billed, such as 1h; a node is then removed only shortly before its period ends.
    #[arg(long, value_parser = period)]
    billing_period: Option<Duration>,
}

fn period(text: &str) -> Result<Duration, String> {
    let accepted = Duration::from_millis(100)..=Duration::from_secs(24 * 3_600);
    Some(from_flag(text)?).filter(|time| accepted.contains(time)).ok_or_else(|| "must be from 100ms to 24h".to_owned())
}

/// Follows the advice until SIGTERM or SIGINT.
pub(crate) fn run(arguments: &Autoscale, now_s: fn() -> i64) -> Result<(), AnyError> {
    let program =
        arguments.command.as_deref().map(|path| Program::find(path, arguments.command_timeout)).transpose()?;
    if arguments.billing_period.is_some_and(|period| period < arguments.interval * 20) {
        return Err("--billing-period must be at least 20 times --interval, or its end could be missed".into());
    }

    let api =
        AdminApi::new(arguments.url.as_slice(), &arguments.key, arguments.dry_run, arguments.drain_timeout, now_s)?;
    let Autoscale { interval, join_timeout, billing_period, dry_run, .. } = *arguments;
    let options = Options { interval, join_timeout, billing_period, is_dry_run: dry_run };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(follow(options, api, program))
}

async fn follow(options: Options, mut api: AdminApi, program: Option<Program>) -> Result<(), AnyError> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    api.check().await?;

    let mut autoscaler = Autoscaler::new(options);
    let mut calls = JoinSet::new();
    let mut rounds = interval(options.interval);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);

    loop {
        let input = tokio::select! {
            _ = rounds.tick() => Input::Advice(api.advice().await),
            Some(called) = calls.join_next() => called?,
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
        };

        let mut effects = VecDeque::from(autoscaler.handle(input, clock::now()));
        while let Some(effect) = effects.pop_front() {
            let answer = match effect {
                Effect::Drain(node) => Some(Input::Drain { result: api.drain(&node).await, node }),
                Effect::InspectDrain(node) => Some(Input::Drain { result: api.inspect_drain(&node).await, node }),
                Effect::Undrain(node) => Some(Input::Drain { result: api.undrain(&node).await, node }),
                Effect::Forget(node) => {
                    if let Err(error) = api.forget(&node).await {
                        output::report(&format!("{node} stays listed as dead for some minutes: {error}"));
                    }
                    None
                }
                Effect::Call(call) => {
                    let program = program.clone().ok_or("--command is missing")?;
                    calls.spawn(async move { Input::Called { result: program.call(&call).await, call } });
                    None
                }
                Effect::Report(report) => {
                    print(&report);
                    None
                }
            };
            effects.extend(answer.into_iter().flat_map(|input| autoscaler.handle(input, clock::now())));
        }
    }

    // A call that is cut short could leave a stopped machine behind. A drain continues at the next start.
    while !calls.is_empty() {
        println!("waiting for the command to end; a second signal leaves it running");
        let called = tokio::select! {
            Some(called) = calls.join_next() => called?,
            _ = terminate.recv() => return Err("stopped by a second SIGTERM while the command was running".into()),
            _ = interrupt.recv() => return Err("stopped by a second SIGINT while the command was running".into()),
        };
        if let Input::Called { call, result: Err(error) } = called {
            return Err(format!("{call} failed: {error}").into());
        }
    }

    Ok(())
}

fn print(report: &Report) {
    if report.is_problem {
        output::report(&report.text);
    } else {
        println!("{}", report.text);
    }
}
