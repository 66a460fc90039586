//! Whether the peer of a connection is a process of this process's user.

use std::net::SocketAddr;

use dhlrs_transport::Medium;
use tokio::net::TcpStream;

/// The headers that proxies add, beside `X-Forwarded-*`.
const FORWARDING_HEADERS: [&str; 3] = ["forwarded", "via", "x-real-ip"];

/// Returns [`Medium::Local`] if this process's user owns the peer's socket, else [`Medium::Network`].
///
/// A socket has no owner until it is accepted, so the connecting side must call this after the peer has answered. Only
/// Linux reports the owner. The call does not block, and takes about 20 µs.
pub fn medium(stream: &TcpStream) -> Medium {
    let medium = Ends::of(stream).map_or(Medium::Network, Ends::medium);
    // After a reset, another socket can take the peer's address, while the old peer's bytes still wait to be read.
    stream.peer_addr().map_or(Medium::Network, |_| medium)
}

/// Whether an HTTP header with this lowercase name shows that a proxy has sent the request for somebody else.
#[must_use]
pub fn is_forwarding_header(name: &str) -> bool {
    name.starts_with("x-forwarded-") || FORWARDING_HEADERS.contains(&name)
}

/// The addresses of a connection, for a transport that gives its stream away before the peer has answered.
#[derive(Clone, Copy, Debug)]
pub struct Ends {
    local: SocketAddr,
    peer: SocketAddr,
}

impl Ends {
    /// `None`: the connection has ended.
    pub fn of(stream: &TcpStream) -> Option<Self> {
        Some(Self {
            local: stream.local_addr().ok()?,
            peer: stream.peer_addr().ok()?,
        })
    }

    /// See [`medium`].
    #[must_use]
    pub fn medium(self) -> Medium {
        let is_here = self.peer.ip().to_canonical().is_loopback();
        if is_here && is_own_socket(self.peer, self.local) == Some(true) {
            return Medium::Local;
        }
        Medium::Network
    }
}

/// Whether this process's user owns the established socket from `source` to `destination`. `None`: the kernel does not
/// say.
#[cfg(target_os = "linux")]
fn is_own_socket(source: SocketAddr, destination: SocketAddr) -> Option<bool> {
    use netlink_packet_core::{NLM_F_REQUEST, NetlinkMessage, NetlinkPayload};
    use netlink_packet_sock_diag::inet::{ExtensionFlags, InetRequest, SocketId, StateFlags};
    use netlink_packet_sock_diag::{
        AF_INET, AF_INET6, IPPROTO_TCP, SockDiagMessage, TCP_ESTABLISHED,
    };
    use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};

    const ANSWER_BYTES_MAX: usize = 4096;
    const ANY_COOKIE: [u8; 8] = [0xff; 8];

    let source_address = source.ip().to_canonical();
    let mut question = NetlinkMessage::from(SockDiagMessage::InetRequest(InetRequest {
        family: if source_address.is_ipv4() {
            AF_INET
        } else {
            AF_INET6
        },
        protocol: IPPROTO_TCP,
        extensions: ExtensionFlags::empty(),
        states: StateFlags::ESTABLISHED,
        socket_id: SocketId {
            source_address,
            source_port: source.port(),
            destination_address: destination.ip().to_canonical(),
            destination_port: destination.port(),
            interface_id: 0,
            cookie: ANY_COOKIE,
        },
    }));
    question.header.flags = NLM_F_REQUEST;
    question.finalize();
    let mut bytes = vec![0; question.buffer_len()];
    question.serialize(&mut bytes);

    // The kernel has queued its answer when `send` returns.
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let protocol = Some(net::netlink::SOCK_DIAG);
    let socket =
        net::socket_with(AddressFamily::NETLINK, SocketType::DGRAM, flags, protocol).ok()?;
    net::send(&socket, &bytes, SendFlags::empty()).ok()?;
    let mut answer = [0; ANSWER_BYTES_MAX];
    let (length, _) = net::recv(&socket, &mut answer[..], RecvFlags::empty()).ok()?;
    let NetlinkPayload::InnerMessage(SockDiagMessage::InetResponse(found)) =
        NetlinkMessage::deserialize(&answer[..length]).ok()?.payload
    else {
        return None;
    };
    // A socket that its process has closed has no inode, and appears as root's.
    let is_open = found.header.state == TCP_ESTABLISHED && found.header.inode != 0;
    Some(is_open && found.header.uid == own_user()?)
}

/// Returns the effective user id. `None`: this user namespace shows all users outside it under the same id.
#[cfg(target_os = "linux")]
fn own_user() -> Option<u32> {
    use std::fs::read_to_string;
    use std::sync::LazyLock;

    const NOBODY: u32 = 65_534;
    static SHARED_ID: LazyLock<Option<u32>> = LazyLock::new(|| {
        let map = read_to_string("/proc/self/uid_map").unwrap_or_default();
        let maps_all = map.split_whitespace().eq(["0", "0", "4294967295"]);
        let overflow = read_to_string("/proc/sys/kernel/overflowuid").unwrap_or_default();
        (!maps_all).then(|| overflow.trim().parse().unwrap_or(NOBODY))
    });
    Some(rustix::process::geteuid().as_raw()).filter(|id| Some(*id) != *SHARED_ID)
}

#[cfg(not(target_os = "linux"))]
const fn is_own_socket(_source: SocketAddr, _destination: SocketAddr) -> Option<bool> {
    None
}
