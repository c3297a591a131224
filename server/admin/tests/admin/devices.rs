//! Orders for a device whose state changes at the same moment.

use crate::support::{Service, code, parse};
use holdfast_core::ids::{DeviceId, HostId, Incarnation};
use holdfast_meta_raft_machine::{
    command::Command,
    records::{DeviceSpec, Duty},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::{Cluster, Code, pools::NewPool, submit};
use serde_json::json;

const DEVICE: DeviceId = DeviceId(0);

async fn look(service: &Service) -> Cluster {
    service.admin.look().await.expect("the cluster")
}

async fn start_with_two_devices() -> (Service, Meta) {
    let service = Service::start().await;
    let meta = Meta::Remote(look(&service).await.meta);
    for number in 0..2 {
        let place = "z/r/n".parse().expect("a place");
        let device = DeviceSpec { incarnation: Incarnation([number + 1; 16]), place, weight: 1 };
        let add = Command::AddDevice { id: DeviceId(number.into()), host: HostId::LOCAL, device };
        submit(&meta, add).await.expect("a device");
    }
    (service, meta)
}

async fn set_duty(meta: &Meta, duty: Duty) {
    submit(meta, Command::SetDuty { id: DEVICE, duty }).await.expect("a change");
}

#[tokio::test]
async fn an_order_follows_the_clusters_own_change_but_conflicts_with_another_operators() {
    let (service, meta) = start_with_two_devices().await;
    for (before, meanwhile, order, expected) in [
        (Duty::Out, Duty::Draining, "serving", Duty::Serving),
        (Duty::Serving, Duty::Out, "draining", Duty::Draining),
        (Duty::Serving, Duty::Out, "removed", Duty::Removed),
        (Duty::Draining, Duty::Serving, "removed", Duty::Serving),
        (Duty::Out, Duty::Removed, "serving", Duty::Removed),
    ] {
        set_duty(&meta, before).await;
        let cluster = look(&service).await;
        set_duty(&meta, meanwhile).await;
        let result = cluster.order_device(DEVICE.0, &parse(json!({ "duty": order }))).await;
        assert_eq!(look(&service).await.topology.devices[0].1.duty, expected, "{result:?}");
        if expected == meanwhile {
            assert_eq!(code(result), Code::Conflict);
        } else {
            result.expect("the order passes");
        }
    }
}

#[tokio::test]
async fn a_device_that_has_just_returned_and_got_shards_is_not_removed() {
    let (service, meta) = start_with_two_devices().await;
    set_duty(&meta, Duty::Out).await;
    let cluster = look(&service).await;
    set_duty(&meta, Duty::Serving).await;
    let profile = Some("1+1".parse().expect("a profile"));
    let pool = NewPool { profile, domain: None, groups: Some(1), class: None, on: None };
    look(&service).await.create_pool(&pool).await.expect("a pool");

    let result = cluster.order_device(DEVICE.0, &parse(json!({ "duty": "removed" }))).await;
    assert_eq!(code(result), Code::NotEmpty);
    assert_eq!(look(&service).await.topology.devices[0].1.duty, Duty::Serving);
}
