//! The short set of cases detects faults that are injected into the store.

use dhlrs_store::{JoinFault, WriteFault};

use crate::case::Case;
use crate::pairs::REGRESSIONS;
use crate::run::run;

#[test]
fn an_unchecked_size_is_found() {
    WriteFault::SizeUnchecked.plant();
    fails("Rust,Owned,NearLimit,None,Read,1", "accepts no writes");
}

#[test]
fn a_cleared_record_is_found() {
    WriteFault::BagCleared.plant();
    fails(
        "Http,Replicated,Record,Concurrent,Read,1",
        "`visits` is 201, not 101",
    );
    fails("Struct,Replicated,Policy,None,Read,1", "`peak` is");
    fails("Forward,Replicated,Policy,Concurrent,Read,1", "`peak` is");
}

#[test]
#[ignore = "waits for the lost writes until its patience ends"]
fn lost_writes_of_a_restored_node_are_found() {
    JoinFault::HeardIsListed.plant();
    fails(
        "CommandLine,Rooted,Counter,Restore,Read,3",
        "as the event ends: a copy differs",
    );
}

#[track_caller]
fn fails(name: &str, words: &str) {
    assert!(REGRESSIONS.contains(&name), "the short form lacks {name}");
    let error = run(Case::named(name)[0]).unwrap_err().to_string();
    assert!(error.contains(words), "{error}");
}
