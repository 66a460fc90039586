//! Channels over a broker that fails, and against a peer that writes datagrams by hand. Time is paused.

use std::time::Duration;

use bytes::Bytes;
use dhlrs_transport::{
    Channel, Listener, Mailbox, Medium, MemoryPubSub, PubSub, Received, Transport,
    TransportErrorKind, TransportUrl,
};
use tokio::time::{Instant, sleep, timeout};

const HUB: &str = "dhlrs.plant.hub";
const OPEN: u8 = 1;
const OPENED: u8 = 2;
const DATA: u8 = 3;
const TAKEN: u8 = 4;
const RESET: u8 = 5;

fn url() -> TransportUrl {
    "memory+pubsub://broker/plant/hub".parse().unwrap()
}

async fn listening() -> (MemoryPubSub, Box<dyn Listener>) {
    let broker = MemoryPubSub::new();
    let listener = broker.listen(&url()).await.unwrap();
    (broker, listener)
}

async fn connect(broker: &MemoryPubSub, listener: &dyn Listener) -> [Box<dyn Channel>; 2] {
    let near = broker.connect(&url()).await.unwrap();
    [near, listener.accept().await.unwrap()]
}

async fn passes(from: &dyn Channel, to: &dyn Channel, text: &'static str) {
    from.send(text.into()).await.unwrap().await.unwrap();
    assert_eq!(to.recv().await.unwrap(), Received::Frame(text.into()));
}

async fn has_ended(channel: &dyn Channel) {
    let err = channel.recv().await.unwrap_err();
    assert_eq!(err.kind(), TransportErrorKind::Closed, "{err}");
}

/// The connecting side of a channel, by hand.
struct Peer {
    mailbox: Box<dyn Mailbox>,
    id: [u8; 16],
}

impl Peer {
    async fn new(broker: &MemoryPubSub, number: u16) -> Self {
        let address = format!("{HUB}.{number:032x}");
        Self {
            mailbox: broker.open(&url(), &address).await.unwrap(),
            id: u128::from(number).to_be_bytes(),
        }
    }

    async fn opened(broker: &MemoryPubSub, number: u16) -> Self {
        let peer = Self::new(broker, number).await;
        peer.say(OPEN, 0, b"").await;
        assert_eq!(peer.hear().await, Some((OPENED, 0, 0)));
        peer
    }

    async fn say(&self, kind: u8, count: u64, data: &[u8]) {
        let datagram = [&[kind], &self.id[..], &count.to_be_bytes(), data].concat();
        self.mailbox.publish(HUB, datagram.into()).await.unwrap();
    }

