//! What clients get while disks or the metadata cannot be reached.

use crate::common::{cluster::Cluster, eventually, noise};

#[test]
fn data_on_unreachable_hosts_is_unavailable_and_not_lost() {
    let dir = tempfile::tempdir().unwrap();
    let options =
        ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1", "--out-after", "1h"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    cluster.until_healthy();
    let (client, data) = (cluster.client(0), noise(1, 3 << 20));
    client.create_bucket("box");
    client.put("/box/object", &data);
    for host in ["storage-1", "storage-2", "storage-3"] {
        cluster.script("kill", &[host]);
        if host != "storage-1" {
            let answer = client.request("GET", "/box/object", &[], b"");
            assert!(answer.status == 503 && answer.text().contains("cannot be reached"), "{}", answer.text());
        }
    }
    cluster.script("start", &["storage-1"]);
    cluster.script("start", &["storage-2"]);
    eventually("the object is served", || client.request("GET", "/box/object", &[], b"").body == data);
    assert!(!cluster.has_logged("shards are lost") && !cluster.has_logged("damaged"), "{}", cluster.logs());
}
