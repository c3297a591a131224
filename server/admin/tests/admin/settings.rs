//! A setting needs only its declaration.

use crate::support::{Caller, Service, origin, parse};
use holdfast_gateway_bucket::kinds::{self, Codec, Input, Kind};
use holdfast_gateway_identity::revocation::later::Report;
use holdfast_meta_raft_machine::records::BucketConfig;
use holdfast_server_admin::apply::ApplyRequest;
use holdfast_server_config::state::State;
use serde_json::{Value, json};

const COLOUR: Kind = Kind {
    key: "stored-colour",
    name: "colour",
    about: "The colour of the bucket",
    input: Input::Value(Codec {
        form: "A colour",
        parse: |text, _| match text {
            "red" | "blue" => Ok(Some(text.to_uppercase())),
            _ => Err("the colour must be red or blue".to_owned()),
        },
        show: str::to_lowercase,
    }),
    ..Kind::DEFAULT
};

#[tokio::test]
async fn a_setting_that_is_declared_once_appears_everywhere() {
    kinds::declare_for_test(COLOUR);
    let (service, dir) = (Service::start().await, tempfile::tempdir().expect("a directory"));
    let read = |colour: &str| {
        let path = dir.path().join("state.toml");
        std::fs::write(&path, format!("[[bucket]]\nname = 'box'\ncolour = '{colour}'\n")).expect("a file");
        State::from_file(&path).map_err(|error| error.0.concat())
    };
    assert!(read("green").is_err_and(|error| error.contains(":3: the colour must be red or blue")));
    for changes in [2, 0] {
        let request =
            ApplyRequest { state: read("red").expect("a state").into(), prune: Vec::new(), dry_run: false };
        let applied = service.admin.apply(&origin("uid:0"), parse(json!(request))).await.expect("it applies");
        assert_eq!(applied.changes.len(), changes);
    }

    let call = async |route: &str, body: Value| service.call(Caller::Socket, route, body).await;
    assert_eq!(
        call("GET /v1/buckets/box/settings/colour", Value::Null).await,
        (200, json!({ "document": "red" }))
    );
    assert_eq!(call("PUT /v1/buckets/box/settings/colour", json!({ "document": "green" })).await.0, 400);
    assert_eq!(call("PUT /v1/buckets/box/settings/colour", json!({ "document": "blue" })).await.0, 200);
    // `holdfast bucket show` prints this field.
    assert_eq!(call("GET /v1/buckets/box", Value::Null).await.1["settings"], json!({ "colour": "blue" }));
    assert_eq!(call("GET /v1/setting-faults", Value::Null).await.1["damaged"], json!([]));
    let log = service.audit_log().await;
    let colours = Vec::from_iter(log.iter().filter_map(|entry| entry["details"]["colour"].as_str()));
    assert_eq!(colours, ["red", "blue"], "{log:?}");

    let (before, mut report) = (BucketConfig::default(), Report::default());
    let after =
        BucketConfig { documents: [(COLOUR.key.to_owned(), "RED".to_owned())].into(), ..before.clone() };
    kinds::carry_over("box", &mut before.clone(), [&before, &after], &mut report);
    assert_eq!(report.to_review, ["the setting colour of bucket box was changed".to_owned()].into());
    assert!(kinds::reference().contains("| `colour` | The colour of the bucket | A colour | Listed |"));
}
