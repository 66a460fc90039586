//! A reactive, lazy tree from `dhlrs-bag`, `dhlrs-trigger` and `dhlrs-resolver` alone: no node, no tokio, no thread.
//!
//! The weather is fetched when it is read, and a trigger turns it into advice.
//!
//! `cargo run -p dhlrs-resolver --example reactive_tree`

#![expect(clippy::print_stdout, reason = "an example shows its results")]

use std::collections::VecDeque;

use dhlrs_bag::{
    Attributes, Bag, Change, Changes, Content, Edit, Meta, Name, ResolverRef, Shown, Value,
};
use dhlrs_resolver::{
    Limits, Output, Read, Registry, Request, ResolverOptions, Resolvers, Slot, Source, Time,
};
use dhlrs_trigger::{Event, Flow, Reactions, Target, Triggers};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> Result<()> {
    let mut registry = Registry::new();
    registry.register("weather", ResolverOptions::default())?;
    let mut tree = ReactiveTree {
        bag: Bag::new(),
        triggers: Triggers::new(0),
        resolvers: Resolvers::new(registry, Limits::default()),
        fetches: 0,
    };

    let mut weather = ResolverRef::new(Name::new("weather")?);
    weather.cache_time_ms = 60_000;
    tree.edit(Edit::SetResolver {
        path: "today.sky".parse()?,
        resolver: Some(weather),
        content: None,
        attributes: None,
        position: None,
    })?;

    let umbrella = Edit::set("advice".parse()?, "umbrella");
    let hat = Edit::set("advice".parse()?, "hat");
    let advise = move |event: &Event<'_>, then: &mut Reactions| {
        let rains = *event.new() == Shown::Scalar("rain".into());
        then.emit_here(if rains { umbrella.clone() } else { hat.clone() });
        Flow::Continue
    };
    tree.triggers
        .on(Target::Pattern("*.sky".parse()?), advise)?;
    assert_eq!(tree.fetches, 0);

    // The second read comes from the cache. At the third, the cached value is too old.
    for (seconds, fetches, advice) in [(0, 1, "umbrella"), (30, 1, "umbrella"), (90, 2, "hat")] {
        let now = Time {
            wall_ms: 0,
            monotonic_ms: seconds * 1_000,
        };
        let sky = tree.get("today.sky", now)?;
        assert_eq!(tree.get("advice", now)?, advice.into());
        assert_eq!(tree.fetches, fetches);
        println!("after {seconds} s: {sky}, so take your {advice} (fetches: {fetches})");
    }
    Ok(())
}

struct ReactiveTree {
    bag: Bag,
    triggers: Triggers,
    resolvers: Resolvers,
    /// The number of calls of the resolver.
    fetches: u32,
}

impl ReactiveTree {
    fn edit(&mut self, edit: Edit) -> Result<()> {
        let changes = self.bag.edit(edit)?;
        self.notify(changes)
    }

    /// Reads a value. Its resolver runs first, unless the cached result is fresh.
    fn get(&mut self, path: &str, now: Time) -> Result<Value> {
        let node = self.bag.node(&path.parse()?).ok_or("no such bag node")?;
        let mut outputs = Vec::new();
        if let Some(resolver) = node.resolver() {
            let request = Request {
                slot: &Slot::Node(node.id()),
                path: &node.path(),
                source: Source::Node(resolver),
                attributes: node.attributes(),
                arguments: &Attributes::new(),
            };
            let deadline_ms = now.monotonic_ms + 1_000;
            if let Read::Ready(result) =
                self.resolvers
                    .read(now, &request, 0, deadline_ms, &mut outputs)
            {
                result?;
            }
        }
        while !outputs.is_empty() {
            match outputs.remove(0) {
                Output::Start { flight, .. } => {
                    let sky = self.fetch_weather();
                    self.resolvers.resolved(now, flight, Ok(sky), &mut outputs);
                }
                Output::Store { slot, content } => self.show(&slot, Some((*content).clone()))?,
                Output::Unstore { slot } => self.show(&slot, None)?,
                Output::Answer { result, .. } => _ = result?,
                // These matter for calls that run in the background.
                Output::Cancel { .. } | Output::Due { .. } | Output::Failed { .. } => {}
            }
        }
        Ok(self.bag.get(path).cloned().unwrap_or_default())
    }

    /// Stands in for a slow service.
    fn fetch_weather(&mut self) -> Content {
        self.fetches += 1;
        Content::from(if self.fetches == 1 { "rain" } else { "sun" })
    }

    /// Shows a result as an overlay, which readers and triggers see, and exports do not.
    fn show(&mut self, slot: &Slot, content: Option<Content>) -> Result<()> {
        if let Slot::Node(id) = slot
            && let Some(path) = self.bag.node_by_id(*id).map(|node| node.path())
        {
            let changes = self.bag.set_overlay(&path, content)?;
            self.notify(changes)?;
        }
        Ok(())
    }

    /// Calls the triggers, applies their edits, and repeats that for the changes of those edits.
    fn notify(&mut self, changes: Vec<Change>) -> Result<()> {
        let mut queue = VecDeque::from([(changes, Vec::new())]);
        while let Some((list, cause)) = queue.pop_front() {
            // The cause ends cycles of triggers.
            let meta = Meta {
                cause,
                ..Meta::default()
            };
            let changes = Changes {
                meta,
                list,
                transaction: false,
            };
            for emission in self.triggers.dispatch(&changes, None).emissions {
                queue.push_back((self.bag.edit(emission.edit)?, emission.cause));
            }
        }
        Ok(())
    }
}
