//! The kernel's limits for the buffers of UDP sockets.

/// The limits that the package sets.
const WANTED: &str = include_str!("../../../deploy/sysctl.conf");

/// Advice if a limit of this machine is too low. Containers may hide the limits.
pub(super) fn advice() -> Option<String> {
    advice_for(|name| {
        std::fs::read_to_string(format!("/proc/sys/{}", name.replace('.', "/"))).ok()?.trim().parse().ok()
    })
}

fn advice_for(limit: impl Fn(&str) -> Option<u64>) -> Option<String> {
    let low = WANTED.lines().filter_map(|line| {
        let (name, wanted) = line.split_once(" = ")?;
        (limit(name)? < wanted.parse().ok()?).then(|| format!("\n  {line}"))
    });
    let lines = Some(low.collect::<String>()).filter(|lines| !lines.is_empty())?;
    Some(format!(
        "The UDP buffers of this machine are too small for large rooms. Add this to /etc/sysctl.d/99-starling.conf, run \
         `sysctl --system`, and restart the node:{lines}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_names_only_the_limits_that_are_too_low() {
        let advice = advice_for(|name| Some(if name == "net.core.wmem_max" { 212_992 } else { 1 << 25 })).unwrap();
        assert!(advice.ends_with("node:\n  net.core.wmem_max = 16777216"), "{advice}");
        assert_eq!((advice_for(|_| Some(1 << 24)), advice_for(|_| None)), (None, None));
    }
}
