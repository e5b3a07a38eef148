// The page's accent colours from the operator's colour, adjusted until text has the contrast of WCAG AA.

type Rgb = readonly number[];

const CONTRAST = 4.6;
const WHITE: Rgb = [255, 255, 255];
const BLACK: Rgb = [0, 0, 0];
/** `--raised` of each theme: the background with the least contrast to the accent. */
const LIGHT_BACKGROUND: Rgb = [232, 235, 241];
const DARK_BACKGROUND: Rgb = [35, 41, 52];

function luminance(colour: Rgb): number {
  const [r = 0, g = 0, b = 0] = colour.map(part => (part <= 10 ? part / 255 / 12.92 : ((part / 255 + 0.055) / 1.055) ** 2.4));
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

export function contrast(a: Rgb, b: Rgb): number {
  const [one, other] = [luminance(a) + 0.05, luminance(b) + 0.05];
  return Math.max(one, other) / Math.min(one, other);
}

const mix = (colour: Rgb, other: Rgb, share: number): Rgb => colour.map((part, at) => Math.round(part + ((other[at] ?? 0) - part) * share));

function legible(colour: Rgb, background: Rgb, towards: Rgb): Rgb {
  const shades = Array.from({ length: 50 }, (_, step) => mix(colour, towards, step / 50));
  return shades.find(shade => contrast(shade, background) >= CONTRAST) ?? towards;
}

/** CSS variables for a colour `#rrggbb`. */
export function accentColours(hex: string): Record<string, string> {
  const colour = [1, 3, 5].map(at => Number.parseInt(hex.slice(at, at + 2), 16));
  const css = (value: Rgb): string => `rgb(${value.join(' ')})`;
  const fill = legible(colour, WHITE, BLACK);
  return {
    '--accent': `light-dark(${css(legible(colour, LIGHT_BACKGROUND, BLACK))}, ${css(legible(colour, DARK_BACKGROUND, WHITE))})`,
    '--accent-fill': css(fill),
    '--accent-fill-hover': css(mix(fill, BLACK, 0.15)),
  };
}
