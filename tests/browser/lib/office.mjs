// PowerPoint files for the meeting page.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { needProgram } from './needs.mjs';

export const PPTX = 'application/vnd.openxmlformats-officedocument.presentationml.presentation';
const NAMESPACES = Object.entries({ office: 'office', style: 'style', text: 'text', draw: 'drawing', svg: 'svg-compatible' })
  .map(([prefix, name]) => `xmlns:${prefix}="urn:oasis:names:tc:opendocument:xmlns:${name}:1.0"`)
  .join(' ');

/** Has LibreOffice save one slide for each colour. Skips the story where nodes cannot convert. */
export function powerPoint(colours) {
  needProgram('soffice', 'libreoffice-impress');
  needProgram('bwrap', 'bubblewrap');
  const style = (colour, index) =>
    `<style:style style:name="s${index}" style:family="graphic">
      <style:graphic-properties draw:fill="solid" draw:fill-color="#${Buffer.from(colour).toString('hex')}"/></style:style>`;
  const slide = (_, index) =>
    `<draw:page><draw:frame svg:x="2cm" svg:y="1cm" svg:width="20cm" svg:height="2cm">
      <draw:text-box><text:p>Übersicht ${index + 1}</text:p></draw:text-box></draw:frame>
      <draw:rect draw:style-name="s${index}" svg:x="2cm" svg:y="4cm" svg:width="24cm" svg:height="10cm"/></draw:page>`;
  const document = `<?xml version="1.0"?><office:document ${NAMESPACES} office:mimetype="application/vnd.oasis.opendocument.presentation">
    <office:automatic-styles>${colours.map(style).join('')}</office:automatic-styles>
    <office:body><office:presentation>${colours.map(slide).join('')}</office:presentation></office:body></office:document>`;

  const cwd = mkdtempSync(path.join(tmpdir(), 'starling-office-'));
  try {
    writeFileSync(path.join(cwd, 'slides.fodp'), document);
    execFileSync('soffice', [`-env:UserInstallation=file://${cwd}/profile`, '--headless', '--convert-to', 'pptx', 'slides.fodp'], {
      cwd,
      stdio: 'ignore',
    });
    return readFileSync(path.join(cwd, 'slides.pptx'));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
