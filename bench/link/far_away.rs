//! TCP on loopback whose channels report a network, so that the link is sealed.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs::tcp::TcpTransport;
use dhlrs_link::ChannelProperties;
use dhlrs_transport::{
    Channel, Listener, Receipt, Received, Transport, TransportError, TransportUrl,
};

pub(crate) struct FarAway;

/// It has the default medium, which is `Network`.
struct FarChannel(Box<dyn Channel>);

#[async_trait]
impl Transport for FarAway {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        Ok(Box::new(FarChannel(
            TcpTransport::new().connect(url).await?,
        )))
    }

    // One side is enough for the seal.
    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        TcpTransport::new().listen(url).await
    }
}

#[async_trait]
impl Channel for FarChannel {
    fn capability(&self) -> &ChannelProperties {
        self.0.capability()
    }

    fn peer(&self) -> &str {
        self.0.peer()
    }

    async fn send(&self, frame: Bytes) -> Result<Receipt, TransportError> {
        self.0.send(frame).await
    }

    async fn recv(&self) -> Result<Received, TransportError> {
        self.0.recv().await
    }

    fn try_recv(&self) -> Option<Bytes> {
        self.0.try_recv()
    }

    fn write_now(&self, frames: &[Bytes]) -> bool {
        self.0.write_now(frames)
    }

    async fn close(&self, drain: Duration) -> Result<(), TransportError> {
        self.0.close(drain).await
    }
}
