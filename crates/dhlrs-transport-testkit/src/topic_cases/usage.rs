//! Cases for the declared use of a topic.

use dhlrs_transport::{Keeps, Record, TransportErrorKind};

use crate::TopicSite;

pub async fn a_topic_of_another_use_is_refused(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    for (kind, refused) in [
        ("dhlrs.set", &[Keeps::Replicas][..]),
        ("dhlrs.replica", &[Keeps::Publication, Keeps::Commands]),
        ("com.example.order", &[]),
    ] {
        let record = Record {
            headers: vec![("type".into(), kind.into())],
            ..Record::default()
        };
        topic.append(vec![record], None).await.unwrap();
        for keeps in [Keeps::Replicas, Keeps::Publication, Keeps::Commands] {
            let opened = site.transport.topic(&site.url, keeps).await;
            match opened.err() {
                None => assert!(!refused.contains(&keeps), "{keeps:?} takes {kind}"),
                Some(err) => {
                    assert!(refused.contains(&keeps), "{keeps:?} refuses {kind}: {err}");
                    assert_eq!(err.kind(), TransportErrorKind::BadOptions);
                    assert!(err.to_string().contains(kind), "{err}");
                }
            }
        }
    }
}
