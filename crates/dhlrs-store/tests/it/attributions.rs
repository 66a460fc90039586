//! The spans of principals that a replica hands to its driver, and the principals in the log of an owned store.

use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_store::{AttributionSource, Config, Recovered, RequestId, Store};
use dhlrs_store::{Input, Output, Turn};
use dhlrs_wire::Request;
use dhlrs_wire::access::{Principal, PrincipalKind};

use crate::bench::{config, intent, local, resolvers, set};
use crate::mesh::replicated;

#[derive(Debug)]
struct Unread;

impl AttributionSource for Unread {
    fn read(
        &self,
        _: Option<&dhlrs_identity::PublicKey>,
        _: u64,
    ) -> Result<(Vec<dhlrs_store::AttributedSpan>, Option<u64>), String> {
        panic!("the files were read in the thread of the store")
    }

    fn append(
        &self,
        _: &dhlrs_identity::PublicKey,
        _: Vec<dhlrs_store::AttributedSpan>,
    ) -> Result<(), String> {
        panic!("the files were written in the thread of the store")
    }
}

struct Driver {
    store: Store,
    log: Vec<Vec<u8>>,
    outputs: Vec<Output>,
    requests: u32,
}

impl Driver {
    fn new() -> Self {
        Self::of(replicated(1, true))
    }

    fn of(config: Config) -> Self {
        let mut store = Store::new(config, resolvers()).unwrap();
        store.keep_attributions(Arc::new(Unread));
        let mut driver = Self {
            store,
            log: Vec::new(),
            outputs: Vec::new(),
            requests: 0,
        };
        driver.recover();
        driver
    }

    fn step(&mut self, input: Input) {
        self.store
            .step(Time::default(), input, Turn::Ends, &mut self.outputs);
    }

    fn recover(&mut self) {
        self.outputs.clear();
        let chunk = Recovered::Records(self.log.clone());
        self.step(Input::Recovered { chunk, last: true });
        self.persist();
    }

    fn ask(&mut self, name: Option<&str>, request: Request) {
        self.requests += 1;
        self.step(Input::Request {
            id: RequestId(self.requests.into()),
            caller: local(),
            principal: name
                .map(|name| Arc::new(Principal::new(PrincipalKind::Jwt, name, Vec::new()))),
            timeout_ms: 1_000,
            request,
        });
    }

    fn write(&mut self, name: Option<&str>) {
        let edit = set("level", i64::from(self.requests));
        self.ask(name, Request::write(intent([0; 16], 0, vec![edit])));
    }

    /// Logs all tickets. Returns for each span whether it continues the one before it.
    fn persist(&mut self) -> Vec<bool> {
        let mut spans = Vec::new();
        while let Some(output) = self.outputs.pop() {
            if let Output::Persist {
                commit_group,
                records,
                attributions,
                ..
            } = output
            {
                self.log.extend(records);
                spans.extend(attributions.spans.iter().map(|span| span.continues));
                self.step(Input::Durable { commit_group });
            }
        }
        spans
    }
}

#[test]
fn the_writes_of_one_principal_take_one_span_in_each_ticket() {
    let mut driver = Driver::new();
    for _ in 0..50 {
        driver.write(Some("ines"));
    }
    assert_eq!(driver.persist(), [false, true]);
}

#[test]
fn no_span_reaches_over_the_write_of_another_caller() {
    let mut driver = Driver::new();
    for name in [Some("ines"), None, Some("ines"), Some("omar")] {
        driver.write(name);
    }
    assert_eq!(driver.persist(), [false; 3]);
}

#[test]
fn no_span_continues_one_of_a_failed_ticket() {
    let mut driver = Driver::new();
    driver.write(Some("ines"));
    driver.write(Some("ines"));
    let message = "input/output error".to_owned();
    driver.step(Input::PersistFailed { message });
    driver.recover();
    driver.write(Some("ines"));
    assert_eq!(driver.persist(), [false]);
}

#[test]
fn an_owned_store_logs_a_principal_once_for_its_consecutive_writes_in_a_ticket() {
    let mut driver = Driver::of(config(true));
    // The first write is a ticket of its own.
    for name in ["ines", "ines", "ines", "ines", "omar", "omar", "ines"] {
        driver.write(Some(name));
    }
    assert_eq!(driver.persist(), [] as [bool; 0]);
    let texts = driver.log.iter().map(|own| String::from_utf8_lossy(own));
    let names = texts.filter_map(|text| Some(text.split_once("jwt:")?.1.to_owned()));
    assert_eq!(Vec::from_iter(names), ["ines", "ines", "omar", "ines"]);
}

#[test]
fn even_a_small_store_reads_its_files_in_another_thread() {
    let mut driver = Driver::new();
    driver.ask(None, Request::Attributions(Vec::new()));
    assert!(
        driver
            .outputs
            .iter()
            .any(|output| matches!(output, Output::Work(_)))
    );
}
