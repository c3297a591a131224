//! The objects of a backup, as a restore finds them on the target: names, keys, checkpoints and pieces.
#![no_main]

use holdfast_meta_raft_archive::{
    ArchiveKey, RecoveryKey,
    backup::{CheckpointName, Envelope, Name, OpenedKeys, Point, open, open_checkpoint, open_piece, seal},
};
use holdfast_meta_raft_machine::records::{BackupKey, BackupStream, Generation, Keyring};

const KEY: BackupKey = BackupKey([1; 32]);
const GENERATION: Generation = Generation { number: 1, site: 2 };

/// A Zstandard frame with one uncompressed block.
fn frame(plain: &[u8]) -> Vec<u8> {
    let plain = &plain[..plain.len().min(1 << 16)];
    let block = (((plain.len() as u32) << 3) | 1).to_le_bytes();
    [&[0x28, 0xb5, 0x2f, 0xfd, 0, 0x38][..], &block[..3], plain].concat()
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    if let Ok(text) = std::str::from_utf8(data)
        && let Some(name) = Name::parse(text)
    {
        assert_eq!(name.to_string(), text);
    }
    if let Ok(point) = String::from_utf8_lossy(data).parse::<Point>() {
        assert_eq!(point.to_string().parse(), Ok(point));
    }

    let (recovery, archive) = (RecoveryKey::new([3; 32]), ArchiveKey::new([4; 32]));
    assert!(Envelope::open(data, &recovery).is_err());
    let keyring = Keyring { archive: *archive.as_bytes(), wrapped: archive.wrap(&recovery, [5; 12]) };
    let keys = OpenedKeys { key: KEY, cluster: "cluster".into(), keyring };
    let mut damaged = Envelope::seal(&keys, [6; 12]);
    damaged.iter_mut().zip(data).for_each(|(byte, flip)| *byte ^= flip);
    assert!(Envelope::open(&damaged, &recovery).ok().is_none_or(|opened| opened == keys));
    assert!(!Envelope::holds(&damaged, &keys) || Envelope::open(&damaged, &recovery).is_ok());

    // A fuzzer cannot guess a tag, so the input is also sealed. It then reaches the decoders.
    let checkpoint = CheckpointName { generation: GENERATION, snapshot_index: 1, index: 2, clock_ms: 3 };
    assert!(open_checkpoint(&KEY, checkpoint, data).is_err());
    let sealed = seal(&KEY, Name::Checkpoint(checkpoint), [7; 12], data);
    let _any_result = open_checkpoint(&KEY, checkpoint, &sealed);

    let piece = Name::Piece(GENERATION, BackupStream { began: 1, random: 2 }, 3);
    assert!(open(&KEY, piece, &sealed).is_err() && open_piece(&KEY, piece, data).is_err());
    for plain in [data.to_vec(), frame(data)] {
        let _any_result = open_piece(&KEY, piece, &seal(&KEY, piece, [8; 12], &plain));
    }
});
