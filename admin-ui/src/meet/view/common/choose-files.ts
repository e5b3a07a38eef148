// The browser's file picker.
import { OFFICE_EXTENSIONS } from '../../core/office';

export const DOCUMENT = { accept: ['.pdf', 'application/pdf', ...OFFICE_EXTENSIONS].join() };
export const VIDEO = { accept: 'video/*,.mkv' };

/** Calls `use` for each file that the user selects. */
export function chooseFiles(options: { readonly accept?: string; readonly multiple?: boolean }, use: (file: File) => void): void {
  const input = Object.assign(document.createElement('input'), { type: 'file', hidden: true, ...options });
  input.addEventListener('cancel', () => input.remove());
  input.addEventListener('change', () => {
    for (const file of input.files ?? []) use(file);
    input.remove();
  });
  // Safari on iOS reports no change for an element outside the document.
  document.body.append(input);
  input.click();
}
