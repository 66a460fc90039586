//! `--function-options` and `--function-arg`.

use std::{collections::BTreeSet, str::FromStr};

use dhlrs::FunctionOptions;

use crate::error::Failure;
use crate::values::binding::usage;
use crate::values::duration::parse_duration;

/// The value of `--function-options`: `NAME:OPTION,…`. The options are `timeout=DURATION`, `tries=N`, `expires=DURATION`, `at-once=N`
/// and `ordered`. `kill-group` is valid, and has no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionSettings {
    /// The function name used in rules.
    pub name: String,
    /// The timeout, retry and concurrency options.
    pub options: FunctionOptions,
}

/// The value of `--function-arg`: `NAME:ARGUMENT`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionArgument {
    /// The function name used in rules.
    pub name: String,
    /// One argument, passed to the program verbatim.
    pub argument: String,
}

impl FromStr for FunctionSettings {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write NAME:OPTION,…, such as sms:timeout=20s,tries=3; the other options are \
         expires=DURATION, at-once=N and ordered";
        let wrong = |why: &str| usage(text, why, HINT);
        let count = |option: &str, value: &str, max: u32| {
            let count = value.parse().ok().filter(|count| (1..=max).contains(count));
            count.ok_or_else(|| wrong(&format!("{option} must be a number from 1 to {max}")))
        };
        let (name, list) = text
            .split_once(':')
            .ok_or_else(|| wrong("the name or the options are missing"))?;
        let (mut options, mut given) = (FunctionOptions::new(), BTreeSet::new());
        for item in list.split(',') {
            let (option, value) = item
                .split_once('=')
                .map_or((item, None), |(option, value)| (option, Some(value)));
            options = match (option, value) {
                _ if !given.insert(option) => {
                    return Err(wrong(&format!("{option} appears twice")));
                }
                ("timeout", Some(value)) => {
                    options.timeout_ms(parse_duration(value)?.as_millis() as u64)
                }
                ("expires", Some(value)) => {
                    options.expires_ms(parse_duration(value)?.as_millis() as u64)
                }
                ("tries", Some(value)) => options.tries(count(option, value, u32::MAX)?),
                ("at-once", Some(value)) => options.at_once(count(
                    option,
                    value,
                    FunctionOptions::AT_ONCE_MAX as u32,
                )? as usize),
                ("ordered", None) => options.ordered(),
                ("kill-group", None) => options,
                _ => return Err(wrong(&format!("`{item}` is not a function option"))),
            };
        }
        if given.contains("ordered") && given.contains("at-once") {
            return Err(wrong(
                "`ordered` cannot be combined with `at-once`, because ordered calls run one by one",
            ));
        }
        Ok(Self {
            name: name.to_owned(),
            options,
        })
    }
}

impl FromStr for FunctionArgument {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write NAME:ARGUMENT, once for each argument: sms:--urgent";
        let (name, argument) = text
            .split_once(':')
            .ok_or_else(|| usage(text, "the name is missing", HINT))?;
        Ok(Self {
            name: name.to_owned(),
            argument: argument.to_owned(),
        })
    }
}
