//! This machine's resources: cores, CPU limits and time, network interfaces and addresses.

pub(crate) mod capacity;
pub(crate) mod cgroup;
pub(crate) mod cpu_time;
pub(crate) mod local_address;
