//! This version keeps open conflicts across compaction points, whose results stay those of an earlier version.

use std::path::Path;

use super::{MARK_WRITES, lists::apart, record::meet, rooted};
use crate::XtaskError;
use crate::smoke::{
    checks::Checks,
    day::ROOT_KEY_FILE,
    node::{Node, Program, STORE},
    process::until,
};

pub(super) fn run(
    old: &Path,
    new: &Path,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    for (version, programs) in [("this", [new, old]), ("the earlier", [old, new])] {
        let program = |place: usize, name: &str| {
            Program::new(programs[place], folder.join(format!("{version} {name}")))
        };
        let base = program(0, "base")?;
        let store = format!("{STORE}={}", rooted(&base)?);
        let mut base = Node::new(
            &base,
            "base",
            &["--store", &store, "--root-key", ROOT_KEY_FILE],
        )?;
        let mut team = Node::new(
            &program(1, "team")?,
            "team",
            &["--store", &store, "--connect", base.url()],
        )?;
        make_conflicts(&mut base, &mut team)?;
        let both = [&base, &team];
        let [present, earlier] = if programs[0] == new {
            both
        } else {
            [&team, &base]
        };
        let listed = || present.ask(&["conflicts", &format!("//{STORE}")]);
        let before = listed()?;
        checks.equal(
            &format!("values in conflict, at a base of {version} version"),
            before.lines().count(),
            4,
            &both,
        );
        for prefix in ["a", "b", "c"] {
            let mark = team.mark()?;
            team.set_many(prefix, MARK_WRITES)?;
            let marked = until(|| Ok((team.mark()? > mark).then_some(())))?;
            checks.equal("the member reduces a Mark", marked.is_some(), true, &both);
        }
        meet(&base, &team)?;
        checks.equal(
            "this version keeps the conflicts",
            listed()? == before,
            true,
            &both,
        );
        // It takes the member's checkpoint only if that has the hash which the base has signed.
        let late = Node::new(
            &program(0, "late")?,
            "late",
            &["--store", &store, "--connect", team.url()],
        )?;
        meet(&team, &late)?;
        set(earlier, "gate", "ajar")?;
        set(earlier, "pump.make", "new")?;
        meet(&base, &team)?;
        checks.equal(
            "conflicts after writes of the earlier version",
            listed()?.lines().count(),
            0,
            &both,
        );
    }
    Ok(())
}

/// Two values of `gate`, and half of the record `pump`.
fn make_conflicts(base: &mut Node, team: &mut Node) -> Result<(), XtaskError> {
    base.ask(&["grant", &format!("//{STORE}"), team.key()])?;
    set(base, "pump.make", "old")?;
    meet(base, team)?;
    apart(
        base,
        |base| {
            base.ask(&["rm", &format!("//{STORE}/pump")])?;
            set(base, "gate", "shut")
        },
        team,
        |team| {
            set(team, "pump.hours", "7")?;
            set(team, "gate", "open")
        },
    )
}

fn set(node: &Node, path: &str, value: &str) -> Result<(), XtaskError> {
    node.ask(&["set", &format!("//{STORE}/{path}"), value])
        .map(drop)
}
