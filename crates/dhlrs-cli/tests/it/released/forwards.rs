//! A forward of 0.1.3 sends no more fields than before, until it is spelled anew.

use dhlrs_process_testkit::until;
use serde_json::{Value as Json, json};

use super::Release;
use crate::world::{Server, text};

struct Shop {
    release: Release,
    centre: Server,
}

impl Shop {
    fn new() -> Self {
        let release = Release::new("af13269");
        release.directory("shop");
        let centre = ["--name", "centre/main", "--data", "centre"];
        let centre = release.world.serve(&centre);
        Self { release, centre }
    }

    /// Starts the shop with these spellings of its two forwards.
    fn start(&self, orders: &str, levels: &str) -> Server {
        let dir = self.release.world.path("shop");
        let orders = format!("--forward=main/{orders}=centre/main/main/orders");
        let levels = format!("--forward=main/{levels}=centre/main/main/levels");
        let own = ["--name", "shop/main", "--data", text(&dir)];
        let links = ["--connect", &self.centre.url, &orders, &levels];
        self.release.world.serve(&[own, links].concat())
    }

    fn set(&self, shop: &Server, path: &str, value: &str) {
        self.release
            .ask(shop, &["set", &format!("//main/{path}"), value]);
    }

    fn json(&self, node: &Server, words: &[&str]) -> Json {
        serde_json::from_str(&self.release.ask(node, words)).unwrap()
    }

    fn until_centre_has(&self, path: &str, expected: &Json) {
        until(&format!("{path} is {expected}"), || {
            self.json(&self.centre, &["export", "//main"])[path] == *expected
        });
    }

    fn phases(&self, shop: &Server) -> Json {
        let status = self.json(shop, &["status", "--json"]);
        let forwards = status["stores"][0]["forwards"].as_array().unwrap();
        forwards.iter().map(|own| own["phase"].clone()).collect()
    }

    /// Upgrades the shop with its former options, and writes two orders while their forward is paused.
    fn collect(&self) {
        let shop = self.start("orders.*", "levels.*");
        self.set(&shop, "orders.o3.total", "3");
        self.release.ask(&shop, &["checkpoint", "//main"]);
        self.set(&shop, "orders.o4.total", "4");
        self.set(&shop, "levels.b", "2");
        self.until_centre_has("levels", &json!({"a": 1, "b": 2}));
        self.until_centre_has("orders", &json!({"o1": {}, "o2": {}}));
        assert_eq!(self.phases(&shop), json!(["paused", "running"]));
        let status = self.release.ask(&shop, &["status"]);
        assert!(
            status.contains("`orders.**`") && status.contains("`orders.*?`"),
            "{status}"
        );
        shop.terminate();
    }
}

#[test]
fn a_forward_of_records_pauses_and_then_sends_their_content() {
    let site = Shop::new();
    site.collect();
    let shop = site.start("orders.**", "levels.*");
    let orders = (1..=4).map(|total| (format!("o{total}"), json!({ "total": total })));
    site.until_centre_has("orders", &orders.collect());
    assert_eq!(site.phases(&shop), json!(["running", "running"]));
}

#[test]
fn a_forward_of_records_pauses_and_then_sends_only_their_labels() {
    let site = Shop::new();
    site.collect();
    let shop = site.start("orders.*?", "levels.*");
    site.set(&shop, "orders.o5.total", "5");
    let orders = (1..=5).map(|number| (format!("o{number}"), json!({})));
    site.until_centre_has("orders", &orders.collect());
    assert_eq!(site.phases(&shop), json!(["running", "running"]));
}

#[test]
fn a_forward_that_is_spelled_anew_at_the_upgrade_keeps_its_backlog() {
    let site = Shop::new();
    let shop = site.start("orders.*?", "levels.**");
    site.until_centre_has("orders", &json!({"o1": {}, "o2": {}}));
    // Only the backlog has this record.
    let log = site.release.ask(&site.centre, &["log", "//main/orders"]);
    assert!(log.contains("orders.gone"), "{log}");
    assert_eq!(site.phases(&shop), json!(["running", "running"]));
}

#[test]
fn a_forward_of_scalars_pauses_at_its_first_record() {
    let site = Shop::new();
    let shop = site.start("orders.*?", "levels.*");
    site.set(&shop, "levels.b", "2");
    site.set(&shop, "levels.c.secret", "3");
    site.until_centre_has("levels", &json!({"a": 1, "b": 2}));
    until("the forward has paused", || {
        site.phases(&shop) == json!(["running", "paused"])
    });
}
