//! One conformance suite for both engines, and the faults of each.

mod conformance;
mod local;
mod opensearch;
mod opensearch_faults;
mod opensearch_node;
