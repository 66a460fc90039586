//! The rights that signed-in users lend to the keys of their replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_identity::PublicKey;
use dhlrs_link::{EndingKind, Peer};
use dhlrs_wire::access::Principal;

use crate::access::Trust;
use crate::peers::Peers;
use crate::port::Output;

/// The maximum numbers of loans, of one user and of all. At a limit, the loan that would expire first ends.
const USER_LOANS_MAX: usize = 32;
const LOANS_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Loans {
    by_key: BTreeMap<PublicKey, Loan>,
    /// The monotonic time in ms at which each loan expires.
    expiries: BTreeSet<(u64, PublicKey)>,
    /// Like `expiries`, for each user.
    by_user: BTreeMap<String, BTreeSet<(u64, PublicKey)>>,
}

#[derive(Debug)]
struct Loan {
    peer: Arc<Peer>,
    trust: Trust,
    until_ms: u64,
}

impl Loans {
    pub(super) fn trust(&self, key: &PublicKey) -> Option<&Trust> {
        Some(&self.by_key.get(key)?.trust)
    }

    fn insert(&mut self, loan: Loan) {
        let (user, expiry) = (loan.trust.principal.name(), (loan.until_ms, loan.peer.key));
        self.by_user
            .entry(user.to_owned())
            .or_default()
            .insert(expiry);
        self.expiries.insert(expiry);
        self.by_key.insert(loan.peer.key, loan);
    }

    fn remove(&mut self, key: PublicKey) -> Option<Loan> {
        let loan = self.by_key.remove(&key)?;
        let (user, expiry) = (loan.trust.principal.name(), (loan.until_ms, key));
        self.expiries.remove(&expiry);
        if let Some(own) = self.by_user.get_mut(user) {
            own.remove(&expiry);
            if own.is_empty() {
                self.by_user.remove(user);
            }
        }
        Some(loan)
    }

    /// Returns the key whose loan must end before this user gets another one.
    fn surplus(&self, user: &str) -> Option<PublicKey> {
        let own = self.by_user.get(user);
        let own = own.filter(|own| own.len() >= USER_LOANS_MAX);
        let full = own.or((self.expiries.len() >= LOANS_MAX).then_some(&self.expiries))?;
        full.first().map(|(_, key)| *key)
    }
}

impl Peers {
    /// A renewal with the same rights keeps the link.
    pub(crate) fn lend(
        &mut self,
        now: Time,
        peer: Peer,
        principal: Principal,
        for_ms: u64,
        out: &mut Vec<Output>,
    ) {
        let earlier = self.gate.loans.remove(peer.key);
        if let Some(earlier) = earlier.filter(|old| *old.trust.principal != principal) {
            let ending = (EndingKind::Done, "the rights of the key have changed");
            self.dismiss(now, &earlier.peer, ending, out);
        }
        if let Some(key) = self.gate.loans.surplus(principal.name()) {
            self.end_loan(now, key, "too many replicas are signed in", out);
        }
        self.links.admission_mut().lend(&peer);
        self.gate.loans.insert(Loan {
            trust: Trust::new(principal, BTreeSet::from([peer.name.clone()])),
            peer: Arc::new(peer),
            until_ms: now.monotonic_ms.saturating_add(for_ms),
        });
    }

    pub(crate) fn end_loans(
        &mut self,
        now: Time,
        is_meant: impl Fn(&Peer, &Principal) -> bool,
        out: &mut Vec<Output>,
    ) {
        let loans = self.gate.loans.by_key.values();
        let meant = loans.filter(|loan| is_meant(&loan.peer, &loan.trust.principal));
        for key in Vec::from_iter(meant.map(|loan| loan.peer.key)) {
            self.end_loan(now, key, "the rights of the sign-in have changed", out);
        }
    }

    pub(crate) fn next_expiry_ms(&self) -> Option<u64> {
        self.gate.loans.expiries.first().map(|(at_ms, _)| *at_ms)
    }

    pub(crate) fn expire_loans(&mut self, now: Time, out: &mut Vec<Output>) {
        while let Some(&(at_ms, key)) = self.gate.loans.expiries.first()
            && at_ms <= now.monotonic_ms
        {
            self.end_loan(now, key, "the token of the sign-in has expired", out);
        }
    }

    fn end_loan(&mut self, now: Time, key: PublicKey, why: &str, out: &mut Vec<Output>) {
        if let Some(loan) = self.gate.loans.remove(key) {
            self.links.admission_mut().end_loan(&key);
            self.dismiss(now, &loan.peer, (EndingKind::Done, why), out);
        }
    }
}
