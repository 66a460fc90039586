//! The text of an access file, and its edits. An edit preserves comments and unrelated lines.

#[cfg(feature = "cluster")]
mod cluster;

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use dhlrs_bag::Timestamp;
use dhlrs_identity::PublicKey;
use dhlrs_node_core::internal::wall_timestamp;
use dhlrs_path::NodeName;
use dhlrs_wire::access::{
    Holder, KeyLine, KeyRights, Permit, PermitScope, Removals, words_of_lines,
};
use dhlrs_wire::{Refusal, RefusalKind};

use crate::removals::RemovalNotes;

/// The prefix of a line that has not become a right of a cluster.
const UNADOPTED: &str = "# not adopted: ";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AccessText {
    /// The text of each line, and its parsed form. `None`: the line is empty or a comment.
    lines: Vec<(String, Option<KeyLine>)>,
    /// The lines of members' files that a cluster has not made rights, until an admin adds or deletes them.
    pub(crate) unadopted: Vec<KeyLine>,
    pub(crate) removals: RemovalNotes,
}

impl AccessText {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let mut lines = Vec::from_iter(text.lines().map(|line| (line.to_owned(), None)));
        for (index, words) in words_of_lines(text) {
            lines[index].1 =
                Some(KeyLine::parse(words).map_err(|why| format!("line {}: {why}", index + 1))?);
        }
        let (mut removals, mut unadopted) = (RemovalNotes::default(), Vec::new());
        lines.retain(|(text, _)| {
            if let Some(noted) = RemovalNotes::parse_line(text) {
                removals.raise(noted);
            } else if let Some(Ok(line)) = text.strip_prefix(UNADOPTED).map(str::parse) {
                unadopted.push(line);
            } else {
                return true;
            }
            false
        });
        Ok(Self {
            lines,
            unadopted,
            removals,
        })
    }

    /// Returns the first rights of a node. `None`: they are empty.
    pub(crate) fn of_admin(admin: Option<PublicKey>) -> Self {
        let mut text = Self::default();
        if let Some(key) = admin {
            text.append(KeyLine {
                key,
                name: None,
                invited_until: None,
                permit: Permit::ADMIN,
            });
        }
        text
    }

    pub(crate) fn rights(&self) -> KeyRights {
        KeyRights::new(
            self.lines().cloned(),
            self.removals.iter().cloned().collect(),
        )
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = &KeyLine> {
        self.lines.iter().filter_map(|(_, line)| line.as_ref())
    }

    /// Returns all lines except the lines of expired invitations.
    pub(crate) fn lines_at(&self, now: Timestamp) -> impl Iterator<Item = &KeyLine> {
        self.lines()
            .filter(move |line| line.invited_until.is_none_or(|until| now < until))
    }

    pub(crate) fn of_key(&self, key: PublicKey) -> impl Iterator<Item = &KeyLine> {
        self.lines().filter(move |line| line.key == key)
    }

    pub(crate) fn name_of(&self, key: PublicKey) -> Option<NodeName> {
        self.of_key(key).find_map(|line| line.name.clone())
    }

    /// Returns the time until the next invitation expires.
    pub(crate) fn time_to_expiry(&self) -> Duration {
        let now = wall_timestamp();
        let expiry = self
            .lines_at(now)
            .filter_map(|line| line.invited_until)
            .min();
        expiry.map_or(Duration::MAX, |until| {
            Duration::from_nanos(until.as_ns().abs_diff(now.as_ns()))
        })
    }

    /// Restores the removal notes of `before` that this text lacks.
    pub(crate) fn keep_notes(&mut self, before: &Self) {
        let own = std::mem::replace(&mut self.removals, before.removals.clone());
        for noted in own.iter() {
            self.removals.raise(noted.clone());
        }
    }

    /// Counts a removal for each key that has lost all its lines since `before`.
    pub(crate) fn count_removed_keys(&mut self, before: &Self) {
        let listed = BTreeSet::from_iter(self.rights().lines.iter().map(|line| line.key));
        self.count_removals(before, |line| !listed.contains(&line.key));
    }

    fn count_removals(&mut self, before: &Self, is_lost: impl Fn(&KeyLine) -> bool) {
        self.keep_notes(before);
        for line in before
            .lines()
            .filter(|line| line.invited_until.is_none() && is_lost(line))
        {
            self.removals.raise(Removals {
                key: line.key,
                name: line.name.clone(),
                count: before.removals.count(line.key).saturating_add(1),
            });
        }
    }

    pub(crate) fn drop_expired(&mut self, now: Timestamp) {
        self.change(|line| line.invited_until.is_none_or(|until| now < until));
    }

    /// If the holder is the name of an open invitation, the lines are added to that invitation.
    pub(crate) fn add(&mut self, holder: &Holder, permits: &[Permit]) -> Result<(), Refusal> {
        let key = match Vec::from_iter(self.keys(holder))[..] {
            [key] => key,
            [] => {
                return Err(Refusal::new(
                    RefusalKind::Missing,
                    format!("{holder} is neither a key nor the name of a listed key"),
                ));
            }
            _ => {
                return Err(Refusal::new(
                    RefusalKind::Invalid,
                    format!("several keys have the name {holder}: specify the key itself"),
                ));
            }
        };
        let name = match holder {
            Holder::Key(_, Some(name)) => {
                self.check_free(name, key).map(|()| Some(name.clone()))?
            }
            _ => self.name_of(key),
        };
        let invited_until = self.of_key(key).find_map(|line| line.invited_until);
        self.push(key, name, invited_until, permits)?;
        Ok(())
    }

    /// Removes the scopes and everything below them from a holder, or removes all its lines. Returns the holder's keys.
    pub(crate) fn remove(
        &mut self,
        holder: &Holder,
        scopes: &[PermitScope],
    ) -> Result<BTreeSet<PublicKey>, Refusal> {
        let keys = self.keys(holder);
        self.unadopted.retain(|line| {
            let is_of_holder = match holder {
                Holder::Key(key, _) => line.key == *key,
                Holder::Name(name) => line.name.as_ref() == Some(name),
            };
            let is_named = |held: &PermitScope| scopes.iter().any(|scope| scope.includes(held));
            !(is_of_holder && (scopes.is_empty() || line.permit.places.iter().any(is_named)))
        });
        self.change(|line| {
            if !keys.contains(&line.key) {
                return true;
            }
            let had_scopes = line.permit.has_scopes();
            line.permit
                .places
                .retain(|held| !scopes.iter().any(|scope| scope.includes(held)));
            // A line that lost its last scope would apply everywhere.
            !scopes.is_empty() && line.permit.has_scopes() == had_scopes
        });
        for line in self.lines().filter(|line| keys.contains(&line.key)) {
            let held = &line.permit.places;
            let is_held = |scope| held.is_empty() || held.iter().any(|held| held.includes(scope));
            if let Some(scope) = scopes.iter().find(|scope| is_held(scope)) {
                let message = format!(
                    "nothing was removed, because {scope} is a part of `{}`: to keep its other parts, edit the access file, and narrow any grant with `dhlrs grant`",
                    line.permit
                );
                return Err(Refusal::new(RefusalKind::Invalid, message));
            }
        }
        Ok(keys)
    }

    /// Returns a scope that a removal does not name, but would take with the holder's last line. Such a removal was
    /// probably meant to narrow the rights.
    pub(crate) fn unnamed_last_scope(
        &self,
        holder: &Holder,
        scopes: &[PermitScope],
    ) -> Option<&PermitScope> {
        let keys = self.keys(holder);
        let mut rest = self.clone();
        if scopes.is_empty()
            || rest.remove(holder, scopes).is_err()
            || rest.lines().any(|line| keys.contains(&line.key))
        {
            return None;
        }
        let lines = self.lines().filter(|line| keys.contains(&line.key));
        let held = Vec::from_iter(lines.flat_map(|line| &line.permit.places));
        let is_wider_held = scopes.iter().any(|scope| held.contains(&scope));
        held.into_iter()
            .find(|scope| is_wider_held && !scopes.contains(scope))
    }

    /// Adds an invitation, replacing any open invitation of the same name. If a key already uses the name, only the
    /// holder of that key can redeem the invitation.
    pub(crate) fn invite(
        &mut self,
        key: PublicKey,
        name: &NodeName,
        until: Timestamp,
        permits: &[Permit],
    ) -> Result<(), Refusal> {
        self.change(|line| line.invited_until.is_none() || line.name.as_ref() != Some(name));
        self.check_new(key)?;
        self.push(key, Some(name.clone()), Some(until), permits)?;
        Ok(())
    }

    /// Transfers an invitation's lines to the key, and consumes the invitation. If one of the keys already has lines
    /// under that name, those lines are replaced.
    pub(crate) fn enrol(
        &mut self,
        invitation: PublicKey,
        key: PublicKey,
        old_key: PublicKey,
    ) -> Result<(), Refusal> {
        self.check_invited(invitation)?;
        let name = self.name_of(invitation);
        for own in [key, old_key] {
            if self
                .of_key(own)
                .any(|line| line.name == name && line.invited_until.is_none())
            {
                self.change(|line| line.key != own);
            }
            self.check_new(own)?;
        }
        if let Some(name) = &name {
            self.check_free(name, invitation)?;
        }
        self.change(|line| {
            if line.key == invitation && line.invited_until.is_some() {
                (line.key, line.invited_until) = (key, None);
            }
            true
        });
        Ok(())
    }

    pub(crate) fn check_invited(&self, key: PublicKey) -> Result<(), Refusal> {
        match self.of_key(key).any(|line| line.invited_until.is_some()) {
            true => Ok(()),
            false => Err(Refusal::new(
                RefusalKind::Denied,
                "the key does not belong to an unused invitation",
            )),
        }
    }

    pub(crate) fn keys(&self, holder: &Holder) -> BTreeSet<PublicKey> {
        match holder {
            Holder::Key(key, _) => BTreeSet::from([*key]),
            Holder::Name(name) => self
                .lines()
                .filter(|line| line.name.as_ref() == Some(name))
                .map(|line| line.key)
                .collect(),
        }
    }

    fn check_free(&self, name: &NodeName, key: PublicKey) -> Result<(), Refusal> {
        match self
            .keys(&Holder::Name(name.clone()))
            .into_iter()
            .find(|other| *other != key)
        {
            Some(other) => Err(Refusal::new(
                RefusalKind::Exists,
                format!(
                    "the key {other} already has the name {name}: choose another name, or run `dhlrs access rm` for that key"
                ),
            )),
            None => Ok(()),
        }
    }

    fn check_new(&self, key: PublicKey) -> Result<(), Refusal> {
        match self.of_key(key).next() {
            Some(_) => Err(Refusal::new(
                RefusalKind::Exists,
                format!(
                    "an invitation needs a new key, or a key that is listed under the invited name, but {key} is listed under another name"
                ),
            )),
            None => Ok(()),
        }
    }

    fn push(
        &mut self,
        key: PublicKey,
        name: Option<NodeName>,
        invited_until: Option<Timestamp>,
        permits: &[Permit],
    ) -> Result<(), Refusal> {
        let checked = permits.iter().try_for_each(Permit::check_for_key);
        checked.map_err(|why| Refusal::new(RefusalKind::Invalid, why))?;
        for permit in permits {
            let line = KeyLine {
                key,
                name: name.clone(),
                invited_until,
                permit: permit.clone(),
            };
            if !self.lines().any(|listed| *listed == line) {
                self.append(line);
            }
        }
        Ok(())
    }

    pub(crate) fn append(&mut self, line: KeyLine) {
        self.lines.push((line.to_string(), Some(line)));
    }

    /// Calls `edit` on each key line, and keeps the line only if `edit` returns `true`.
    pub(crate) fn change(&mut self, mut edit: impl FnMut(&mut KeyLine) -> bool) {
        self.lines.retain_mut(|(text, line)| {
            let Some(line) = line else { return true };
            let before = line.clone();
            let stays = edit(line);
            if *line != before {
                *text = line.to_string();
            }
            stays
        });
    }
}

