//! A client of MQTT 5 brokers, with which a node stores the messages of devices and sends them commands. The URL is
//! `mqtt://HOST[:PORT]/TOPIC`. With TLS, the scheme is `mqtt+tls`.
//!
//! ```
//! use dhlrs_transport::Credentials;
//! use dhlrs_transport_mqtt::MqttTransport;
//!
//! # fn main() -> Result<(), dhlrs_transport::TransportError> {
//! let mut credentials = Credentials::new();
//! let broker = "mqtt://127.0.0.1".parse()?;
//! credentials.set(&broker, "user", "gateway")?;
//! credentials.set(&broker, "password", "secret")?;
//! // Give it to `NodeBuilder::transport`, for the scheme `mqtt`.
//! let transport = MqttTransport::builder().credentials(credentials).build()?;
//! println!("{transport:?}");
//! # Ok(())
//! # }
//! ```
//!
//! It serves `StoreOptions::consume`, `StoreOptions::publish` and `NodeBuilder::command_function`. MQTT has no log, so it
//! carries neither links nor the events of replicas.

mod builder;
mod connection;
mod empty_session;
mod error;
mod receiver;
mod sender;
mod tls;
mod transport;

pub use builder::MqttBuilder;
pub use transport::MqttTransport;
