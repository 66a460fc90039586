//! The law of keys: a key lands at its own label or is refused, and no other key changes.

use std::fmt::Write;

use dhlrs::IntoPath;
use dhlrs_process_testkit::{PATIENCE, Random, repetitions};
use serde_json::{Value as Json, json};

use super::interfaces::{Interface, Interfaces};
use super::same;
use crate::Result;
use crate::case::Case;
use crate::client::Outcome;
use crate::store::{Site, Store};
use crate::waiting::ensure;

/// The writes of one run.
const WRITES: usize = 250;
/// Keys that are also syntax, or that join into each other.
const KEYS: [&str; 20] = [
    "a", "b", "a.b", "b.a", "a.b.a", "a/b", "#parent", "#0", "#-1", "#a=1", "*", "**", ".", "..",
    "../a", "a/parent", "?a", "a?b", "a@b", "a@b.a",
];
const PIECES: [&str; 16] = [
    "a", "0", ".", "/", "#", "?", "%", "%2F", " ", "*", "\\", "~", "&", "=", "+", "é",
];

row!(Spelling {
    /// A list of labels, which is never refused.
    Labels,
    /// Dotted text with escapes, or the segments of a URL.
    Text,
});

#[tokio::test]
async fn a_key_lands_at_its_own_label_in_an_owned_store() {
    Box::pin(holds(Store::Owned)).await;
}

#[tokio::test]
async fn a_key_lands_at_its_own_label_in_a_replicated_store() {
    Box::pin(holds(Store::Replicated)).await;
}

async fn holds(store: Store) {
    for seed in 0..repetitions(1, 20) {
        let result = Box::pin(run(store, 100 * store as u64 + seed)).await;
        assert!(result.is_ok(), "seed {seed}: {}", result.unwrap_err());
    }
}

async fn run(store: Store, seed: u64) -> Result {
    let site = Site::start(Case::plain(store)).await?;
    let mut interfaces = Interfaces::start(&site).await?;
    interfaces.present.retain(|own| *own != Interface::Import);
    let mut random = Random::new(seed);
    let root = interfaces.doors.store.clone();
    root.set_from("keys", &json!({})).timeout(PATIENCE).await?;
    let read = async || root.get_into::<Json>("").timeout(PATIENCE).await;
    let mut model = read().await?.unwrap();
    let mut refused = 0;
    for number in 0..WRITES {
        let mut labels = vec!["keys".to_owned(), key(&mut random)];
        let value = match random.below(4) {
            0 => Json::Null,
            1 => json!({"n": number}),
            _ => {
                labels.push(key(&mut random));
                json!(number)
            }
        };
        let interface = random.pick(&interfaces.present);
        let spelling = random.pick(Spelling::ALL);
        let place = format!("{value} at {labels:?}, by {interface:?} as {spelling:?}");
        let written = write(&mut interfaces, interface, spelling, &labels, &value);
        match Box::pin(written)
            .await
            .map_err(|why| format!("{place}: {why}"))?
        {
            Outcome::Refused(why) => {
                let is_text = spelling == Spelling::Text;
                ensure(
                    is_text && why.contains(". For "),
                    &format!("{place}: {why}"),
                )?;
                refused += 1;
            }
            Outcome::Applied if value.is_null() => {
                model["keys"].as_object_mut().unwrap().remove(&labels[1]);
            }
            Outcome::Applied => {
                *labels.iter().fold(&mut model, |bag, label| &mut bag[label]) = value
            }
        }
        same(
            &format!("after {place}, the store"),
            &read().await?.unwrap(),
            &model,
        )?;
    }
    ensure(
        refused < WRITES / 10,
        &format!("{refused} writes were refused"),
    )
}

fn key(random: &mut Random) -> String {
    if random.chance(60) {
        return random.pick(&KEYS).to_owned();
    }
    String::from_iter((0..random.between(1, 4)).map(|_| random.pick(&PIECES)))
}

/// Null removes the bag node.
async fn write(
    interfaces: &mut Interfaces,
    interface: Interface,
    spelling: Spelling,
    labels: &[String],
    value: &Json,
) -> Result<Outcome> {
    let (client, doors) = (&interfaces.client, &interfaces.doors);
    let dotted = Vec::from_iter(labels.iter().map(|label| escaped(label, r"\./#?*~"))).join(".");
    let (path, text) = match spelling {
        Spelling::Labels => (json!(labels), json!(labels).to_string()),
        Spelling::Text => (json!(dotted), dotted),
    };
    let op = if value.is_null() { "remove" } else { "set" };
    let (store, body) = (client.remote.address().to_string(), value.to_string());
    match interface {
        Interface::Rust => {
            let path = match spelling {
                Spelling::Labels => labels.into_path()?,
                Spelling::Text => text.into_path()?,
            };
            Outcome::of(match value {
                Json::Null => client.remote.remove(path).timeout(PATIENCE).await,
                _ => client.remote.set_from(path, value).timeout(PATIENCE).await,
            })
        }
        Interface::CommandLine | Interface::Import => {
            let at = &*format!("{store}/{text}");
            let words = match value {
                Json::Null => vec!["rm", at],
                _ => vec!["set", at, &body, "--type=json"],
            };
            client.command(doors, &words, "").await
        }
        Interface::Transaction => {
            let mut step = json!({"op": op, "path": path});
            if !value.is_null() {
                step["value"] = value.clone();
            }
            client
                .command(doors, &["transaction", &store], &step.to_string())
                .await
        }
        Interface::Http => {
            let method = if value.is_null() { "DELETE" } else { "PUT" };
            doors
                .request(method, &url(labels, spelling), "", &body)
                .await
        }
        // A script ends at its first error, so it gets only labels.
        Interface::Python | Interface::JavaScript => {
            let line = json!({"op": op, "path": labels, "value": value, "base": null, "at": 0});
            let script = match interface {
                Interface::Python => &mut interfaces.python,
                _ => &mut interfaces.javascript,
            };
            script.as_mut().unwrap().send(&line).await?;
            Ok(Outcome::Applied)
        }
    }
}

/// As text, a segment escapes only the forms that stay syntax.
fn url(labels: &[String], spelling: Spelling) -> String {
    let mut url = "/v2/stores/main".to_owned();
    for (at, label) in labels.iter().enumerate() {
        let special = match label.as_str() {
            _ if spelling == Spelling::Labels => r"\./#?*~",
            _ if label.starts_with('*') => r"\*?",
            _ if at + 1 == labels.len() => r"\?",
            _ => r"\",
        };
        url.push('/');
        for byte in escaped(label, special).bytes() {
            write!(url, "%{byte:02X}").unwrap();
        }
    }
    url
}

fn escaped(label: &str, special: &str) -> String {
    let escape = |c| special.contains(c).then_some('\\').into_iter().chain([c]);
    label.chars().flat_map(escape).collect()
}
