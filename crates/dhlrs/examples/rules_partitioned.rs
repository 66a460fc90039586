//! One engine has the customers, and another one the orders. Together they conclude what one engine with all facts would.
//!
//! `cargo run -p dhlrs --example rules_partitioned`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::prelude::*;

/// Only the conclusions `Gold` leave this engine.
const CUSTOMER_RULES: &str = r#"
fact Customer(spent: int) at "customers/all.{id}"
fact Gold(id) key id

rule "gold" when c: Customer(spent >= 1000) then emit Gold(id: c.id)
"#;

const ORDER_RULES: &str = r#"
fact Order(customer, amount: int) at "orders/open.{order}"
fact Gold(id) at "ranks/Gold.*" fresh 5m
fact Discount(order, amount) key order

rule "discount"
when o: Order(amount >= 100)
     exists Gold(id == o.customer)
then emit Discount(order: o.order, amount: o.amount - 90)
"#;

type Wrong = Box<dyn std::error::Error>;

#[tokio::main]
async fn main() -> Result<(), Wrong> {
    let crm = Node::builder("crm/main".parse()?)
        .store(StoreOptions::owned("customers"))
        .store(StoreOptions::rules("ranks", CUSTOMER_RULES))
        .listen("ws://127.0.0.1:0")
        .start()
        .await?;
    let shop = Node::builder("shop/main".parse()?)
        .store(StoreOptions::owned("orders"))
        .store(StoreOptions::mirror("ranks", "crm/main/ranks/Gold"))
        .store(StoreOptions::rules("prices", ORDER_RULES))
        .connect(crm.listen_urls().remove(0))
        .start()
        .await?;
    let (customers, orders) = (crm.store("customers").await?, shop.store("orders").await?);
    let prices = shop.store("prices").await?;

    customers.set("all.amara.spent", 1_200).await?;
    customers.set("all.bilal.spent", 300).await?;
    for (order, customer) in [("o1", "bilal"), ("o2", "amara")] {
        orders.set(["open", order, "customer"], customer).await?;
        orders.set(["open", order, "amount"], 100).await?;
    }
    until(&prices, "Discount.o2.amount", Some(10.into())).await?;
    assert!(prices.get("Discount.o1").await?.is_none());

    // A conclusion is withdrawn when its supporting fact at the other engine no longer holds.
    customers.set("all.amara.spent", 900).await?;
    until(&prices, "Discount.o2.amount", None).await?;
    println!("the discount came and went with the customer's rank");
    shop.shutdown().await;
    crm.shutdown().await;
    Ok(())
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
