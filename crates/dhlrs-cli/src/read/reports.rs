//! Prints a note if a store contains `dhlrs record` reports. Reports are stored outside the tree, so reads omit them.

use dhlrs::files::count_field_records;
use dhlrs_path::StoreAddress;

use crate::client::Client;
use crate::output::notes::remark;
use crate::render::counted;

/// Prints the note about reports. A failure to count them is ignored, because the read itself has succeeded.
pub(crate) async fn remark_reports(client: &Client, address: &StoreAddress, json: bool) {
    let store = client.node().remote(address);
    let Ok(reports @ 1..) = count_field_records(&store, Some(client.timeout())).await else {
        return;
    };
    let message = format!(
        "the store also has {} created with `dhlrs record`, outside its tree",
        counted(reports, "report")
    );
    let hint = format!(
        "to copy them into the tree: dhlrs record export '{address}' | dhlrs import '{address}/reports' -"
    );
    remark("records_left_out", &message, &hint, json);
}
