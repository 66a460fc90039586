//! The arguments of `radio`.

/// Arguments of `radio`.
#[derive(Debug, clap::Args)]
pub struct RadioArgs {
    /// The action
    #[arg(value_enum)]
    pub action: RadioAction,
    /// The port of rnsd on this machine, as in rns://127.0.0.1:PORT
    #[arg(long, default_value_t = 4242, value_parser = clap::value_parser!(u16).range(1..))]
    pub port: u16,
}

/// The actions of `radio`.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum RadioAction {
    /// Prints the configuration that rnsd needs
    Config,
}
