//! The commands that grant and revoke write access to stores that have a root key.

use dhlrs::feed::Operations;
use dhlrs_bag::Label;
use dhlrs_identity::PublicKey;
use dhlrs_path::{Path, Step};
use dhlrs_wire::access::{Holder, holder_name};

use super::ClientArgs;
use crate::error::{Failure, FailureKind};
use crate::values::size::parse_bytes;
use crate::values::target::StoreTarget;

/// An argument with at least this many hex digits is parsed as a (possibly malformed) key, not as a name.
const KEY_DIGITS_MIN: usize = 33;

/// Arguments of `grant`.
#[derive(Debug, clap::Args)]
pub struct GrantArgs {
    /// MACHINE/PROCESS/STORE or '//STORE', on the node that holds the root key
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// The node that receives the grant: its name, or the public key that the node prints at startup
    #[arg(value_name = "KEY|NAME", value_parser = parse_author)]
    pub author: Holder,
    /// Allows writes only to bag nodes that were created below this path; by default the whole store is writable
    #[arg(value_name = "PATH", default_value = "", hide_default_value = true, value_parser = parse_prefix)]
    pub prefix: Prefix,
    /// Allows only these operations: create,write,move,rename,reorder,remove,clear,emit
    #[arg(long, value_name = "LIST", value_parser = parse_operations)]
    pub ops: Option<Operations>,
    /// Limits the total size of the changes and attachments that the node may write, e.g. 500KiB, 20MiB
    ///
    /// Changes are measured by their size on the wire. By default, there is no limit.
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub bytes: Option<u64>,
    /// Allows writes only to paths at most N levels below the store's root
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub depth: Option<u16>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The path prefix to which a grant is restricted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prefix(pub Vec<Label>);

/// Arguments of `revoke` and `evict`.
#[derive(Debug, clap::Args)]
pub struct AuthorArgs {
    /// MACHINE/PROCESS/STORE or '//STORE', on the node that holds the root key
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// The node's key, or its name
    #[arg(value_name = "KEY|NAME", value_parser = parse_author)]
    pub author: Holder,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `control`.
#[derive(Debug, clap::Args)]
pub struct ControlArgs {
    /// The action
    #[arg(value_name = "ACTION", value_enum)]
    pub action: ControlAction,
    /// MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// With adopt: confirms that no other node has a replica of the store
    #[arg(long)]
    pub alone: bool,
    /// With adopt: skips the confirmation prompt
    #[arg(long)]
    pub yes: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Actions on a control log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ControlAction {
    /// Prints the grants and the latest compaction point
    Show,
    /// Reactivates a restored or moved root key; use only if no other node has a newer control log
    Adopt,
}

fn parse_prefix(text: &str) -> Result<Prefix, Failure> {
    const HINT: &str = "separate the labels with dots: teams.north";
    let refused = |why: String| Failure::new(FailureKind::Usage, why).hint(HINT);
    let path = Path::parse(text).map_err(|cause| refused(cause.to_string()).caused_by(cause))?;
    let no_label =
        || refused("the path of a grant must consist of labels, without #, ? or *".to_owned());
    if path.query().is_some() {
        return Err(no_label());
    }
    let labels = path.steps().map(|step| match step {
        Step::Label(label) => Label::new(&label).map_err(|cause| refused(cause.to_string())),
        _ => Err(no_label()),
    });
    labels.collect::<Result<_, _>>().map(Prefix)
}

fn parse_operations(text: &str) -> Result<Operations, Failure> {
    text.split(',').try_fold(Operations::NONE, |all, word| {
        let named = Operations::NAMED.iter().find(|(name, _)| *name == word);
        let (_, one) = named.ok_or_else(|| {
            let names = Operations::NAMED.map(|(name, _)| name).join(",");
            let why = format!("`{word}` is not an operation");
            Failure::new(FailureKind::Usage, why).hint(format!("choose one of {names}"))
        })?;
        Ok(all.and(*one))
    })
}

fn parse_author(word: &str) -> Result<Holder, String> {
    if word.len() < KEY_DIGITS_MIN || !word.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(Holder::Name(holder_name(word)?));
    }
    let key = word.parse::<PublicKey>().map_err(|why| why.to_string())?;
    Ok(Holder::Key(key, None))
}
