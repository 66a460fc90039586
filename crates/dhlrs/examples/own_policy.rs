//! Two teams report the state of a well at once. A function of the program lets the worse state win.
//!
//! `cargo run -p dhlrs --example own_policy`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::error::Error;

use dhlrs::{NodeBuilder, Sibling, prelude::*};

/// The worst of the states. An unknown state is left to a person.
fn worst(values: &[Sibling]) -> Option<Value> {
    const STATES: [&str; 3] = ["fine", "low", "dry"];
    let rank = |own: &Sibling| {
        STATES
            .iter()
            .position(|state| own.value.as_text() == Some(state))
    };
    let ranks: Option<Vec<usize>> = values.iter().map(rank).collect();
    Some(STATES[ranks?.into_iter().max()?].into())
}

fn copy(machine: &str) -> Result<NodeBuilder, Box<dyn Error>> {
    let field = StoreOptions::replicated("field").policy("worst", worst);
    Ok(Node::builder(NodeName::new(machine, "main")?).store(field))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let (mut base, mut teams, mut tokens) = (copy("base")?, Vec::new(), Vec::new());
    for (name, w7, w8) in [("north", "dry", "flooded"), ("south", "fine", "low")] {
        let team = copy(name)?.listen("ws://127.0.0.1:0").start().await?;
        let store = team.store("field").await?;
        // The binding is replicated. These two have never met, so each one makes it.
        store.set_policy("wells.*.state", "worst").await?;
        store.set("wells.w7.state", w7).await?;
        store.set("wells.w8.state", w8).await?;
        tokens.push(store.token().await?);
        base = base.connect(team.listen_urls().remove(0));
        teams.push(team);
    }

    let base = base.start().await?;
    let store = base.store("field").await?;
    for token in &tokens {
        store.reach(token).timeout(Duration::from_secs(30)).await?;
    }
    // The later report said "fine".
    assert_eq!(
        store.get_as::<String>("wells.w7.state").await?.as_deref(),
        Some("dry")
    );

    let conflicts = store.conflicts("wells").await?;
    assert_eq!(conflicts.len(), 1);
    for conflict in conflicts {
        let values: Vec<String> = conflict
            .values
            .iter()
            .map(|own| own.value.to_string())
            .collect();
        println!("{}: {}", conflict.path, values.join(" or "));
        store.set(conflict.path, "low").await?;
    }
    assert!(store.conflicts("wells").await?.is_empty());

    for node in teams.into_iter().chain([base]) {
        node.shutdown().await;
    }
    Ok(())
}
