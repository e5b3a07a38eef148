// Accessible names of buttons.

/** The name of a button with a visible text. It has to contain that text, for people who control the page by voice. */
export function spokenName(visible: string, label: string): string {
  // In whole words: an Arabic word may contain another one.
  return ` ${label.toLowerCase().replace(/[,،，、]/g, ' ')} `.includes(` ${visible.toLowerCase()} `) ? label : `${visible}: ${label}`;
}
