//! The shares of one bag node, each of which is one writer's part of the value. Merges the shares, and computes the
//! writes for a `set` or a counter increment.

use dhlrs_bag::{LIST_ITEMS_MAX, List, Value};

use crate::counter::{Counter, RunningCount};
use crate::functions::{call, distinct};
use crate::number::Number;
use crate::text::TextShares;
use crate::{
    Policies, PolicyError, PolicyErrorKind, PolicyName, ShareFault, ShareLabel, ShareWriter,
    Sibling,
};

/// The attribute that contains the number of conflicting values of a bag node.
pub const CONFLICT_ATTRIBUTE: &str = "conflict";

/// The maximum encoding overhead of a list in bytes, excluding its items.
const LIST_HEAD_BYTES_MAX: usize = 3;

/// The winning write of each share of a bag node, and the winning write of the node's plain value.
///
/// ```
/// use dhlrs_policy::{Policies, ShareWriter, Shares, Sibling, Value};
/// # let written = |value| Sibling::new(value, Default::default(), dhlrs_identity::PublicKey::from_bytes([0; 32]));
///
/// // Two processes that have not heard of each other add to a counter.
/// let mut met = Shares::default();
/// for (random, amount) in [(71, 2), (93, 3)] {
///     let write = Shares::default().add(&Value::Int(amount), None, &mut ShareWriter::new(random))?;
///     met.push(write.share, written(write.value));
/// }
/// assert_eq!(met.show(&Policies::default()).map(|shown| shown.value), Some(Value::Int(5)));
/// # Ok::<(), dhlrs_policy::PolicyError>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct Shares {
    /// The writes, oldest first. The plain value has no label.
    writes: Vec<(Option<ShareLabel>, Sibling)>,
}

/// The merged value of a bag node's shares.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MergedValue {
    /// The merged value. In a conflict, this is the list of conflicting values, unless one of them is a merged text.
    pub value: Value,
    /// The number of values in conflict. `None`: there is no conflict.
    pub conflict: Option<usize>,
    /// The name of a policy whose merge function is not registered in this process. `None`: no function is missing.
    pub lacks: Option<PolicyName>,
}

/// The events that implement a `set` or an add.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShareWrite {
    /// Whether a Clear of the bag node comes first.
    pub clears: bool,
    /// The share that is written. `None`: the plain value is written.
    pub share: Option<ShareLabel>,
    /// The value of the Write.
    pub value: Value,
}

impl Shares {
    /// Adds a write. Writes must be added in ascending rank. `share` is `None` for the plain value.
    pub fn push(&mut self, share: Option<ShareLabel>, write: Sibling) {
        self.writes.push((share, write));
    }

    /// Applies a local write, which has seen all existing writes.
    pub fn apply(&mut self, write: &ShareWrite, written: impl FnOnce(Value) -> Sibling) {
        self.writes
            .retain(|(share, _)| !write.clears && *share != write.share);
        self.push(write.share.clone(), written(write.value.clone()));
    }

    /// Returns the distinct values to merge: first the counter's total, then the other values in the total order of
    /// their events. A merged text comes last.
    #[must_use]
    pub fn values(&self) -> Vec<Sibling> {
        let mut values = self.values_beside_text();
        if self.has_text() {
            let (lost, text) = TextShares::of(&self.writes).read();
            let plain = self.writes.iter().rfind(|(share, _)| share.is_none());
            let newest = plain
                .or(self.writes.last())
                .map(|(_, last)| Sibling::new(Value::Null, last.stamp, last.author));
            let shown = text.or_else(|| values.pop()).or(newest);
            values.extend(lost);
            values.retain(|other| {
                shown
                    .as_ref()
                    .is_none_or(|shown| shown.value != other.value)
            });
            values.extend(shown);
        }
        values
    }

    /// Whether a share is an edit of a merged text.
    #[must_use]
    pub fn has_text(&self) -> bool {
        let mut shares = self.writes.iter().filter_map(|(share, _)| share.as_ref());
        shares.any(ShareLabel::is_text)
    }

    fn values_beside_text(&self) -> Vec<Sibling> {
        let counter = Counter::of(&self.writes);
        let count =
            (counter.newest).map(|last| Sibling::new(counter.count(), last.stamp, last.author));
        let is_counter = count.is_some();
        let others = self.writes.iter().filter(|(share, write)| match share {
            _ if write.value.is_null() => false,
            Some(share) => share.policy.is_some() && !share.is_text(),
            None => !is_counter || Number::of(&write.value).is_none(),
        });
        let others = others.map(|(_, write)| write.clone());
        distinct(count.into_iter().chain(others).collect())
    }

