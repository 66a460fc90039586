//! The cryptography of rustls.

use rustls::crypto::{CryptoProvider, ring};

/// Returns the algorithms of all TLS connections.
#[must_use]
#[expect(
    deprecated,
    reason = "`ring` has no post-quantum key exchange, but it builds for each target with only a C compiler"
)]
pub fn tls_provider() -> CryptoProvider {
    ring::default_provider()
}

/// Makes `ring` the default provider of rustls in this process, unless the program has installed one.
///
/// The clients of NATS and Redis use that default. If a program has the features of two providers, rustls chooses
/// neither, and panics. Call this only before a connection with TLS, because a program cannot replace the default later.
pub fn ensure_tls_provider() {
    if CryptoProvider::get_default().is_none() {
        // This fails only if another thread was faster.
        drop(tls_provider().install_default());
    }
}
