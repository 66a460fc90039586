//! The law of forwards: each target equals the matches of its source, or both ends list a gap.
//!
//! The source edits random documents with lists and files. Its forwards begin late, and their targets refuse records,
//! restart and lose their disks. `DHLRS_SEED` runs one seed.

mod documents;
mod sites;

use dhlrs_process_testkit::repetitions;
use dhlrs_sim::Dice;

use crate::whole_copies::sites::Sites;

const STEPS: u64 = 60;
/// Longer than the interval of probes, and than each pause between retries.
const SETTLING_MS: u64 = 25 * 60_000;

#[test]
fn each_target_equals_its_source_or_both_ends_list_a_gap() {
    let seeds = match std::env::var("DHLRS_SEED") {
        Ok(seed) => seed.parse().unwrap()..=seed.parse().unwrap(),
        Err(_) => 1..=repetitions(12, 500),
    };
    seeds.for_each(run);
}

fn run(seed: u64) {
    let mut dice = Dice::new(seed);
    let mut sites = Sites::new(seed);
    for _ in 0..STEPS {
        documents::edit(&mut sites, &mut dice);
        if dice.chance(25) {
            sites.disturb(&mut dice);
        }
        let pause_ms = *dice.pick(&[1, 5, 30, 400, 6_000]).unwrap();
        sites.cluster.run_for(pause_ms);
    }
    sites.begin_all_forwards();
    sites.heal();
    sites.cluster.run_for(SETTLING_MS);
    for target in sites.targets() {
        match sites.gaps(target) {
            [None, None] => sites.assert_equal(target, seed),
            [Some(_), Some(_)] => {}
            gaps => panic!("seed {seed}: only one end lists a gap: {gaps:?}"),
        }
    }

    // The law must not hold by reporting gaps without a cause.
    sites.accept_all_records();
    sites.cluster.run_for(SETTLING_MS);
    for target in sites.targets() {
        if sites.may_need_repair(target) {
            sites.repair(target);
            sites.cluster.run_for(SETTLING_MS);
        }
        sites.assert_equal(target, seed);
        assert_eq!(sites.gaps(target), [None, None], "seed {seed}");
    }
}
