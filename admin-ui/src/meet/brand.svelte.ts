// The operator's name, logo and colour.
import type { Brand } from '../api/routes';
import { basePath } from '../shared/base-path';
import { accentColours } from './core/accent';

export const brand = $state<{ name: string; logo: string | undefined }>({ name: globalThis.document?.title ?? '', logo: undefined });

export function applyBrand({ name, logo, color }: Brand): void {
  brand.name = name;
  brand.logo = logo ? basePath + logo : undefined;
  const icon = document.querySelector<HTMLLinkElement>('link[rel="icon"]');
  if (icon && brand.logo) Object.assign(icon, { href: brand.logo, type: '' });
  for (const [variable, value] of Object.entries(color ? accentColours(color) : {})) document.documentElement.style.setProperty(variable, value);
}
