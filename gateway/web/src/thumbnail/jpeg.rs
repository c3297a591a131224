//! Reads the headers of an untrusted JPEG image. A fuzz target includes this file, so it uses only `std`.

/// The bytes of coefficients that a JPEG decoder keeps for 16 pixels. `None` if the headers are unusual.
pub(crate) fn jpeg_coefficient_bytes(source: &[u8]) -> Option<u64> {
    let (mut rest, mut frame) = (source.get(2..)?, None);
    loop {
        let &[0xFF, marker, high, low, ..] = rest else { return None };
        let (segment, after) =
            rest.get(2..)?.split_at_checked(usize::from(u16::from_be_bytes([high, low])))?;
        let content = segment.get(2..)?;
        match marker {
            0xC0..=0xC2 if frame.is_none() => frame = Some((marker == 0xC2, content.get(6..)?)),
            0xC4 | 0xDB | 0xDD | 0xE0..=0xEF | 0xFE => {}
            0xDA => {
                let (is_progressive, components) = frame?;
                // A single scan of all components is decoded row by row.
                if !is_progressive && usize::from(*content.first()?) * 3 == components.len() {
                    return Some(0);
                }
                let sampling = components.iter().skip(1).step_by(3);
                let blocks = sampling.map(|&factors| u64::from(factors >> 4) * u64::from(factors & 15));
                return (32 * blocks.clone().sum::<u64>()).checked_div(blocks.max()?);
            }
            _ => return None,
        }
        rest = after;
    }
}
