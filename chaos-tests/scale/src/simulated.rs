//! Rows that come from the production code on simulated hard disks.

use crate::row::Row;

pub fn rows() -> Vec<Row> {
    Vec::new()
}
