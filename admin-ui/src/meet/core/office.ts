// The documents that the server converts to PDF. `actors/support/office/format.rs` has the same list.

export const OFFICE_EXTENSIONS = 'ppt pptx pptm pps ppsx potx odp doc docx docm odt rtf txt xls xlsx xlsm ods odg'.split(' ').map(name => `.${name}`);

export const isOfficeDocument = (name: string): boolean => OFFICE_EXTENSIONS.some(extension => name.toLowerCase().endsWith(extension));
