//! `--store`, `--allow`, `--resolve` and `--forward` split where they should.

use std::time::Duration;

use dhlrs::PublicKey;
use dhlrs_cli::{Allow, Failure, Forward, Resolve, StoreKind, StoreOption, TopicOption};

#[track_caller]
fn resolve(text: &str, store: &str, pattern: &str, address: &str, cache_ms: u64) {
    let read: Resolve = text
        .parse()
        .unwrap_or_else(|failure: Failure| panic!("{}", failure.to_text()));
    assert_eq!(
        (
            read.store.as_str(),
            read.pattern.as_str(),
            read.address.as_str(),
            read.cache
        ),
        (store, pattern, address, Duration::from_millis(cache_ms)),
        "{text}"
    );
}

#[test]
fn resolve_splits_at_the_first_equals_and_reads_cache_from_the_right() {
    resolve("main/a.*=m/p/s/b", "main", "a.*", "m/p/s/b", 0);
    resolve(
        "main/a=m/p/s/b.{x},cache=30",
        "main",
        "a",
        "m/p/s/b.{x}",
        30_000,
    );
    resolve("main/a=m/p/s/b,cache=0.5", "main", "a", "m/p/s/b", 500);
    resolve("main/a=m/p/s/#k=v", "main", "a", "m/p/s/#k=v", 0);
    resolve(r"main/a\=b=m/p/s/c", "main", r"a\=b", "m/p/s/c", 0);
    resolve(
        "main/a=m/p/s/b,cache=1,cache=2",
        "main",
        "a",
        "m/p/s/b,cache=1",
        2_000,
    );
}

#[test]
fn forward_wants_an_address() {
    let read: Forward = "main/orders.**=base/main/in/new".parse().unwrap();
    assert_eq!(read.address.to_string(), "base/main/in/new");
    assert_eq!(
        (read.store.as_str(), read.pattern.as_str()),
        ("main", "orders.**")
    );
}

#[test]
fn a_topic_is_bound_to_nodes_of_a_store() {
    let read: TopicOption = "main/orders.**=nats://hub:4222/shop".parse().unwrap();
    assert_eq!(read.url.to_string(), "nats://hub:4222/shop");
    assert_eq!(read.url.topic().unwrap(), "shop");
    assert_eq!(
        (read.store.as_str(), read.pattern.as_str()),
        ("main", "orders.**")
    );
    for text in [
        "main",
        "main/a=shop",
        "main/a=nats://hub",
        "main/a=nats://hub/a/b",
    ] {
        let failure = text.parse::<TopicOption>().unwrap_err();
        assert!(
            failure.hint_text().unwrap().contains("nats://HOST/TOPIC"),
            "{text}"
        );
    }
    let field = "field=replicated,topic=redis://hub/field,retain=all";
    let field: StoreOption = field.parse().unwrap();
    assert_eq!(field.topics[0].to_string(), "redis://hub/field");
    assert!(
        "field=owned,topic=redis://hub/field"
            .parse::<StoreOption>()
            .is_err()
    );
}

#[test]
fn stores_and_keys_may_say_more() {
    assert_eq!(
        "main".parse::<StoreOption>().unwrap(),
        "main=owned".parse().unwrap()
    );
    let key = "ab".repeat(32);
    let plain: Allow = key.parse().unwrap();
    assert_eq!((plain.key.to_string(), plain.name), (key.clone(), None));
    let named: Allow = format!("{key}=base/main").parse().unwrap();
    assert_eq!(named.name.unwrap().to_string(), "base/main");
}

#[test]
fn mistakes_show_the_form() {
    fn hint<T: std::str::FromStr<Err = Failure> + std::fmt::Debug>(text: &str) -> String {
        text.parse::<T>()
            .unwrap_err()
            .hint_text()
            .unwrap()
            .to_owned()
    }
    for text in [
        "main/a",
        "main/a=b",
        "ma in/a=m/p/s",
        "main/a..b=m/p/s",
        "main/a=m/p/s,cache=x",
        "main/a=m/p/s,cache=-1",
    ] {
        assert!(hint::<Resolve>(text).contains("cache=SECONDS"), "{text}");
    }
    for text in ["main/a", "main/a=m/p", "main/a=m/p/s/b..c", "=m/p/s"] {
        assert!(hint::<Forward>(text).contains("STORE/PATTERN="), "{text}");
    }
    for text in ["", "a/b", "main=shared", "main="] {
        assert!(hint::<StoreOption>(text).contains("NAME=owned"), "{text}");
    }
    for text in ["", "xyz", &format!("{}=x", "ab".repeat(32))] {
        assert!(hint::<Allow>(text).contains("dhlrs key"), "{text}");
    }
}

#[test]
fn a_store_is_owned_or_replicated() {
    let replicated = |root, retains_all| StoreKind::Replicated { root, retains_all };
    let root = PublicKey::from_bytes([0xab; 32]);
    let kind = |text: &str| {
        text.parse::<StoreOption>()
            .map(|store| (store.name.to_string(), store.kind))
    };
    for (text, expected) in [
        ("a", StoreKind::Owned),
        ("a=owned", StoreKind::Owned),
        ("a=replicated", replicated(None, false)),
        ("a=replicated,retain=all", replicated(None, true)),
        (
            &format!("a=replicated,root={root}"),
            replicated(Some(root), false),
        ),
        (
            &format!("a=replicated,root={root},retain=all"),
            replicated(Some(root), true),
        ),
    ] {
        let (name, found) = kind(text).unwrap();
        assert_eq!((name.as_str(), found), ("a", expected), "{text}");
    }
    for (text, said) in [
        ("a=", "not a kind of store"),
        ("a=Replicated", "not a kind of store"),
        ("a=strong", "not a kind of store"),
        ("a=owned,memory,sync=5s", "only one of"),
        ("a=replicated,sync=5s", "`replicated` have no option"),
        ("a,memory", "in `a,memory`"),
        ("a=owned,retain=all", "`owned` have no option"),
        ("a=replicated,", "`replicated` have no option"),
        ("a=replicated,retain=some", "`replicated` have no option"),
        ("=replicated", "in ``"),
    ] {
        let failure = kind(text).unwrap_err();
        assert!(failure.to_string().contains(said), "{text}: {failure}");
        assert!(
            failure.hint_text().unwrap().contains("NAME=replicated"),
            "{text}"
        );
    }
}

#[test]
fn a_root_is_a_key() {
    let failure = "field=replicated,root=me"
        .parse::<StoreOption>()
        .unwrap_err();
    let hint = failure.hint_text().unwrap();
    assert!(hint.contains("dhlrs key --identity FILE"), "{hint}");
}
