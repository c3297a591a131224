//! The wire format of questions.

use super::*;
use holdfast_core::kv::MemStore;

#[test]
fn questions_and_answers_survive_the_wire() {
    let ask = Ask::from(Listing { bucket: BucketId(1), wanted: ListRequest::default() });
    assert_eq!(Ask::from_bytes(&ask.to_bytes()), Ok(ask.clone()));
    let answer = ask.answer(&MemStore::default()).expect("memory reads");
    assert_eq!(codec::decode::<Page>("a page", &answer), Ok(Page::default()));
    assert!(Ask::from_bytes(&[0xff; 9]).is_err());
}

/// Kept: the numbers under which members of other versions know these questions.
#[test]
fn questions_keep_their_numbers() {
    assert_eq!(Ask::from(HeaderNow {}).to_bytes(), [0]);
    assert_eq!(Ask::from(TopologyBefore3 {}).to_bytes(), [13]);
    assert_eq!(Ask::from(AccessKeys {}).to_bytes(), [21]);
    assert_eq!(Ask::from(IdentitiesNow {}).to_bytes(), [34]);
    assert_eq!(Ask::from(ConfiguredBuckets {}).to_bytes(), [37]);
    assert_eq!(Ask::from(TopologyBefore21 {}).to_bytes(), [42]);
}
