//! Finds the members of a cluster on the LAN, by multicast DNS.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dhlrs_raft::MemberId;
use mdns_sd::{Receiver, ServiceDaemon, ServiceEvent, ServiceInfo};

use crate::discovery::peer::Address;
use crate::error::ClusterError;

const SERVICE: &str = "_dhlrs._tcp.local.";
/// The property that holds a hash of the cluster's name, because a name may be longer than a property.
const CLUSTER: &str = "cluster";
/// The maximum number of remembered services.
const SERVICES_MAX: usize = 256;

/// Announces this member, and listens for other members, until this value is dropped.
pub(super) struct Lan {
    daemon: ServiceDaemon,
    events: Receiver<ServiceEvent>,
    cluster: String,
    own: String,
    /// The addresses of each member, keyed by the name of its service.
    found: BTreeMap<String, Vec<Address>>,
}

impl Lan {
    /// `url` is the URL of the member's listener.
    pub(super) fn join(name: &str, member: MemberId, url: &str) -> Result<Self, ClusterError> {
        let port = url
            .trim_end_matches('/')
            .rsplit_once(':')
            .and_then(|(_, port)| port.parse().ok());
        let port = port.filter(|_| url.starts_with("ws://"));
        let port = port.ok_or_else(|| {
            ClusterError::config(format!(
                "on the LAN, a member must listen at ws://, not {url}"
            ))
        })?;
        let failed =
            |error| ClusterError::config(format!("cannot look for members on the LAN: {error}"));
        let cluster = blake3::hash(name.as_bytes()).to_hex()[..16].to_owned();
        let instance = format!("dhlrs-{member:016x}");
        let (host, properties) = (format!("{instance}.local."), [(CLUSTER, cluster.as_str())]);
        let service = ServiceInfo::new(SERVICE, &instance, &host, (), port, &properties[..])
            .map_err(failed)?;
        let daemon = ServiceDaemon::new().map_err(failed)?;
        let lan = Self {
            events: daemon.browse(SERVICE).map_err(failed)?,
            daemon,
            cluster,
            own: service.get_fullname().to_owned(),
            found: BTreeMap::new(),
        };
        lan.daemon
            .register(service.enable_addr_auto())
            .map_err(failed)?;
        Ok(lan)
    }

    /// Returns the currently known IPv4 addresses of the other members.
    pub(super) fn addresses(&mut self) -> Vec<Address> {
        for event in self.events.try_iter() {
            match event {
                ServiceEvent::ServiceResolved(service)
                    if service.fullname != self.own
                        && service.get_property_val_str(CLUSTER) == Some(&self.cluster)
                        && self.found.len() < SERVICES_MAX =>
                {
                    let ips = service
                        .addresses
                        .iter()
                        .map(|ip| ip.to_ip_addr())
                        .filter(|ip| ip.is_ipv4());
                    let addresses =
                        ips.map(|ip| Address::Socket(SocketAddr::new(ip, service.port)));
                    self.found
                        .insert(service.fullname.clone(), addresses.collect());
                }
                ServiceEvent::ServiceRemoved(_, name) => drop(self.found.remove(&name)),
                _ => {}
            }
        }
        self.found.values().flatten().cloned().collect()
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        // The daemon's thread sends an mDNS goodbye on the LAN, and exits.
        let _ = self.daemon.shutdown();
    }
}
