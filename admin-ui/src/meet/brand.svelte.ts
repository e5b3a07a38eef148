// The operator's name, logo, colour and links.
import type { Brand } from '../api/routes';
import { basePath } from '../shared/base-path';
import { accentColours } from './core/accent';

interface ShownBrand {
  name: string;
  logo: string | undefined;
  links: readonly { readonly label: 'privacy' | 'imprint' | 'help'; readonly url: string }[];
}

export const brand = $state<ShownBrand>({ name: globalThis.document?.title ?? '', logo: undefined, links: [] });

export function applyBrand({ name, logo, color, privacy_url, imprint_url, help_url }: Brand): void {
  const links = [
    { label: 'privacy', url: privacy_url },
    { label: 'imprint', url: imprint_url },
    { label: 'help', url: help_url },
  ] as const;
  brand.links = links.flatMap(({ label, url }) => (url ? { label, url } : []));
  brand.name = name;
  brand.logo = logo ? basePath + logo : undefined;
  const icon = document.querySelector<HTMLLinkElement>('link[rel="icon"]');
  if (icon && brand.logo) Object.assign(icon, { href: brand.logo, type: '' });
  for (const [variable, value] of Object.entries(color ? accentColours(color) : {})) document.documentElement.style.setProperty(variable, value);
}
