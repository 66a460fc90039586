//! An add beside a plain set, for counters with few and with many shares.

use std::error::Error;

use dhlrs_policy::ShareWriter;

use crate::replica::Writer;
use crate::timer::Timer;

const WRITES: usize = 2_000;

/// A name, a ratio, and its aim if it has one.
type Figure = (String, f64, Option<f64>);

/// The name, the value and the aim of each figure.
pub(crate) fn figures(rounds: usize) -> Result<Vec<Figure>, Box<dyn Error>> {
    let mut figures = Vec::new();
    for (shares, aim) in [(10, Some(2.0)), (1_000, None)] {
        let mut writer = Writer::new(64, &["shop.plain".to_owned()])?;
        let mut process = ShareWriter::new(1);
        for tag in 1..=shares {
            process = ShareWriter::new(tag);
            writer.add("shop.visits", &mut process)?;
        }
        let (mut set_us, mut add_us) = (f64::INFINITY, f64::INFINITY);
        for _ in 0..rounds {
            let begun = Timer::begin();
            (0..WRITES).try_for_each(|n| writer.edit("shop.plain", n as i64))?;
            set_us = set_us.min(begun.elapsed_us());
            let begun = Timer::begin();
            (0..WRITES).try_for_each(|_| writer.add("shop.visits", &mut process))?;
            add_us = add_us.min(begun.elapsed_us());
        }
        let sum = shares as i64 + (rounds * WRITES) as i64;
        if writer.shown("shop.visits") != Some(&sum.into()) {
            return Err("the counter does not show the sum of its adds".into());
        }
        figures.push((
            format!("an add with {shares} shares, us"),
            add_us / WRITES as f64,
            None,
        ));
        figures.push((
            "the same beside a plain set".to_owned(),
            add_us / set_us,
            aim,
        ));
    }
    Ok(figures)
}
