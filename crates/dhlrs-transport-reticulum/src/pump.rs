//! The task that moves the bytes of one channel between its pipe and a Reticulum link.

use std::time::Duration;

use dhlrs_transport::{Advance, Channel, Medium, StreamChannel};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::debug;

use crate::MeshLink;
use crate::meter::{LinkMeter, Meter};
use crate::packets::{PAYLOAD_BYTES_MAX, Packets, TRIES_MAX};

/// Size in bytes of the pipe in each direction.
const PIPE_BYTES: usize = 4 << 10;

/// Maximum time in ms for which the last bytes of a dropped channel are sent.
const LINGER_MS_MAX: u64 = 2_000;

/// Creates a channel over a link. The background task stops soon after the channel or the link closes.
pub(crate) fn channel(link: MeshLink, peer: String, meter: &Meter) -> Box<dyn Channel> {
    let (near, far) = tokio::io::duplex(PIPE_BYTES);
    let (is_held, dropped) = oneshot::channel::<()>();
    let channel = StreamChannel::new(near, peer.clone(), Medium::Slow).holding(is_held);
    let (advance, meter) = (channel.advance(), meter.open_link());
    tokio::spawn(async move {
        let overdue = async {
            let _ = dropped.await;
            sleep(Duration::from_millis(LINGER_MS_MAX)).await;
        };
        tokio::select! {
            () = pump(link, far, &peer, &advance, meter) => {}
            () = overdue => {}
        }
    });
    Box::new(channel)
}

async fn pump(
    mut link: MeshLink,
    pipe: DuplexStream,
    peer: &str,
    advance: &Advance,
    mut meter: LinkMeter,
) {
    let (mut reader, mut writer) = tokio::io::split(pipe);
    let mut packets = Packets::new(link.rtt_ms());
    let start = Instant::now();
    let now_ms = || u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
    let mut buffer = [0; PAYLOAD_BYTES_MAX];
    let mut has_writer = true;
    loop {
        match packets.poll(now_ms(), &mut meter) {
            Ok(Some(packet)) => _ = link.sender().send_packet(&packet),
            Ok(None) => {}
            Err(_) => break debug!("{peer}: no answer to a packet after {TRIES_MAX} tries"),
        }
        if !has_writer && packets.is_idle() {
            break;
        }
        let (room_bytes, wake_ms) = (packets.room_bytes(), packets.wake_ms());
        let wake = start + Duration::from_millis(wake_ms.unwrap_or(0));
        tokio::select! {
            biased;
            read = reader.read(&mut buffer[..room_bytes]), if has_writer && room_bytes > 0 => match read {
                Ok(bytes @ 1..) => packets.write(now_ms(), &buffer[..bytes]),
                _ => has_writer = false,
            },
            // If the channel is dropped, these bytes are never read.
            written = writer.write(packets.unread()), if !packets.unread().is_empty() => {
                packets.consume(written.unwrap_or(packets.unread().len()));
            }
            packet = link.recv() => match packet {
                Some(packet) => {
                    let delivered = packets.delivered();
                    packets.receive(now_ms(), &packet);
                    // If a full packet is waiting behind the acknowledged packet, a long transfer is in progress.
                    if packets.delivered() > delivered && packets.room_bytes() == 0 {
                        advance.note_bytes();
                    }
                }
                None => break,
            },
            () = sleep_until(wake), if wake_ms.is_some() => {}
        }
    }
    drop(link);
    let _ = writer.write_all(packets.unread()).await;
}
