//! End-to-end tests of storage and operations: crashes, repair, recovery, administration and upgrades.

mod acme;
mod admin;
mod apply;
mod audit;
mod backup;
mod backup_damage;
mod backup_model;
mod chaos;
mod clocks;
mod cluster;
mod config;
mod crash;
mod damage;
mod disk_errors;
mod durability;
mod formation;
mod full_pool;
mod growth;
mod health;
mod hosts;
mod index_dir;
mod minio_start;
mod partitions;
mod pool_set;
mod pools;
mod ports;
mod recovery;
mod released_data;
mod restore_files;
mod root_key;
mod sick_disks;
mod startup;
mod storage;
mod upgrade;
mod verify;

use holdfast_e2e as common;
