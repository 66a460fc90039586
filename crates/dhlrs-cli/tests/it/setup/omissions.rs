//! A law: for each option of `serve`, a start without it, followed by a start with it, loses no data, change or history.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::sync::Mutex;
use std::thread;

use clap::CommandFactory;
use dhlrs_broker_testkit::{free_ports, skip_without};
use dhlrs_process_testkit::{TestNode, eventually};
use dhlrs_transport_testkit::TlsMaterial;
use dhlrs_transport_testkit::brokers::Broker;
use serde_json::{Value, json};

use super::{run, serve};
use crate::world::{Done, World, free_url};

/// The options that select the data, and the limits that only refuse.
const EXEMPT: &str =
    "data memory restored memory-max links-max streams-max blob-max blob-quota authors-max";

/// The options of a node. `{…}` stands for a value of the case.
const GATEWAY: &[&str] = &[
    "--name shop/main",
    "--listen ws://127.0.0.1:0",
    "--connect {centre}",
    "--store main --store field=replicated,attachments=all --store copy=mirror:shop/main/main --store mails=rules:mails.rules",
    "--index 'main/orders.*:n'",
    "--check 'main/orders.*: n > 0'",
    "--config more.toml",
    "--gossip-interval 1s",
    "--gossip-rate 1MiB",
    "--root-key root.key",
    "--admin {key}",
    "--evict-after 30d",
    "--keep-history 30d",
    "--allow {key}",
    "--access keys",
    "--require-auth",
    "--relay",
    "--require-encryption",
    "--resolve 'main/lazy=centre/main/main/lazy'",
    "--forward 'main/orders.**=centre/main/main/orders'",
    "--backlog-max 8GiB",
    "--function mail=./mail.sh",
    "--function-options mail:ordered",
    "--function-arg mail:--quiet",
    "--credentials credentials.toml",
    "--tls-cert cert.pem",
    "--tls-key key.pem",
    "--tls-ca ca.pem",
    "--until-stdin-ends",
    "--http 127.0.0.1:0",
    "--http-tokens tokens",
    "--http-jwt jwt",
    "--http-origin https://app.example.org",
    "--http-plain",
    "--http-files app",
];
const WITH_BROKER: &[&str] = &[
    "--publish 'main/orders.*={redis}/{case}-out?history'",
    "--consume 'main/commands.*={redis}/{case}-in'",
    "--stamp",
];
const MEMBER: &[&str] = &[
    "--cluster main",
    "--peer {own}",
    "--size 1",
    "--shards 2",
    "--session-timeout 20s",
    "--election-timeout 400ms",
    "--drain-timeout 4s",
    "--check 'main/orders.*: n > 0'",
    "--keep-history 30d",
    "--forward 'main/orders.**=centre/main/main/orders'",
];
const LEARNER: &[&str] = &["--never-vote"];
const INVITED: &[&str] = &["--join {invitation}"];

/// The options that are left out together. The others require the first, or are of no use without it.
const DEPENDANTS: [&str; 8] = [
    "store function function-options function-arg root-key admin evict-after",
    "root-key admin evict-after",
    "function function-options function-arg",
    "tls-cert tls-key http-plain",
    "tls-key tls-cert http-plain",
    "http http-tokens http-jwt http-origin http-plain http-files",
    "consume stamp",
    "cluster peer size shards session-timeout election-timeout drain-timeout check forward",
];
/// The options without which a start is refused. Another test may have the default port of `--listen`.
const REQUIRED: [&str; 4] = ["function", "root-key", "shards", "listen"];
const CASES_AT_ONCE: usize = 4;

fn name_of(option: &str) -> &str {
    option.split(' ').next().unwrap().trim_start_matches('-')
}

