//! Reads into a program's own types, and the naming of stores and clients.

use dhlrs_bag::{Branch, Value};
use dhlrs_node::{ErrorKind, FromValue, Node, StoreOptions};
use dhlrs_process_testkit::PATIENCE;
use dhlrs_wire::RefusalKind;

use crate::mesh::{Mesh, join, start, store};

#[derive(Debug, PartialEq)]
struct Metres(f64);

impl FromValue for Metres {
    const EXPECTED: &'static str = "a depth above 0";

    fn from_value(value: &Value) -> Option<Self> {
        f64::from_value(value).filter(|own| *own > 0.0).map(Self)
    }
}

#[tokio::test]
async fn a_value_is_read_as_the_type_that_is_asked_for() {
    let mesh = Mesh::default();
    let node = start(mesh.owner("base")).await;
    let wells = store(&node, "base");
    wells.set("w1.depth", 12).await.unwrap();
    wells.set("w1.village", "Alto").await.unwrap();
    wells.set("w1.note", Value::Null).await.unwrap();
    assert_eq!(wells.get_as("w1.depth").await.unwrap(), Some(12_u32));
    assert_eq!(wells.get_as("w1.depth").await.unwrap(), Some(Metres(12.0)));
    let village = wells.get_as::<String>("w1.village").await.unwrap();
    assert_eq!(village.as_deref(), Some("Alto"));
    for nothing in ["w1.note", "w2.depth"] {
        assert_eq!(wells.get_as::<i64>(nothing).await.unwrap(), None);
    }
    wells.set("w2", Branch::new()).await.unwrap();
    wells.set("w1.depth", -1).await.unwrap();
    for (path, said) in [
        ("w1.village", "expected a depth above 0, found text"),
        ("w1.depth", "expected a depth above 0, found int"),
        ("w2", "expected a depth above 0, found a bag"),
    ] {
        let error = wells.get_as::<Metres>(path).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WrongType);
        assert_eq!(error.to_string(), format!("{path}: {said}"));
    }
}

#[tokio::test]
async fn a_store_has_a_name_here_and_an_address_everywhere() {
    let mesh = Mesh::default();
    let far = start(mesh.owner("far")).await;
    let near = join(mesh.node("near"), &["far"]).await;
    let there = near.store("far/main/main").await.unwrap();
    there.set("a", 1).await.unwrap();
    for here in ["main", "//main", "far/main/main"] {
        let here = far.store(here).await.unwrap();
        assert_eq!(here.get_as("a").await.unwrap(), Some(1_i64));
    }
    for (name, kind) in [
        ("a/b", ErrorKind::BadPath),
        ("a/b/c/d", ErrorKind::BadPath),
        ("//", ErrorKind::BadPath),
        ("//a/b", ErrorKind::BadPath),
        ("", ErrorKind::BadPath),
    ] {
        assert_eq!(near.store(name).await.unwrap_err().kind(), kind, "{name}");
    }
    let error = far.store("far/main/other").await.unwrap_err();
    assert!(error.to_string().contains("it has main"), "{error}");
}

#[tokio::test]
async fn clients_have_names_of_their_own() {
    let mesh = Mesh::default();
    let _far = start(mesh.owner("far")).await;
    let client = async |end: &str| {
        let client = Node::client("memory://far").unwrap();
        let client = start(client.transport("memory", mesh.bus.endpoint(end).unwrap())).await;
        client.connected(PATIENCE).await.unwrap();
        client
    };
    let (one, other) = (client("one").await, client("other").await);
    assert_ne!(one.name(), other.name());
    for (client, value) in [(&one, 1), (&other, 2), (&one, 3)] {
        let store = client.store("far/main/main").await.unwrap();
        store.set("a", value).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_names_a_store_without_its_node() {
    let mesh = Mesh::default();
    let client = Node::client("memory://far").unwrap();
    let client = start(client.transport("memory", mesh.bus.endpoint("one").unwrap())).await;
    let error = client.store("//main").await.unwrap_err();
    assert_eq!(error.refusal(), Some(RefusalKind::NoRoute));

    let far = start(mesh.owner("far")).await;
    client.connected(PATIENCE).await.unwrap();
    let there = client.store("//main").await.unwrap();
    assert_eq!(there.address(), store(&far, "far").address());
    let error = far.store("//other").await.unwrap_err();
    assert_eq!(error.refusal(), Some(RefusalKind::NoStore));
}

#[tokio::test]
async fn an_unsigned_integer_is_a_decimal_only_beyond_an_int() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    for (number, stored) in [
        ((1 << 63) - 1, "int"),
        (1 << 63, "decimal"),
        (u64::MAX, "decimal"),
    ] {
        here.set("n", number).await.unwrap();
        let value: Value = here.get_as("n").await.unwrap().unwrap();
        assert_eq!(value.type_name(), stored);
        assert_eq!(here.get_as("n").await.unwrap(), Some(number));
        assert_eq!(here.get_into("n").await.unwrap(), Some(number));
    }
    here.set("n", usize::MAX).await.unwrap();
    assert_eq!(here.get_as("n").await.unwrap(), Some(usize::MAX));
}

#[tokio::test]
async fn each_add_gets_its_own_sum() {
    let mesh = Mesh::default();
    let _far = start(mesh.owner("far").store(StoreOptions::replicated("field"))).await;
    let near = join(mesh.node("near"), &["far"]).await;
    let decimal = |text: &str| Value::Decimal(text.parse().unwrap());
    for name in ["far/main/main", "far/main/field"] {
        let store = near.store(name).await.unwrap();
        let sums = tokio::try_join!(store.add("n", 2).sum(), store.add("n", 3).sum());
        assert_eq!(sums.unwrap(), (2.into(), 5.into()));
        for write in [store.remove("n"), store.batch(Vec::new()).add("n", 1)] {
            assert_eq!(
                write.sum().await.unwrap_err().refusal(),
                Some(RefusalKind::Invalid)
            );
        }
        assert_eq!(store.add("n", 0).sum().await.unwrap(), 5.into());
        let sum = store.add("m", 1).add("n", decimal("0.50")).sum().await;
        assert_eq!(sum.unwrap(), decimal("5.50"));
    }
}
