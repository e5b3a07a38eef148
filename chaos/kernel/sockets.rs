//! UDP and TCP sockets: their ports, and the packets that they send and receive. No call here waits.

use crate::kernel::{Errno, Kernel, Kind, MachineId, ObjectId, Packet, Payload, Role, Socket, Timer};
use crate::tcp::{Connection, Phase, Segment, TcpOptions};
use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};

/// Datagrams that a socket holds; it drops further ones.
const DATAGRAMS_MAX: usize = 8_192;
/// First and number of the ports that the kernel assigns.
const FIRST_PORT: u16 = 32_768;
const PORTS: u16 = 28_000;

pub(crate) const ANY: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

impl Socket {
    pub(crate) fn new(machine: MachineId, role: Role) -> Self {
        let options = TcpOptions::default();
        Self { machine, local: None, peer: None, shares_port: false, options, timer: None, role }
    }

    pub(crate) fn is_tcp(&self) -> bool {
        !matches!(self.role, Role::Udp(_))
    }
}

impl Kernel {
    pub(crate) fn bind(&mut self, id: ObjectId, mut address: SocketAddrV4) -> Result<SocketAddrV4, Errno> {
        let socket = self.socket(id)?;
        let machine = socket.machine;
        let is_tcp = socket.is_tcp();
        let shares_port = socket.shares_port;
        let ip = *address.ip();
        if !ip.is_unspecified() && !ip.is_loopback() && self.machines[machine].address != Some(ip) {
            return Err(libc::EADDRNOTAVAIL);
        }

        if address.port() == 0 {
            address.set_port(self.free_port(machine, is_tcp));
        }

        for other in self.sockets_at(machine, is_tcp, address) {
            if !shares_port || !self.socket(other)?.shares_port {
                return Err(libc::EADDRINUSE);
            }
        }

        self.machines[machine].ports.entry((is_tcp, address.port())).or_default().push(id);
        self.socket(id)?.local = Some(address);
        Ok(address)
    }

    fn free_port(&mut self, machine: MachineId, is_tcp: bool) -> u16 {
        let machine = &mut self.machines[machine];
        loop {
            machine.last_port = (machine.last_port + 1) % PORTS;
            let port = FIRST_PORT + machine.last_port;
            if machine.ports.get(&(is_tcp, port)).is_none_or(Vec::is_empty) {
                return port;
            }
        }
    }

    /// The sockets whose addresses overlap this one.
    fn sockets_at(&self, machine: MachineId, is_tcp: bool, address: SocketAddrV4) -> Vec<ObjectId> {
        let overlaps = |id: &ObjectId| {
            let Kind::Socket(socket) = &self.objects[id].kind else { return false };
            let ip = *socket.local.unwrap_or(ANY).ip();
            ip.is_unspecified() || address.ip().is_unspecified() || ip == *address.ip()
        };
        let bound = self.machines[machine].ports.get(&(is_tcp, address.port()));
        bound.into_iter().flatten().copied().filter(overlaps).collect()
    }

    /// The source address of a socket's packets to a destination. An unbound socket gets a port.
    fn source(&mut self, id: ObjectId, to: SocketAddrV4) -> Result<SocketAddrV4, Errno> {
        let mut source = match self.socket(id)?.local {
            Some(local) => local,
            None => self.bind(id, ANY)?,
        };

        let machine = self.socket(id)?.machine;
        if source.ip().is_unspecified() {
            let outer = if to.ip().is_loopback() { None } else { self.machines[machine].address };
            source.set_ip(outer.unwrap_or(Ipv4Addr::LOCALHOST));
        }
        Ok(source)
    }

    pub(crate) fn listen(&mut self, id: ObjectId) -> Result<(), Errno> {
        let socket = self.socket(id)?;
        match socket.role {
            Role::Unconnected => socket.role = Role::Listener(VecDeque::new()),
            Role::Listener(_) => {}
            Role::Udp(_) | Role::Connection(_) => return Err(libc::EINVAL),
        }
        Ok(())
    }

