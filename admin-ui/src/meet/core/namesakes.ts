// Tells people of the same name apart by a number from their identity, which is therefore the same on every page.
import { hashOf } from './format';

export interface Named {
  readonly identity: string;
  readonly name: string;
}

/** The name to show for a participant. */
export type Label = (person: Named) => string;

const DIGITS_MIN = 2;
const DIGITS_MAX = 10;

/** A name without differences that readers overlook, and without a number that its holder has typed to pass for somebody else. */
function appearance(name: string): string {
  const visible = name.normalize('NFKC').replace(/[\p{Default_Ignorable_Code_Point}\s]/gu, '');
  return visible.toLowerCase().replace(/(#\d+)+$/, '');
}

const numberOf = (identity: string, digits: number): string => String(hashOf(identity)).padStart(DIGITS_MAX, '0').slice(-digits);

export function labelsFor(everybody: readonly Named[]): Label {
  const groups = new Map<string, Set<string>>();
  for (const { identity, name } of everybody) {
    const key = appearance(name);
    if (identity) groups.set(key, (groups.get(key) ?? new Set<string>()).add(identity));
  }

  const numbers = new Map<string, string>();
  for (const identities of [...groups.values()].filter(({ size }) => size > 1)) {
    const differ = (digits: number): boolean => new Set([...identities].map(identity => numberOf(identity, digits))).size === identities.size;
    let digits = DIGITS_MIN;
    while (digits < DIGITS_MAX && !differ(digits)) digits += 1;
    for (const identity of identities) numbers.set(identity, ` #${numberOf(identity, digits)}`);
  }

  return ({ identity, name }) => {
    const number = numbers.get(identity) ?? '';
    return name.endsWith(number) ? name : name + number;
  };
}
