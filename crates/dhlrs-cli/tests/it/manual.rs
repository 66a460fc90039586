//! The code of the README and of the pages under `docs/`, as it is written.
//!
//! The `sh` blocks of a section run in one shell and in their own directory. Only their ports are changed. The test
//! neither waits nor retries between two commands. The words behind the fence say what happens to a block:
//!
//! - `sh`: the shell runs it.
//! - `text`: the last command before it prints this.
//! - `rust`: an example of `dhlrs` has these lines. The blocks of the README, `primitives.md` and `rust.md` are
//!   documentation tests.
//! - `python`: `cargo xtask topics` runs these lines. The tests of the Python client run those of the README.
//! - any language with a file's name, such as `toml shop.toml`: the block is written to this file.
//!
//! A command has to end with exit code 0, unless its comment says otherwise:
//!
//! - `  # => TEXT`: the command prints TEXT, line ends aside.
//! - `  # exit N`: the command ends with exit code N.

mod shell;

use std::{collections::BTreeMap, fs, path::Path, sync::Mutex, thread};

use dhlrs_broker_testkit::{free_ports, skip_without};
use dhlrs_transport_testkit::brokers::{Broker, PrivateBroker};

use crate::world::{Done, World};

/// The pages that show only ordinary, right use.
const WITHOUT_NOTES: [&str; 3] = ["README.md", "docs/tutorial.md", "docs/guides/recipes.md"];
/// Notes that point to no mistake: two state the result of their command, and the recipes run on one machine.
const EXPECTED_NOTES: [&str; 3] = [
    "nothing was written",
    "is revoked permanently",
    "listens only on loopback",
];

/// The pages whose Rust blocks are documentation tests.
const WITH_DOCUMENTATION_TESTS: [&str; 3] = [
    "README.md",
    "docs/guides/primitives.md",
    "docs/guides/rust.md",
];

/// The page whose Python programs `cargo xtask topics` runs.
const BROKERS: &str = "docs/guides/brokers.md";

/// The address that the pages have for a Redis server.
const BROKER_URL: &str = "redis://localhost";
/// The address that the pages have for Kafka, up to the name of a topic.
const KAFKA_URL: &str = "kafka://localhost/";
/// The ports that the pages use: of nodes, of the members of a cluster, of HTTP, and of Mosquitto.
const PORTS: [u16; 9] = [7411, 7412, 7413, 7414, 7421, 7422, 7423, 7480, 1883];
/// Programs that examples use, and that a machine may lack.
const PROGRAMS: [&str; 5] = ["curl", "mosquitto", "mosquitto_pub", "openssl", "redis-cli"];
/// Sections that run at the same time. They mostly wait for their nodes.
const SECTIONS_AT_ONCE: usize = 4;

/// The directory, the ports and the broker of one section.
struct Site {
    world: World,
    /// A free port for each of `PORTS`.
    ports: [u16; PORTS.len()],
    redis: Option<PrivateBroker>,
}

impl Site {
    fn new(redis: Option<&Broker>) -> Self {
        Self {
            world: World::new(),
            ports: free_ports().unwrap(),
            redis: redis.map(Broker::private),
        }
    }

    /// The text with the ports at which the nodes and the broker really are.
    fn with_ports(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (written, free) in PORTS.iter().zip(self.ports) {
            text = text.replace(&format!(":{written}"), &format!(":{free}"));
            // If root starts it, Mosquitto changes to a user that cannot write to the directory.
            text = text.replace(
                &format!("listener {written}"),
                &format!("user root\nlistener {free}"),
            );
        }
        if let Some(redis) = &self.redis {
            let (_, port) = redis.url().rsplit_once(':').unwrap();
            text = text.replace(BROKER_URL, redis.url());
            text = text.replace("redis-cli", &format!("redis-cli -e -p {port}"));
        }
        text
    }

    /// Runs the commands. Variables and `--listen` move the default ports too.
    fn run(&self, commands: &[String]) -> Vec<Done> {
        let moved = |command: &String| {
            let has_listener = command.contains("--listen") || command.contains("--cluster");
            self.with_ports(&match has_listener {
                true => command.clone(),
                false => command.replace("dhlrs serve", "dhlrs serve --listen ws://127.0.0.1:7411"),
            })
        };
        let variables = [
            ("DHLRS_URL", "ws://127.0.0.1:7411"),
            (
                "DHLRS_PEERS",
                "127.0.0.1:7421,127.0.0.1:7422,127.0.0.1:7423",
            ),
        ];
        let variables = variables.map(|(name, value)| (name, self.with_ports(value)));
        let commands: Vec<String> = commands.iter().map(moved).collect();
        shell::run(&self.world, &variables, &commands)
    }
}

