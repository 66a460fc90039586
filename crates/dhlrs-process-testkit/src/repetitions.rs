//! The short and the long form of a test.

/// If this variable is set, tests take their long form. `cargo xtask test --full` sets it.
pub const LONG_VARIABLE: &str = "DHLRS_LONG";

/// The number of seeds or rounds of a test: `long` with [`LONG_VARIABLE`], and otherwise `short`.
pub fn repetitions<T>(short: T, long: T) -> T {
    match std::env::var_os(LONG_VARIABLE) {
        Some(_) => long,
        None => short,
    }
}
