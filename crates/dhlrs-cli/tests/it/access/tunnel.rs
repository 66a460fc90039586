//! A tunnel on loopback, through which a test appears as another user of the machine, or as a proxy's caller.

use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::fchown;
use std::thread;

use dhlrs_broker_testkit::skip;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

const NOBODY: u32 = 65_534;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tunnel {
    /// Both sockets belong to the test's user.
    Own,
    /// Both sockets belong to another user.
    Stranger,
    /// Like `Own`, and the first request of a connection gets this header.
    Proxy(&'static str),
}

/// Only root can give a socket to another user.
pub(super) fn skip_without_root() -> bool {
    let is_skipped = !rustix::process::geteuid().is_root();
    if is_skipped {
        skip("only root can act as another user");
    }
    is_skipped
}

impl Tunnel {
    /// Returns the address, or the URL, that leads to `target`. The tunnel is open until the process ends.
    pub(super) fn to(self, target: &str) -> String {
        let address = target.rsplit('/').next().unwrap();
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let entry = target.replace(address, &listener.local_addr().unwrap().to_string());
        let target = address.parse().unwrap();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_io().build().unwrap();
        thread::spawn(move || runtime.block_on(self.serve(listener, target)));
        entry
    }

    async fn serve(self, listener: std::net::TcpListener, target: SocketAddr) {
        listener.set_nonblocking(true).unwrap();
        let listener = TcpListener::from_std(listener).unwrap();
        while let Ok((caller, _)) = listener.accept().await {
            tokio::spawn(self.carry(caller, target));
        }
    }

    async fn carry(self, caller: TcpStream, target: SocketAddr) -> io::Result<()> {
        let socket = TcpSocket::new_v4()?;
        if self == Self::Stranger {
            fchown(&socket, Some(NOBODY), None).unwrap();
            fchown(&caller, Some(NOBODY), None).unwrap();
        }
        let mut node = socket.connect(target).await?;
        node.set_nodelay(true)?;
        caller.set_nodelay(true)?;
        let mut caller = BufReader::new(caller);
        if let Self::Proxy(header) = self {
            let mut line = String::new();
            caller.read_line(&mut line).await?;
            node.write_all(format!("{line}{header}\r\n").as_bytes())
                .await?;
        }
        copy_bidirectional(&mut caller, &mut node).await.map(drop)
    }
}
