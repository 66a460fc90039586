//! The inputs about links to other replicas.

use dhlrs_clock::Time;
use dhlrs_feed::FeedLinkId;
use dhlrs_store_core::kinds::neighbours::{Met, note_neighbour};
use dhlrs_store_core::port::{Gossip, Output, Outputs};

use crate::kinds::{Kind, KindName};
use crate::machine::writing::Writer;
use crate::serving::Serving;

pub(crate) fn take_gossip(writer: &mut Writer<'_>, now: Time, gossip: Gossip, out: &mut Outputs) {
    let is_replica = writer
        .kind
        .is_or_becomes(writer.state, writer.setup, KindName::Replicated);
    note_neighbour(
        &mut writer.serving.neighbours,
        &writer.state.config,
        &gossip,
        is_replica,
        out,
    );
    if let Gossip::Opened { neighbour, .. } = &gossip {
        writer.serving.forwards.note_neighbour(&neighbour.node);
    }
    let sender = match gossip {
        Gossip::Received { link, .. } => Some(link),
        _ => None,
    };
    // A grant can change while its link is open.
    #[cfg(feature = "replicated")]
    if let (Some(link), Kind::Replicated(replicated)) = (sender, &mut *writer.kind)
        && let Some(met) = writer.serving.neighbours.get(&link)
    {
        replicated.limit_link(link, met);
    }
    writer.with_kind(|kind, cx| kind.message(cx, now, gossip, out));
    #[cfg(feature = "replicated")]
    if let (Some(link), Kind::Replicated(replicated)) = (sender, &mut *writer.kind)
        && replicated.has_dropped_events(link)
        && let Some(met) = writer.serving.neighbours.get_mut(&link)
        && !std::mem::replace(&mut met.is_reported, true)
    {
        out.push(Output::Warning(met.dropped_events()));
    }
}

pub(crate) fn change_link(
    serving: &mut Serving,
    kind: &mut Kind,
    now: Time,
    link: FeedLinkId,
    change: impl FnOnce(&mut Met),
) {
    let Some(met) = serving.neighbours.get_mut(&link) else {
        return;
    };
    change(met);
    #[cfg(feature = "replicated")]
    if let Kind::Replicated(replicated) = &mut *kind {
        replicated.note_link(now, link, met);
    }
}
