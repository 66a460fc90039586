//! Many clients save one record at the same time, each with the document that it has read as its base.

use dhlrs_process_testkit::PATIENCE;
use futures_util::future::try_join_all;
use serde_json::{Value as Json, json};

use crate::Result;
use crate::case::Case;
use crate::client::{Client, Doors, Outcome};
use crate::model::RECORD;
use crate::store::{Site, Store};
use crate::waiting::ensure;

const CLIENTS: usize = 64;
const SAVES: u64 = 10;

#[tokio::test]
async fn no_save_of_an_own_field_is_refused() {
    for store in [Store::Owned, Store::Replicated, Store::Strong] {
        let site = Box::pin(Site::start(Case::plain(store))).await.unwrap();
        let (client, doors) = (site.client().await.unwrap(), site.doors());
        let record =
            |count: u64| Json::from_iter((0..CLIENTS).map(|number| (format!("f{number}"), count)));
        doors
            .store
            .set_from(RECORD, &record(0))
            .timeout(PATIENCE)
            .await
            .unwrap();

        let saves = (0..CLIENTS).map(|number| save_often(&client, &doors, number));
        let saved = try_join_all(saves).await;

        assert!(saved.is_ok(), "{store:?}: {saved:?}");
        let stored = doors.store.get_into::<Json>(RECORD).timeout(PATIENCE).await;
        assert_eq!(stored.unwrap(), Some(record(SAVES)), "{store:?}");
    }
}

/// A client with an even number uses HTTP, and the others use Rust over a link.
async fn save_often(client: &Client, doors: &Doors, number: usize) -> Result {
    for count in 1..=SAVES {
        let base = client
            .remote
            .get_into::<Json>(RECORD)
            .timeout(PATIENCE)
            .await?;
        let base = base.ok_or("the record is missing")?;
        let mut value = base.clone();
        value[format!("f{number}")] = count.into();
        if number.is_multiple_of(2) {
            let url = format!("/v2/stores/main/{RECORD}?base");
            let body = json!({"base": base, "value": value}).to_string();
            let outcome = doors.request("PUT", &url, "", &body).await?;
            ensure(outcome == Outcome::Applied, &format!("{outcome:?}"))?;
        } else {
            client
                .remote
                .set_from(RECORD, &value)
                .base(&base)
                .timeout(PATIENCE)
                .await?;
        }
    }
    Ok(())
}
