// Names of subrooms, as in protocol/subroom.rs. Pure.

const SUFFIX = /(?<=.)~SR_[A-Za-z0-9]{12}$/s;

/** The name of the whole room. */
export function publicName(name: string): string {
  return name.replace(SUFFIX, '');
}