#[test]
fn each_option_has_a_case() {
    let command = dhlrs_cli::command::Cli::command();
    let serve = command.find_subcommand("serve").unwrap();
    let options = BTreeSet::from_iter(serve.get_arguments().filter_map(clap::Arg::get_long));
    let cases = [GATEWAY, WITH_BROKER, MEMBER, LEARNER, INVITED].concat();
    let covered = cases.into_iter().map(name_of).chain(EXEMPT.split(' '));
    assert_eq!(options, BTreeSet::from_iter(covered));
}

/// A node that is started three times: with all options, without one, and with all again.
struct Case<'a> {
    world: World,
    omitted: &'a str,
    options: Vec<String>,
    /// The options of each start.
    fixed: String,
    /// The store that gets the orders.
    store: &'a str,
    /// The numbers of the acknowledged orders.
    orders: Vec<u64>,
}

/// A running node of a case.
struct Started {
    process: TestNode,
    url: String,
}

impl<'a> Case<'a> {
    fn new(world: World, omitted: &'a str, options: &[&str], values: &[(&str, &str)]) -> Self {
        let filled = options.iter().map(|option| {
            let fill = |text: String, (name, value): &(&str, &str)| text.replace(name, value);
            values.iter().fold((*option).to_owned(), fill)
        });
        Self {
            world,
            omitted,
            options: filled.collect(),
            fixed: "--listen ws://127.0.0.1:0".to_owned(),
            store: "main",
            orders: Vec::new(),
        }
    }

    fn start(&self, left_out: &[&str]) -> Result<Started, String> {
        let given = self.options.iter();
        let given = given.filter(|option| !left_out.contains(&name_of(option)));
        let given = Vec::from_iter(given.map(String::as_str)).join(" ");
        let line = format!("exec dhlrs serve --data node {} {given}", self.fixed);
        let process = TestNode::spawn(self.world.shell(&line).stdin(Stdio::piped())).unwrap();
        let url = process.ready().map_err(|_| process.log())?.url;
        Ok(Started { process, url })
    }

    fn ask(&self, node: &Started, line: &str) -> Done {
        let line = line.replace("//", &format!("//{}", self.store));
        run(&self.world, &format!("DHLRS_URL={} dhlrs {line}", node.url))
    }

    /// Adds an order and tries an invalid one. A checkpoint moves the backlog to the spool.
    fn work(&mut self, node: &Started) {
        let n = self.orders.len() as u64 + 1;
        self.ask(node, &format!("set ///orders.o{n}.n {n}")).ok();
        self.orders.push(n);
        if self.has("check") {
            self.ask(node, "set ///orders.invalid.n 0").fails(3);
        }
        self.ask(node, &format!("set ///filler {n}")).ok();
        if !self.fixed.contains("--cluster") && !self.has("cluster") {
            self.ask(node, "checkpoint //").ok();
        }
        self.ask(node, &format!("set ///filler -- -{n}")).ok();
        if self.has("keep-history") {
            // A log as small as this one is not pruned anyway.
            assert!(
                self.ask(node, "status --json")
                    .ok()
                    .contains("history_bytes")
            );
        }
    }

    fn has(&self, name: &str) -> bool {
        self.options.iter().any(|option| name_of(option) == name)
    }

    /// Returns the node of the third start, which has all orders and their history.
    fn run(&mut self, mut meanwhile: impl FnMut(&Self, &Started)) -> Started {
        let together = DEPENDANTS
            .iter()
            .map(|names| Vec::from_iter(names.split(' ')));
        let left_out = (together.into_iter().find(|names| names[0] == self.omitted))
            .unwrap_or_else(|| vec![self.omitted]);
        for left_out in [&[][..], &left_out] {
            match self.start(left_out) {
                // Without its cluster, the node has another store.
                Ok(_) if left_out.contains(&"cluster") => {}
                Ok(mut node) => {
                    self.work(&node);
                    meanwhile(self, &node);
                    node.process.stop("-TERM").unwrap();
                }
                Err(log) => assert!(
                    left_out.first().is_some_and(|name| REQUIRED.contains(name)),
                    "{log}"
                ),
            }
        }
        let node = self.start(&[]).unwrap();
        self.work(&node);
        meanwhile(self, &node);
        self.await_orders(&format!("--via {} //{}/orders", node.url, self.store));
        if self.has("keep-history") {
            let log = self.ask(&node, "log ///filler").ok();
            assert_eq!(log.lines().count(), 2 * self.orders.len(), "{log}");
        }
        node
    }