impl fmt::Display for AccessText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines
            .iter()
            .try_for_each(|(text, _)| writeln!(f, "{text}"))?;
        for line in &self.unadopted {
            writeln!(f, "{UNADOPTED}{line}")?;
        }
        write!(f, "{}", self.removals)
    }
}

/// Writes each changed line to the audit log.
pub(crate) fn log_changes(before: &AccessText, after: &AccessText, author: &str) {
    let now = wall_timestamp();
    let [old, new] = [before, after]
        .map(|text| BTreeSet::from_iter(text.lines_at(now).map(ToString::to_string)));
    for line in old.difference(&new) {
        tracing::info!(target: "dhlrs::access", "{author} has removed: {line}");
    }
    for line in new.difference(&old) {
        tracing::info!(target: "dhlrs::access", "{author} has added: {line}");
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Parses lines that `;` separates, in which a digit stands for a key. `?` marks a line that is not adopted, and `-`
    /// a key that was removed once.
    pub(crate) fn text(short: &str) -> AccessText {
        let zeros = "0".repeat(63);
        let lines = short
            .split_terminator(';')
            .map(|line| match line.split_at(1) {
                ("?", line) => format!("# not adopted: {zeros}{line}\n"),
                ("-", key) => format!("# removals {zeros}{key} 1\n"),
                _ => format!("{zeros}{line}\n"),
            });
        AccessText::parse(&String::from_iter(lines)).unwrap()
    }

    /// Prints the lines in the form that `text` parses.
    pub(crate) fn shown(text: &AccessText) -> String {
        let lines = text.lines().map(ToString::to_string);
        let unadopted = text.unadopted.iter().map(|line| format!("?{line}"));
        Vec::from_iter(lines.chain(unadopted))
            .join(";")
            .replace(&"0".repeat(63), "")
    }
}
