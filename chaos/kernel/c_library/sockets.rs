//! Creating, binding and connecting sockets.

use super::descriptors::{create, wait_for_events};
use super::{change_object, on_object, read_address, returned, write_address};
use crate::kernel::{Kind, Role, Socket, with};
use crate::sockets::ANY;
use crate::tcp::{Connection, Phase};
use libc::{c_int, pollfd, sockaddr, socklen_t};
use std::collections::VecDeque;

/// The bits of a socket's type that are no flags.
const TYPE_MASK: c_int = 0xf;

replace! {
    fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
        let role = match (domain, kind & TYPE_MASK) {
            (libc::AF_INET, libc::SOCK_DGRAM) => Role::Udp(VecDeque::new()),
            (libc::AF_INET, libc::SOCK_STREAM) => Role::Unconnected,
            (libc::AF_UNIX, libc::SOCK_DGRAM) => return create(Kind::ServiceManager, kind),
            _ => return Some(returned(Err(libc::EAFNOSUPPORT))),
        };
        let machine = with(|kernel| kernel.current_machine());
        create(Kind::Socket(Box::new(Socket::new(machine, role))), kind)
    }

    fn bind(socket: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
        change_object(socket, |kernel, id| kernel.bind(id, read_address(address)?).map(drop))
    }

    fn listen(socket: c_int, backlog: c_int) -> c_int {
        change_object(socket, |kernel, id| kernel.listen(id))
    }

    fn accept4(listener: c_int, address: *mut sockaddr, length: *mut socklen_t, flags: c_int) -> c_int {
        on_object(listener, 0, |kernel, id| {
            let accepted = kernel.accept(id)?;
            write_address(kernel.socket(accepted)?.peer.unwrap_or(ANY), address, length);
            Ok(kernel.open(accepted, flags))
        })
    }

    fn connect(socket: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
        let mut waits = false;
        let begun = change_object(socket, |kernel, id| {
            if matches!(kernel.object(id).kind, Kind::ServiceManager) {
                return Ok(());
            }

            kernel.connect(id, read_address(address)?)?;
            let is_tcp = kernel.socket(id)?.is_tcp();
            waits = is_tcp && !kernel.object(id).is_nonblocking;
            if is_tcp { Err(libc::EINPROGRESS) } else { Ok(()) }
        });
        if !waits {
            return begun;
        }

        wait_for_events(&mut [pollfd { fd: socket, events: libc::POLLOUT, revents: 0 }], None);
        change_object(socket, |kernel, id| kernel.with_connection(id, |connection, _| connection.error.take())?.map_or(Ok(()), Err))
    }

    fn shutdown(socket: c_int, direction: c_int) -> c_int {
        change_object(socket, |kernel, id| match direction {
            libc::SHUT_RD => Err(libc::ENOSYS),
            _ => kernel.with_connection(id, Connection::shut_down),
        })
    }

    fn getsockname(socket: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
        change_object(socket, |kernel, id| {
            write_address(kernel.socket(id)?.local.unwrap_or(ANY), address, length);
            Ok(())
        })
    }

    fn getpeername(socket: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
        change_object(socket, |kernel, id| {
            let socket = kernel.socket(id)?;
            let is_down = matches!(&socket.role, Role::Connection(connection) if connection.phase != Phase::Open);
            let peer = if is_down { None } else { socket.peer };
            write_address(peer.ok_or(libc::ENOTCONN)?, address, length);
            Ok(())
        })
    }
}
