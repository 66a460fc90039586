//! The maps of the cluster `default`, for programs that specify no cluster.

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::Mutex;

use crate::cluster::Cluster;
use crate::config::DEFAULT_NAME;
use crate::error::ClusterError;
use crate::map::DHashMap;

impl<K: Serialize + DeserializeOwned, V> DHashMap<K, V> {
    /// Opens the map with this name in the cluster `default`, which the process joins once, as [`Cluster::new`] does.
    /// The cluster runs until the process ends, or until [`finish`](Self::finish). Without `$DHLRS_PEERS` and
    /// `$DHLRS_SECRET`, it consists of the programs that share one [data directory](crate::ClusterConfig::data).
    ///
    /// # Errors
    ///
    /// The errors of [`Cluster::new`].
    pub async fn new(name: &str) -> Result<Self, ClusterError> {
        static DEFAULT: Mutex<Option<Cluster>> = Mutex::const_new(None);
        let mut default = DEFAULT.lock().await;
        if let Some(ended) = default.take_if(|cluster| !cluster.member.is_serving()) {
            ended.stopped().await;
        }
        let cluster = match default.take() {
            Some(cluster) => cluster,
            None => Cluster::new(DEFAULT_NAME).await?,
        };
        default.insert(cluster).dhashmap(name).await
    }
}
