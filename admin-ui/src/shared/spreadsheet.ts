// CSV files that open correctly in a spreadsheet, and in which users' text stays text.

/**
 * The start of a formula, wherever a cell could begin. A spreadsheet that expects another separator ignores our quotes, and splits
 * the text at its own one.
 */
const FORMULA = /(^|[,;\t\r\n])([\s"]*)([=+\-@＝＋－＠])/g;

/** Spreadsheets expect a semicolon where the comma is the decimal separator. */
export const separatorOf = (locale: string | undefined): ',' | ';' => (new Intl.NumberFormat(locale).format(0.5).includes(',') ? ';' : ',');

export function spreadsheet(rows: readonly (readonly (string | number)[])[], separator: ',' | ';'): string {
  const cell = (value: string | number): string =>
    typeof value === 'number' ? String(value) : `"${value.replace(FORMULA, "$1$2'$3").replaceAll('"', '""')}"`;
  // Excel reads a file as UTF-8 only with the byte order mark.
  return `\uFEFF${rows.map(row => `${row.map(cell).join(separator)}\r\n`).join('')}`;
}
