//! Runs the same writes across combinations of write interface, store kind, intervening event and read interface.
//!
//! A [`case::Case`] takes one entry from each of five rows: `way_in`, `store`, `content`, `event` and `way_out`. After each
//! write, the store and the read interface must match the plain tree in `model`. For a new feature, add an entry to its row, and
//! add each pair that it refuses to `case::OBSTACLES`, with words of the refusal, and to the list in `pairs`.
//!
//! A seed draws about 100 cases in which every possible pair of entries occurs; `--full` adds three seeds. A failure names its
//! case, which runs alone like this. A `*` stands for each entry of a row.
//!
//! ```text
//! DHLRS_CASE=Http,Rooted,Counter,Mark,Watch,7 RUST_LOG=info cargo test -p dhlrs-cli --test combinations every_pair
//! ```
//!
//! `law` and `saves` use the same nodes and clients for documents. `limits` sends writes at and beyond the limits.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

/// Declares the entries of a row, and lists them in `ALL`.
macro_rules! row {
    ($name:ident { $($(#[$doc:meta])* $entry:ident,)+ }) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum $name {
            $($(#[$doc])* $entry,)+
        }

        impl $name {
            pub(crate) const ALL: &[Self] = &[$(Self::$entry,)+];
        }
    };
}

mod case;
mod client;
mod content;
mod event;
mod law;
#[cfg(all(target_os = "linux", feature = "redis"))]
mod limits;
mod lists;
mod model;
mod pairs;
#[cfg(feature = "_planted-faults")]
mod planted_faults;
mod run;
mod saves;
mod store;
mod stored_types;
mod waiting;
mod way_in;
mod way_out;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
