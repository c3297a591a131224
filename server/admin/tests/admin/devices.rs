//! Orders for a device whose state changes at the same moment.

use crate::support::{Service, code, parse};
use holdfast_core::ids::{DeviceId, HostId, Incarnation};
use holdfast_meta_raft_machine::{
    command::Command,
    records::{DeviceSpec, Duty},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::{Code, submit};
use serde_json::json;

#[tokio::test]
async fn an_order_passes_the_clusters_own_change_but_not_an_operators() {
    let service = Service::start().await;
    let look = async || service.admin.look().await.expect("the cluster");
    let (meta, id) = (Meta::Remote(look().await.meta), DeviceId(0));
    let place = "z/r/n".parse().expect("a place");
    let device = DeviceSpec { incarnation: Incarnation([1; 16]), place, weight: 1 };
    submit(&meta, Command::AddDevice { id, host: HostId::LOCAL, device }).await.expect("a device");
    for (before, meanwhile, order, expected) in [
        (Duty::Out, Duty::Draining, "serving", Duty::Serving),
        (Duty::Serving, Duty::Out, "draining", Duty::Draining),
        (Duty::Serving, Duty::Out, "removed", Duty::Removed),
        (Duty::Draining, Duty::Serving, "removed", Duty::Serving),
        (Duty::Out, Duty::Removed, "serving", Duty::Removed),
    ] {
        submit(&meta, Command::SetDuty { id, duty: before }).await.expect("a change");
        let cluster = look().await;
        submit(&meta, Command::SetDuty { id, duty: meanwhile }).await.expect("a change");
        let result = cluster.order_device(id.0, &parse(json!({ "duty": order }))).await;
        assert_eq!(look().await.topology.devices[0].1.duty, expected, "{result:?}");
        if expected == meanwhile {
            assert_eq!(code(result), Code::Conflict);
        } else {
            result.expect("the order passes");
        }
    }
}
