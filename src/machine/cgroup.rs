//! The CPU limit of this process's control group: of a container, a pod, or a systemd unit with `CPUQuota`.

use std::path::Path;

/// The lowest limit of the process's group and its ancestors, thousandths of a core. `read` returns the text of a file.
pub(crate) fn cpu_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u32> {
    let root = Path::new("/sys/fs/cgroup");
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let of_group = |line: &str| {
        let mut fields = line.splitn(3, ':').skip(1);
        let controllers = fields.next()?;
        let path = Path::new(fields.next()?.trim_start_matches('/'));

        // In a container the path may not exist, and the root has the limit.
        let limits = path.ancestors().filter_map(|group| match controllers {
            "" => millicores(&read(&root.join(group).join("cpu.max"))?),
            _ if controllers.split(',').any(|name| name == "cpu") => {
                let value = |name| read(&root.join("cpu").join(group).join(name));
                millicores(&format!("{} {}", value("cpu.cfs_quota_us")?, value("cpu.cfs_period_us")?))
            }
            _ => None,
        });
        limits.min()
    };
    groups.lines().filter_map(of_group).min()
}

/// Converts `QUOTA PERIOD`. Without a limit the quota is `max`, or -1 in version 1.
fn millicores(text: &str) -> Option<u32> {
    let mut numbers = text.split_whitespace().map(|number| number.parse::<u64>().ok());
    let quota = numbers.next()??;
    let period = numbers.next()??;
    u32::try_from(quota.saturating_mul(1_000).checked_div(period)?.max(1)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, files: &[(&str, &str)]) -> Option<u32> {
        cpu_limit(|path| match path.strip_prefix("/sys/fs/cgroup") {
            Ok(path) => files.iter().find(|(name, _)| Path::new(name) == path).map(|(_, text)| format!("{text}\n")),
            Err(_) => Some(groups.to_owned()),
        })
    }

    #[test]
    fn the_lowest_limit_of_a_group_and_its_ancestors_counts() {
        assert_eq!(limit("0::/\n", &[("cpu.max", "50000 100000")]), Some(500));
        assert_eq!(
            limit("0::/a/b\n", &[("a/b/cpu.max", "400000 100000"), ("a/cpu.max", "150000 100000")]),
            Some(1_500)
        );
        assert_eq!(limit("0::/a\n", &[("a/cpu.max", "max 100000")]), None);
    }

    #[test]
    fn version_1_has_the_limit_in_two_files() {
        let groups = "5:cpuset:/docker/x\n4:cpu,cpuacct:/docker/x\n0::/\n";
        let files = |quota| [("cpu/cpu.cfs_quota_us", quota), ("cpu/cpu.cfs_period_us", "100000")];
        assert_eq!((limit(groups, &files("250000")), limit(groups, &files("-1"))), (Some(2_500), None));
    }
}