    /// Returns the merged value, or `None` if there is no well-formed write. Costs O(n log n), plus the cost of the
    /// merge function.
    #[must_use]
    pub fn show(&self, policies: &Policies) -> Option<MergedValue> {
        let mut values = self.values();
        let alone = |value| MergedValue {
            value,
            conflict: None,
            lacks: None,
        };
        if self.has_text() {
            return Some(MergedValue {
                conflict: (values.len() > 1).then_some(values.len()),
                lacks: "text".parse().ok().filter(|_| cfg!(not(feature = "text"))),
                value: values.pop()?.value,
            });
        }
        if values.len() < 2 {
            let has_null = || self.writes.iter().any(|(share, _)| share.is_none());
            let only = values.pop().map(|only| only.value);
            return only
                .or_else(|| has_null().then_some(Value::Null))
                .map(alone);
        }
        let policy = self.common_policy();
        let function = policy.and_then(|policy| policies.function(policy));
        Some(
            match function.and_then(|function| call(function, &values)) {
                Some(value) => alone(value),
                None => MergedValue {
                    value: conflict_list(&values),
                    conflict: Some(values.len()),
                    lacks: policy.filter(|_| function.is_none()).cloned(),
                },
            },
        )
    }

    /// Returns an incrementally updatable count, or `None` unless the bag node is purely a counter.
    #[doc(hidden)]
    #[must_use]
    pub fn running_count(&self) -> Option<RunningCount> {
        let is_counted = |(share, write): &(Option<ShareLabel>, Sibling)| match share {
            Some(share) => share.policy.is_none(),
            None => write.value.is_null() || Number::of(&write.value).is_some(),
        };
        self.writes.iter().all(is_counted).then(|| {
            RunningCount::of(
                Counter::of(&self.writes),
                self.writes
                    .iter()
                    .any(|(share, _)| *share == Some(ShareLabel::START)),
            )
        })?
    }

    /// Returns the policy common to all well-formed shares. Returns `None` if their policies differ, or if any share
    /// belongs to a counter.
    fn common_policy(&self) -> Option<&PolicyName> {
        let valued = self.writes.iter().filter(|(_, own)| !own.value.is_null());
        let mut policies = valued.filter_map(|(share, _)| share.as_ref()?.policy());
        let first = policies.next()?;
        let is_common = policies.all(|other| other == first);
        (is_common && Counter::of(&self.writes).newest.is_none()).then_some(first)
    }

    /// Returns the events for a `set` under the given policy, or `None` if the `set` has no effect.
    ///
    /// # Errors
    ///
    /// [`TooManyShares`](PolicyErrorKind::TooManyShares) if the bag node is a counter with too many shares for a `set`,
    /// and the errors of [`set_text`](Self::set_text).
    pub fn set(
        &self,
        value: &Value,
        policy: Option<&PolicyName>,
        writer: &mut ShareWriter,
        policies: &Policies,
    ) -> Result<Option<ShareWrite>, PolicyError> {
        let write = |clears, share, value| {
            Ok(Some(ShareWrite {
                clears,
                share,
                value,
            }))
        };
        if policy.is_some_and(|policy| policies.merges_text(policy)) {
            return match value.as_text() {
                Some(text) => self.set_text(text, false, writer, policies),
                None => write(true, None, value.clone()),
            };
        }
        if let Some(policy) = policy.filter(|_| !value.is_null()) {
            return match self.outranks(value, policy, policies) {
                true => Ok(None),
                false => write(true, Some(writer.share_under(policy)), value.clone()),
            };
        }
        let counter = Counter::of(&self.writes);
        if counter.newest.is_none() || Number::of(value).is_none() || self.values().len() > 1 {
            let has_shares = self.writes.iter().any(|(share, _)| share.is_some());
            return write(has_shares, None, value.clone());
        }
        if ShareFault::SetAddsDifference.is_planted()
            && let Some(difference) = counter.difference_to(value)
        {
            return self.add(&difference, None, writer).map(Some);
        }
        // A Clear would let a concurrent add bring back the whole share of its process.
        match ShareFault::SetClears.is_planted() {
            true => write(
                true,
                Some(ShareLabel::START),
                Counter::of(&[]).restart(value)?,
            ),
            false => write(false, Some(ShareLabel::START), counter.restart(value)?),
        }
    }

    /// Returns the events for a `set` under the policy `text`, or `None` if the `set` has no effect. With `decides`, they
    /// end a conflict.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](PolicyErrorKind::TooLarge) if the text grows beyond 256 KiB.
    pub fn set_text(
        &self,
        text: &str,
        decides: bool,
        writer: &mut ShareWriter,
        policies: &Policies,
    ) -> Result<Option<ShareWrite>, PolicyError> {
        let shown = self.show(policies);
        let folds = decides && shown.as_ref().is_some_and(|own| own.conflict.is_some());
        let old = shown.as_ref().and_then(|own| own.value.as_text());
        if old == Some(text) && !folds {
            return Ok(None);
        }
        let shares = TextShares::of(&self.writes);
        shares
            .set(old.unwrap_or_default(), text, folds, writer)
            .map(Some)
    }

