//! Recognises a ZIP archive with an encrypted entry while it is streamed. With its default settings, ClamAV's daemon
//! reports such an archive as clean, and a client cannot ask for those settings.

/// The start of an entry's local header.
const SIGNATURE: &[u8] = b"PK\x03\x04";
/// Length of the signature, the version, the flags and the compression method.
const HEADER_BYTES: usize = 10;
/// The compression methods in use. 99 stands for AES encryption.
const METHODS: [u8; 9] = [0, 8, 9, 12, 14, 93, 95, 98, 99];

#[derive(Default)]
pub(super) struct EncryptedZip {
    /// Whether the content starts like an archive, once enough of it has been read.
    is_zip: Option<bool>,
    is_found: bool,
    /// The last bytes, which may be the start of a header.
    tail: Vec<u8>,
}

impl EncryptedZip {
    /// Takes the next part of the content.
    pub(super) fn read(&mut self, part: &[u8]) {
        if self.is_found || self.is_zip == Some(false) {
            return;
        }
        self.tail.extend_from_slice(part);
        if self.tail.len() >= HEADER_BYTES && *self.is_zip.get_or_insert(self.tail.starts_with(SIGNATURE)) {
            self.is_found = self.tail.windows(HEADER_BYTES).any(is_encrypted_entry);
            self.tail.drain(..=self.tail.len() - HEADER_BYTES);
        }
    }

    pub(super) fn is_found(&self) -> bool {
        self.is_found
    }
}

/// Checks the version and the method too, because compressed data can contain the signature by chance.
fn is_encrypted_entry(header: &[u8]) -> bool {
    matches!(header, [b'P', b'K', 3, 4, 10..=63, 0 | 3, flags, _, method, 0]
        if flags & 1 == 1 && METHODS.contains(method))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_encrypted_entry_is_found_wherever_the_stream_is_split() {
        let entry = |flags: u8| [SIGNATURE, &[20, 0, flags, 0, 8, 0], b"name and data"].concat();
        for (content, expected) in [
            (entry(9), true),
            ([entry(0), entry(1), entry(0)].concat(), true),
            ([entry(0), entry(8)].concat(), false),
            ([&entry(0), SIGNATURE, &[0xff; 6]].concat(), false),
            ([b"not an archive".to_vec(), entry(1)].concat(), false),
        ] {
            for size in 1..=content.len() {
                let mut zip = EncryptedZip::default();
                content.chunks(size).for_each(|part| zip.read(part));
                assert_eq!(zip.is_found(), expected, "{content:?} in parts of {size}");
            }
        }
    }
}
