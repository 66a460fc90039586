//! The demo's processes: a base camp, two teams and a courier, each with a replica of the same store.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs,
    future::{self, Future},
    io,
    net::{Ipv4Addr, SocketAddr},
};

use dhlrs::{NodeName, StoreAddress};
use dhlrs_identity::{Ed25519Signer, PublicKey, Signer};
use futures_util::future::select_all;
use tokio::{net::TcpSocket, time::timeout};

use super::scratch::Scratch;
use super::server_process::Serving;
use super::{PATIENCE, check_failed};
use crate::client::identity_file;
use crate::error::{Failure, FailureKind};

/// The name of the replicated store.
const STORE: &str = "field";
/// The file name of the store's root key.
const ROOT_KEY: &str = "root.key";
const ANY_PORT: &str = "ws://127.0.0.1:0";

/// The role of a process in the demo.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// The base camp, which imports the records and gives the teams their initial data.
    Base,
    /// The team whose process is killed.
    North,
    /// The other team, which never connects to the north team.
    South,
    /// Carries changes between the other nodes, and is switched off between visits.
    Courier,
}

/// The running processes and the directory that holds their data.
#[derive(Debug)]
pub(super) struct Camp {
    running: BTreeMap<Role, Serving>,
    // The store's public root key. The base camp holds the secret key.
    root: PublicKey,
    // The URL of the north team, whose writers reconnect after its restart.
    north_url: String,
    // Keeps the port of `north_url` from other processes.
    _reservation: Option<TcpSocket>,
    // The temporary directory. It is dropped last, after all processes that write to it.
    scratch: Scratch,
}

impl Camp {
    /// Creates the directory and the root key, without starting any process.
    pub(super) fn new() -> Result<Self, Failure> {
        let scratch = Scratch::new()?;
        let root = identity_file::load_or_make(&scratch.path().join(ROOT_KEY))?;
        let (north_url, _reservation) = reserve_port().map_err(|cause| {
            check_failed(format!("cannot reserve a port on 127.0.0.1: {cause}")).caused_by(cause)
        })?;
        Ok(Self {
            running: BTreeMap::new(),
            north_url,
            _reservation,
            root: Ed25519Signer::new(root).public_key(),
            scratch,
        })
    }

    /// Starts a process, reusing its data from any earlier run. If `meets` is set, the process connects to the node
    /// with that role.
    pub(super) async fn start(&mut self, role: Role, meets: Option<Role>) -> Result<(), Failure> {
        let url = match role {
            Role::North => self.north_url.clone(),
            _ => ANY_PORT.to_owned(),
        };
        self.start_at(role, &["--listen", &url], meets).await
    }

    /// Starts the base camp's node with `--http`, and returns its HTTP URL.
    pub(super) async fn start_base_with_http(
        &mut self,
        address: SocketAddr,
    ) -> Result<String, Failure> {
        let listeners = ["--listen", ANY_PORT, "--http", &address.to_string()];
        self.start_at(Role::Base, &listeners, None).await?;
        let base = self.running.get_mut(&Role::Base);
        base.ok_or_else(|| not_running(Role::Base))?
            .next_url()
            .await
    }

    pub(super) fn serving(&self, role: Role) -> Result<&Serving, Failure> {
        self.running.get(&role).ok_or_else(|| not_running(role))
    }

    /// Stops a process, and keeps its data.
    pub(super) async fn leave(&mut self, role: Role) -> Result<(), Failure> {
        let serving = self.running.remove(&role);
        serving.ok_or_else(|| not_running(role))?.stop().await;
        Ok(())
    }

    /// Kills a process with SIGKILL, and returns its id.
    pub(super) async fn kill(&mut self, role: Role) -> Result<u32, Failure> {
        let serving = self.running.remove(&role);
        let mut serving = serving.ok_or_else(|| not_running(role))?;
        let pid = serving.pid();
        serving.kill()?;
        serving.gone().await;
        Ok(pid)
    }