    pub(crate) fn accept(&mut self, id: ObjectId) -> Result<ObjectId, Errno> {
        let Role::Listener(waiting) = &mut self.socket(id)?.role else { return Err(libc::EINVAL) };
        waiting.pop_front().ok_or(libc::EAGAIN)
    }

    /// Sets the peer, and for TCP begins the handshake.
    pub(crate) fn connect(&mut self, id: ObjectId, to: SocketAddrV4) -> Result<(), Errno> {
        let local = self.source(id, to)?;
        let now = self.now;
        let socket = self.socket(id)?;
        socket.local = Some(local);
        socket.peer = Some(to);

        if socket.is_tcp() {
            let machine = socket.machine;
            socket.role = Role::Connection(Connection::connect(now));
            self.machines[machine].connections.insert((local, to), id);
            self.flush(id);
        }
        Ok(())
    }

    /// Sends a datagram, or as many bytes of a stream as fit.
    pub(crate) fn send(&mut self, id: ObjectId, bytes: &[u8], to: Option<SocketAddrV4>) -> Result<usize, Errno> {
        let socket = self.socket(id)?;
        if socket.is_tcp() {
            return self.with_connection(id, |connection, now| connection.write(bytes, now))?;
        }

        let machine = socket.machine;
        let to = to.or(socket.peer).ok_or(libc::EDESTADDRREQ)?;
        let from = self.source(id, to)?;
        self.send_packet(machine, Packet { from, to, payload: Payload::Datagram(bytes.to_vec()) });
        Ok(bytes.len())
    }

    /// Returns the sender and up to `limit` bytes.
    pub(crate) fn receive(
        &mut self,
        id: ObjectId,
        limit: usize,
        is_peek: bool,
    ) -> Result<(SocketAddrV4, Vec<u8>), Errno> {
        let socket = self.socket(id)?;
        let Role::Udp(datagrams) = &mut socket.role else {
            let peer = socket.peer.ok_or(libc::ENOTCONN)?;
            let bytes = self.with_connection(id, |connection, _| connection.read(limit, is_peek))??;
            return Ok((peer, bytes));
        };

        let first = if is_peek { datagrams.front().cloned() } else { datagrams.pop_front() };
        let (from, mut bytes) = first.ok_or(libc::EAGAIN)?;
        bytes.truncate(limit);
        Ok((from, bytes))
    }

    pub(crate) fn close_socket(&mut self, id: ObjectId) {
        let Ok(socket) = self.socket(id) else { return };
        let machine = socket.machine;
        let port = (socket.is_tcp(), socket.local.unwrap_or(ANY).port());
        if let Some(bound) = self.machines[machine].ports.get_mut(&port) {
            bound.retain(|other| *other != id);
        }

        while let Ok(waiting) = self.accept(id) {
            let _ = self.with_connection(waiting, |connection, _| connection.reset());
        }
        if self.with_connection(id, Connection::close).is_err() {
            self.objects.remove(&id);
        }
    }

    pub(crate) fn receive_datagram(
        &mut self,
        machine: MachineId,
        from: SocketAddrV4,
        to: SocketAddrV4,
        bytes: Vec<u8>,
    ) {
        let group = self.sockets_at(machine, false, to);
        let Some(&id) = group.get(usize::from(from.port()) % group.len().max(1)) else { return };
        if let Ok(Socket { role: Role::Udp(datagrams), peer, .. }) = self.socket(id)
            && peer.is_none_or(|peer| peer == from)
            && datagrams.len() < DATAGRAMS_MAX
        {
            datagrams.push_back((from, bytes));
            self.announce(id);
        }
    }

