//! The demo from end to end: a base, two teams, a courier, a crash, and the output.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use dhlrs_process_testkit::{ChildProcess, poll, signal};
use serde_json::{Value, json};
use tempfile::TempDir;

/// The longest wait for the processes of a demo to end.
const END_TIME_MAX: Duration = Duration::from_secs(300);

struct Told {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

// The demo's temporary files all go to `scratch`, so that leftovers can be detected.
fn demo(scratch: &Path, arguments: &[&str]) -> ChildProcess {
    Command::new(env!("CARGO_BIN_EXE_dhlrs"))
        .arg("demo")
        .args(arguments)
        .env("TMPDIR", scratch)
        .env_remove("RUST_LOG")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
        .into()
}

fn tell(arguments: &[&str]) -> Told {
    let scratch = TempDir::new().unwrap();
    let told = demo(scratch.path(), arguments).finish().unwrap();
    assert_eq!(left_in(scratch.path()), Vec::<String>::new());
    Told {
        code: told.status.code(),
        stdout: String::from_utf8(told.stdout).unwrap(),
        stderr: String::from_utf8(told.stderr).unwrap(),
    }
}

fn left_in(scratch: &Path) -> Vec<String> {
    let entries = fs::read_dir(scratch).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
        .collect()
}

fn input(text: &str) -> (TempDir, String) {
    let dir = TempDir::new().unwrap();
    let file = dir.path().join("records.json");
    fs::write(&file, text).unwrap();
    let file = file.to_str().unwrap().to_owned();
    (dir, file)
}

#[test]
fn tells_its_story_and_ends_with_ok() {
    let Told {
        code,
        stdout,
        stderr,
    } = tell(&[]);
    assert_eq!((code, stderr.as_str()), (Some(0), ""), "{stdout}");
    let lines: Vec<&str> = stdout.lines().collect();
    assert_eq!(lines.last(), Some(&"ok"), "{stdout}");
    for what in [
        "imported   500 records",
        "killed     demo/north",
        " acknowledged writes, 0 are missing",
        " 0 applied twice",
        "carried    to south",
        "in all 20 fields that both teams wrote, the later value won",
        " 0 missing at any of the three; 500 records there",
    ] {
        assert!(stdout.contains(what), "{what:?} is not in\n{stdout}");
    }
}

#[test]
fn reports_the_records_of_the_file_it_is_given() {
    let records: Vec<Value> = (0..37)
        .map(|n| json!({ "code": format!("r.{n}/x"), "name": format!("record {n}"), "more": { "n": n } }))
        .collect();
    let (_dir, file) = input(&Value::from(records).to_string());
    let Told {
        code,
        stdout,
        stderr,
    } = tell(&["--input", &file, "--key", "code", "--json"]);
    assert_eq!((code, stderr.as_str()), (Some(0), ""), "{stdout}");
    let figures: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(figures["records"], 37);
    assert_eq!(figures["nodes"], 37 * 5);
    assert_eq!(figures["contested"], 20);
    assert!(figures["courier"]["visits"].as_u64().unwrap() > 3);
    assert_eq!(figures["feeds"], 3);
    assert_eq!(figures["state"].as_str().unwrap().len(), 64);
    let writes = &figures["writes"];
    let written = writes["north"].as_u64().unwrap() + writes["south"].as_u64().unwrap();
    // A note is a Create and a Write.
    assert!(
        figures["events"].as_u64().unwrap() >= 2 * written,
        "{figures}"
    );
    assert_eq!(figures["missing"], 0);
    assert_eq!(figures["crash"]["missing"], 0);
    assert!(
        figures["crash"]["in_flight"].as_u64().unwrap() > 0,
        "{figures}"
    );
    assert!(
        figures["crash"]["resumed"].as_u64().unwrap() > 0,
        "{figures}"
    );
    assert_ne!(
        figures["crash"]["killed_pid"],
        figures["crash"]["restarted_pid"]
    );
}

#[test]
fn says_what_is_wrong_with_a_file_before_it_begins() {
    #[track_caller]
    fn refuses(text: &str, arguments: &[&str], says: &[&str]) {
        let (_dir, file) = input(text);
        let mut all = vec!["--input", &file];
        all.extend(arguments);
        let Told {
            code,
            stdout,
            stderr,
        } = tell(&all);
        assert_eq!((code, stdout.as_str()), (Some(2), ""), "{stderr}");
        for part in says.iter().chain(&["records.json", "hint: "]) {
            assert!(stderr.contains(part), "{part:?} is not in\n{stderr}");
        }
    }
    refuses(r#"[{"id":1}, oops]"#, &[], &["/1"]);
    refuses(
        r#"[{"id":1},{"name":"x"}]"#,
        &["--key", "id"],
        &["/1", "is missing the key `id`", "--key"],
    );
    refuses(
        r#"[{"id":1},{"id":1}]"#,
        &["--key", "id"],
        &["/1", "another record has the key `1`"],
    );
    refuses("[]", &[], &["no records"]);
    refuses("[1,2]", &[], &["no records"]);
    refuses(r#"{"a":{"b":1},"c":2}"#, &[], &["no records", "`c`"]);

    let Told { code, stderr, .. } = tell(&["--input", "/no/such/file"]);
    assert_eq!(code, Some(2));
    assert!(
        stderr.contains("/no/such/file") && stderr.contains("hint: "),
        "{stderr}"
    );
}

#[cfg(unix)]
#[test]
fn takes_its_processes_with_it_when_it_is_interrupted() {
    ends_with_all("-INT", Some(130));
}

#[cfg(unix)]
#[test]
fn takes_its_processes_with_it_when_it_is_killed() {
    ends_with_all("-KILL", None);
}

#[cfg(unix)]
#[test]
fn says_which_of_its_processes_has_ended() {
    let scratch = TempDir::new().unwrap();
    let mut demo = demo(scratch.path(), &[]);
    let line = demo.line().unwrap();
    let middle = pids(&line).swap_remove(1);
    signal(&middle, "-KILL").unwrap();
    let told = demo.finish().unwrap();
    let stderr = String::from_utf8(told.stderr).unwrap();
    assert_eq!(told.status.code(), Some(1), "{stderr}");
    let what = format!("demo/north (process {middle}) has exited with signal: 9");
    assert!(stderr.contains(&what), "{what:?} is not in\n{stderr}");
    assert_eq!(left_in(scratch.path()), Vec::<String>::new());
}

#[cfg(unix)]
fn ends_with_all(signal: &str, code: Option<i32>) {
    let scratch = TempDir::new().unwrap();
    let mut demo = demo(scratch.path(), &[]);
    let line = demo.line().unwrap();
    let pids = pids(&line);
    assert_eq!(pids.len(), 3, "{line}");
    assert!(pids.iter().all(|pid| is_alive(pid)));

    let log = demo.record_errors();
    demo.signal(signal).unwrap();
    assert_eq!(demo.wait().unwrap().code(), code);
    let stderr = log.finish();
    let all_ended = || pids.iter().all(|pid| !is_alive(pid)).then_some(());
    assert!(poll(END_TIME_MAX, all_ended).is_some(), "{pids:?} live on");
    // After SIGKILL, no process is left to remove the directory.
    if code.is_some() {
        assert_eq!(stderr, "error: interrupted\n");
        assert_eq!(left_in(scratch.path()), Vec::<String>::new());
    }
}

// Of `started    demo/base (process 1), demo/north (2), demo/south (3); …`.
#[cfg(unix)]
fn pids(line: &str) -> Vec<String> {
    line.split('(')
        .skip(1)
        .filter_map(|text| text.split(')').next()?.split(' ').next_back())
        .map(str::to_owned)
        .collect()
}

#[cfg(unix)]
fn is_alive(pid: &str) -> bool {
    signal(pid, "-0").is_ok()
}

/// `cargo xtask test` builds the program with this feature.
#[cfg(feature = "_planted-faults")]
#[test]
fn detects_the_losses_of_a_process_that_skips_its_log() {
    let scratch = TempDir::new().unwrap();
    let told = Command::new(env!("CARGO_BIN_EXE_dhlrs"))
        .arg("demo")
        .env("TMPDIR", scratch.path())
        .env("DHLRS_PLANTED_FAULT", "skip-log-replay")
        .output()
        .unwrap();
    let (stdout, stderr) = (
        String::from_utf8(told.stdout).unwrap(),
        String::from_utf8(told.stderr).unwrap(),
    );
    assert_eq!(told.status.code(), Some(1), "{stdout}{stderr}");
    assert!(!stdout.contains("\nok\n"), "{stdout}");
    for what in [
        "acknowledged writes are missing",
        " of 500 records were found",
    ] {
        assert!(stderr.contains(what), "{what:?} is not in\n{stderr}");
    }
}
