//! The output of the program does not show the type of a value, so `set` keeps the stored type if the new value fits it.

use dhlrs_process_testkit::PATIENCE;

use crate::case::Case;
use crate::client::Outcome;
use crate::store::{Site, Store};

#[tokio::test]
async fn a_value_without_a_type_keeps_the_stored_type() {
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
        ("12.50 --type=decimal", "0.00", "decimal 0.00"),
        ("2.9 --type=text", "2.10", "text 2.10"),
        ("01234 --type=text", "99999", "text 99999"),
        ("7 --type=text", "1e5", "text 1e5"),
        ("true --type=text", "false", "text false"),
        ("7 --type=text", "8 --type=int", "int 8"),
        ("7 --type=text", "null", "null null"),
        ("none", "2.5", "float 2.5"),
        ("none", "true", "bool true"),
        ("12.5", "-0", "int 0"),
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
            // Null removes an attribute.
            .unwrap_or(&dhlrs_bag::Value::Null);
            assert_eq!(
                format!("{} {found}", found.type_name()),
                wanted,
                "{way}{options} over {stored}"
            );
        }
    }
}
