//! Loss, strangers and mistakes.

use std::time::Duration;

use bytes::Bytes;
use dhlrs_transport::{Medium, Received, Transport, TransportErrorKind, TransportUrl};
use dhlrs_transport_reticulum::{Mesh, MeshService, Radio, ReticulumTransport};
use tokio::time::{Instant, sleep};

fn transport(radio: &Radio, secret: u8) -> ReticulumTransport {
    ReticulumTransport::new(&[secret; 32]).on(radio.station())
}

fn url(text: &str) -> TransportUrl {
    text.parse().unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_lossy_radio_carries_more_than_256_packets_both_ways() {
    let (radio, air) = Radio::builder()
        .bit_per_s(10_000)
        .loss_percent(10, 1)
        .build();
    air.carry(async {
        let listener = transport(&radio, 1)
            .listen(&url("rns://radio"))
            .await
            .unwrap();
        let (near, far) = loop {
            let Ok(near) = transport(&radio, 2).connect(listener.url()).await else {
                continue;
            };
            if let Ok(far) = tokio::time::timeout(Duration::from_secs(9), listener.accept()).await {
                break (near, far.unwrap());
            }
        };
        assert_eq!(near.medium(), Medium::Slow);
        assert!(near.capability().reliable && near.capability().ordered);
        let frame: Bytes = (0..150_000_u32).map(|at| (at % 251) as u8).collect();
        drop((
            near.send(frame.clone()).await.unwrap(),
            far.send(frame.clone()).await.unwrap(),
        ));
        let (there, back) = tokio::join!(far.recv(), near.recv());
        assert!(there.unwrap() == Received::Frame(frame.clone()));
        assert!(back.unwrap() == Received::Frame(frame));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn both_sides_of_an_idle_channel_notice_that_they_are_out_of_range() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let listener = transport(&radio, 1)
            .listen(&url("rns://radio"))
            .await
            .unwrap();
        let station = radio.station();
        let team = ReticulumTransport::new(&[2; 32]).on(station.clone());
        let near = team.connect(listener.url()).await.unwrap();
        let far = listener.accept().await.unwrap();
        station.set_in_range(false);
        let left = Instant::now();
        for channel in [near, far] {
            assert_eq!(
                channel.recv().await.unwrap_err().kind(),
                TransportErrorKind::Closed
            );
        }
        assert!(left.elapsed() < Duration::from_secs(15 * 60));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_listener_holds_64_channels() {
    let (radio, air) = Radio::builder().build();
    air.carry(async {
        let listener = transport(&radio, 1)
            .listen(&url("rns://radio"))
            .await
            .unwrap();
        let team = transport(&radio, 2);
        let mut held = Vec::new();
        for _ in 0..64 {
            held.push((
                team.connect(listener.url()).await.unwrap(),
                listener.accept().await.unwrap(),
            ));
        }
        let refused = team.connect(listener.url()).await.unwrap();
        assert_eq!(
            refused.recv().await.unwrap_err().kind(),
            TransportErrorKind::Closed
        );
        held.pop();
        sleep(Duration::from_secs(3)).await;
        let _near = team.connect(listener.url()).await.unwrap();
        listener.accept().await.unwrap();
    })
    .await;
}

#[test]
fn ten_thousand_malformed_packets_are_dropped_in_flat_memory() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    let (radio, air) = Radio::builder().build();
    let mut air = std::pin::pin!(air.carry(std::future::pending::<()>()));
    macro_rules! on_air {
        ($work:expr) => {
            runtime.block_on(async {
                tokio::select! { () = &mut air => unreachable!(), done = $work => done }
            })
        };
    }
    let base = transport(&radio, 1);
    let here = url("rns://radio");
    let listener = on_air!(base.listen(&here)).unwrap();
    let mesh = Mesh::from(radio.station());
    let stranger = on_air!(mesh.connect(MeshService::NODE, base.address())).unwrap();
    let far = on_air!(listener.accept()).unwrap();
    let flood = async {
        for number in 0..10_000_usize {
            // Too short, or out of sequence.
            let bytes = [0, 1, 3, 431][number % 4];
            stranger
                .sender()
                .send(&vec![2 + (number % 250) as u8; bytes])
                .await;
            sleep(Duration::from_millis(1)).await;
        }
    };
    let kept = allocation_counter::measure(|| on_air!(flood)).bytes_current;
    // Reticulum keeps the hashes of up to a million packets, to drop their repetitions.
    assert!(kept < 2 << 20, "{kept} bytes");

    on_air!(stranger.sender().send(b"\x01\x00\0\0\0\x02ok"));
    assert_eq!(on_air!(far.recv()).unwrap(), Received::Frame("ok".into()));
}

#[tokio::test]
async fn urls_need_a_port_and_an_address() {
    let transport = ReticulumTransport::new(&[1; 32]);
    let address = "0123456789abcdef0123456789abcdef";
    for text in [
        format!("rns://{address}"),
        format!("rns://127.0.0.1/{address}"),
        "rns://127.0.0.1:9".to_owned(),
        format!("rns://127.0.0.1:9/+{}", &address[1..]),
        format!("rns://127.0.0.1:9/{address}/a"),
    ] {
        let error = transport.connect(&url(&text)).await.err().unwrap();
        assert_eq!(error.kind(), TransportErrorKind::BadUrl, "{text}");
    }
    let foreign = url(&format!("rns://127.0.0.1:9/{address}"));
    let error = transport.listen(&foreign).await.err().unwrap().to_string();
    assert!(error.contains(&transport.address().to_string()), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_lost_keepalive_or_echo_closes_no_link() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let stations = [radio.station(), radio.station()];
        let on =
            |side: u8| ReticulumTransport::new(&[side; 32]).on(stations[usize::from(side)].clone());
        let listener = on(0).listen(&url("rns://radio")).await.unwrap();
        let near = on(1).connect(listener.url()).await.unwrap();
        let far = listener.accept().await.unwrap();
        let frame = Bytes::from_static(b"level");
        // The side that has sent the last data decides which request Reticulum would echo.
        for (from, to) in [(&near, &far), (&far, &near)] {
            for (sender, lost) in [(0, 1), (0, 2), (1, 1), (1, 2)] {
                drop(from.send(frame.clone()).await.unwrap());
                assert!(to.recv().await.unwrap() == Received::Frame(frame.clone()));
                sleep(Duration::from_secs(10)).await;
                let before = stations[sender].sent_bytes();
                while stations[sender].sent_bytes() < before + 20 * lost {
                    sleep(Duration::from_millis(100)).await;
                }
                stations[1 - sender].set_in_range(false);
                sleep(Duration::from_secs(1)).await;
                stations[1 - sender].set_in_range(true);
                let ended = tokio::time::timeout(Duration::from_secs(1_800), to.recv()).await;
                assert!(ended.is_err(), "packet {lost} of side {sender}");
            }
        }
    })
    .await;
}
