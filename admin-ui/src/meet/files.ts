// Uploads and downloads chat files with the meeting's token.
import type { FileLimits, SentFile } from '../api/routes';
import { saveBlob } from '../shared/save-file';
import { apiBase } from './recording';

/** The server's limits; 0 bytes where the server has no file API. */
export async function fileLimits(url: string): Promise<FileLimits> {
  const response = await fetch(`${apiBase(url)}/files`);
  if (!response.ok) return { bytes_max: 0, types: [] };
  return (await response.json()) as FileLimits;
}

/** The use of an upload, which decides the lock that applies. */
export type FileUse = 'chat' | 'slides' | 'whiteboard';

/** The server's refusal of a conversion. */
export class FileRefusal extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** Uploads a file; an error has the server's message. XMLHttpRequest, because `fetch` reports no upload progress. */
export function sendFile(url: string, token: string, file: File, progress: (done: number) => void, use: FileUse): Promise<SentFile> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open('POST', `${apiBase(url)}/files?${new URLSearchParams({ name: file.name, for: use })}`);
    request.setRequestHeader('authorization', `Bearer ${token}`);
    request.setRequestHeader('content-type', 'application/octet-stream');
    request.upload.onprogress = ({ loaded }) => progress(file.size > 0 ? loaded / file.size : 1);
    request.onerror = () => reject(new Error('the server cannot be reached'));
    request.onload = () => {
      if (request.status === 201) resolve(JSON.parse(request.responseText) as SentFile);
      else reject(new Error(request.responseText.slice(0, 200) || String(request.status)));
    };
    request.send(file);
  });
}

export const fileAddress = (url: string, file: SentFile): string => `${apiBase(url)}/files/${file.id}`;

/** Has the server store the PDF of an uploaded document. */
export async function convertFile(url: string, token: string, file: SentFile, use: FileUse): Promise<SentFile> {
  const response = await fetch(`${fileAddress(url, file)}/pdf?for=${use}`, { method: 'POST', headers: { authorization: `Bearer ${token}` } });
  if (!response.ok) throw new FileRefusal(response.status, (await response.text()).slice(0, 200));
  return (await response.json()) as SentFile;
}

/** Downloads a file. */
export async function readFile(url: string, token: string, file: SentFile): Promise<Blob> {
  const response = await fetch(fileAddress(url, file), { headers: { authorization: `Bearer ${token}` } });
  if (!response.ok) throw new Error(String(response.status));
  return response.blob();
}

/** Downloads a file and saves it through the browser. A plain link would carry the token in its address. */
export async function saveFile(url: string, token: string, file: SentFile): Promise<void> {
  saveBlob(file.name, await readFile(url, token, file));
}
