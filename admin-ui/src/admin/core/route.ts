// Views of the page and their URL paths. Pure.
import { basePath } from '../../shared/base-path';
import { publicName } from './subroom';

export type Route =
  | { view: 'topology' }
  | { view: 'rooms' }
  | { view: 'room'; name: string }
  | { view: 'node'; name: string }
  | { view: 'scaling' }
  | { view: 'timeline' }
  | { view: 'recordings' }
  | { view: 'meetings' }
  | { view: 'files' }
  | { view: 'audit' }
  | { view: 'telephone' }
  | { view: 'reports' };

export function routeOf(path: string): Route {
  const [, , view, name] = path.slice(basePath.length).split('/');
  const decoded = decode(name);
  if (view === 'rooms') return decoded ? { view: 'room', name: decoded } : { view: 'rooms' };
  if (view === 'nodes' && decoded) return { view: 'node', name: decoded };
  return view === 'timeline' || view === 'recordings' || view === 'reports' || view === 'meetings' || view === 'files' || view === 'audit' || view === 'telephone' || view === 'scaling' ? { view } : { view: 'topology' };
}

/** Whether a view has only load and health, so that monitors can use it. */
export function showsOnlyHealth({ view }: Route): boolean {
  return view === 'topology' || view === 'node' || view === 'scaling' || view === 'timeline';
}

export function pathOf(route: Route): string {
  switch (route.view) {
    case 'topology':
      return `${basePath}/admin/`;
    case 'rooms':
      return `${basePath}/admin/rooms`;
    case 'scaling':
      return `${basePath}/admin/scaling`;
    case 'timeline':
      return `${basePath}/admin/timeline`;
    case 'recordings':
      return `${basePath}/admin/recordings`;
    case 'reports':
      return `${basePath}/admin/reports`;
    case 'meetings':
    case 'files':
    case 'audit':
    case 'telephone':
      return `${basePath}/admin/${route.view}`;
    case 'room':
      return protectDots(`${basePath}/admin/rooms/${encodeURIComponent(publicName(route.name))}`);
    case 'node':
      return `${basePath}/admin/nodes/${encodeURIComponent(route.name)}`;
  }
}

/** Browsers remove the segments `.` and `..` from a path, so these names get a `$` in front. */
export function protectDots(path: string): string {
  return path.replace(/\/(?=\.\.?(?:[/?]|$))/g, '/$$');
}

function decode(part: string | undefined): string {
  try {
    return decodeURIComponent(part?.replace(/^\$(?=\.\.?$)/, '') ?? '');
  } catch {
    return '';
  }
}
