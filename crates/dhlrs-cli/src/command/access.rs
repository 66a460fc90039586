//! The arguments of `access`, `invite` and `store`.

use std::time::Duration;

use dhlrs::transport::TransportUrl;
use dhlrs_path::NodeName;
use dhlrs_wire::access::{Holder, PermitScope, holder_name};

use super::ClientArgs;
use crate::values::binding::StoreOption;
use crate::values::duration::parse_duration;
use crate::values::target::PathTarget;

/// Arguments of `access`.
#[derive(Debug, clap::Args)]
pub struct AccessArgs {
    /// The action.
    #[command(subcommand)]
    pub action: AccessAction,
}

/// Actions on the access file.
#[derive(Debug, clap::Subcommand)]
pub enum AccessAction {
    /// Prints the access rights currently in effect, including unused invitations
    List {
        /// The connection options.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Explains which rights a key or a token has for the data at an address, and why
    Check {
        /// The caller: a key, the name of a key or access token, jwt:TOKEN, jwt:SUBJECT, or a built-in caller (loopback,
        /// anonymous, allowed, dialled, own)
        name: String,
        /// A store or a bag node: //STORE/PATH
        address: PathTarget,
        /// The connection options.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Gives a key read, write or admin access, by adding a line to the access file
    Add {
        /// A public key, as KEY or KEY=NAME; for a key that is already in the access file, NAME is enough
        #[arg(value_name = "KEY[=NAME]|NAME")]
        holder: Holder,
        /// The right to give; write includes read, and admin includes both
        #[arg(value_parser = ["read", "write", "admin"])]
        right: String,
        /// Where the right applies: STORE or STORE/PATH; by default all stores. Add the word `nodes` to include stores on other
        /// nodes
        #[arg(value_name = "SCOPE")]
        places: Vec<String>,
        /// The connection options.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Removes a key or an invitation from the access file, or its access to some scopes; also revokes or narrows its grants
    Rm {
        /// A public key, or the key's name in the access file
        #[arg(value_name = "KEY|NAME")]
        holder: Holder,
        /// The scopes to remove: STORE or STORE/PATH; by default the key is removed entirely
        #[arg(value_name = "SCOPE")]
        places: Vec<PermitScope>,
        /// Has no effect: the command always ends the grants
        #[arg(long, hide = true)]
        revoke: bool,
        /// The connection options.
        #[command(flatten)]
        client: ClientArgs,
    },
}

impl AccessAction {
    /// The connection options.
    #[must_use]
    pub const fn client(&self) -> &ClientArgs {
        let (Self::List { client }
        | Self::Check { client, .. }
        | Self::Add { client, .. }
        | Self::Rm { client, .. }) = self;
        client
    }
}

/// Arguments of `invite`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("places").args(["read", "write"]).required(true).multiple(true))]
pub struct InviteArgs {
    /// The name of the new node: MACHINE/PROCESS, or MACHINE as shorthand for MACHINE/main
    #[arg(value_parser = holder_name)]
    pub name: NodeName,
    /// Gives the new node read access to this store or path (repeatable)
    #[arg(long, value_name = "STORE[/PATH]", value_parser = PermitScope::parse_strictly)]
    pub read: Vec<PermitScope>,
    /// Gives the new node read and write access to this store or path (repeatable)
    #[arg(long, value_name = "STORE[/PATH]", value_parser = PermitScope::parse_strictly)]
    pub write: Vec<PermitScope>,
    /// Extends --read and --write to stores on all nodes reachable through the inviting node
    #[arg(long)]
    pub nodes: bool,
    /// Expires the invitation if it is not used within this time, e.g. 30m, 7d
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_duration, allow_hyphen_values = true)]
    pub expires: Duration,
    /// The URL that the new node should connect to (repeatable); by default this node's listen URLs
    #[arg(long, value_name = "URL")]
    pub url: Vec<TransportUrl>,
    /// Invites a browser: prints an invitation link to the web application at this URL
    #[arg(long, value_name = "URL", conflicts_with = "url", value_parser = app_url)]
    pub app: Option<String>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `store`.
#[derive(Debug, clap::Args)]
pub struct AddStoreArgs {
    /// The action
    #[arg(value_parser = ["add", "rm"])]
    pub action: String,
    /// The store; for `add`, in the syntax of `serve --store`, where the supported options are root=KEY, attachments=all, principals=shared and retain=all
    #[arg(value_name = "NAME[=replicated[,OPTION...]]")]
    pub store: StoreOption,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

fn app_url(text: &str) -> Result<String, &'static str> {
    let url = url::Url::parse(text)
        .map_err(|_| "expected a URL such as https://base.example:7480/app/")?;
    let is_here = matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
    if url.scheme() != "https" && !(url.scheme() == "http" && is_here) {
        return Err("a browser can keep a replica only on https://, or on http://localhost");
    }
    match url.fragment() {
        Some(_) => {
            Err("the URL must not contain `#`, because the invitation is appended as the fragment")
        }
        None => Ok(url.into()),
    }
}