    /// Refuses a value that a policy would ignore against its writer's intention, or that it cannot merge.
    ///
    /// # Errors
    ///
    /// [`Taken`](PolicyErrorKind::Taken) or [`WrongType`](PolicyErrorKind::WrongType).
    pub fn check(
        &self,
        new: &Value,
        policy: &PolicyName,
        policies: &Policies,
    ) -> Result<(), PolicyError> {
        let refuse = |kind, message: String| Err(PolicyError::new(kind, message));
        let is_text = |value: &Value| value.as_text().is_some();
        if new.is_null() {
            return Ok(());
        }
        if policies.merges_text(policy) && !is_text(new) {
            let message = format!(
                "the policy `text` merges only strings, and the value has the type {}",
                new.type_name()
            );
            return refuse(PolicyErrorKind::WrongType, message);
        }
        let has_rule = ["first", "max", "min"].contains(&policy.as_str());
        let shown = has_rule.then(|| self.show(policies)).flatten();
        let Some(old) = shown.filter(|old| old.conflict.is_none() && !old.value.is_null()) else {
            return Ok(());
        };
        if policy.as_str() == "first" && old.value != *new {
            let message = "it already has another value, which the policy `first` keeps".to_owned();
            return refuse(PolicyErrorKind::Taken, message);
        }
        let is_number =
            |value: &Value| matches!(value, Value::Int(_) | Value::Float(_) | Value::Decimal(_));
        let (old_type, new_type) = (old.value.type_name(), new.type_name());
        let fits = if is_number(new) {
            is_number(&old.value) || !self.outranks(new, policy, policies)
        } else {
            old_type == new_type
        };
        if !fits {
            let message = format!(
                "the policy `{policy}` cannot compare a value of the type {new_type} with the stored {old_type}: remove that first"
            );
            return refuse(PolicyErrorKind::WrongType, message);
        }
        Ok(())
    }

    /// Whether the current value wins over a new value under a policy.
    fn outranks(&self, new: &Value, policy: &PolicyName, policies: &Policies) -> bool {
        let keeps = |shown: &Value| match policy.as_str() {
            "max" => shown.sort_cmp(new).is_ge(),
            "min" => shown.sort_cmp(new).is_le(),
            "first" => true,
            _ => false,
        };
        let shown = self.show(policies);
        shown.is_some_and(|own| own.conflict.is_none() && !own.value.is_null() && keeps(&own.value))
    }

    /// Returns the event for an add. `policy` is the policy bound to the path, if any. [`added`](crate::added) checks
    /// the types and the sum.
    ///
    /// # Errors
    ///
    /// [`HasPolicy`](PolicyErrorKind::HasPolicy) if the path has a policy, or the bag node has shares written under a
    /// policy.
    pub fn add(
        &self,
        amount: &Value,
        policy: Option<&PolicyName>,
        writer: &mut ShareWriter,
    ) -> Result<ShareWrite, PolicyError> {
        let mut shares = self.writes.iter();
        let written_under = shares.find_map(|(share, _)| share.as_ref()?.policy());
        let message = match (policy, written_under) {
            (Some(policy), _) => {
                format!("the path is bound to the policy `{policy}`, so it is not a counter")
            }
            (None, Some(policy)) => {
                format!(
                    "the value was written under the policy `{policy}`: set another value, or remove it first"
                )
            }
            (None, None) => {
                let (share, value) = Counter::of(&self.writes).add(amount, writer);
                return Ok(ShareWrite {
                    clears: false,
                    share: Some(share),
                    value,
                });
            }
        };
        Err(PolicyError::new(PolicyErrorKind::HasPolicy, message))
    }
}

/// Returns the conflicting values as one list, oldest first. If they do not all fit, keeps the newest.
fn conflict_list(values: &[Sibling]) -> Value {
    let items = values.iter().flat_map(|own| {
        let items = own.value.as_list();
        items.unwrap_or(std::slice::from_ref(&own.value))
    });
    let mut bytes = LIST_HEAD_BYTES_MAX;
    let bytes_max = crate::functions::merged_bytes_max(values);
    let newest = items.rev().take(LIST_ITEMS_MAX).take_while(|item| {
        bytes += item.encoded_bytes();
        bytes <= bytes_max
    });
    let mut items: Vec<Value> = newest.cloned().collect();
    items.reverse();
    // The items are within the limit, and none is a list.
    List::new(items).map(Value::List).unwrap_or_default()
}
