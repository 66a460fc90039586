//! `rules status` names rules that cannot work.

use dhlrs_process_testkit::until;

use crate::world::World;

#[test]
fn the_status_names_an_empty_pattern_and_refused_rules_from_a_forward() {
    let world = World::new();
    world.file("tanks.rules", r#"fact Tank(level) at "main/tank.{id}""#);
    let server = world.serve(&[
        "--name",
        "shop/main",
        "--store",
        "main",
        "--store",
        "tanks=rules:tanks.rules",
        "--forward",
        "main/texts.rules=shop/main/tanks/rules",
    ]);
    let run = |words: &[&str]| server.dhlrs(&world, words);
    let status = || run(&["rules", "status", "//tanks"]);
    run(&["set", "//main/tanks.t1.level", "3"]).ok();
    until("the pattern is named", || {
        format!("{:?}", status()).contains("there is no Tank, because nothing matches main/tank.*")
    });
    assert_ne!(run(&["set", "//tanks/rules", "fact"]).code, 0);
    status().ok();

    run(&["set", "//main/texts.rules", "fact tank"]).ok();
    until("the refusal is named", || {
        format!("{:?}", status()).contains("the forwarded rules were refused")
    });
    assert_eq!(status().code, 1);

    let right = r#"fact Tank(level) at "main/tanks.{id}""#;
    run(&["set", "//main/texts.rules", right]).ok();
    until("the rules fit", || {
        let status = status();
        status.code == 0 && !format!("{status:?}").contains("nothing matches")
    });
}
