//! Finding the transport of a URL.

use std::sync::Arc;

use dhlrs_transport::{
    Channel, Keeps, Listener, MemoryBus, Registry, Transport, TransportError, TransportErrorKind,
    TransportUrl,
};

fn url(text: &str) -> TransportUrl {
    text.parse().unwrap()
}

#[tokio::test]
async fn an_unknown_scheme_lists_what_is_there() {
    let bus = MemoryBus::new();
    let mut registry = Registry::new();
    let err = registry.connect(&url("nats://h:1")).await.err().unwrap();
    assert_eq!(err.kind(), TransportErrorKind::UnknownScheme);
    assert!(
        err.to_string().contains("no transport is registered"),
        "{err}"
    );

    registry
        .register("memory", Arc::new(bus.endpoint("a").unwrap()))
        .unwrap();
    registry
        .register("other", Arc::new(bus.endpoint("b").unwrap()))
        .unwrap();
    let err = registry.listen(&url("nats://h:1")).await.err().unwrap();
    assert_eq!(err.kind(), TransportErrorKind::UnknownScheme);
    assert!(
        err.to_string()
            .contains("nats://h:1: the registered schemes are memory://, other://"),
        "{err}"
    );
    assert_eq!(registry.schemes().collect::<Vec<_>>(), ["memory", "other"]);
}

#[tokio::test]
async fn a_url_reaches_its_transport() {
    let bus = MemoryBus::new();
    let mut registry = Registry::new();
    registry
        .register("memory", Arc::new(bus.endpoint("a").unwrap()))
        .unwrap();
    let listener = registry.listen(&url("memory://a")).await.unwrap();
    registry.connect(listener.url()).await.unwrap();
}

#[test]
fn a_scheme_is_registered_once_and_must_be_one() {
    let endpoint = Arc::new(MemoryBus::new().endpoint("a").unwrap());
    let mut registry = Registry::new();
    registry.register("memory", endpoint.clone()).unwrap();
    let err = registry.register("memory", endpoint.clone()).unwrap_err();
    assert_eq!(err.kind(), TransportErrorKind::BadOptions);
    let err = registry.register("My Radio", endpoint).unwrap_err();
    assert_eq!(err.kind(), TransportErrorKind::BadUrl);
}

#[tokio::test]
async fn a_transport_without_topics_says_so() {
    struct Radio;
    #[async_trait::async_trait]
    impl Transport for Radio {
        async fn connect(&self, _: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
            unreachable!()
        }
        async fn listen(&self, _: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
            unreachable!()
        }
    }
    let mut registry = Registry::new();
    registry.register("radio", Arc::new(Radio)).unwrap();
    let bus = Arc::new(MemoryBus::new().endpoint("a").unwrap());
    registry.register("memory", bus).unwrap();

    let topic = registry.topic(&url("radio://h/t"), Keeps::Commands).await;
    assert_eq!(topic.err().unwrap().kind(), TransportErrorKind::Unsupported);
    let topic = registry.topic(&url("memory://h/t"), Keeps::Commands).await;
    topic.unwrap();
    for wrong in ["memory://h", "memory://h/", "memory://h/a/b"] {
        let err = registry.topic(&url(wrong), Keeps::Commands).await;
        let err = err.err().unwrap().to_string();
        assert!(err.contains("write memory://h/TOPIC"), "{err}");
    }
}
