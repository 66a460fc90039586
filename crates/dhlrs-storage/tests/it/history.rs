//! A read of a growing log continues where the last one has stopped.

use dhlrs_storage::{DataDir, LogOptions, LogPosition, MemoryVfs, Recovered, StorageError};

use crate::driver::ID;

#[test]
fn reads_that_continue_get_each_accepted_batch_once() {
    let dir = DataDir::open(MemoryVfs::new(), "data").unwrap();
    let options = LogOptions {
        segment_bytes_max: 400,
    };
    let mut log = dir.open_log("main", ID, options).unwrap();
    let (mut last, mut taken) = (None, Vec::new());
    for n in 1..=40_u8 {
        log.append(&[[n; 70]]).unwrap();
        log.sync().unwrap();
        let accepted = n - n % 5 / 2;
        let take = |piece: Recovered<'_>| {
            let Recovered::Batch { mut records, .. } = piece else {
                panic!("the log has no checkpoint");
            };
            let first = records.next().unwrap()[0];
            taken.extend((first <= accepted).then_some(first));
            Ok::<_, StorageError>(first <= accepted)
        };
        let (history, end) = (dir.history("main").unwrap(), LogPosition::new(u64::MAX));
        history
            .read_on(LogPosition::START, end, &mut last, take)
            .unwrap();
        assert_eq!(taken, Vec::from_iter(1..=accepted));
    }
}
