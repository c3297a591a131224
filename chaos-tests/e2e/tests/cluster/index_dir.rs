//! The devices' indexes in a directory on another disk.

use crate::common::{Server, noise};

#[test]
fn indexes_move_to_another_disk_and_its_loss_costs_no_object() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (data, ssd) = (dir.path().join("data"), dir.path().join("ssd"));
    let with_ssd = ["--index-dir", ssd.to_str().expect("a path")];
    // The shards of the smaller size fit into the index.
    let put = |server: &Server, first: u64| {
        (first..first + 2)
            .for_each(|n| server.client().put(&format!("/box/{n}"), &noise(n, 2000 << (n % 2 * 8))));
    };
    let check = |server: &Server| {
        assert!((0..4).all(|n| server.client().get(&format!("/box/{n}")) == noise(n, 2000 << (n % 2 * 8))));
    };
    let server = Server::start(&data, &[]);
    server.client().create_bucket("box");
    put(&server, 0);
    server.kill();

    std::fs::create_dir(&ssd).expect("a directory");
    let server = Server::start(&data, &with_ssd);
    assert_eq!(std::fs::read_dir(&ssd).expect("a listing").count(), 6);
    put(&server, 2);
    check(&server);
    server.kill();
    let server = Server::start(&data, &[]);
    check(&server);
    assert_eq!(server.stop(), Some(0));

    std::fs::remove_dir_all(&ssd).expect("a removal");
    std::fs::create_dir(&ssd).expect("a directory");
    for device in 0..6 {
        std::fs::remove_file(data.join(format!("devices/dev-{device}/index"))).expect("it is a link");
    }
    check(&Server::start(&data, &with_ssd));
}