    pub(crate) fn receive_segment(
        &mut self,
        machine: MachineId,
        from: SocketAddrV4,
        to: SocketAddrV4,
        segment: Segment,
    ) {
        let Some(&id) = self.machines[machine].connections.get(&(to, from)) else {
            return self.receive_from_stranger(machine, from, to, &segment);
        };

        let handled = self.with_connection(id, |connection, now| {
            let was_accepting = connection.phase == Phase::Accepting;
            let has_news = connection.handle_segment(segment, now);
            (has_news && !connection.is_finished(), was_accepting)
        });
        match handled {
            Ok((true, true)) => self.offer(machine, to, id),
            Ok((true, false)) => self.announce(id),
            _ => {}
        }
    }

    /// Answers a segment that belongs to no connection.
    fn receive_from_stranger(&mut self, machine: MachineId, from: SocketAddrV4, to: SocketAddrV4, segment: &Segment) {
        match segment {
            Segment::Reset => {}
            Segment::Syn if self.listener_at(machine, to).is_some() => {
                let role = Role::Connection(Connection::accept());
                let socket = Socket { local: Some(to), peer: Some(from), ..Socket::new(machine, role) };
                let id = self.add_object(Kind::Socket(Box::new(socket)));
                self.machines[machine].connections.insert((to, from), id);
                self.flush(id);
            }
            _ => self.send_packet(machine, Packet { from: to, to: from, payload: Payload::Segment(Segment::Reset) }),
        }
    }

    fn listener_at(&mut self, machine: MachineId, address: SocketAddrV4) -> Option<ObjectId> {
        let bound = self.sockets_at(machine, true, address);
        bound.into_iter().find(|id| matches!(self.socket(*id), Ok(Socket { role: Role::Listener(_), .. })))
    }

    /// Passes a connection whose handshake is complete to its listener.
    fn offer(&mut self, machine: MachineId, address: SocketAddrV4, id: ObjectId) {
        if let Some(listener) = self.listener_at(machine, address)
            && let Ok(Socket { role: Role::Listener(waiting), .. }) = self.socket(listener)
        {
            waiting.push_back(id);
            self.announce(listener);
        } else {
            let _ = self.with_connection(id, |connection, _| connection.reset());
        }
    }

    pub(crate) fn handle_tcp_timer(&mut self, id: ObjectId) {
        let now = self.now;
        let Ok(Socket { role: Role::Connection(connection), options, timer, .. }) = self.socket(id) else { return };
        *timer = None;
        connection.handle_timeout(options, now);

        if connection.phase == Phase::Aborted {
            self.announce(id);
        }
        self.flush(id);
    }

    /// Changes a connection, and performs the effects.
    pub(crate) fn with_connection<R>(
        &mut self,
        id: ObjectId,
        change: impl FnOnce(&mut Connection, std::time::Duration) -> R,
    ) -> Result<R, Errno> {
        let now = self.now;
        let Role::Connection(connection) = &mut self.socket(id)?.role else { return Err(libc::ENOTCONN) };
        let result = change(connection, now);
        self.flush(id);
        Ok(result)
    }

    /// Sends the segments of a connection, and sets its timer or removes it.
    pub(crate) fn flush(&mut self, id: ObjectId) {
        let Ok(socket) = self.socket(id) else { return };
        let Socket { role: Role::Connection(connection), local: Some(from), peer: Some(to), .. } = socket else {
            return;
        };
        let addresses = (*from, *to);
        let machine = socket.machine;
        let segments = std::mem::take(&mut connection.outbox);
        let is_finished = connection.is_finished();
        let due = connection.poll_timeout(&socket.options);

        if let Some(timer) = socket.timer.take() {
            self.timers.remove(&timer);
        }
        for segment in segments {
            self.send_packet(
                machine,
                Packet { from: addresses.0, to: addresses.1, payload: Payload::Segment(segment) },
            );
        }

        if is_finished {
            self.machines[machine].connections.remove(&addresses);
            self.objects.remove(&id);
        } else if let Some(due) = due {
            let timer = self.set_timer(due, Timer::Tcp(id));
            let _ = self.socket(id).map(|socket| socket.timer = Some(timer));
        }
    }
}
