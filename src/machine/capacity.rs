//! Capacity of this machine where the operator did not set it: its cores, and the speed of the interface with the
//! default route.

use crate::config::{Config, ConfiguredCapacity};
use starling_cluster::member::{Capacity, Role};
use std::path::Path;

/// Assumed speed of an interface that reports none, as most virtual ones do, megabits per second.
const EGRESS_MBPS_DEFAULT: u32 = 1_000;

/// The configured capacity; parts that are not set are detected.
pub(crate) fn capacity(configured: ConfiguredCapacity) -> Capacity {
    Capacity {
        cpu_millicores: configured.cpu_millicores.unwrap_or_else(cpu_millicores),
        egress_mbps: configured.egress_mbps.or_else(link_speed).unwrap_or(EGRESS_MBPS_DEFAULT),
    }
}

/// Cores that the node may use, rounded up: the detected ones, or fewer if its declared capacity is lower.
pub(crate) fn cores(configured: ConfiguredCapacity) -> usize {
    whole_cores(configured.cpu_millicores, cpu_millicores())
}

fn whole_cores(declared_millicores: Option<u32>, detected_millicores: u32) -> usize {
    declared_millicores.unwrap_or(u32::MAX).min(detected_millicores).div_ceil(1_000) as usize
}

/// The cores on which this process may run, or its CPU limit if that is lower.
pub(crate) fn cpu_millicores() -> u32 {
    // `available_parallelism` would round the limit to whole cores.
    let cores = rustix::thread::sched_getaffinity(None).map_or(1, |cores| cores.count());
    let limit = crate::machine::cgroup::cpu_limit(|path| std::fs::read_to_string(path).ok());
    cores.saturating_mul(1_000).min(limit.unwrap_or(u32::MAX))
}

/// Speed of the interface with the default route, megabits per second.
fn link_speed() -> Option<u32> {
    let routes = std::fs::read_to_string("/proc/net/route").ok()?;
    let interface = default_interface(&routes)?;
    let speed = std::fs::read_to_string(Path::new("/sys/class/net").join(interface).join("speed")).ok()?;
    // Interfaces without a speed report -1 or an error.
    speed.trim().parse().ok().filter(|speed| *speed > 0)
}

/// Interface of the default route with the lowest metric, from the text of `/proc/net/route`.
fn default_interface(routes: &str) -> Option<&str> {
    let defaults = routes.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let interface = *fields.first()?;
        let destination = *fields.get(1)?;
        let mask = *fields.get(7)?;
        let metric: u32 = fields.get(6)?.parse().ok()?;
        (destination == "00000000" && mask == "00000000").then_some((metric, interface))
    });
    defaults.min().map(|(_, interface)| interface)
}

/// The consequence of a `capacity` that is too small for a single room.
pub(crate) fn capacity_problem(config: &Config) -> Option<String> {
    let Capacity { cpu_millicores, egress_mbps } = starling_placement::smallest_capacity();
    let lacks_cpu = config.capacity.cpu_millicores.is_some_and(|given| given < cpu_millicores);
    let lacks_egress = config.capacity.egress_mbps.is_some_and(|given| given < egress_mbps);
    (config.roles.contains(&Role::Room) && (lacks_cpu || lacks_egress)).then(|| {
        format!("a single meeting of three would fill this node: it needs {cpu_millicores}m and {egress_mbps}Mbps")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_route_with_the_lowest_metric_is_chosen() {
        let routes = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
                      wlan0 00000000 0101A8C0 0003 0 0 600 00000000 0 0 0\n\
                      eth0 00000000 0101A8C0 0003 0 0 100 00000000 0 0 0\n\
                      eth1 0001A8C0 00000000 0001 0 0 0 00FFFFFF 0 0 0\n";
        assert_eq!(default_interface(routes), Some("eth0"));
        assert_eq!(default_interface("Iface Destination\n"), None);
        assert_eq!(default_interface(""), None);
    }

    #[test]
    fn cores_follow_the_lower_of_declared_and_detected_capacity() {
        let cases = [(None, 8_000), (None, 1_500), (Some(500), 8_000), (Some(2_500), 8_000), (Some(16_000), 2_000)];
        assert_eq!(cases.map(|(declared, detected)| whole_cores(declared, detected)), [8, 2, 1, 3, 2]);
    }

    #[test]
    fn configured_capacity_is_not_detected() {
        let configured = ConfiguredCapacity { cpu_millicores: Some(500), egress_mbps: Some(7) };
        assert_eq!(capacity(configured), Capacity { cpu_millicores: 500, egress_mbps: 7 });
        let detected = capacity(ConfiguredCapacity::default());
        assert!(detected.cpu_millicores >= 1_000 && detected.egress_mbps > 0, "{detected:?}");
    }
}
