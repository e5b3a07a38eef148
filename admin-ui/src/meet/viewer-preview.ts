// Asks the server before a join whether the holder of a token will be a viewer of a webinar, who needs no devices.
import type { WebinarPreview } from '../api/room';
import { basePath } from '../shared/base-path';
import { tokenProblem } from './core/token';
import { post } from './twirp';

/** Without an answer, the page offers the devices: the server applies its rules at the join. */
export async function willBeViewer(token: string): Promise<boolean> {
  if (tokenProblem(token, Date.now())) return false;
  const preview = await post<WebinarPreview>(`${basePath}/meet/room/webinar/preview`, token, {}).catch(() => undefined);
  return preview?.viewer === true;
}