/// The blocks of a section: the words behind the fence, and the text.
fn blocks(section: &str) -> impl Iterator<Item = (&str, &str)> {
    let fenced = section.split("```").skip(1).step_by(2);
    fenced.map(|block| block.split_once('\n').unwrap())
}

fn uses(text: &str, program: &str) -> bool {
    blocks(text).any(|(kind, block)| kind == "sh" && block.contains(program))
}

/// Runs the sections whose programs are installed, and fails with the first wrong command of each. It leaves out those
/// that still have [`KAFKA_URL`], and those with MQTT if the program lacks it.
fn run(pages: &BTreeMap<String, String>, redis: Option<&Broker>) {
    let examples = without_space(&texts("../dhlrs/examples").into_values().collect::<String>());
    let sections = pages.iter();
    let sections =
        sections.flat_map(|(page, text)| text.split("\n## ").map(move |text| (page, text)));
    let is_used = |program| pages.values().any(|text| uses(text, program));
    let missing: Vec<&str> = PROGRAMS
        .into_iter()
        .filter(|program| is_used(*program) && skip_without(&[program]))
        .collect();
    let can_run = |text: &str| {
        !uses(text, KAFKA_URL)
            && (cfg!(feature = "mqtt") || !uses(text, "mqtt://"))
            && !missing.iter().any(|program| uses(text, program))
    };
    let sections = Mutex::new(sections.filter(|(_, text)| text.contains("```") && can_run(text)));
    let next = || sections.lock().unwrap().next();
    let failures = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..SECTIONS_AT_ONCE {
            scope.spawn(|| {
                while let Some((page, section)) = next() {
                    if let Err(failure) = run_section(page, section, &examples, redis) {
                        let title = section.lines().next().unwrap();
                        let failure = format!("{page}, {title}: {failure}");
                        failures.lock().unwrap().push(failure);
                    }
                }
            });
        }
    });
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

fn run_section(
    page: &str,
    section: &str,
    examples: &str,
    redis: Option<&Broker>,
) -> Result<(), String> {
    let site = Site::new(redis);
    let mut commands = Vec::new();
    // The `text` blocks, by the index of the command that prints each.
    let mut outputs = BTreeMap::new();
    for (kind, block) in blocks(section) {
        match kind.split_once(' ').unwrap_or((kind, "")) {
            ("sh", "") => {
                // Cargo has built the program, and runs this test.
                let own = shell::commands(block).into_iter();
                commands.extend(own.filter(|command| !command.starts_with("cargo ")));
            }
            ("text", "") => drop(outputs.insert(commands.len().checked_sub(1).unwrap(), block)),
            ("rust", "" | "no_run") if WITH_DOCUMENTATION_TESTS.contains(&page) => {}
            ("python", "") if page == BROKERS || page == "README.md" => {}
            ("rust", "") if examples.contains(&without_space(block)) => {}
            ("rust", "") => return Err(format!("not in an example:\n{block}")),
            (_, "") => return Err(format!("nothing runs a block of {kind:?}")),
            (_, file) => drop(site.world.file(file, site.with_ports(block))),
        }
    }
    let results = site.run(&commands);
    for (at, (command, done)) in commands.iter().zip(&results).enumerate() {
        let prints_block = outputs.get(&at).is_none_or(|block| *block == done.out);
        let is_expected = |line: &str| EXPECTED_NOTES.iter().any(|words| line.contains(words));
        let has_note = WITHOUT_NOTES.contains(&page)
            && done
                .err
                .lines()
                .any(|line| line.contains("note: ") && !is_expected(line));
        if has_note || !(prints_block && does_as_commented(command, done)) {
            return Err(format!(
                "{command}\n{done:?}\nbefore it: {:?}",
                &results[..at]
            ));
        }
    }
    Ok(())
}

fn does_as_commented(command: &str, done: &Done) -> bool {
    let last_line = command.lines().last().unwrap();
    let comment = last_line
        .split_once("  # ")
        .map_or("", |(_, comment)| comment);
    match (comment.strip_prefix("=> "), comment.strip_prefix("exit ")) {
        (Some(text), _) => done.code == 0 && done.out.replace('\n', "") == text,
        (_, Some(code)) => done.code.to_string() == code,
        _ => done.code == 0,
    }
}

