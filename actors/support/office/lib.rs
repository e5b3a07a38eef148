//! Converts Office and OpenDocument files to PDF with LibreOffice.
//!
//! - `format`: the files that are converted
//! - `sandbox`: the command, which has no network and sees no data of the node

mod format;
mod sandbox;
#[cfg(test)]
mod tests;

pub use format::Format;
pub use sandbox::Office;

use std::io::{self, Read, Write};
use std::process::Child;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// The start of the log that is kept. It has only the messages of the sandbox.
const LOG_BYTES_MAX: u64 = 1_024;

/// Limits of one conversion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Time after which LibreOffice is killed.
    pub time: Duration,
    /// Memory of LibreOffice, MiB.
    pub memory_mib: u64,
    /// Length of the PDF.
    pub pdf_bytes: u64,
}

/// Reasons for which a document has no PDF.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OfficeError {
    /// The machine cannot run any conversion, for example because it forbids user namespaces.
    #[error("the sandbox for LibreOffice does not start: {0}")]
    Sandbox(String),
    /// LibreOffice has refused the document.
    #[error("the document is damaged, or has a password")]
    Unreadable,
    /// LibreOffice has ended with an error or a signal, as it does at the limit of its memory.
    #[error("LibreOffice has crashed, or needs more than {0} MiB of memory")]
    Crashed(u64),
    /// The time is up.
    #[error("the conversion takes longer than {0:?}")]
    TooSlow(Duration),
    /// The PDF is too large.
    #[error("the PDF would be larger than {0} bytes")]
    TooLarge(u64),
}

impl From<io::Error> for OfficeError {
    fn from(error: io::Error) -> Self {
        Self::Sandbox(error.to_string())
    }
}

impl Office {
    /// Returns the PDF of a document. Blocks for up to the time limit.
    ///
    /// # Errors
    /// [`OfficeError`]. No process or file is left in either case.
    pub fn convert(&self, format: Format, document: Vec<u8>, limits: Limits) -> Result<Vec<u8>, OfficeError> {
        // LibreOffice would print unknown bytes as thousands of pages of text.
        if !format.matches(&document) {
            return Err(OfficeError::Unreadable);
        }

        let mut child = self.command(format, limits).spawn()?;
        let pdf = exchange(&mut child, document, limits);
        if pdf.is_err() {
            child.kill()?;
        }
        let status = child.wait()?;
        let pdf = pdf?;

        match status.code() {
            Some(0) if pdf.starts_with(b"%PDF-") => Ok(pdf),
            Some(0 | sandbox::NO_PDF) => Err(OfficeError::Unreadable),
            Some(sandbox::CRASHED) | None => Err(OfficeError::Crashed(limits.memory_mib)),
            Some(_) => {
                let log = read_up_to(child.stderr.take(), LOG_BYTES_MAX)?;
                Err(OfficeError::Sandbox(format!("{status}: {}", String::from_utf8_lossy(&log).trim())))
            }
        }
    }
}

/// Writes the document to the process, and reads its output. The threads end with the process, which the caller kills after an error.
fn exchange(child: &mut Child, document: Vec<u8>, limits: Limits) -> Result<Vec<u8>, OfficeError> {
    let input = child.stdin.take();
    // A failed write shows in the exit status.
    let write = move || input.map(|mut input| input.write_all(&document));
    thread::Builder::new().name("office input".to_owned()).spawn(write)?;

    let output = child.stdout.take();
    let (sender, receiver) = mpsc::channel();
    let read = move || sender.send(read_up_to(output, limits.pdf_bytes.saturating_add(1)));
    thread::Builder::new().name("office output".to_owned()).spawn(read)?;

    let pdf = receiver.recv_timeout(limits.time).map_err(|_| OfficeError::TooSlow(limits.time))??;
    if pdf.len() as u64 > limits.pdf_bytes {
        return Err(OfficeError::TooLarge(limits.pdf_bytes));
    }
    Ok(pdf)
}

fn read_up_to(pipe: Option<impl Read>, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    pipe.ok_or(io::ErrorKind::BrokenPipe)?.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}
