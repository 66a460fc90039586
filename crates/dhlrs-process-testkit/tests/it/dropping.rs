//! A dropped guard leaves no process behind.

use std::process::{Command, Stdio};

use dhlrs_process_testkit::ChildProcess;

#[test]
fn dropping_a_group_kills_the_jobs_of_a_leader_that_has_exited() {
    let mut shell = Command::new("sh");
    shell.args(["-c", "(sleep 60; echo survived) & echo started"]);
    let mut shell = ChildProcess::spawn_group(shell.stdout(Stdio::piped())).unwrap();
    let printed = shell.record_output();
    shell.wait().unwrap();
    drop(shell);
    assert_eq!(printed.finish(), "started\n");
}
