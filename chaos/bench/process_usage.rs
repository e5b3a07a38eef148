//! CPU time and memory of processes, and properties of the machine, read from `/proc`.

use std::fs;
use std::time::Duration;

/// CPU time and memory of one process.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// CPU time of all threads, nanoseconds.
    pub(crate) cpu_ns: u64,
    /// Resident memory (`VmRSS`), kB.
    pub(crate) rss_kb: u64,
}

/// Reads the usage of a process; zero if the process does not exist.
pub(crate) fn usage(pid: u32) -> Usage {
    let cpu_ns = cpu_ns(pid).unwrap_or(0);
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let rss_kb = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))
        .and_then(|value| value.split_whitespace().next()?.parse().ok())
        .unwrap_or(0);
    Usage { cpu_ns, rss_kb }
}

/// Resident memory of a process and its children, kB.
pub(crate) fn tree_rss_kb(pid: u32) -> u64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let children: Vec<String> =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    let children = children.iter().flat_map(|list| list.split_whitespace()).filter_map(|child| child.parse().ok());
    children.chain([pid]).map(|pid| usage(pid).rss_kb).sum()
}

/// Reads the CPU clock of a process. A sum over `/proc/PID/task` would lose the time of threads that end during a measurement.
#[expect(unsafe_code, reason = "the CPU clock of another process has no safe wrapper")]
fn cpu_ns(pid: u32) -> Option<u64> {
    let pid = i32::try_from(pid).ok()?;
    let mut clock = 0;
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: both calls only write to the variables, which outlive them.
    let is_read = unsafe {
        libc::clock_getcpuclockid(pid, &raw mut clock) == 0 && libc::clock_gettime(clock, &raw mut time) == 0
    };
    if is_read { u64::try_from(time.tv_sec * 1_000_000_000 + time.tv_nsec).ok() } else { None }
}

/// CPU time of all child processes that ended.
pub(crate) fn children_cpu() -> Duration {
    /// Unit of CPU times in `/proc/PID/stat`.
    const TICK: Duration = Duration::from_millis(10);
    let text = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // `cutime` and `cstime` are fields 16 and 17. Count from the end of the process name, which may contain spaces and
    // parentheses.
    let fields = text.rsplit_once(')').map(|(_, rest)| rest.split_whitespace().skip(13).take(2));
    let ticks: u32 = fields.into_iter().flatten().filter_map(|field| field.parse::<u32>().ok()).sum();
    TICK * ticks
}

/// Processor model, number of cores and kernel version, for reports.
pub(crate) fn machine() -> String {
    let text = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = text.lines().find(|line| line.starts_with("model name")).and_then(|line| line.split(": ").nth(1));
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    format!("{}, {cores} cores, Linux {}", model.unwrap_or("unknown processor"), kernel.trim())
}

/// Load average of the last minute, for reports: results from a busy machine are less reliable.
pub(crate) fn load_average() -> String {
    let text = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split_whitespace().next().unwrap_or("?").to_owned()
}
