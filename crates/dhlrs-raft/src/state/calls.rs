//! The links to other members, and the calls that wait for their answers.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_engine::{MemberInput, MemberMessage};
use dhlrs_path::NodeName;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::mutex::lock;
use crate::protocol::message::{Answer, Call, MemberInfo, Message, NOTICE};
use crate::protocol::raft_config::MemberId;
use crate::state::Shared;

/// The timeout of a Raft call.
const CALL_TIME_MAX: Duration = Duration::from_secs(10);
/// The number of answers needed before the fastest one is used as a link's round-trip time.
const ROUND_TRIP_ANSWERS_MIN: u64 = 3;

/// Why a call to another member received no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The call was not sent, or was refused. It had no effect.
    #[error("the member cannot be reached")]
    NotDelivered,
    /// The link went down, or the call timed out. The call may have taken effect.
    #[error("the member has not answered")]
    Unanswered,
}

#[derive(Default)]
pub(crate) struct Links {
    pub(crate) by_number: BTreeMap<u64, Link>,
    /// The calls in flight, each with the number of its link.
    waiting: BTreeMap<u64, (u64, oneshot::Sender<Answer>)>,
    /// The sequence number of the last call. The sequence starts at a random value, so that a late answer to a call
    /// from before a restart matches no new call.
    last_call: u64,
    /// When each member last answered an append.
    pub(crate) answered: BTreeMap<MemberId, Instant>,
    /// The last status report of this member. `None`: no report has been created yet.
    pub(crate) local: Option<MemberInfo>,
    /// The name and the last status report of each member whose link has ended.
    pub(crate) departed: BTreeMap<MemberId, (NodeName, MemberInfo)>,
}

pub(crate) struct Link {
    pub(crate) name: NodeName,
    /// The last status report of the process at the other end. `None`: no report has arrived yet.
    pub(crate) info: Option<MemberInfo>,
    /// The last status report sent over this link. `None`: none yet.
    pub(crate) sent: Option<MemberInfo>,
    /// The transfer id of the snapshot that is arriving, and the chunks received so far.
    pub(crate) snapshot: Option<(u64, Vec<Vec<u8>>)>,
    /// The transfer id of the call that is arriving in parts, and the bytes received so far.
    pub(crate) parts: (u64, Vec<u8>),
    answers: u64,
    quickest_answer: Duration,
}

impl Link {
    /// Returns the round-trip time of the link, or `None` if too few calls were answered.
    pub(crate) fn round_trip(&self) -> Option<Duration> {
        (self.answers >= ROUND_TRIP_ANSWERS_MIN).then_some(self.quickest_answer)
    }
}

impl Links {
    pub(crate) fn new(first_call: u64) -> Self {
        Self {
            last_call: first_call,
            ..Self::default()
        }
    }

    pub(crate) fn up(&mut self, number: u64, name: NodeName) {
        let link = Link {
            name,
            info: None,
            sent: None,
            snapshot: None,
            parts: (0, Vec::new()),
            answers: 0,
            quickest_answer: Duration::MAX,
        };
        self.by_number.insert(number, link);
    }

    pub(crate) fn down(&mut self, number: u64) {
        if let Some(Link {
            name,
            info: Some(info),
            ..
        }) = self.by_number.remove(&number)
        {
            self.departed.insert(info.id, (name, info));
        }
        self.waiting.retain(|_, (link, _)| *link != number);
    }

    /// Hands an answer to its caller. `link` is the link that the answer arrived on, or `None` if this node has refused
    /// the call.
    pub(crate) fn answer(&mut self, link: Option<u64>, call: u64, answer: Answer) {
        let is_asked = |(own, _): &(u64, _)| link.is_none_or(|link| link == *own);
        if self.waiting.get(&call).is_some_and(is_asked)
            && let Some((_, caller)) = self.waiting.remove(&call)
        {
            let _ = caller.send(answer);
        }
    }

    /// The status reports of the linked processes, the newest link last.
    pub(crate) fn infos(&self) -> impl Iterator<Item = (&NodeName, &MemberInfo)> {
        let links = self.by_number.values();
        links.filter_map(|link| Some((&link.name, link.info.as_ref()?)))
    }

