//! Three servers, each of which is killed.

use dhlrs_broker_testkit::Server;

use super::proofs::{REST_SECONDS_MAX, agree, carried_out_once, wait_until_consuming};
use super::{Bench, relay};
use crate::XtaskError;
use crate::smoke::node::{Node, STORE};
use crate::smoke::process::within;

const COMMANDS: u32 = 100;

/// The other servers are killed and started again in turn. Then the one in the URL is killed for good.
pub(super) fn killed_in_turn(
    bench: &mut Bench<'_>,
    others: &mut [Server],
) -> Result<String, XtaskError> {
    let urls: Vec<String> = others
        .iter_mut()
        .map(|other| relay::url(other, 0))
        .collect::<Result<_, _>>()?;
    let (url, survivor) = (bench.url.clone(), urls.last().cloned().unwrap_or_default());
    // Until the node is started again, it needs only the servers that it has learnt.
    let also = survivor.split("//").last().unwrap_or_default();
    let consumed = format!("{STORE}/orders.**={url}/in?also={also}");
    let published = format!("{STORE}/orders.**={url}/out");
    let mut node = Node::new(
        &bench.program,
        "consumer",
        &["--consume", &consumed, "--publish", &published],
    )?;
    wait_until_consuming(&node)?;
    let mut sent = 0;
    let mut send = |bench: &Bench<'_>, via: &str| {
        // A command that is sent during an election may be stored without an answer. The topic `in` has a leader when a
        // stock client can read it.
        within(REST_SECONDS_MAX, || Ok(bench.python.fold(via, "in").ok()))?;
        sent += COMMANDS;
        bench.python.send(via, "in", sent - COMMANDS + 1, COMMANDS)
    };
    for other in others {
        send(bench, &url)?;
        other.kill()?;
        send(bench, &url)?;
        agree(bench, &node, &url, "out")?;
        other.start()?;
    }
    send(bench, &url)?;
    bench.server.kill()?;
    send(bench, &survivor)?;
    let refused = carried_out_once(bench, &|| node.ask(&["status"]), (&survivor, ""), (sent, 3))?;
    agree(bench, &node, &survivor, "out")?;

    // After a start, only `also` leads to the cluster.
    node.kill();
    node.start()?;
    wait_until_consuming(&node)?;
    node.terminate()?;
    Ok(format!("{sent} commands, 3 kills, {refused} put aside"))
}
