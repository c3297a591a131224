//! Creates a MinIO source's event targets through the admin API, so that the buckets' rules can name them.

use holdfast_gateway_migrate::Migration;
use holdfast_server_admin::{
    client::AdminClient,
    events::{WebhookOrder, WebhookShown},
};
use hyper::Method;

const PATH: &str = "/v1/webhooks";

/// Returns the number of new targets. An existing one may have been adapted to the new network, so it stays as it is.
pub async fn carry(migration: &Migration, client: &AdminClient) -> u64 {
    let mut created = 0;
    for target in migration.event_targets().await {
        let order = WebhookOrder {
            name: target.name,
            url: target.url,
            token: target.token,
            format: Some(target.format),
        };
        let result = match client.get::<Vec<WebhookShown>>(PATH).await {
            Ok(known) => match known.iter().find(|known| known.name == order.name) {
                Some(known) if known.url == order.url && Some(known.format) == order.format => continue,
                Some(_) => {
                    Err("Holdfast has another one of that name, which gets its events: compare them"
                        .to_owned())
                }
                None => client
                    .send::<WebhookShown>(Method::POST, PATH, &order)
                    .await
                    .map_err(|error| error.to_string()),
            },
            Err(error) => Err(error.to_string()),
        };
        match result {
            Ok(_) => created += 1,
            Err(error) => {
                let problem = format!("the event target {} is not carried over: {error}", order.name);
                migration.report.problem("the source", None, problem);
            }
        }
    }
    created
}