    /// The status report of this member, or of a linked member.
    pub(crate) fn info_of(&self, member: MemberId) -> Option<&MemberInfo> {
        let local = self.local.as_ref().filter(|info| info.id == member);
        local.or_else(|| self.to(member)?.1.info.as_ref())
    }

    /// Returns the newest link to a member, and the link's number.
    pub(crate) fn to(&self, member: MemberId) -> Option<(u64, &Link)> {
        let is_member = |link: &Link| link.info.as_ref().is_some_and(|info| info.id == member);
        let (number, link) = self.by_number.iter().rfind(|(_, link)| is_member(link))?;
        Some((*number, link))
    }
}

/// Forgets a call when its caller stops waiting.
struct Waiting<'a>(&'a Shared, u64);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        lock(&self.0.links).waiting.remove(&self.1);
    }
}

impl Shared {
    /// Makes a Raft call, and aborts it when the member stops. openraft leaves its calls in flight, and they would keep
    /// the directory locked.
    pub(crate) async fn call_raft(&self, to: MemberId, call: Call) -> Result<Answer, CallError> {
        let answer = self.call(to, call, Some(self.timers.scaled(CALL_TIME_MAX)));
        let answer = self.unless_stopped(answer).await;
        answer.unwrap_or(Err(CallError::Unanswered))
    }

    /// Calls another member. Without `time_max`, the call waits for as long as the link lasts.
    pub(crate) async fn call(
        &self,
        to: MemberId,
        call: Call,
        time_max: Option<Duration>,
    ) -> Result<Answer, CallError> {
        let is_minor = call.is_minor();
        let group = self.journal.member().group;
        let takes_part = is_minor || self.journal.failure().is_none();
        let group = group
            .filter(|_| takes_part)
            .ok_or(CallError::NotDelivered)?;
        let (caller, answer) = oneshot::channel();
        let (link, number) = {
            let mut links = lock(&self.links);
            let (link, _) = links.to(to).ok_or(CallError::NotDelivered)?;
            links.last_call = links.last_call.checked_add(1).unwrap_or(NOTICE + 1);
            let number = links.last_call;
            links.waiting.insert(number, (link, caller));
            (link, number)
        };
        let _waiting = Waiting(self, number);
        let from = self.id;
        let message = Message::Call {
            number,
            group,
            from,
            to,
            call,
        };
        let sent = Instant::now();
        self.send(link, &message, Some(number), is_minor).await;
        let answer = match time_max {
            Some(time_max) => timeout(time_max, answer).await.ok().and_then(Result::ok),
            None => answer.await.ok(),
        };
        match answer {
            Some(Answer::Refused) => Err(CallError::NotDelivered),
            Some(answer) => {
                if !is_minor && let Some(link) = lock(&self.links).by_number.get_mut(&link) {
                    link.answers += 1;
                    link.quickest_answer = link.quickest_answer.min(sent.elapsed());
                }
                Ok(answer)
            }
            None => Err(CallError::Unanswered),
        }
    }

    /// Sends a call of Raft that needs no answer. Returns `false` if the call cannot be sent now.
    pub(crate) fn notify(&self, to: MemberId, call: Call) -> bool {
        let group = self
            .journal
            .member()
            .group
            .filter(|_| self.journal.failure().is_none());
        let link = lock(&self.links).to(to).map(|(number, _)| number);
        link.zip(group).is_some_and(|(link, group)| {
            self.try_send(
                link,
                &Message::Call {
                    number: NOTICE,
                    group,
                    from: self.id,
                    to,
                    call,
                },
                false,
            )
        })
    }

    /// Sends a message that no caller waits for. Returns `false` if the node's queue is full.
    pub(crate) fn try_send(&self, link: u64, message: &Message, is_minor: bool) -> bool {
        let (call, bytes) = (None, message.encode());
        let message = MemberMessage {
            link,
            call,
            is_minor,
            bytes,
        };
        self.inputs
            .try_send((self.store.clone(), MemberInput::Send(message)))
            .is_ok()
    }

    pub(crate) async fn send(
        &self,
        link: u64,
        message: &Message,
        call: Option<u64>,
        is_minor: bool,
    ) {
        let message = MemberMessage {
            link,
            call,
            is_minor,
            bytes: message.encode(),
        };
        // If the node has stopped, the member stops too, and its calls end.
        let _ = self.to_node(MemberInput::Send(message)).await;
    }
}