    fn await_orders(&self, address: &str) {
        let orders = self.orders.iter();
        let expected = Value::from_iter(orders.map(|n| (format!("o{n}"), json!({ "n": n }))));
        eventually(|| {
            let done = run(&self.world, &format!("dhlrs get {address}"));
            let is_equal =
                serde_json::from_str(&done.out).is_ok_and(|read: Value| read == expected);
            is_equal.then_some(()).ok_or(format!("{done:?}"))
        });
    }

    fn await_health(&self, node: &Started) {
        eventually(|| {
            let status: Value =
                serde_json::from_str(&self.ask(node, "status --json").ok()).unwrap();
            let problems = &status["problems"];
            (*problems == json!([]))
                .then_some(())
                .ok_or(problems.to_string())
        });
    }
}

/// Runs the case of each option, in a thread with the option's name.
fn for_each(options: &[&str], case: impl Fn(&str) + Sync) {
    let names = Mutex::new(options.iter().map(|option| name_of(option)));
    let next = || names.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..CASES_AT_ONCE {
            scope.spawn(|| {
                while let Some(name) = next() {
                    let named = thread::Builder::new().name(format!("without --{name}"));
                    let ended =
                        thread::scope(|one| named.spawn_scoped(one, || case(name)).unwrap().join());
                    assert!(ended.is_ok(), "without --{name}");
                }
            });
        }
    });
}

/// The centre is away until the third start, so all orders wait in the backlog.
fn await_orders_at_centre(case: &Case<'_>, node: &Started, url: &str) {
    let _centre = serve(&case.world, &format!("--name centre/main --listen {url}"));
    case.await_orders(&format!("--via {url} //main/orders"));
    case.await_health(node);
}

fn gateway_files(world: &World) {
    let tls = TlsMaterial::new();
    world.file("cert.pem", tls.cert);
    world.file("key.pem", tls.key);
    world.file("ca.pem", tls.ca);
    world.file("more.toml", "blob-max = \"1GiB\"\n");
    world.file("credentials.toml", "");
    world.file(
        "tokens",
        "a-token-of-more-than-thirty-two-characters read\n",
    );
    world.file(
        "jwt",
        "issuer login\naudience shop\nsecret a-secret-of-more-than-thirty-two-bytes\nread main\n",
    );
    world.file(
        "mail.sh",
        "#!/bin/sh\nread -r call\necho \"$call\" >> mails\n",
    );
    world.file(
        "mails.rules",
        "fact Order(n) at \"main/orders.{id}\"\nrule \"mail\" per o when o: Order() then call mail(order: o.id)\n",
    );
    let line = "mkdir app && chmod 600 key.pem credentials.toml tokens jwt && chmod 700 mail.sh && dhlrs key --identity root.key";
    run(world, line).ok();
    // With `--connect`, a new root-key node first waits for its peers.
    let root = serve(
        world,
        "--name shop/main --data node --root-key root.key --store field=replicated",
    );
    root.dhlrs(world, &["set", "//field/first", "1"]).ok();
    root.terminate();
}

