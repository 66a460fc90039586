//! The program prints decimals, times and bytes as text, and keeps their types when it gets such a text back.

use dhlrs_process_testkit::PATIENCE;

use crate::case::Case;
use crate::client::Outcome;
use crate::store::{Site, Store};

#[tokio::test]
async fn a_value_without_a_type_keeps_that_of_a_decimal_a_time_or_bytes() {
    let site = Box::pin(Site::start(Case::plain(Store::Owned)))
        .await
        .unwrap();
    let (client, doors) = (site.client().await.unwrap(), site.doors());
    let run = async |line: &str, input: &str| {
        let outcome = client
            .command(&doors, &Vec::from_iter(line.split(' ')), input)
            .await;
        assert_eq!(outcome.unwrap(), Outcome::Applied, "{line}");
    };
    let (time, later) = ("2026-01-31T12:00:00Z", "2027-01-31T12:00:00Z");
    for (stored, written, wanted) in [
        ("12.50 --type=decimal", "13.10", "decimal 13.10"),
        (
            "12.50 --type=decimal",
            "0.1234567890123456789012",
            "decimal 0.1234567890123456789012",
        ),
        ("12.50 --type=decimal", "13", "decimal 13"),
        (
            "12.50 --type=decimal",
            "\"13.10\" --type=json",
            "decimal 13.10",
        ),
        ("12.50 --type=decimal", "13.5 --type=float", "float 13.5"),
        ("12.50 --type=decimal", "true", "bool true"),
        (
            &format!("{time} --type=timestamp"),
            later,
            &format!("timestamp {later}"),
        ),
        ("AAEC --type=bytes", "aGk=", "bytes aGk="),
        ("12.5", "13.10", "float 13.1"),
        ("12.5", "13", "int 13"),
        ("12.5", r#"{"$dec":"1.0"} --type=json"#, "decimal 1.0"),
    ] {
        let (value, options) = written.split_at(written.find(' ').unwrap_or(written.len()));
        for (path, way) in [
            ("n", "ADDRESS VALUE"),
            ("n?a", "ADDRESS VALUE"),
            ("n", "--stdin"),
            ("n", "--stdin --batch"),
        ] {
            let address = format!("//main/{path}");
            run(&format!("set {address} {stored}"), "").await;
            let way = way.replace("ADDRESS", &address).replace("VALUE", value);
            run(
                &format!("set {way}{options}"),
                &format!("{address}\t{value}\n"),
            )
            .await;

            let node = doors
                .store
                .get("n")
                .timeout(PATIENCE)
                .await
                .unwrap()
                .unwrap();
            let found = if path == "n" {
                node.value()
            } else {
                node.attributes().get("a")
            }
            .unwrap();
            assert_eq!(
                format!("{} {found}", found.type_name()),
                wanted,
                "{way}{options} over {stored}"
            );
        }
    }
}
