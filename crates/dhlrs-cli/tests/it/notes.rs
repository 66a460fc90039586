//! Notes that only the program has. The conformance suite has the others.

use crate::backups::Host;

#[test]
fn a_kept_entry_says_that_its_key_is_removed() {
    let host = Host::with("--access keys");
    host.run("dhlrs access add $(dhlrs key --identity worker)=worker write main/up")
        .ok();
    let mut kept =
        host.start("exec dhlrs set //main/up.a 1 --ttl 8s --keep-alive --identity worker");
    kept.line();
    host.run("dhlrs access rm worker").ok();
    // A renewal may fail before the link has ended.
    let mut notes = (0..5).map(|_| kept.note());
    assert!(notes.any(|note| note.contains("access is denied") || note.contains("may not")));
}
