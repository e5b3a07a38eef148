//! Runs the forwarding benchmark: starts forwarder and load as processes pinned to one core each, both forwarders in
//! turn.

use crate::load::Window;
use crate::process_usage;
use crate::table::{Figures, Report};
use clap::Args;
use starling_chaos::testbed::Process;
use std::io::{self, BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// CPU cores of the forwarder and of the load.
const SFU_CORE: usize = 0;
const LOAD_CORE: usize = 1;
/// Rates of the search for the highest rate without loss, in packets per second from the publisher.
const RAMP: [u64; 18] =
    [1600, 2000, 2400, 2800, 3200, 3600, 4000, 4400, 4800, 5000, 5400, 5800, 6200, 6600, 7000, 7600, 8200, 9000];

/// Options of the forwarding benchmark.
#[derive(Args, Clone, Debug)]
pub(crate) struct RunArguments {
    /// Measures one round with short windows, only to test that everything works.
    #[arg(long)]
    quick: bool,
    /// Number of subscribers.
    #[arg(long, default_value_t = 100)]
    subscribers: usize,
    /// Number of rounds; the table shows their medians.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// File for the table.
    #[arg(long, default_value = "target/bench.md")]
    output: PathBuf,
    /// Forwarders to measure.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [Forwarder::Starling, Forwarder::Str0m])]
    forwarders: Vec<Forwarder>,
}

impl RunArguments {
    fn rounds(&self) -> usize {
        if self.quick { 1 } else { self.rounds.max(1) }
    }

    fn seconds(&self) -> f64 {
        if self.quick { 4.0 } else { 12.0 }
    }
}

/// The measured forwarder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Forwarder {
    Starling,
    /// The publisher and the subscribers are at different nodes.
    #[value(skip)]
    StarlingBackhaul,
    Str0m,
}

impl Forwarder {
    fn subcommand(self) -> &'static str {
        match self {
            Self::Starling => "sfu-starling",
            Self::StarlingBackhaul => "sfu-starling-backhaul",
            Self::Str0m => "sfu-str0m",
        }
    }
}

/// Parameters of the load.
#[derive(Clone, Copy)]
pub(crate) struct Setting<'a> {
    pub(crate) rates: &'a [u64],
    /// Number of subscribers that decrypt packets; the others only count them.
    pub(crate) decrypting_subscribers: usize,
    pub(crate) seconds: f64,
    pub(crate) stop_at_loss: bool,
}

/// Measures both forwarders at two rates, then their highest rate without loss.
pub(crate) fn run(arguments: &RunArguments) -> io::Result<()> {
    let mut report = Report::new(arguments.subscribers, arguments.quick);
    for round in 0..arguments.rounds() {
        // Alternate between the forwarders, so that other load on the machine affects both alike.
        for forwarder in &arguments.forwarders {
            let figures = report.figures(*forwarder);
            for (rate, decrypting_subscribers) in [(150, arguments.subscribers), (1000, arguments.subscribers.min(10))]
            {
                let setting = Setting {
                    rates: &[rate],
                    decrypting_subscribers,
                    seconds: arguments.seconds(),
                    stop_at_loss: false,
                };
                let windows = measure(*forwarder, arguments.subscribers, setting)?;
                eprintln!("round {} {:?} {rate}/s: {:?}", round + 1, forwarder, windows);
                if rate == 150 { &mut figures.slow } else { &mut figures.fast }.extend(windows);
            }
        }
    }

    measure_ramp(arguments, &mut report)?;
    print_report(arguments, &report)
}

/// Measures only the highest rate without loss.
pub(crate) fn ramp(arguments: &RunArguments) -> io::Result<()> {
    let mut report = Report::new(arguments.subscribers, arguments.quick);
    measure_ramp(arguments, &mut report)?;
    print_report(arguments, &report)
}

fn measure_ramp(arguments: &RunArguments, report: &mut Report) -> io::Result<()> {
    for forwarder in &arguments.forwarders {
        let seconds = if arguments.quick { 2.0 } else { 4.0 };
        let setting = Setting { rates: &RAMP, decrypting_subscribers: 2, seconds, stop_at_loss: true };
        let windows = measure(*forwarder, arguments.subscribers, setting)?;
        for window in &windows {
            eprintln!(
                "ramp {forwarder:?} {:>4}/s in: {:>7.0}/s out, loss {:.3} %, forwarder {:.0} %, load {:.0} %",
                window.rate,
                window.forwarded_per_second,
                window.loss * 100.0,
                window.sfu_core_share * 100.0,
                window.load_core_share * 100.0,
            );
        }

        report.figures(*forwarder).ramp = windows;
    }

    Ok(())
}

fn print_report(arguments: &RunArguments, report: &Report) -> io::Result<()> {
    let text = report.markdown(&process_usage::machine(), &process_usage::load_average());
    println!("{text}");
    if let Some(folder) = arguments.output.parent() {
        std::fs::create_dir_all(folder)?;
    }
    std::fs::write(&arguments.output, text)
}

fn start(arguments: &[String]) -> io::Result<(Process, impl BufRead + use<>)> {
    let mut child = Command::new(std::env::current_exe()?).args(arguments).stdout(Stdio::piped()).spawn()?;
    let output = child.stdout.take().ok_or_else(|| io::Error::other("child process has no standard output"))?;
    Ok((Process(child), BufReader::new(output)))
}

/// Starts a forwarder and its load, and returns the measured windows.
pub(crate) fn measure(forwarder: Forwarder, subscribers: usize, setting: Setting<'_>) -> io::Result<Vec<Window>> {
    let (sfu, mut output) = start(&[forwarder.subcommand().into(), "--core".into(), SFU_CORE.to_string()])?;
    let mut signal = String::new();
    output.read_line(&mut signal)?;

    let rates: Vec<String> = setting.rates.iter().map(u64::to_string).collect();
    let mut load_arguments = vec![
        "load".to_owned(),
        format!("--signal={}", signal.trim()),
        format!("--sfu-pid={}", sfu.0.id()),
        format!("--subscribers={subscribers}"),
        format!("--whole={}", setting.decrypting_subscribers),
        format!("--rates={}", rates.join(",")),
        format!("--seconds={}", setting.seconds),
        format!("--core={LOAD_CORE}"),
    ];

    if setting.stop_at_loss {
        load_arguments.push("--stop-at-loss".into());
    }

    let (mut load, lines) = start(&load_arguments)?;
    let windows: Vec<Window> =
        lines.lines().map(|line| Ok(serde_json::from_str(&line?)?)).collect::<io::Result<_>>()?;
    let status = load.0.wait()?;
    if status.success() { Ok(windows) } else { Err(io::Error::other(format!("load process ended with {status}"))) }
}

impl Report {
    fn figures(&mut self, forwarder: Forwarder) -> &mut Figures {
        match forwarder {
            Forwarder::Starling | Forwarder::StarlingBackhaul => &mut self.starling,
            Forwarder::Str0m => &mut self.str0m,
        }
    }
}
