//! The example `url_shortener`, started three times in one folder without configuration.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use dhlrs_process_testkit::{ChildProcess, PATIENCE, poll};

struct Shortener(ChildProcess);

impl Shortener {
    fn start(program: &Path, dir: &Path) -> Self {
        let mut command = Command::new(program);
        for name in [
            "DHLRS_PEERS",
            "DHLRS_SIZE",
            "DHLRS_SECRET",
            "DHLRS_DATA",
            "DHLRS_LISTEN",
        ] {
            command.env_remove(name);
        }
        command.stdout(Stdio::piped());
        Self(ChildProcess::spawn(command.current_dir(dir)).unwrap())
    }

    /// Waits until it serves, and returns its address.
    fn address(&mut self) -> String {
        let line = self.0.line().unwrap();
        line.split_once("http://").unwrap().1.to_owned()
    }
}

/// The head and the body of the response. `None`: the process did not answer.
fn request(address: &str, line: &str, body: &str) -> Option<(String, String)> {
    let (mut stream, mut response) = (TcpStream::connect(address).ok()?, String::new());
    let request = format!(
        "{line} HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).ok()?;
    stream.read_to_string(&mut response).ok()?;
    response
        .split_once("\r\n\r\n")
        .map(|(head, body)| (head.to_owned(), body.to_owned()))
}

fn survives_kills(links_between: usize) {
    let tests = std::env::current_exe().unwrap();
    let mut places = tests
        .ancestors()
        .map(|folder| folder.join("examples/url_shortener"));
    let Some(program) = places.find(|program| program.is_file()) else {
        return dhlrs_broker_testkit::skip(
            "build the example: cargo build -p dhlrs --features cluster --examples",
        );
    };
    let dir = tempfile::tempdir().unwrap();
    let mut processes = [(); 3].map(|()| Shortener::start(&program, dir.path()));
    let addresses = processes
        .each_mut()
        .map(|process| Mutex::new(process.address()));
    let (links, is_over) = (Mutex::new(Vec::new()), AtomicBool::new(false));
    let load = |address: &Mutex<String>, client: usize| {
        for number in (0..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
            let (long, address) = (
                format!("https://example.org/{client}/{number}"),
                address.lock().unwrap().clone(),
            );
            match request(&address, "POST /shorten", &long) {
                Some((head, short)) if head.contains(" 200 ") && short.ends_with('\n') => {
                    links.lock().unwrap().push((short.trim().to_owned(), long));
                }
                _ => thread::sleep(Duration::from_millis(20)),
            }
        }
    };
    let has_more_links = || {
        let wanted = links.lock().unwrap().len() + links_between;
        poll(PATIENCE, || {
            (links.lock().unwrap().len() >= wanted).then_some(())
        });
        links.lock().unwrap().len() >= wanted
    };
    let went_on = thread::scope(|scope| {
        for (client, address) in addresses.iter().enumerate() {
            scope.spawn(move || load(address, client));
        }
        // Each of the three is killed in turn, so the leader is, and another process.
        let went_on = processes
            .iter_mut()
            .zip(&addresses)
            .all(|(process, address)| {
                let before = has_more_links();
                process.0.kill().unwrap();
                let without_it = has_more_links();
                *process = Shortener::start(&program, dir.path());
                let new = process.address();
                *address.lock().unwrap() = new;
                before && without_it
            });
        is_over.store(true, Ordering::Relaxed);
        went_on
    });
    assert!(went_on);
    for (short, long) in links.into_inner().unwrap() {
        for address in &addresses {
            let (head, _) =
                request(&address.lock().unwrap(), &format!("GET /{short}"), "").unwrap();
            assert!(
                head.lines().any(|line| line == format!("location: {long}")),
                "{short}: {head}"
            );
        }
    }
}

#[test]
fn each_answered_link_is_found_at_all_three_after_kills() {
    survives_kills(15);
}

#[test]
#[ignore = "the long form"]
fn each_of_many_answered_links_is_found_at_all_three_after_kills() {
    survives_kills(500);
}
