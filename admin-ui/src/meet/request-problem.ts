// The text for a failed request.
import { t } from './text';
import { ApiError } from './twirp';

export const requestProblem = (error: unknown): string =>
  error instanceof ApiError ? t('requestRefused', { reason: error.message }) : t('serverUnreachable');
