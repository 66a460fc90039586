//! Lines before brokers and nodes, which can be slow or cut.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use dhlrs_broker_testkit::Server;
use dhlrs_process_testkit::Relay;

use crate::XtaskError;

/// The URL of a server, behind a relay if there is a delay. The relay lasts as long as this process.
pub(crate) fn url(server: &mut Server, delay_ms: u64) -> Result<String, XtaskError> {
    let url = server
        .endpoints()
        .first()
        .map(|endpoint| endpoint.url.clone());
    let parts = url.as_deref().and_then(|url| url.rsplit_once(':'));
    let parts = parts.and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    let (host, own) = parts.ok_or_else(|| XtaskError::new("the broker has no address"))?;
    if delay_ms == 0 {
        return Ok(format!("{host}:{own}"));
    }
    let (relay, _) = line_to(&format!("{host}:{own}"))?;
    relay.delay(Duration::from_millis(delay_ms));
    let port = relay.address().port();
    server.advertise(own, port)?;
    Ok(format!("{host}:{port}"))
}

/// An open line to the port of a URL on this machine, and the address with which it opens again.
pub(crate) fn line_to(url: &str) -> Result<(Relay, SocketAddr), XtaskError> {
    let port = url
        .rsplit_once(':')
        .and_then(|(_, port)| port.parse::<u16>().ok());
    let port = port.ok_or_else(|| XtaskError::new(format!("{url} has no port")))?;
    let address = (Ipv4Addr::LOCALHOST, port).into();
    let relay = Relay::new()
        .map_err(|error| XtaskError::new(format!("the relay cannot listen: {error}")))?;
    relay.open(address);
    Ok((relay, address))
}
