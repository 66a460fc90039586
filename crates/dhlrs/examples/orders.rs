//! Rules over orders: joins, sums over groups, and reactions that write.
//!
//! `cargo run -p dhlrs --example orders`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::GuardedEdit;
use dhlrs::prelude::*;

const RULES: &str = r#"
fact Order(customer, amount: number, state)  at "shop/orders.{order}"
fact Customer(limit: number, blocked: bool)  at "shop/customers.{customer}"
fact Debt(customer, total)                   key customer
fact Risky(customer)                         key customer

rule "debt"
when t: from Order(state == "open") by customer take total = sum(amount)
then emit Debt(customer: t.customer, total: t.total)

rule "risky"
when c: Customer()
     d: Debt(customer == c.customer, total > c.limit)
then emit Risky(customer: c.customer)

rule "block"
when c: Customer(blocked != true)
     exists Risky(customer == c.customer)
then set c.blocked = true

rule "pack" salience 10
when o: Order(state == "paid")
then set o.state = "packed"
"#;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = Node::builder("shop/main".parse()?)
        .store(StoreOptions::owned("shop"))
        .store(StoreOptions::rules("desk", RULES))
        .start()
        .await?;
    let (shop, desk) = (node.store("shop").await?, node.store("desk").await?);
    let mut watch = shop.watch("customers").await?;
    for (customer, limit) in [("amara", 100), ("bilal", 500)] {
        let path = format!("customers.{customer}.limit");
        shop.set(path.as_str(), limit).await?;
    }
    for (order, customer, amount) in [
        ("o1", "amara", 80),
        ("o2", "amara", 70),
        ("o3", "bilal", 90),
    ] {
        // One revision each: rules never see half an order.
        let edit = |field: &str, value: Value| {
            let path = format!("orders.{order}.{field}").parse()?;
            Ok::<_, Box<dyn std::error::Error>>(GuardedEdit::from(Edit::set(path, value)))
        };
        let edits = vec![
            edit("customer", customer.into())?,
            edit("amount", amount.into())?,
            edit("state", "open".into())?,
        ];
        shop.transaction(edits).await?;
    }

    // The rules automatically block customers who owe more than the limit.
    let mut blocked = Vec::new();
    while blocked.is_empty() {
        let Some(WatchEvent::Changes(told)) = watch.next().await else {
            return Err("the watch has ended".into());
        };
        let changes = told.changes.iter();
        let changes = changes.filter(|change| change.path.as_str().ends_with(".blocked"));
        blocked.extend(changes.map(|change| change.path.to_string()));
    }
    assert_eq!(blocked, ["customers.amara.blocked"]);
    let debt = desk.get("Debt.amara.total").await?.ok_or("missing")?;
    assert_eq!(debt.value(), Some(&150.into()));

    // A reaction is a write like any other, with its rule as the reason.
    let mut watch = shop.watch("orders.o1.state").await?;
    shop.set("orders.o1.state", "paid").await?;
    let mut states = Vec::new();
    while states.len() < 2 {
        let Some(WatchEvent::Changes(told)) = watch.next().await else {
            return Err("the watch has ended".into());
        };
        states.push(told.meta.reason.unwrap_or_default().to_string());
    }
    assert_eq!(states, ["", "rule pack"]);
    println!("blocked: {blocked:?}, packed by {}", states.join(""));
    node.shutdown().await;
    Ok(())
}
