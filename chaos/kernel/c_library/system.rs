//! Random numbers, variables, interfaces, names and programs. None of them comes from the real machine.

use super::{raw_address, returned};
use crate::kernel::with;
use libc::{addrinfo, c_char, c_int, c_uint, c_void, ifaddrs, pid_t, ssize_t};
use rand::Rng;
use std::ffi::CStr;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ptr::null_mut;

/// The variables of a service with a file descriptor store.
const VARIABLES: [(&CStr, &CStr); 2] = [(c"NOTIFY_SOCKET", c"/run/notify"), (c"FDSTORE", c"4096")];

pub(super) fn fill_randomly(buffer: *mut c_void, length: usize) -> ssize_t {
    if length > 0 {
        // SAFETY: the contract of getrandom(2).
        let bytes = unsafe { std::slice::from_raw_parts_mut(buffer.cast(), length) };
        with(|kernel| kernel.random.fill_bytes(bytes));
    }
    length as ssize_t
}

/// Prepends an interface to a list, which is never freed.
fn interface(name: &'static CStr, ip: Ipv4Addr, next: *mut ifaddrs) -> *mut ifaddrs {
    let address = |ip| Box::into_raw(Box::new(raw_address(SocketAddrV4::new(ip, 0)))).cast();
    Box::into_raw(Box::new(ifaddrs {
        ifa_next: next,
        ifa_name: name.as_ptr().cast_mut(),
        ifa_flags: (libc::IFF_UP | libc::IFF_RUNNING) as c_uint,
        ifa_addr: address(ip),
        ifa_netmask: address(Ipv4Addr::new(255, 255, 255, 0)),
        ifa_ifu: null_mut(),
        ifa_data: null_mut(),
    }))
}

/// Hides the instructions RDRAND and RDSEED from AWS-LC, which mixes them into its keys. It reads the variable in a constructor.
#[used]
#[unsafe(link_section = ".init_array.00101")]
static HIDE_RANDOM_INSTRUCTIONS: extern "C" fn() = {
    extern "C" fn hide() {
        // SAFETY: constructors run before any other thread exists.
        unsafe { libc::setenv(c"OPENSSL_ia32cap".as_ptr(), c"~0x4000000000000000:~0x40000".as_ptr(), 1) };
    }
    hide
};

replace! {
    fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> ssize_t {
        Some(fill_randomly(buffer, length))
    }

    fn getenv(name: *const c_char) -> *const c_char {
        // SAFETY: the contract of the replaced function.
        let name = unsafe { CStr::from_ptr(name) };
        let found = VARIABLES.iter().find(|(known, _)| *known == name);
        Some(found.map_or(std::ptr::null(), |(_, value)| value.as_ptr()))
    }

    fn getifaddrs(list: *mut *mut ifaddrs) -> c_int {
        let address = with(|kernel| kernel.machines[kernel.current_machine()].address);
        let outer = address.map_or(null_mut(), |address| interface(c"eth0", address, null_mut()));
        // SAFETY: the contract of the replaced function.
        unsafe { list.write(interface(c"lo", Ipv4Addr::LOCALHOST, outer)) };
        Some(0)
    }

    fn freeifaddrs(list: *mut ifaddrs) -> () {
        Some(())
    }

    fn if_nametoindex(name: *const c_char) -> c_uint {
        Some(0)
    }

    fn getaddrinfo(name: *const c_char, service: *const c_char, hints: *const addrinfo, list: *mut *mut addrinfo) -> c_int {
        Some(libc::EAI_NONAME)
    }

    fn fork() -> pid_t {
        Some(returned(Err(libc::ENOENT)))
    }

    fn posix_spawnp(
        pid: *mut pid_t,
        program: *const c_char,
        actions: *const c_void,
        attributes: *const c_void,
        arguments: *const c_void,
        variables: *const c_void,
    ) -> c_int {
        Some(libc::ENOENT)
    }
}
