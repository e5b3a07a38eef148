"""Office documents for tests, and the text of their PDFs."""

import io
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

import pytest

needs_office = pytest.mark.skipif(
    not all(map(shutil.which, ("soffice", "bwrap", "pdftotext"))),
    reason="needs Debian's libreoffice-impress, libreoffice-writer, libreoffice-calc, bubblewrap and poppler-utils",
)

OASIS = "urn:oasis:names:tc:opendocument:xmlns"
NAMESPACES = (
    " ".join(f'xmlns:{name}="{OASIS}:{name}:1.0"' for name in ("office", "text", "table", "script"))
    + f' xmlns:draw="{OASIS}:drawing:1.0" xmlns:svg="{OASIS}:svg-compatible:1.0"'
    + ' xmlns:xlink="http://www.w3.org/1999/xlink" xmlns:dom="http://www.w3.org/2001/xml-events"'
)
BASIC = {
    "Basic/script-lc.xml": '<library:libraries xmlns:library="http://openoffice.org/2000/library">'
    '<library:library library:name="Standard" library:link="false"/></library:libraries>',
    "Basic/Standard/script-lb.xml": '<library:library xmlns:library="http://openoffice.org/2000/library" library:name="Standard">'
    '<library:element library:name="Module1"/></library:library>',
    "Basic/Standard/Module1.xml": '<script:module xmlns:script="http://openoffice.org/2000/script" script:name="Module1" '
    'script:language="StarBasic">Sub Main\nThisComponent.Text.String = "The macro has run"\nEnd Sub</script:module>',
}
ON_LOAD = (
    '<office:scripts><office:event-listeners><script:event-listener script:language="ooo:script" script:event-name="dom:load" '
    'xmlns:ooo="http://openoffice.org/2004/office" xlink:type="simple" '
    'xlink:href="vnd.sun.star.script:Standard.Module1.Main?language=Basic&amp;location=document"/></office:event-listeners></office:scripts>'
)


def open_document(kind: str, body: str, has_macro: bool = False) -> bytes:
    """`kind` is text, presentation or spreadsheet. The macro replaces a text when that is opened."""
    media_type = f"application/vnd.oasis.opendocument.{kind}"
    content = f"{ON_LOAD if has_macro else ''}<office:body><office:{kind}>{body}</office:{kind}></office:body>"
    files = {"content.xml": f'<office:document-content {NAMESPACES} office:version="1.2">{content}</office:document-content>'}
    files |= BASIC if has_macro else {}
    types = {"/": media_type, **dict.fromkeys(files, "text/xml")}
    entries = "".join(f'<manifest:file-entry manifest:full-path="{path}" manifest:media-type="{type_}"/>' for path, type_ in types.items())
    manifest = f'<manifest:manifest xmlns:manifest="{OASIS}:manifest:1.0" manifest:version="1.2">{entries}</manifest:manifest>'

    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for path, text in {"mimetype": media_type, **files, "META-INF/manifest.xml": manifest}.items():
            archive.writestr(path, text)
    return packed.getvalue()


def presentation(*titles: str) -> bytes:
    frame = '<draw:frame svg:x="2cm" svg:y="2cm" svg:width="20cm" svg:height="3cm"><draw:text-box><text:p>{}</text:p></draw:text-box></draw:frame>'
    return open_document("presentation", "".join(f"<draw:page>{frame.format(title)}</draw:page>" for title in titles))


def saved_as(extension: str, name: str, document: bytes) -> bytes:
    """The document in another format, as LibreOffice saves it outside any sandbox."""
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder, name)
        source.write_bytes(document)
        command = ["soffice", f"-env:UserInstallation=file://{folder}/profile", "--headless", "--convert-to", extension, name]
        subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=120)
        return source.with_suffix(f".{extension}").read_bytes()


def pages_of(pdf: bytes) -> list[str]:
    text = subprocess.run(["pdftotext", "-", "-"], input=pdf, capture_output=True, check=True).stdout.decode()
    return [" ".join(page.split()) for page in text.split("\f")[:-1]]