#[test]
fn a_node_loses_nothing() {
    for_each(GATEWAY, |omitted| {
        let (world, centre) = (World::new(), free_url());
        gateway_files(&world);
        let key = serve(&world, "--name centre/main").key.clone();
        let values = [("{centre}", centre.as_str()), ("{key}", &key)];
        let mut case = Case::new(world, omitted, GATEWAY, &values);
        case.fixed.clear();
        let node = case.run(|case, node| {
            let line = format!("DHLRS_URL={} dhlrs add //field/starts 1", node.url);
            run(&case.world, &line).ok();
        });
        let starts = run(
            &case.world,
            &format!("dhlrs get --via {} //field/starts", node.url),
        );
        assert_eq!(starts.ok().trim(), case.orders.len().to_string());
        case.await_orders(&format!("--via {} //copy/orders", node.url));
        eventually(|| {
            let mails = run(&case.world, "cat mails").out;
            let is_sent = |n: &u64| mails.contains(&format!("\"o{n}\""));
            case.orders
                .iter()
                .all(is_sent)
                .then_some(())
                .ok_or(mails.clone())
        });
        await_orders_at_centre(&case, &node, &centre);
    });
}

#[test]
fn a_node_with_topics_loses_nothing() {
    if !cfg!(feature = "redis") {
        return dhlrs_broker_testkit::skip("the program lacks the feature `redis`");
    }
    let Some(redis) = Broker::redis().filter(|_| !skip_without(&["redis-cli"])) else {
        return;
    };
    let redis = redis.private();
    let (_, port) = redis.url().rsplit_once(':').unwrap();
    for_each(WITH_BROKER, |omitted| {
        let values = [("{redis}", redis.url()), ("{case}", omitted)];
        let mut case = Case::new(World::new(), omitted, WITH_BROKER, &values);
        let node = case.run(|case, node| {
            let n = case.orders.len();
            let line = format!(
                "redis-cli -e -p {port} XADD {omitted}-in '*' subject commands.c{n} data {n}"
            );
            run(&case.world, &line).ok();
            // A topic with only the present values would lack this one.
            case.ask(node, &format!("set ///orders.passing.n {n}00"))
                .ok();
            case.ask(node, "rm ///orders.passing").ok();
        });
        for n in &case.orders {
            case.ask(&node, &format!("wait ///commands.c{n} {n} --timeout 60s"))
                .ok();
            eventually(|| {
                let line = format!("redis-cli --raw -p {port} XRANGE {omitted}-out - +");
                let records = run(&case.world, &line).out;
                let has_change = records.contains(&format!("{{\"n\":{n}00}}"));
                has_change.then_some(()).ok_or(records)
            });
        }
        case.await_health(&node);
    });
}

#[test]
fn a_member_loses_nothing() {
    for_each(MEMBER, |omitted| {
        let (centre, own) = (free_url(), free_url());
        let mut case = Case::new(World::new(), omitted, MEMBER, &[("{own}", &own)]);
        case.fixed = format!("--listen {own} --connect {centre}");
        let node = case.run(|_, _| {});
        await_orders_at_centre(&case, &node, &centre);
    });
}

#[test]
fn a_learner_loses_nothing() {
    let world = World::new();
    let [first, own] = free_ports()
        .unwrap()
        .map(|port| format!("ws://127.0.0.1:{port}"));
    let cluster = format!("--cluster main --size 1 --peer {first},{own}");
    let line = format!("exec dhlrs serve {cluster} --listen {first}");
    let _voter = world.serve_by(&mut world.shell(&line));
    let mut case = Case::new(world, "never-vote", LEARNER, &[]);
    case.fixed = format!("{cluster} --listen {own}");
    case.run(|_, _| {});
}

#[test]
fn an_invited_node_loses_nothing() {
    let world = World::new();
    let hub = serve(
        &world,
        "--name hub/main --access keys --store field=replicated",
    );
    let invitation = hub
        .dhlrs(&world, &["invite", "van/main", "--write", "field"])
        .ok();
    let mut case = Case::new(
        world,
        "join",
        INVITED,
        &[("{invitation}", invitation.trim())],
    );
    case.store = "field";
    let _node = case.run(|_, _| {});
    case.await_orders(&format!("--via {} //field/orders", hub.url));
}
