//! One attempt to connect.

use std::sync::Arc;

use dhlrs_net::Ends;
use dhlrs_transport::{Advance, Channel, Medium, TransportError, TransportErrorKind, TransportUrl};
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::builder::Limits;
use crate::channel::WebSocketChannel;
use crate::error::{tls_connect_failed, upgrade_failed};
use crate::observed::Observed;
use crate::tls::Tls;
use crate::transport::Target;

pub(crate) async fn connect(
    url: &TransportUrl,
    target: Target,
    tls: &Tls,
    limits: Limits,
) -> Result<Box<dyn Channel>, TransportError> {
    let handshake = async |tcp| {
        let ends = Ends::of(&tcp);
        let advance = Arc::default();
        let tcp = Observed::new(tcp, &advance);
        if !target.tls {
            return upgrade(url, tcp, advance, ends, false, limits).await;
        }
        let name = ServerName::try_from(url.host().to_owned()).map_err(|err| {
            let detail = format!(
                "{url}: the host {:?} is not a valid TLS server name",
                url.host()
            );
            TransportError::caused_by(TransportErrorKind::BadUrl, detail, err)
        })?;
        let connector = tls.connector().await?;
        let stream = connector.connect(name, tcp).await;
        let stream = stream.map_err(|err| tls_connect_failed(url, err))?;
        upgrade(url, stream, advance, ends, true, limits).await
    };
    dhlrs_net::connect(url, target.port, limits.port, handshake).await
}

async fn upgrade<S>(
    url: &TransportUrl,
    stream: S,
    advance: Arc<Advance>,
    ends: Option<Ends>,
    encrypted: bool,
    limits: Limits,
) -> Result<Box<dyn Channel>, TransportError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let path = if url.path().is_empty() {
        "/"
    } else {
        url.path()
    };
    let request = format!("{}://{}{path}", url.scheme(), url.authority());
    let (socket, _response) =
        tokio_tungstenite::client_async_with_config(request, stream, Some(limits.config()))
            .await
            .map_err(|err| upgrade_failed(url, encrypted, err))?;
    let medium = ends.map_or(Medium::Network, Ends::medium);
    let peer = url.authority().to_string();
    Ok(Box::new(WebSocketChannel::new(
        socket, advance, peer, medium, encrypted, limits, None,
    )))
}
