//! The types of documents that are converted. `admin-ui/src/meet/core/office.ts` has the same list.

const EXTENSIONS: &str = "ppt pptx pptm pps ppsx potx odp doc docx docm odt rtf txt xls xlsx xlsm ods odg";
/// The first bytes of a ZIP archive, of Microsoft's compound files, and of RTF. Any of them may have any extension.
const SIGNATURES: [&[u8]; 3] = [b"PK\x03\x04", b"\xd0\xcf\x11\xe0", br"{\rtf"];

/// The type of a document, by the extension of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Format(&'static str);

impl Format {
    /// `None` for files that are not converted.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        let (_, extension) = name.rsplit_once('.')?;
        EXTENSIONS.split(' ').find(|known| known.eq_ignore_ascii_case(extension)).map(Self)
    }

    pub(crate) fn extension(self) -> &'static str {
        self.0
    }

    pub(crate) fn matches(self, document: &[u8]) -> bool {
        self.0 == "txt" || SIGNATURES.iter().any(|signature| document.starts_with(signature))
    }
}
