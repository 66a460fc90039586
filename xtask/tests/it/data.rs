//! The generator makes the same records for ever.

use std::collections::BTreeSet;

use dhlrs_process_testkit::Random;
use xtask::data::field_assessments;

#[test]
fn the_generator_is_the_published_one() {
    // First outputs of SplitMix64 for the seed 1234567, from its author's test vectors.
    let mut random = Random::new(1_234_567);
    assert_eq!(
        [random.bits(), random.bits()],
        [6_457_827_717_110_365_317, 3_203_168_211_198_807_973]
    );
}

#[test]
fn every_record_has_its_own_id() {
    let text = field_assessments();
    let ids: BTreeSet<&str> = text
        .lines()
        .filter_map(|line| line.split('"').nth(3))
        .collect();
    assert_eq!(ids.len(), 500);
    assert_eq!(text, field_assessments());
}
