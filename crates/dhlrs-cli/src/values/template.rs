//! Parses the values of `--store` that may be templates.

use std::str::FromStr;

use dhlrs_wire::access::StorePrefix;

use crate::error::Failure;
use crate::values::binding::{StoreOption, usage};

const HINT: &str = "write PREFIX*=replicated, followed by any of ,max=N ,policy=PATTERN:NAME ,attachments=all ,principals=shared";

/// The value of `serve --store`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServedStore {
    /// One store.
    One(Box<StoreOption>),
    /// Stores that are created at their first use.
    Template(TemplateOption),
}

/// `PREFIX*=replicated[,max=N][,policy=PATTERN:NAME][,attachments=all][,principals=shared]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateOption {
    /// The names of the stores.
    pub prefix: StorePrefix,
    /// The maximum number of stores. `None`: the default applies.
    pub stores_max: Option<usize>,
    /// The pattern and the name of each merge policy.
    pub policies: Vec<(String, String)>,
    /// Whether this node fetches every attached file.
    pub fetches_attachments: bool,
    /// Whether the replicas exchange the principals and reasons of writes.
    pub shares_principals: bool,
}

impl FromStr for ServedStore {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let (name, kind) = text.split_once('=').unwrap_or((text, "owned"));
        if name.contains('{') && name.ends_with('}') && kind.starts_with("replicated") {
            let why = "a claim belongs in the --http-jwt file, and its template ends with a star";
            return Err(usage(text, why, HINT));
        }
        if !name.contains('*') {
            return text.parse().map(|store| Self::One(Box::new(store)));
        }
        let wrong = |why: &str| usage(text, why, HINT);
        let mut options = kind.split(',');
        if options.next() != Some("replicated") {
            return Err(wrong("the stores of a template must be replicated"));
        }
        let mut template = TemplateOption {
            prefix: name.parse().map_err(wrong)?,
            stores_max: None,
            policies: Vec::new(),
            fetches_attachments: false,
            shares_principals: false,
        };
        for option in options {
            match option.split_once('=') {
                Some(("attachments", "all")) => template.fetches_attachments = true,
                Some(("principals", "shared")) => template.shares_principals = true,
                Some(("max", number)) => {
                    let number = number.parse().ok().filter(|stores| *stores > 0);
                    let number =
                        number.ok_or_else(|| wrong("max= must be a number of stores above 0"));
                    template.stores_max = Some(number?);
                }
                Some(("policy", binding)) => {
                    let (pattern, name) = (binding.rsplit_once(':'))
                        .ok_or_else(|| wrong("policy= must be a pattern, a colon and a policy, as in policy=orders.*.note:text"))?;
                    template
                        .policies
                        .push((pattern.to_owned(), name.to_owned()));
                }
                _ => return Err(wrong(&format!("a template has no option `{option}`"))),
            }
        }
        Ok(Self::Template(template))
    }
}
