//! Storage classes, and the class of a version.

use holdfast_meta_raft_machine::records::Extra;

/// Storage classes that clients may name. What is of one that has no pool of its own is kept as all else is.
pub const STORAGE_CLASSES: [&str; 9] = [
    STANDARD,
    "REDUCED_REDUNDANCY",
    "STANDARD_IA",
    "ONEZONE_IA",
    "INTELLIGENT_TIERING",
    "GLACIER",
    "DEEP_ARCHIVE",
    "GLACIER_IR",
    "EXPRESS_ONEZONE",
];

/// The class of what names none.
pub const STANDARD: &str = "STANDARD";

/// The document that names a version's storage class, where it is another one.
pub use holdfast_meta_raft_machine::records::STORAGE_CLASS;

/// The bucket's document that says that some of its versions have one.
pub const HAS_CLASSES: &str = "classes";

/// A version's storage class, where it is not [`STANDARD`].
pub fn class_of(extra: &Extra) -> Option<&str> {
    extra.documents.get(STORAGE_CLASS).map(String::as_str)
}
