//! The value of one bag node, from the edits of its users alone. It knows no shares, no events and no Marks.

use std::collections::BTreeSet;

/// The edits that a replica has, by their numbers. A later edit has a greater number.
pub(crate) type Known = BTreeSet<usize>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Shown {
    Missing,
    Null,
    Number(i64),
    Conflict(Vec<i64>),
}

#[derive(Debug)]
enum Act {
    /// With the earlier adds of its process that counted then: they return with it if it outlives a `set` to null.
    Add {
        amount: i64,
        with: Known,
    },
    /// A `set` of a counter, with the adds that counted then.
    Restart {
        number: i64,
        replaced: Known,
    },
    Bound {
        number: i64,
        policy: &'static str,
    },
    Plain(Option<i64>),
    Remove {
        is_counter: bool,
    },
    Bind(Option<&'static str>),
}

#[derive(Debug)]
struct Edit {
    act: Act,
    seen: Known,
    /// The number of counters that its user knew to be removed, one after the other.
    life: usize,
    /// Whether it replaces all that it has seen, and not only edits of its kind.
    replaces_all: bool,
}

/// One process of a replica.
#[derive(Clone, Debug, Default)]
pub(crate) struct User {
    pub(crate) known: Known,
    /// The adds since the start of the process.
    pub(crate) own_adds: Known,
    /// Whether the process lacks the function of the policy `own`.
    pub(crate) lacks_own: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Oracle {
    edits: Vec<Edit>,
}

impl Oracle {
    /// Whether the add is accepted.
    pub(crate) fn add(&mut self, user: &mut User, amount: i64) -> bool {
        if self.binding(user).is_some() || !self.policies(user).is_empty() {
            return false;
        }
        let with = &self.counting(user) & &user.own_adds;
        user.own_adds.insert(self.edits.len());
        self.note(user, Act::Add { amount, with }, false);
        true
    }

    pub(crate) fn set(&mut self, user: &mut User, value: Option<i64>) {
        let shown = self.shown(user);
        if shown == value.map_or(Shown::Null, Shown::Number) {
            return;
        }
        let (is_counter, is_bound) = (self.is_counter(user), !self.policies(user).is_empty());
        match (value, self.binding(user), &shown) {
            (Some(new), Some("max"), Shown::Number(old)) if new < *old => {}
            (Some(new), Some("min"), Shown::Number(old)) if new > *old => {}
            (Some(_), Some("first"), Shown::Number(_)) => {}
            (Some(number), Some(policy), _) => self.note(user, Act::Bound { number, policy }, true),
            (Some(number), None, Shown::Number(_)) if is_counter => {
                let replaced = self.counting(user);
                self.note(user, Act::Restart { number, replaced }, false);
            }
            _ => self.note(user, Act::Plain(value), is_counter || is_bound),
        }
    }

    pub(crate) fn remove(&mut self, user: &mut User) {
        let is_counter = self.is_counter(user);
        self.note(user, Act::Remove { is_counter }, true);
    }

    /// Whether the path had a counter that was removed, and has no counter now.
    pub(crate) fn was_counter(&self, user: &User) -> bool {
        self.life(user) > 0 && !self.is_counter(user)
    }

    fn life(&self, user: &User) -> usize {
        let edits = user.known.iter().map(|at| &self.edits[*at]);
        let removals = edits.filter(|edit| matches!(edit.act, Act::Remove { is_counter: true }));
        removals.map(|edit| edit.life + 1).max().unwrap_or(0)
    }

    pub(crate) fn bind(&mut self, user: &mut User, policy: Option<&'static str>) {
        if self.binding(user) != policy {
            self.note(user, Act::Bind(policy), false);
        }
    }

