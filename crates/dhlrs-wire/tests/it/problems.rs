//! The limits of the problems in a status.

use dhlrs_wire::{Problem, ProblemKind, Problems};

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
