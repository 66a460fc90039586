//! The cryptography of rustls, for clients that cannot be given a provider.

use rustls::crypto::{CryptoProvider, ring};

/// Makes `ring` the default provider of rustls in this process, unless the program has installed one.
///
/// The clients of NATS and Redis use that default. If a program has the features of two providers, rustls chooses
/// neither, and panics. Call this only before a connection with TLS, because a program cannot replace the default later.
pub fn ensure_tls_provider() {
    if CryptoProvider::get_default().is_none() {
        // This fails only if another thread was faster.
        drop(ring::default_provider().install_default());
    }
}
