//! End-to-end tests of file sync: the `hf` client, the sync protocol, shares and links.

mod command_line;
mod connection_limit;
mod desktop;
mod ignore_files;
mod links;
mod ordinary_programs;
mod self_repair;
mod sync;
mod sync_bytes;
mod sync_cases;
mod sync_choices;
mod sync_clocks;
mod sync_cluster;
mod sync_commands;
mod sync_disk;
mod sync_door;
mod sync_editors;
mod sync_encrypted;
mod sync_faults;
mod sync_guide;
mod sync_leaning;
mod sync_limits;
mod sync_media;
mod sync_meetings;
mod sync_mysteries;
mod sync_names;
mod sync_network;
mod sync_proxy;
mod sync_scale;
mod sync_set_back;
mod sync_shares;
mod sync_stops;
mod sync_times;
mod sync_torment;
mod sync_versions;

use holdfast_e2e as common;
