//! The hidden first lines of the examples in the documentation.

/// Opens `main`, and starts a node with the owned store `store`.
macro_rules! example_with_store {
    () => {
        "# use dhlrs_node as dhlrs;
# #[tokio::main(flavor = \"current_thread\")]
# async fn main() -> Result<(), Box<dyn std::error::Error>> {
# let node = dhlrs::Node::builder(\"shop/main\".parse()?).store(dhlrs::StoreOptions::owned(\"s\")).start().await?;
# let store = node.store(\"s\").await?;"
    };
}
