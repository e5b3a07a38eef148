// The operator's name, logo and colour.
import { basePath } from '../shared/base-path';
import { accentColours } from './core/accent';

export interface Brand {
  readonly name: string;
  /** Path below the node's prefix. */
  readonly logo: string | null;
  readonly color: string | null;
}

export const brand = $state<{ name: string; logo: string | undefined }>({ name: globalThis.document?.title ?? '', logo: undefined });

export function applyBrand({ name, logo, color }: Brand): void {
  brand.name = name;
  brand.logo = logo ? basePath + logo : undefined;
  const icon = document.querySelector<HTMLLinkElement>('link[rel="icon"]');
  if (icon && brand.logo) Object.assign(icon, { href: brand.logo, type: '' });
  for (const [variable, value] of Object.entries(color ? accentColours(color) : {})) document.documentElement.style.setProperty(variable, value);
}