    /// The kind, the count and the length of the data. `None`: nothing comes within a second.
    async fn hear(&self) -> Option<(u8, u64, usize)> {
        let heard = timeout(Duration::from_secs(1), self.mailbox.recv()).await;
        let datagram = heard.ok()?.unwrap();
        assert_eq!(datagram[1..17], self.id);
        let count = u64::from_be_bytes(datagram[17..25].try_into().unwrap());
        Some((datagram[0], count, datagram.len() - 25))
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_is_a_network_even_in_memory() {
    let (broker, listener) = listening().await;
    assert!(!listener.is_local());
    for channel in connect(&broker, &*listener).await {
        assert_eq!(channel.medium(), Medium::Network);
        let capability = channel.capability();
        assert!(capability.ordered && capability.reliable && !capability.encrypted);
    }
}

#[tokio::test]
async fn realm_and_name_are_words() {
    let long = format!("/{}/hub", "r".repeat(65));
    for path in [
        "", "/plant", "/plant/", "//hub", "/a/b/c", "/a.b/hub", "/plant/*", "/plant/>", &long,
    ] {
        let url = format!("memory+pubsub://broker{path}").parse().unwrap();
        let err = MemoryPubSub::new().listen(&url).await.err().unwrap();
        assert_eq!(err.kind(), TransportErrorKind::BadUrl, "{path}");
        assert!(err.to_string().contains("/REALM/NAME"), "{err}");
    }
}

#[tokio::test(start_paused = true)]
async fn lost_and_repeated_opens_make_one_channel() {
    let (broker, listener) = listening().await;
    broker.lose(3);
    broker.repeat(2);
    let [near, far] = connect(&broker, &*listener).await;
    passes(&*near, &*far, "there").await;
    passes(&*far, &*near, "back").await;
    assert!(
        timeout(Duration::from_secs(60), listener.accept())
            .await
            .is_err()
    );
}

#[tokio::test(start_paused = true)]
async fn connecting_gives_up_after_five_seconds() {
    let began = Instant::now();
    let err = MemoryPubSub::new().connect(&url()).await.err().unwrap();
    assert_eq!(err.kind(), TransportErrorKind::Unavailable, "{err}");
    assert!(err.to_string().contains("no node listens"), "{err}");
    assert_eq!(began.elapsed().as_secs(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_lost_datagram_ends_both_sides_and_nothing_after_it_is_delivered() {
    let (broker, listener) = listening().await;
    let [near, far] = connect(&broker, &*listener).await;
    passes(&*near, &*far, "first").await;
    broker.lose(1);
    for text in ["lost", "later"] {
        near.send(text.into()).await.unwrap().await.unwrap();
        sleep(Duration::from_millis(1)).await;
    }
    has_ended(&*far).await;
    has_ended(&*near).await;
}

#[tokio::test(start_paused = true)]
async fn a_repeated_datagram_is_delivered_once_and_ends_the_channel() {
    let (broker, listener) = listening().await;
    let [near, far] = connect(&broker, &*listener).await;
    broker.repeat(1);
    passes(&*far, &*near, "once").await;
    has_ended(&*near).await;
    has_ended(&*far).await;
}

#[tokio::test(start_paused = true)]
async fn a_listener_outlives_its_broker() {
    let broker = MemoryPubSub::new();
    broker.stop();
    let listener = broker.listen(&url()).await.unwrap();
    for _ in 0..3 {
        listener.changed(true).await;
        sleep(Duration::from_secs(100)).await;
        broker.start();
        listener.changed(false).await;
        let [near, far] = connect(&broker, &*listener).await;
        passes(&*near, &*far, "again").await;
        broker.stop();
        has_ended(&*near).await;
        has_ended(&*far).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_quiet_listener_keeps_its_mailbox_and_a_deaf_one_replaces_it() {
    let (broker, listener) = listening().await;
    let [near, far] = connect(&broker, &*listener).await;
    sleep(Duration::from_secs(3_600)).await;
    passes(&*near, &*far, "still").await;

    broker.forget_subscribers();
    let began = Instant::now();
    has_ended(&*far).await;
    assert_eq!(began.elapsed().as_secs(), 30);
    listener.changed(false).await;
    let [near, far] = connect(&broker, &*listener).await;
    passes(&*near, &*far, "again").await;
}

#[tokio::test(start_paused = true)]
async fn a_listener_that_comes_back_leaves_a_taken_name_alone() {
    // In one run of 25, the random retry of the first listener falls into the probe of the second, when the name is free.
    for _ in 0..6 {
        let broker = MemoryPubSub::new();
        broker.stop();
        let first = broker.listen(&url()).await.unwrap();
        sleep(Duration::from_secs(100)).await;
        broker.start();
        let second = broker.listen(&url()).await;
        if timeout(Duration::from_secs(2), first.changed(false))
            .await
            .is_ok()
        {
            continue;
        }
        let second = second.unwrap();
        assert!(
            timeout(Duration::from_secs(300), first.changed(false))
                .await
                .is_err()
        );
        drop(second);
        return first.changed(false).await;
    }
    panic!("the first listener takes the name each time");
}

#[tokio::test(start_paused = true)]
async fn of_two_listeners_that_have_missed_each_other_one_gives_way() {
    let (broker, url) = (MemoryPubSub::new(), url());
    let (one, other) = tokio::try_join!(broker.listen(&url), broker.listen(&url)).unwrap();
    sleep(Duration::from_secs(300)).await;
    let mut listening = Vec::new();
    for listener in [&one, &other] {
        if timeout(Duration::ZERO, listener.changed(false))
            .await
            .is_ok()
        {
            listening.push(listener);
        }
    }
    assert_eq!(listening.len(), 1);
    let near = broker.connect(&url).await.unwrap();
    near.send("hello".into()).await.unwrap().await.unwrap();
    // Each look of the other listener has left a channel that has ended.
    while listening[0].accept().await.unwrap().recv().await.is_err() {}
}

#[tokio::test(start_paused = true)]
async fn a_dropped_listener_serves_its_channels_and_nobody_else() {
    let (broker, listener) = listening().await;
    let [near, far] = connect(&broker, &*listener).await;
    drop(listener);
    let stranger = Peer::new(&broker, 1).await;
    stranger.say(OPEN, 0, b"").await;
    stranger.say(DATA, 0, b"x").await;
    assert_eq!(stranger.hear().await, None);
    passes(&*near, &*far, "still").await;
}

#[tokio::test(start_paused = true)]
async fn data_of_an_unknown_channel_is_reset_and_garbage_is_ignored() {
    let (broker, listener) = listening().await;
    let peer = Peer::new(&broker, 1).await;
    for garbage in [&b"\x01"[..], &[1; 24], b"hello, is anybody there at all?"] {
        peer.mailbox
            .publish(HUB, Bytes::copy_from_slice(garbage))
            .await
            .unwrap();
    }
    peer.say(OPEN, 7, b"").await;
    peer.say(OPEN, 0, b"x").await;
    peer.say(9, 0, b"").await;
    peer.say(DATA, 0, &vec![0; (64 << 10) + 1]).await;
    assert_eq!(peer.hear().await, None);
    assert!(
        timeout(Duration::from_secs(1), listener.accept())
            .await
            .is_err()
    );
    peer.say(DATA, 5, b"x").await;
    assert_eq!(peer.hear().await, Some((RESET, 0, 0)));
}

#[tokio::test(start_paused = true)]
async fn a_sender_stays_within_one_mebibyte_of_the_last_taken() {
    let (broker, listener) = listening().await;
    let peer = Peer::opened(&broker, 1).await;
    let channel = listener.accept().await.unwrap();
    for _ in 0..3 {
        drop(channel.send(vec![0; 1 << 20].into()).await.unwrap());
    }
    let mut received = 0;
    for (taken, limit) in [(0, 1 << 20), (1_000, (1 << 20) + 1_000)] {
        peer.say(TAKEN, taken, b"").await;
        while let Some((kind, offset, bytes)) = peer.hear().await {
            assert_eq!((kind, offset), (DATA, received));
            assert!(bytes <= 64 << 10);
            received += bytes as u64;
        }
        assert_eq!(received, limit);
    }
    // The peer takes nothing more, and the dropped channel does not wait for it.
    drop(channel);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(peer.hear().await, Some((RESET, 0, 0)));
}

#[tokio::test(start_paused = true)]
async fn a_peer_beyond_its_window_is_reset() {
    let (broker, listener) = listening().await;
    let peer = Peer::opened(&broker, 1).await;
    let channel = listener.accept().await.unwrap();
    // Empty frames, sent while the other end is not receiving.
    for number in 0..17 {
        peer.say(DATA, number << 16, &[0; 1 << 16]).await;
    }
    sleep(Duration::from_millis(1)).await;
    let mut frames = 0;
    while channel.recv().await.is_ok() {
        frames += 1;
    }
    assert_eq!(frames, (1 << 20) / 4);
    assert_eq!(peer.hear().await, Some((RESET, 0, 0)));
}

#[tokio::test(start_paused = true)]
async fn a_full_listener_ignores_a_new_open() {
    let (broker, listener) = listening().await;
    let mut channels = Vec::new();
    for number in 0..1_024 {
        Peer::opened(&broker, number).await;
        channels.push(listener.accept().await.unwrap());
    }
    let late = Peer::new(&broker, 1_024).await;
    late.say(OPEN, 0, b"").await;
    assert_eq!(late.hear().await, None);
    channels.pop();
    sleep(Duration::from_millis(1)).await;
    late.say(OPEN, 0, b"").await;
    assert_eq!(late.hear().await, Some((OPENED, 0, 0)));
}