    /// Returns the disk usage of a process's replica, in bytes.
    pub(super) fn disk_bytes(&self, role: Role) -> u64 {
        let mut bytes = 0;
        let mut dirs = vec![self.scratch.path().join(role.process())];
        while let Some(dir) = dirs.pop() {
            // Ignore files that are deleted during the scan.
            for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
                match entry.metadata() {
                    Ok(found) if found.is_dir() => dirs.push(entry.path()),
                    Ok(found) => bytes += found.len(),
                    Err(_) => {}
                }
            }
        }
        bytes
    }

    /// Runs one step of the demo. Fails if the step times out or a process exits.
    pub(super) async fn during<T>(
        &mut self,
        what: &str,
        step: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let outcome = tokio::select! {
            biased;
            failure = self.ended() => Some(Err(failure)),
            result = timeout(PATIENCE, step) => result.ok(),
        };
        match outcome {
            Some(result) => result.map_err(|failure| negative(failure).at(what)),
            None => Err(self.too_slow(what)),
        }
    }

    /// Stops all remaining processes, and deletes their data.
    pub(super) async fn stop(self) {
        let Self {
            running, scratch, ..
        } = self;
        for serving in running.into_values() {
            serving.stop().await;
        }
        drop(scratch);
    }

    // Waits until any process exits unexpectedly.
    async fn ended(&mut self) -> Failure {
        if self.running.is_empty() {
            return future::pending().await;
        }
        let all = self.running.values_mut();
        select_all(all.map(|serving| Box::pin(serving.ended())))
            .await
            .0
    }

    fn too_slow(&self, what: &str) -> Failure {
        let mut text = format!("{what}: timed out after {} s", PATIENCE.as_secs());
        for serving in self.running.values() {
            let last_words = serving.last_words();
            if !last_words.is_empty() {
                text.push_str(&format!(
                    "\nlast output of {}:\n{last_words}",
                    serving.name()
                ));
            }
        }
        check_failed(text).hint("run the command again; RUST_LOG=info makes the processes log more")
    }

    async fn start_at(
        &mut self,
        role: Role,
        listeners: &[&str],
        meets: Option<Role>,
    ) -> Result<(), Failure> {
        let data = self.scratch.path().join(role.process());
        let store = format!("{STORE}=replicated,root={}", self.root);
        let mut arguments: Vec<OsString> = vec!["--data".into(), data.into()];
        arguments.extend(
            ["--store", &store]
                .iter()
                .chain(listeners)
                .map(OsString::from),
        );
        // Elsewhere, the nodes would recognise neither each other nor the browser. Their data is made up.
        if !cfg!(target_os = "linux") {
            arguments.extend(["--allow", "any"].map(OsString::from));
        }
        if role == Role::Base {
            let key = self.scratch.path().join(ROOT_KEY);
            arguments.extend(["--root-key".into(), key.into()]);
        }
        if let Some(other) = meets {
            let url = self.serving(other)?.keyed_url();
            arguments.extend(["--connect".to_owned(), url].map(OsString::from));
        }
        let name = role.name()?;
        let start = Serving::start(&name, &arguments);
        match timeout(PATIENCE, start).await {
            Ok(started) => {
                self.running.insert(role, started?);
                Ok(())
            }
            Err(_) => Err(self.too_slow(&format!("starting {name}"))),
        }
    }
}

impl Role {
    /// The roles that write records: all except the courier.
    pub(super) const ALL: [Self; 3] = [Self::Base, Self::North, Self::South];

    /// Returns the PROCESS part of the node name `MACHINE/PROCESS`.
    pub(super) const fn process(self) -> &'static str {
        match self {
            Self::Base => "base",
            Self::North => "north",
            Self::South => "south",
            Self::Courier => "courier",
        }
    }

    pub(super) fn name(self) -> Result<NodeName, Failure> {
        NodeName::new("demo", self.process()).map_err(bug)
    }

    /// The address of this role's replica.
    pub(super) fn store(self) -> Result<StoreAddress, Failure> {
        Ok(StoreAddress::new(self.name()?, STORE.parse().map_err(bug)?))
    }
}

// Returns a URL with a free port, and the socket that holds the port. Only Linux lets a process listen beside that socket.
// The other systems assign their ports in turn, and so do not reuse this one soon.
fn reserve_port() -> io::Result<(String, Option<TcpSocket>)> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let url = format!("ws://{}", socket.local_addr()?);
    Ok((url, cfg!(target_os = "linux").then_some(socket)))
}

// Converts a failure to the kind `CheckFailed`, except for errors that the user can fix.
fn negative(failure: Failure) -> Failure {
    match failure.kind() {
        FailureKind::BadInput
        | FailureKind::File
        | FailureKind::OutputClosed
        | FailureKind::CheckFailed => failure,
        _ => check_failed(failure.to_string()).caused_by(failure),
    }
}

fn not_running(role: Role) -> Failure {
    Failure::new(
        FailureKind::Bug,
        format!("demo/{} is not running", role.process()),
    )
}

fn bug(cause: dhlrs_path::ParsePathError) -> Failure {
    Failure::new(FailureKind::Bug, cause.to_string()).caused_by(cause)
}
