//! Readiness notifications for a systemd unit with `Type=notify`; see sd_notify(3).

use std::{env, ffi::OsStr, io};

/// The environment variable with the address of the service manager's socket.
pub(crate) const NOTIFY_SOCKET: &str = "NOTIFY_SOCKET";

/// Reports that the node has started, with a line for `systemctl status`. A later call only replaces that line.
///
/// Does nothing without a service manager.
pub(crate) fn notify_ready(status: &str) {
    let Some(socket) = env::var_os(NOTIFY_SOCKET).filter(|socket| !socket.is_empty()) else {
        return;
    };
    if let Err(cause) = send(&socket, &format!("READY=1\nSTATUS={status}\n")) {
        tracing::warn!("cannot notify systemd at {}: {cause}", socket.display());
    }
}

#[cfg(target_os = "linux")]
fn send(socket: &OsStr, message: &str) -> io::Result<()> {
    use std::os::{
        linux::net::SocketAddrExt,
        unix::ffi::OsStrExt,
        unix::net::{SocketAddr, UnixDatagram},
    };

    let address = match socket.as_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(message.as_bytes(), &address)?;
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn send(_socket: &OsStr, _message: &str) -> io::Result<()> {
    Ok(())
}
