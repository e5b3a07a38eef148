//! Replacements for functions of the C library. Each relies on the contract of the function that it replaces: its caller passes
//! valid pointers and lengths.
#![expect(unsafe_code, reason = "these functions have the interfaces of C")]

/// Defines replacements. On a simulated thread the body runs; if it returns `None`, and on other threads, the C library's
/// function does. Variadic functions are declared with their longest list of integers and pointers.
macro_rules! replace {
    ($(fn $name:ident($($argument:ident: $kind:ty),* $(,)?) -> $result:ty $body:block)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $kind),*) -> $result {
            #[allow(unused_variables, reason = "a replacement has all parameters of the original")]
            fn simulated($($argument: $kind),*) -> Option<$result> $body

            if $crate::c_library::IS_SIMULATED.get()
                && let Some(result) = simulated($($argument),*)
            {
                return result;
            }
            // SAFETY: the arguments are the caller's.
            unsafe { real!($name: fn($($kind),*) -> $result)($($argument),*) }
        }
    )*};
}

/// The C library's function of this name and type. Needs `unsafe`.
macro_rules! real {
    ($name:ident: fn($($kind:ty),*) -> $result:ty) => {{
        use std::sync::atomic::{AtomicPtr, Ordering};
        static ADDRESS: AtomicPtr<libc::c_void> = AtomicPtr::new(std::ptr::null_mut());
        if ADDRESS.load(Ordering::Relaxed).is_null() {
            let name = concat!(stringify!($name), "\0");
            ADDRESS.store(libc::dlsym(libc::RTLD_NEXT, name.as_ptr().cast()), Ordering::Relaxed);
        }
        std::mem::transmute::<*mut libc::c_void, unsafe extern "C" fn($($kind),*) -> $result>(ADDRESS.load(Ordering::Relaxed))
    }};
}

mod descriptors;
mod files;
mod socket_options;
mod sockets;
mod system;
mod threads;
mod transfer;

use crate::descriptors::FIRST_DESCRIPTOR;
use crate::kernel::{Errno, Kernel, ObjectId, with};
use crate::scheduler::wait_for;
use libc::{c_int, c_long, sockaddr, sockaddr_in, socklen_t, timespec};
use std::cell::Cell;
use std::net::SocketAddrV4;
use std::os::fd::{FromRawFd, OwnedFd};
use std::sync::atomic::AtomicU32;
use std::time::Duration;

thread_local! {
    pub(crate) static IS_SIMULATED: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn real_futex(futex: &AtomicU32, operation: c_int, value: u32) {
    let operation = operation | libc::FUTEX_PRIVATE_FLAG;
    // SAFETY: the futex outlives the call, which has no timeout.
    unsafe {
        let syscall = real!(syscall: fn(c_long, *mut u32, c_long, c_long, c_long) -> c_long);
        syscall(libc::SYS_futex, futex.as_ptr(), operation.into(), value.into(), 0);
    }
}

pub(crate) fn real_close(file: c_int) {
    // SAFETY: the owner of the descriptor never runs again.
    unsafe { real!(close: fn(c_int) -> c_int)(file) };
}

/// Takes a descriptor that the store has passed to this process.
pub(crate) fn own(descriptor: c_int) -> OwnedFd {
    // SAFETY: the store has given up the descriptor.
    unsafe { OwnedFd::from_raw_fd(descriptor) }
}

/// Binds the calling thread, and the threads that it starts, to the core on which it runs.
pub(crate) fn stay_on_this_core() {
    // SAFETY: an empty set is all zeros, and outlives the call.
    unsafe {
        let mut cores: libc::cpu_set_t = std::mem::zeroed();
        libc::CPU_SET(libc::sched_getcpu().max(0) as usize, &mut cores);
        libc::sched_setaffinity(0, size_of_val(&cores), &raw const cores);
    }
}

fn is_simulated(descriptor: c_int) -> bool {
    descriptor >= FIRST_DESCRIPTOR
}

/// A result as the C library returns it: -1 and `errno` for an error.
fn returned<T: From<i8>>(result: Result<T, Errno>) -> T {
    result.unwrap_or_else(|error| {
        // SAFETY: every thread has an `errno`.
        unsafe { *libc::__errno_location() = error };
        T::from(-1)
    })
}

/// Runs a call on a simulated descriptor; `None` for a real one. Unless the descriptor is non-blocking or `flags` has
/// `MSG_DONTWAIT`, the call is repeated while it fails with `EAGAIN`.
fn on_object<T: From<i8>>(
    descriptor: c_int,
    flags: c_int,
    mut call: impl FnMut(&mut Kernel, ObjectId) -> Result<T, Errno>,
) -> Option<T> {
    if !is_simulated(descriptor) {
        return None;
    }

    let attempt = |kernel: &mut Kernel| {
        let Ok(id) = kernel.find(descriptor) else { return Some(Err(libc::EBADF)) };
        let may_wait = !kernel.object(id).is_nonblocking && flags & libc::MSG_DONTWAIT == 0;
        match call(kernel, id) {
            Err(libc::EAGAIN) if may_wait => {
                kernel.wait_on(id);
                None
            }
            result => Some(result),
        }
    };
    wait_for(None, attempt).map(returned)
}

/// The same for a call that never waits and returns 0.
fn change_object(descriptor: c_int, call: impl FnOnce(&mut Kernel, ObjectId) -> Result<(), Errno>) -> Option<c_int> {
    let change = |kernel: &mut Kernel| call(kernel, kernel.find(descriptor)?);
    is_simulated(descriptor).then(|| returned(with(change).map(|()| 0)))
}

/// `None` for a null pointer.
fn read_time(time: *const timespec) -> Option<Duration> {
    // SAFETY: the contract of the replaced function.
    let time = unsafe { time.as_ref() }?;
    Some(Duration::new(time.tv_sec as u64, time.tv_nsec as u32))
}

fn read_address(address: *const sockaddr) -> Result<SocketAddrV4, Errno> {
    // SAFETY: the contract of the replaced function. All addresses of IP begin with their family, and none is shorter.
    let address = unsafe { address.cast::<sockaddr_in>().read_unaligned() };
    if c_int::from(address.sin_family) != libc::AF_INET {
        return Err(libc::EAFNOSUPPORT);
    }
    Ok(SocketAddrV4::new(u32::from_be(address.sin_addr.s_addr).into(), u16::from_be(address.sin_port)))
}

fn raw_address(address: SocketAddrV4) -> sockaddr_in {
    sockaddr_in {
        sin_family: libc::AF_INET as libc::sa_family_t,
        sin_port: address.port().to_be(),
        sin_addr: libc::in_addr { s_addr: address.ip().to_bits().to_be() },
        sin_zero: [0; 8],
    }
}

/// Writes nothing to a null pointer.
fn write_address(address: SocketAddrV4, target: *mut sockaddr, length: *mut socklen_t) {
    if !target.is_null() {
        // SAFETY: the contract of the replaced function. Callers have room for any address of IP.
        unsafe {
            target.cast::<sockaddr_in>().write_unaligned(raw_address(address));
            length.write(size_of::<sockaddr_in>() as socklen_t);
        }
    }
}
