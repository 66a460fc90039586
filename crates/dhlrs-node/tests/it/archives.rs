//! A centre keeps the records of a replaced gateway, and shows its sites.

use dhlrs_node::StoreOptions;
use dhlrs_process_testkit::until_async;

use crate::mesh::{Mesh, start, start_again, store, value};

#[tokio::test(start_paused = true)]
async fn a_replica_moves_the_record_of_a_replaced_gateway_and_shows_the_problems_of_its_successor()
{
    let mesh = Mesh::default();
    let centre = start(mesh.node("to").store(StoreOptions::replicated("main"))).await;
    let target = store(&centre, "to");
    let options =
        || StoreOptions::owned("main").forward_keeping("days.**", "to/main/main/in", "days.*");
    let builder = || mesh.node("from").store(options()).connect("memory://to");
    let mut gateway = None;
    for high in [-4, -19] {
        drop(gateway.take());
        let node = gateway.insert(start_again(builder).await);
        for (path, high) in [
            ("days.mon.high", high),
            ("days.tue.high", 0),
            ("days.last.high", high),
        ] {
            store(node, "from").set(path, high).await.unwrap();
        }
        until_async("the records to arrive", || async {
            value(&target, "in.last.high").await == Some(high.into())
        })
        .await;
    }
    assert_eq!(value(&target, "in.mon.high").await, Some((-19).into()));
    assert_eq!(value(&target, "in.mon-2.high").await, Some((-4).into()));
    assert_eq!(value(&target, "in.tue-2.high").await, None);

    let problems = async || target.sources().await.unwrap().remove(0).problems;
    until_async("the problem", || async {
        problems().await == ["records_moved"]
    })
    .await;
    target.dismiss_gaps().await.unwrap();
    until_async("its end", || async { problems().await.is_empty() }).await;
}