    pub(crate) fn shown(&self, user: &User) -> Shown {
        let standing = self.standing(user);
        let is_plain = |(_, act): &&(usize, &Act)| matches!(act, Act::Plain(_));
        let plain = standing.iter().rfind(is_plain).map(|(at, _)| *at);
        let (mut start, mut values) = ((0, &Known::new()), Vec::new());
        let (is_counter, none) = (self.is_counter(user), Known::new());
        for (at, act) in &standing {
            match act {
                Act::Restart { number, replaced } => start = (*number, replaced),
                Act::Plain(Some(number)) if plain == Some(*at) => match is_counter {
                    true => start = (*number, &none),
                    false => values.push(*number),
                },
                Act::Bound { number, .. } => values.push(*number),
                _ => {}
            }
        }
        if is_counter {
            let amount = |at: &usize| match self.edits[*at].act {
                Act::Add { amount, .. } => amount,
                _ => unreachable!(),
            };
            let added: i64 = self.counting(user).difference(start.1).map(amount).sum();
            values.insert(0, start.0 + added);
        }
        let mut met = BTreeSet::new();
        values.retain(|value| met.insert(*value));
        let policies = Vec::from_iter(self.policies(user));
        let merged = match (values.as_slice(), policies.as_slice()) {
            ([], _) if standing.is_empty() => return Shown::Missing,
            ([], _) => return Shown::Null,
            ([only], _) => Some(only),
            _ if is_counter => None,
            (_, ["max"]) => values.iter().max(),
            (_, ["min"]) => values.iter().min(),
            (_, ["first"]) => values.first(),
            (_, ["own"]) if !user.lacks_own => values.iter().find(|value| *value % 2 != 0),
            _ => None,
        };
        merged
            .copied()
            .map_or(Shown::Conflict(values), Shown::Number)
    }

    fn note(&mut self, user: &mut User, act: Act, replaces_all: bool) {
        let seen = user.known.clone();
        let life = self.life(user);
        user.known.insert(self.edits.len());
        self.edits.push(Edit {
            act,
            seen,
            life,
            replaces_all,
        });
    }

    fn binding(&self, user: &User) -> Option<&'static str> {
        user.known
            .iter()
            .rev()
            .find_map(|at| match self.edits[*at].act {
                Act::Bind(policy) => Some(policy),
                _ => None,
            })?
    }

    /// The writes that no other edit has removed or replaced, the oldest first.
    fn standing(&self, user: &User) -> Vec<(usize, &Act)> {
        let ends = |later: &Edit, at: usize| {
            let is_alike = matches!(
                (&later.act, &self.edits[at].act),
                (Act::Plain(_), Act::Plain(_)) | (Act::Restart { .. }, Act::Restart { .. })
            );
            (later.replaces_all || is_alike) && later.seen.contains(&at)
        };
        // The removal of a counter ends concurrent edits too.
        let life = self.life(user);
        let known = user.known.iter().filter(|at| self.edits[**at].life == life);
        let known = known.map(|at| (*at, &self.edits[*at].act));
        let writes = known.filter(|(_, act)| !matches!(act, Act::Remove { .. } | Act::Bind(_)));
        let stands = |at: usize| {
            !user
                .known
                .range(at..)
                .any(|later| ends(&self.edits[*later], at))
        };
        writes.filter(|(at, _)| stands(*at)).collect()
    }

    fn counting(&self, user: &User) -> Known {
        let mut adds = Known::new();
        for (at, act) in self.standing(user) {
            if let Act::Add { with, .. } = act {
                adds.extend(with.iter().chain([&at]));
            }
        }
        adds
    }

    fn is_counter(&self, user: &User) -> bool {
        let mut standing = self.standing(user).into_iter();
        standing.any(|(_, act)| matches!(act, Act::Add { .. } | Act::Restart { .. }))
    }

    fn policies(&self, user: &User) -> BTreeSet<&'static str> {
        let policies = self
            .standing(user)
            .into_iter()
            .filter_map(|(_, act)| match act {
                Act::Bound { policy, .. } => Some(*policy),
                _ => None,
            });
        policies.collect()
    }
}
