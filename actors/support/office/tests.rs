//! The limits. `tests/python/meetings/test_office.py` checks the content of PDFs, macros and links.

use super::*;

const LIMITS: Limits = Limits { time: Duration::from_secs(60), memory_mib: 1_024, pdf_bytes: 1_000_000 };
const LETTER: &[u8] = br"{\rtf1 Fractions\par}";

fn convert(name: &str, document: &[u8], limits: Limits) -> Result<Vec<u8>, OfficeError> {
    let office = Office::find().expect("LibreOffice and bubblewrap");
    office.convert(Format::of(name).unwrap_or_else(|| panic!("{name}")), document.to_vec(), limits)
}

#[test]
fn format_follows_the_last_extension() {
    assert_eq!(Format::of("Week 3.final.PPTX").map(Format::extension), Some("pptx"));
    assert_eq!(["a.pptx.exe", "pptx", "a.pdf", "a."].map(Format::of), [None; 4]);
}

#[test]
#[ignore = "needs LibreOffice and bubblewrap; tests/run installs them and runs it"]
fn large_pdf_is_refused() {
    let result = convert("a.rtf", LETTER, Limits { pdf_bytes: 500, ..LIMITS });
    assert_eq!(result, Err(OfficeError::TooLarge(500)));
}

#[test]
#[ignore = "needs LibreOffice and bubblewrap; tests/run installs them and runs it"]
fn slow_conversion_is_ended() {
    let time = Duration::from_millis(500);
    let book = "A line of a very long book.\n".repeat(1_000_000);
    let result = convert("a.txt", book.as_bytes(), Limits { time, ..LIMITS });
    assert_eq!(result, Err(OfficeError::TooSlow(time)));
}

#[test]
#[ignore = "needs LibreOffice and bubblewrap; tests/run installs them and runs it"]
fn conversion_ends_at_the_limit_of_memory() {
    let book = "A line of a very long book.\n".repeat(1_000_000);
    let result = convert("a.txt", book.as_bytes(), Limits { memory_mib: 128, ..LIMITS });
    assert_eq!(result, Err(OfficeError::Crashed(128)));
}
