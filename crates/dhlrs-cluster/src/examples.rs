//! The hidden first lines of the examples in the documentation.

/// Opens `main`, and starts `cluster`.
macro_rules! example_with_cluster {
    () => {
        "# #[tokio::main(flavor = \"current_thread\", start_paused = true)]
# async fn main() -> Result<(), Box<dyn std::error::Error>> {
# let cluster = dhlrs_cluster::Cluster::for_test().await?;"
    };
}
