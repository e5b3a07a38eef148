//! Starts every ffmpeg of a node: at a lower priority than rooms, with limited memory, and with its log at hand for errors.

use std::io::{self, Read};
use std::process::{Command, Stdio};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// Limit in KiB, so that a forged picture size cannot exhaust the machine. It counts data and not address space, of which the drivers
/// of hardware encoders reserve far more than they use.
const MEMORY_MAX_KIB: u32 = 4 * 1024 * 1024;
const NICENESS: u8 = 10;
/// The end of the log that is kept.
const LOG_BYTES_MAX: usize = 4_096;
const QUOTED_LINES: usize = 3;
/// Time between the end of ffmpeg's output and the end of its log.
const LOG_WAIT: Duration = Duration::from_millis(500);

/// Longest value of a secret option. ffmpeg reads presets in lines of 1,000 bytes, which also hold the name.
const SECRET_BYTES_MAX: usize = 980;
/// The arguments that apply the options of [`command_with_secrets`] to the next output.
pub const SECRET_OPTIONS: [&str; 2] = ["-fpre", "/proc/self/fd/3"];

/// A command whose further arguments go to ffmpeg, with pipes as its input and output.
///
/// The kernel kills the process when the thread that has started it ends, and so when the node is killed. That takes util-linux's
/// `setpriv`: asking for it here would fork the node, which stalls its media threads. Start it on a thread that outlives it.
///
/// # Errors
/// [`io::ErrorKind::NotFound`] if ffmpeg is not installed.
pub fn command() -> io::Result<Command> {
    command_with(NICENESS, "")
}

/// Like [`command`], with options that must not be among the arguments, which every user of the machine can read. They apply to the
/// output after the arguments [`SECRET_OPTIONS`].
///
/// # Errors
/// As [`command`], and [`io::ErrorKind::InvalidInput`] for a value that a preset file cannot hold.
pub fn command_with_secrets(options: &[(&str, &str)]) -> io::Result<Command> {
    // Only the node's own user can read the environment. The shell turns it into a file without a name.
    const PRESET: &str = "exec 3<<END\n$SECRET_OPTIONS\nEND\nunset SECRET_OPTIONS;";

    let mut preset = String::new();
    for (name, value) in options.iter().filter(|(_, value)| !value.is_empty()) {
        if value.len() > SECRET_BYTES_MAX || value.contains(['\r', '\n']) {
            let reason = format!("{name} must be one line of at most {SECRET_BYTES_MAX} bytes");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        }
        preset.extend([*name, "=", *value, "\n"]);
    }

    let mut command = command_with(NICENESS, PRESET)?;
    command.env("SECRET_OPTIONS", preset);
    Ok(command)
}

/// Like [`command`], at the priority of rooms: for the sound of a participant, which needs little CPU and must not lag.
///
/// # Errors
/// As [`command`].
pub fn urgent_command() -> io::Result<Command> {
    command_with(0, "")
}

/// `preparation` is a part of the shell's script.
fn command_with(niceness: u8, preparation: &str) -> io::Result<Command> {
    const TIE: &str = "tie='setpriv --pdeathsig KILL'; $tie true 2>/dev/null && set -- $tie \"$@\";";
    let program =
        which::which("ffmpeg").map_err(|_| io::Error::new(io::ErrorKind::NotFound, "ffmpeg is not installed"))?;

    // A lower limit that the node has stays in force.
    let script = format!(
        "{preparation} ulimit -d {MEMORY_MAX_KIB} 2>/dev/null; PATH=$PATH:/usr/bin; {TIE} exec nice -n {niceness} \"$@\""
    );
    let mut command = Command::new("/bin/sh");
    command.args(["-c", &script, "ffmpeg"]).arg(std::path::absolute(program)?).arg("-nostdin");
    command.stdin(Stdio::piped()).stdout(Stdio::piped());

    Ok(command)
}

/// The reason why ffmpeg has not started.
#[must_use]
pub fn start_error(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::NotFound { error.to_string() } else { format!("cannot run ffmpeg: {error}") }
}

/// The last lines of a log, on one line.
#[must_use]
pub fn last_lines(log: &[u8]) -> String {
    let log = String::from_utf8_lossy(log);
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(QUOTED_LINES)..].join("; ")
}

/// The end of a process's log. A thread reads it, so that a full pipe never stops the process.
#[derive(Clone, Debug, Default)]
pub struct Log(Arc<(Mutex<Option<String>>, Condvar)>);

impl Log {
    /// Takes the log of a command. The log ends once the command is dropped and its process has ended.
    ///
    /// # Errors
    /// If there is no pipe or thread left.
    pub fn of(command: &mut Command) -> io::Result<Self> {
        let (mut reader, writer) = io::pipe()?;
        let log = Self::default();
        command.stderr(writer);

        let shared = Arc::clone(&log.0);
        std::thread::Builder::new().name("ffmpeg log".to_owned()).spawn(move || {
            let mut end = Vec::new();
            while let Ok(1..) = reader.by_ref().take(LOG_BYTES_MAX as u64).read_to_end(&mut end) {
                end.drain(..end.len().saturating_sub(LOG_BYTES_MAX));
            }
            *shared.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(last_lines(&end));
            shared.1.notify_all();
        })?;

        Ok(log)
    }

    /// Adds the last lines to the description of a failure. Blocks for up to half a second while the process ends.
    #[must_use]
    pub fn explain(&self, failure: &str) -> String {
        let (lines, has_ended) = &*self.0;
        let lines = lines.lock().unwrap_or_else(PoisonError::into_inner);
        let (lines, _) =
            has_ended.wait_timeout_while(lines, LOG_WAIT, |it| it.is_none()).unwrap_or_else(PoisonError::into_inner);
        lines.as_ref().filter(|it| !it.is_empty()).map_or_else(|| failure.to_owned(), |it| format!("{failure}: {it}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt;

    #[test]
    fn ffmpeg_has_a_low_priority_and_limited_memory() {
        let mut child =
            command().unwrap().args("-v error -f lavfi -i anullsrc -t 60 -f s16le -".split(' ')).spawn().unwrap();
        child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();

        let read = |name| std::fs::read_to_string(format!("/proc/{}/{name}", child.id())).unwrap();
        let limits = read("limits");
        let stat = read("stat");
        child.kill().and_then(|()| child.wait()).unwrap();

        let niceness =
            |stat: &str| stat.rsplit(") ").next().unwrap().split(' ').nth(16).unwrap().parse::<i32>().unwrap();
        assert_eq!(niceness(&stat), (niceness(&std::fs::read_to_string("/proc/self/stat").unwrap()) + 10).min(19));
        assert!(
            limits.lines().any(|line| line.starts_with("Max data size") && line.contains("4294967296")),
            "{limits}"
        );
    }

    #[test]
    fn ffmpeg_is_killed_when_its_thread_ends() {
        let start = || {
            let arguments = "-v error -progress pipe:1 -re -f lavfi -i anullsrc -t 20 -f null -".split(' ');
            let mut child = command()?.args(arguments).spawn()?;
            child.stdout.as_mut().unwrap().read_exact(&mut [0]).map(|()| child)
        };
        let status = std::thread::spawn(start).join().unwrap().unwrap().wait().unwrap();
        assert_eq!(status.signal(), Some(9));
    }

    #[test]
    fn a_failure_quotes_the_end_of_a_long_log() {
        let mut command = Command::new("sh");
        let log = Log::of(command.args(["-c", "seq 100000 >&2"])).unwrap();
        assert!(command.status().unwrap().success());
        drop(command);
        assert_eq!(log.explain("failed"), "failed: 99998; 99999; 100000");
    }
}
