//! The date taken in a picture or a video.
#![no_main]

#[path = "../../../gateway/content/search/src/date_taken.rs"]
mod date_taken;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let mut blocks = date_taken::Blocks::new(data.len() as u64);
    loop {
        let date = date_taken::read(&mut blocks, 1_800_000_000);
        assert!(date.is_none_or(|date| date < 1_801_000_000));
        let Some(range) = blocks.missing() else { break };
        blocks.add_missing(data[range.start as usize..range.end as usize].to_vec());
    }
});
