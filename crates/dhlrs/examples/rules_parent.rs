//! A parent engine decides on orders with two others: it calls a risk engine over HTTP, and mirrors a pricing engine.
//!
//! `cargo run -p dhlrs --example rules_parent`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use axum::extract::Path as Segment;
use axum::{Router, routing::get};
use dhlrs::FunctionError;
use dhlrs::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const PRICING: &str = r#"
fact Item(cost: int) at "items/all.{item}"
fact Price(item, amount) key item

rule "price" when i: Item() then emit Price(item: i.item, amount: i.cost * 2)
"#;

const PARENT: &str = r#"
fact Order(customer: int, item) at "orders/open.{order}"
fact Price(item, amount: int) at "prices/Price.*"
fact Risk(order, score) key order
fact Decision(order, verdict) key order

rule "ask" when o: Order() then call risk(customer: o.customer) into Risk(order: o.order, score: answer.score)

rule "approve"
when o: Order()  p: Price(item == o.item)  r: Risk(order == o.order, score * p.amount < 1000)
then emit Decision(order: o.order, verdict: "approve")

rule "review"
when o: Order()  p: Price(item == o.item)  r: Risk(order == o.order, score * p.amount >= 1000)
then emit Decision(order: o.order, verdict: "review")
"#;

type Wrong = Box<dyn std::error::Error>;

#[tokio::main]
async fn main() -> Result<(), Wrong> {
    // The risk engine is any web service. This one takes a customer's number for the score.
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let risk = listener.local_addr()?;
    let score = async |Segment(customer): Segment<u32>| format!(r#"{{"score":{customer}}}"#);
    tokio::spawn(
        axum::serve(listener, Router::new().route("/{customer}", get(score))).into_future(),
    );

    let pricing = Node::builder("pricing/main".parse()?)
        .store(StoreOptions::owned("items"))
        .store(StoreOptions::rules("prices", PRICING))
        .listen("ws://127.0.0.1:0")
        .start()
        .await?;
    // With the program `dhlrs`, `--function risk=URL` makes the request.
    let parent = Node::builder("parent/main".parse()?)
        .store(StoreOptions::owned("orders"))
        .store(StoreOptions::mirror("prices", "pricing/main/prices/Price"))
        .store(StoreOptions::rules("desk", PARENT))
        .function("risk", move |call| async move {
            let customer = call
                .argument("customer")
                .and_then(Value::as_int)
                .unwrap_or_default();
            let answer = ask(risk, customer).await;
            answer.map_err(|cause| FunctionError::passing(cause.to_string()))
        })
        .connect(pricing.listen_urls().remove(0))
        .start()
        .await?;
    let (items, orders) = (pricing.store("items").await?, parent.store("orders").await?);
    let desk = parent.store("desk").await?;

    items.set("all.tea.cost", 10).await?;
    for (order, customer) in [("o1", 7), ("o2", 80)] {
        orders.set(["open", order, "customer"], customer).await?;
        orders.set(["open", order, "item"], "tea").await?;
    }
    until(&desk, "Decision.o1.verdict", Some("approve".into())).await?;
    until(&desk, "Decision.o2.verdict", Some("review".into())).await?;

    items.set("all.tea.cost", 5).await?;
    until(&desk, "Decision.o2.verdict", Some("approve".into())).await?;
    println!("the risky order was approved when the price fell");
    parent.shutdown().await;
    pricing.shutdown().await;
    Ok(())
}

async fn ask(service: std::net::SocketAddr, customer: i64) -> std::io::Result<String> {
    let (mut stream, mut response) = (TcpStream::connect(service).await?, String::new());
    stream
        .write_all(format!("GET /{customer} HTTP/1.0\r\n\r\n").as_bytes())
        .await?;
    stream.read_to_string(&mut response).await?;
    Ok(response
        .rsplit("\r\n")
        .next()
        .unwrap_or_default()
        .to_owned())
}

/// Waits until the store has a value at this path, or has none.
async fn until(store: &StoreHandle, path: &str, wanted: Option<Value>) -> Result<(), Wrong> {
    let is_there = async {
        // A mirror refuses reads until it has its first copy.
        while !(store.get(path).await)
            .is_ok_and(|found| found.and_then(|own| own.value().cloned()) == wanted)
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    Ok(tokio::time::timeout(Duration::from_secs(60), is_there).await?)
}
