// Saves content as a file of the user.

/** Characters that Windows does not allow in file names. */
const FORBIDDEN = /[<>:"/\\|?*\p{Cc}]/gu;
/** The browser has read the content after this time, milliseconds. */
const READ_MS = 60_000;

export function saveBlob(name: string, content: Blob): void {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement('a'), { href, download: name.replace(FORBIDDEN, '-') }).click();
  setTimeout(() => URL.revokeObjectURL(href), READ_MS);
}

export const saveText = (name: string, text: string, type = 'text/plain'): void =>
  saveBlob(name, new Blob([text], { type: `${type};charset=utf-8` }));
