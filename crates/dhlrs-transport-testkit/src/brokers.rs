//! NATS, Redis and Kafka servers for tests.
//!
//! `cargo xtask brokers up` starts the servers. If a broker is absent, its tests are skipped with a message. They fail
//! instead if `DHLRS_REQUIRE` lists that broker.
//!
//! ```no_run
//! use dhlrs_transport_testkit::brokers::Broker;
//!
//! // In a test:
//! let Some(broker) = Broker::nats() else { return };
//! println!("shared by all tests: {}", broker.url());
//!
//! let own = broker.private();
//! println!("for this test alone: {}", own.url());
//! ```

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::{fs, io};

use async_trait::async_trait;

use dhlrs_broker_testkit::{
    BrokerError, Endpoint, Home, Kind, Server, Setup, require_shared_network, skip,
};
use tempfile::TempDir;

use crate::BrokerFaults;

/// The directory for the saved copy of the broker's data.
const COPY: &str = "copy";

/// A broker that all tests share. Each test must use unique names, and must not change any settings.
#[derive(Clone, Debug)]
pub struct Broker {
    setup: Setup,
    endpoint: Endpoint,
    home: Home,
}

/// A broker for one test, which may inject [`BrokerFaults`]. The broker is stopped on drop.
#[derive(Debug)]
pub struct PrivateBroker {
    endpoint: Endpoint,
    server: Arc<Mutex<Server>>,
    // This field must be dropped last, because the server writes to the directory until the server is dropped.
    folder: TempDir,
}

impl Broker {
    /// NATS without TLS and password. `None`: the caller's test is skipped.
    pub fn nats() -> Option<Self> {
        Self::find(Setup::Nats, false)
    }

    /// NATS with TLS and a password.
    pub fn nats_tls() -> Option<Self> {
        Self::find(Setup::NatsTls, true)
    }

    /// Redis without TLS and password.
    pub fn redis() -> Option<Self> {
        Self::find(Setup::Redis, false)
    }

    /// Redis with TLS and a password.
    pub fn redis_tls() -> Option<Self> {
        Self::find(Setup::RedisTls, true)
    }

    /// Kafka without TLS and password.
    pub fn kafka() -> Option<Self> {
        Self::find(Setup::Kafka, false)
    }

    /// Kafka with TLS and a password, using SCRAM-SHA-512.
    pub fn kafka_tls() -> Option<Self> {
        Self::find(Setup::Kafka, true)
    }

    fn find(setup: Setup, tls: bool) -> Option<Self> {
        let kind = setup.kind();
        let found = find_endpoint(kind, tls).unwrap_or_else(|error| panic!("{error}"));
        if let Some((endpoint, home)) = found {
            return Some(Self {
                setup,
                endpoint,
                home,
            });
        }
        let what = format!("{kind}{} does not run", if tls { " with TLS" } else { "" });
        let is_required = kind.is_required().unwrap_or_else(|error| panic!("{error}"));
        assert!(
            !is_required,
            "{what}: start it with `cargo xtask brokers up`"
        );
        skip(&what);
        None
    }

    /// Returns the broker's URL, `SCHEME://HOST:PORT`.
    pub fn url(&self) -> &str {
        require_shared_network();
        &self.endpoint.url
    }

    /// Returns the user name; `None` if the broker requires no login.
    pub fn user(&self) -> Option<&str> {
        self.endpoint.user.as_deref()
    }

    /// The password of the user.
    pub fn password(&self) -> Option<&str> {
        self.endpoint.password.as_deref()
    }

    /// A PEM file with the authority that signed the broker's certificate.
    pub fn ca(&self) -> Option<&Path> {
        self.endpoint.ca.as_deref()
    }

    /// Starts another broker of this kind, with no data.
    pub fn private(&self) -> PrivateBroker {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = Server::create(self.setup, &folder.path().join("server"), &self.home);
        let server = server.unwrap_or_else(|error| panic!("{error}"));
        let (kind, tls) = (
            self.setup.kind(),
            self.endpoint.serves(self.setup.kind(), true),
        );
        let endpoint = server.endpoints().iter().find(|one| one.serves(kind, tls));
        PrivateBroker {
            endpoint: endpoint.expect("a server has its endpoints").clone(),
            server: Arc::new(Mutex::new(server)),
            folder,
        }
    }
}

impl PrivateBroker {
    /// Returns the broker's URL, `SCHEME://HOST:PORT`. The URL does not change when the broker restarts.
    pub fn url(&self) -> &str {
        &self.endpoint.url
    }

    /// Returns the user name; `None` if the broker requires no login.
    pub fn user(&self) -> Option<&str> {
        self.endpoint.user.as_deref()
    }

    /// The password of the user.
    pub fn password(&self) -> Option<&str> {
        self.endpoint.password.as_deref()
    }

    /// A PEM file with the authority that signed the broker's certificate.
    pub fn ca(&self) -> Option<&Path> {
        self.endpoint.ca.as_deref()
    }

    /// Changes the server's state without blocking the test's other futures. Servers take seconds to start and stop.
    async fn change(
        &self,
        change: impl FnOnce(&mut Server) -> Result<(), BrokerError> + Send + 'static,
    ) {
        let server = Arc::clone(&self.server);
        let changed = tokio::task::spawn_blocking(move || {
            change(&mut server.lock().unwrap_or_else(PoisonError::into_inner))
        });
        let changed = changed.await.expect("no panic");
        changed.unwrap_or_else(|error| panic!("{error}"));
    }
}

#[async_trait]
impl BrokerFaults for PrivateBroker {
    async fn stop(&self) {
        self.change(Server::stop).await;
    }

    async fn kill(&self) {
        self.change(Server::kill).await;
    }

    async fn start(&self) {
        self.change(Server::start).await;
    }

    async fn pause(&self) {
        self.change(|server| server.pause()).await;
    }

    async fn resume(&self) {
        self.change(|server| server.resume()).await;
    }

    async fn remember(&self) {
        let copy = self.folder.path().join(COPY);
        self.change(move |server| {
            server.pause()?;
            replace(&server.data(), &copy);
            server.resume()
        })
        .await;
    }

    async fn roll_back(&self) {
        let copy = self.folder.path().join(COPY);
        self.change(move |server| {
            server.kill()?;
            replace(&copy, &server.data());
            server.start()
        })
        .await;
    }
}

fn find_endpoint(kind: Kind, tls: bool) -> Result<Option<(Endpoint, Home)>, BrokerError> {
    let Some(home) = Home::find()? else {
        return Ok(None);
    };
    let endpoint = home.state()?.endpoint(kind, tls).cloned();
    Ok(endpoint.map(|endpoint| (endpoint, home)))
}

/// Makes the directory `to` a copy of `from`.
#[doc(hidden)]
pub fn replace(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).expect("the former copy can be deleted");
    }
    copy(from, to).expect("the broker's data can be copied");
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            copy(&from, &to)?;
        } else {
            fs::copy(&from, &to)?;
        }
    }
    Ok(())
}
