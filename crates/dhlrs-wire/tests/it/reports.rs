//! Reports: their limits, their bytes, and those that are read from the sentences of released nodes.

use dhlrs_wire::{
    AnyReply, Envelope, NodeReport, Opaque, PartPhase, Problem, ProblemKind, Problems,
    released_words,
};

fn released(name: &str, authority: &str, state: &str) -> NodeReport {
    let mut status = crate::samples::status();
    let store = &mut status.stores[0];
    (store.name, store.authority, store.state) = (name.into(), authority.into(), state.into());
    store.forwards.clear();
    released_words::status::report(status, Vec::new())
}

fn kinds(report: &NodeReport) -> Vec<&str> {
    report
        .problems
        .listed()
        .iter()
        .map(|problem| problem.kind.name())
        .collect()
}

#[test]
fn sentences_of_released_nodes_become_phases_and_problems() {
    use PartPhase::{Running, Starting, Stopped, Waiting};
    let mismatch = "open: ready, 4 of 5; a/b cannot join this process, leader a/c";
    for (authority, state, phase, expected) in [
        ("owned", "open", Running, ""),
        ("owned", "opening", Starting, ""),
        ("owned", "fenced: disk full", Stopped, "store_fenced"),
        ("mirror", "incomplete", Waiting, "mirror_failing"),
        (
            "mirror",
            "open, not following: x",
            Running,
            "mirror_failing",
        ),
        ("strong", "open: 5 of 5, no leader", Waiting, "no_leader"),
        (
            "strong",
            mismatch,
            Running,
            "member_mismatch member_missing",
        ),
    ] {
        let report = released("open", authority, state);
        assert_eq!(report.stores[0].phase, phase, "{state}");
        assert_eq!(kinds(&report).join(" "), expected, "{state}");
    }
}

#[test]
fn a_flood_of_one_kind_is_counted_and_hides_no_other() {
    let mut problems = Problems::default();
    problems.extend(vec![
        Problem::new(ProblemKind::LinkDown, "é".repeat(999));
        100
    ]);
    problems.extend([Problem::new(ProblemKind::NoLeader, "")]);
    assert_eq!(problems.listed()[32].kind, ProblemKind::NoLeader);
    assert_eq!(problems.unlisted(), 68);
    assert!(problems.listed()[0].message.len() <= 512);
}

#[test]
fn a_report_travels_and_a_later_kind_is_read_as_other() {
    let reply = AnyReply::Report(Box::new(released("a", "strong", "a: 3 of 3, no leader")));
    let Envelope::Opaque(Opaque::Reply { mut body, .. }) = Envelope::answer(1, Ok(reply.clone()))
    else {
        unreachable!()
    };
    assert_eq!(AnyReply::decode(&body), Some(reply));
    while let Some(at) = body.windows(9).position(|bytes| bytes == b"no_leader") {
        body[at] = b'x';
    }
    let Some(AnyReply::Report(report)) = AnyReply::decode(&body) else {
        unreachable!()
    };
    assert_eq!(kinds(&report), ["other"]);
}
