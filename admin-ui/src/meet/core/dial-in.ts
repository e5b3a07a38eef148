// The numbers and the PIN with which people join by telephone.

/** The PIN in groups, with the key that ends it. */
export const spacedPin = (pin: string): string => `${pin.replace(/\B(?=(\d{4})+$)/g, ' ')}#`;

/** Keeps right-to-left text from reversing the groups of a number. */
export const leftToRight = (text: string): string => `\u2066${text}\u2069`;
