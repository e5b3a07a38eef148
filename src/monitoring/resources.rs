//! Memory of this process and of its machine, and free space in the data directory, as metrics.

use crate::telemetry::metrics_handle;
use rustix::fs::statvfs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{MissedTickBehavior, interval};

/// Interval of the measurements.
const INTERVAL: Duration = Duration::from_secs(5);

/// Measures until the task is aborted. Without a data directory, the metrics of the disk do not exist.
pub(crate) async fn report(data_dir: Option<PathBuf>) {
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let data_dir = data_dir.clone();
        // A network file system may block for a long time. Await it, so that at most one thread is blocked.
        let _ = tokio::task::spawn_blocking(move || export(data_dir.as_deref())).await;
    }
}

fn export(data_dir: Option<&Path>) {
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    if let Some(handle) = metrics_handle() {
        // Without requests for `/metrics`, the samples of histograms would fill the memory.
        handle.run_upkeep();
    }

    if let Some(bytes) = bytes_of(&read("/proc/self/status"), "VmRSS") {
        metrics::gauge!("starling_node_memory_bytes").set(bytes as f64);
    }

    let machine = read("/proc/meminfo");
    if let Some(bytes) = bytes_of(&machine, "MemTotal") {
        metrics::gauge!("starling_machine_memory_bytes").set(bytes as f64);
    }
    if let Some(bytes) = bytes_of(&machine, "MemAvailable") {
        metrics::gauge!("starling_machine_memory_available_bytes").set(bytes as f64);
    }

    if let Some(disk) = data_dir.and_then(|folder| statvfs(folder).ok()) {
        metrics::gauge!("starling_node_disk_bytes").set((disk.f_blocks * disk.f_frsize) as f64);
        metrics::gauge!("starling_node_disk_free_bytes").set((disk.f_bavail * disk.f_frsize) as f64);
    }
}

/// Value of a field in the texts of Linux about memory, which have lines such as `MemTotal:  1024 kB` (proc(5)).
fn bytes_of(text: &str, field: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
    let kibibytes: u64 = value.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1_024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_read_from_the_field_with_the_whole_name() {
        let text = "MemTotalOther: 1 kB\nMemTotal:       16384 kB\nMemFree: many kB\nHugePages_Total: 7\n";
        assert_eq!(bytes_of(text, "MemTotal"), Some(16_777_216));
        for field in ["MemFree", "HugePages_Total", "MemAvailable"] {
            assert_eq!(bytes_of(text, field), None, "{field}");
        }
    }
}
