//! Bad rules among good ones: what each comes to, and what it costs to replace a rule.

use std::time::{Duration, Instant};

use dhlrs_bag::{Edit, GuardedEdit, Value};
use dhlrs_node::{Node, StoreHandle, StoreOptions};
use dhlrs_path::Path;

use crate::Wrong;

const RULES: usize = 500;
const FACTS: usize = 100_000;
/// Edits of a transaction at the beginning.
const BATCH: usize = 2_000;
/// How long anything may take.
const PATIENCE: Duration = Duration::from_secs(300);

/// Three rules that do too much, and others that look for an amount each.
const BAD: &str = r#"
fact Order(amount: int, open: bool)  at "shop/orders.{order}"
fact Switch(on: bool)                at "shop/switches.{switch}"
fact Pair(a, b)                      key a, b

rule "pairs" when a: Order() b: Order() then emit Pair(a: a.order, b: b.order)
rule "up" when s: Switch(not on) then set s.on = true
rule "down" when s: Switch(on) then set s.on = false
rule "flood" when o: Order(open) then set o.open = false
"#;

fn text(changed: usize) -> String {
    let good = (0..RULES - 4).map(|rule| {
        // Another amount makes another rule.
        let amount = if rule == changed { rule + RULES } else { rule };
        format!(
            "fact Found{rule}(order) key order\n\
             rule \"find {rule}\" when o: Order(amount == {amount}) then emit Found{rule}(order: o.order)\n"
        )
    });
    good.fold(BAD.to_owned(), |text, rule| text + &rule)
}

/// The seconds that it takes to load all rules, and to replace one of them.
///
/// # Errors
///
/// When a bad rule does not end as `docs/reference/rules.md` says, or a good one suffers.
pub(crate) async fn seconds() -> Result<(f64, f64), Wrong> {
    let node = Node::builder("shop/main".parse()?)
        .store(StoreOptions::owned("shop"))
        .store(StoreOptions::rules("desk", ""))
        .start()
        .await?;
    let (shop, desk) = (node.store("shop").await?, node.store("desk").await?);
    let mut edits: Vec<GuardedEdit> = vec![set("switches.s1.on", false)?];
    for order in 0..FACTS {
        edits.push(set(
            &format!("orders.o{order}.amount"),
            (order % 1_000) as i64,
        )?);
        edits.push(set(&format!("orders.o{order}.open"), order % 2 == 0)?);
        if edits.len() >= BATCH {
            shop.transaction(std::mem::take(&mut edits)).await?;
        }
    }
    if !edits.is_empty() {
        shop.transaction(edits).await?;
    }

    let begun = Instant::now();
    desk.set("rules", text(RULES)).timeout(PATIENCE).await?;
    until(&desk, "Found7", FACTS as u32 / 1_000).await?;
    let all = begun.elapsed().as_secs_f64();
    for path in ["halted.pairs", "old.flood"] {
        until(&desk, path, 0).await?;
    }
    let status = desk.read("").reduced_by("status").await?.into_bag().await?;
    let status = status.ok_or("the rules have no status")?;
    let cut = ["up", "down"].map(|rule| status.get(&format!("rules.{rule}.loops_cut")).cloned());
    if !cut.iter().flatten().any(|cut| *cut != Value::from(0)) {
        return Err(format!("nobody has cut the loop of two rules: {cut:?}").into());
    }
    // The others go on.
    shop.set("orders.new.amount", 7).await?;
    until(&desk, "Found7", FACTS as u32 / 1_000 + 1).await?;

    let begun = Instant::now();
    desk.set("rules", text(7)).timeout(PATIENCE).await?;
    while desk.get("Found7.new").timeout(PATIENCE).await?.is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let one = begun.elapsed().as_secs_f64();
    node.shutdown().await;
    Ok((all, one))
}

fn set(path: &str, value: impl Into<Value>) -> Result<GuardedEdit, Wrong> {
    let path = Path::parse(path)?.into_owned();
    Ok(Edit::set(path, value.into()).into())
}

/// Waits until a bag node is there with so many children.
async fn until(store: &StoreHandle, path: &str, children: u32) -> Result<(), Wrong> {
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE {
        let found = store.get(path).timeout(PATIENCE).await?;
        if found.is_some_and(|found| found.row.children >= children.into()) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    Err(format!("{path} has not come to {children} children").into())
}
