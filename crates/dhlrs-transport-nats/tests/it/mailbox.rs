//! The connection under a link.

use std::time::Duration;

use bytes::Bytes;
use dhlrs_transport::{PubSub, TransportUrl};
use dhlrs_transport_nats::NatsTransport;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use crate::server;

/// Relays one connection as a busy server would serve it: it reads slowly, and gives up when a write fails.
/// The `Relay` of the process kit keeps forwarding after a failed write, and so hides the loss.
async fn slow_relay(port: u16) -> TransportUrl {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("nats://{}/plant/far", listener.local_addr().unwrap());
    tokio::spawn(async move {
        let (mut client, _) = listener.accept().await?;
        let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
        let (mut from_client, mut to_client) = client.split();
        let (mut from_server, mut to_server) = server.split();
        let upwards = async {
            let mut buffer = [0; 4096];
            while let bytes @ 1.. = from_client.read(&mut buffer).await? {
                to_server.write_all(&buffer[..bytes]).await?;
                sleep(Duration::from_millis(10)).await;
            }
            Ok(())
        };
        tokio::try_join!(upwards, copy(&mut from_server, &mut to_client))
    });
    url.parse().unwrap()
}

#[tokio::test]
async fn a_dropped_mailbox_delivers_its_last_datagrams_while_the_peer_sends() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    let nats = NatsTransport::new();
    let url = server::url("nats", &server, "plant/far");
    let far = nats.open(&url, "far").await.unwrap();
    let relayed = slow_relay(server.port()).await;
    let near = nats.open(&relayed, "near").await.unwrap();
    // A datagram that returns to its sender proves the subscription.
    for (mailbox, address) in [(&far, "far"), (&near, "near")] {
        mailbox.publish(address, Bytes::new()).await.unwrap();
        mailbox.recv().await.unwrap();
    }

    let datagrams = [1, 2, 3, 4].map(|byte| Bytes::from(vec![byte; 16 << 10]));
    for datagram in &datagrams {
        near.publish("far", datagram.clone()).await.unwrap();
    }
    drop(near);
    for datagram in datagrams {
        far.publish("near", Bytes::new()).await.unwrap();
        let received = timeout(Duration::from_secs(10), far.recv()).await;
        assert_eq!(received.unwrap().unwrap(), datagram);
    }
}