fn without_space(text: &str) -> String {
    text.split_whitespace().collect()
}

/// The pages or programs in a directory of the repository, by name.
fn texts(folder: &str) -> BTreeMap<String, String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let mut texts = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if name.ends_with(".md") || name.ends_with(".rs") {
            texts.insert(name.to_owned(), fs::read_to_string(&path).unwrap());
        }
    }
    texts
}

fn pages() -> BTreeMap<String, String> {
    let mut pages = texts("../..");
    pages.retain(|name, _| name == "README.md");
    for folder in ["docs", "docs/guides", "docs/reference"] {
        let own = texts(&format!("../../{folder}")).into_iter();
        pages.extend(own.map(|(name, text)| (format!("{folder}/{name}"), text)));
    }
    pages
}

/// Whether each section of the page has a Redis server.
fn needs_broker(page: &str) -> bool {
    page.ends_with("/brokers.md") || page.ends_with("/transports.md")
}

#[test]
fn the_readme_says_what_commands_do() {
    let mut pages = pages();
    pages.retain(|page, _| page == "README.md");
    run(&pages, None);
}

#[test]
fn the_readme_runs_twice_in_a_clone_and_leaves_it_clean() {
    let site = Site::new(None);
    site.world
        .file(".gitignore", include_str!("../../../../.gitignore"));
    let readme = &pages()["README.md"];
    let mut commands = vec!["git init -q . && git add -A".to_owned()];
    for (_, block) in blocks(readme)
        .chain(blocks(readme))
        .filter(|(kind, _)| *kind == "sh")
    {
        let own = shell::commands(block).into_iter();
        commands.extend(own.filter(|command| !command.starts_with("cargo ")));
        // The nodes of the example must have ended.
        commands.push("wait".to_owned());
    }
    commands.push("git ls-files --others --modified --exclude-standard | wc -l  # => 0".to_owned());
    for (command, done) in commands.iter().zip(site.run(&commands)) {
        assert!(does_as_commented(command, &done), "{command}\n{done:?}");
    }
}

#[test]
fn pages_say_what_commands_do() {
    let mut pages = pages();
    pages.retain(|page, _| page != "README.md" && !needs_broker(page));
    run(&pages, None);
}

#[test]
fn the_pages_with_a_broker_say_what_commands_do() {
    if !cfg!(feature = "redis") {
        return dhlrs_transport_testkit::skip("the program lacks the feature `redis`");
    }
    if let Some(redis) = Broker::redis() {
        let mut pages = pages();
        pages.retain(|page, _| needs_broker(page));
        run(&pages, Some(&redis));
    }
}

#[test]
fn the_sections_with_kafka_say_what_commands_do() {
    if !cfg!(feature = "kafka") {
        return dhlrs_transport_testkit::skip("the program lacks the feature `kafka`");
    }
    let Some(kafka) = Broker::kafka() else {
        return;
    };
    // The server is shared, and outlives this run.
    let run_id = std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos();
    let topics = format!("{}/manual-{run_id}-", kafka.url());
    let mut pages = pages();
    for text in pages.values_mut() {
        let sections = text.split("\n## ").filter(|text| uses(text, KAFKA_URL));
        *text = Vec::from_iter(sections)
            .join("\n## ")
            .replace(KAFKA_URL, &topics);
    }
    run(&pages, None);
}

#[test]
fn code_is_between_fences_that_name_its_language() {
    for (page, text) in pages() {
        let mut is_code = false;
        for line in text.lines() {
            let is_nameless = line == "```" || line.starts_with("    ");
            assert!(is_code || !is_nameless, "{page}: nothing runs {line:?}");
            is_code ^= line.starts_with("```");
        }
    }
}

/// Its other lines are for systemd alone.
#[test]
fn the_unit_for_systemd_starts_a_node() {
    let world = World::new();
    world.file("node.toml", include_str!("../../../../packaging/node.toml"));
    let mut lines = include_str!("../../../../packaging/dhlrs.service").lines();
    let line = lines.find_map(|line| line.strip_prefix("ExecStart=/usr/bin/"));
    let line = line.unwrap().replace("/etc/dhlrs/", "");
    let mut shell = world.shell(&format!("exec {line} --listen ws://127.0.0.1:0"));
    world
        .serve_by(&mut shell)
        .dhlrs(&world, &["set", "//main/a", "1"])
        .ok();
    assert!(world.path("data/stores").is_dir());
}
