//! S3's rules for the names of buckets, which are also the names of spaces.

/// Whether a name follows S3's rules for new buckets.
pub fn is_valid_name(name: &str) -> bool {
    let edges = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = name.as_bytes();
    (3..=63).contains(&name.len())
        && bytes.iter().all(|&byte| edges(byte) || byte == b'-' || byte == b'.')
        && edges(bytes[0])
        && edges(bytes[bytes.len() - 1])
        && !name.contains("..")
        && name.parse::<std::net::Ipv4Addr>().is_err()
}
