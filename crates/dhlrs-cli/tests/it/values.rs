//! Numbers, times and texts in rules, against an oracle that shares no code with them.

use crate::world::World;

const ORACLE: &str = include_str!("../oracle/values.py");

#[test]
fn rules_calculate_as_python_does() {
    let world = World::new();
    let probe = r#"python3 -c 'import zoneinfo; zoneinfo.ZoneInfo("Europe/Berlin")'"#;
    if !world.shell(probe).output().unwrap().status.success() {
        return dhlrs_transport_testkit::skip("install python3 tzdata");
    }
    world.file("values.py", ORACLE);
    let done = world.shell("python3 values.py dhlrs").output().unwrap();
    let [out, err] = [&done.stdout, &done.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(done.status.success(), "{out}{err}");
    assert!(out.ends_with(" values, 0 wrong\n"), "{out}");
}
