// Notices for the user when a host forbids or allows unmuting.
import { t } from '../text';
import type { Feature, FeatureContext } from './features';

export function muteNotice({ inform }: FeatureContext): Feature {
  let mayUnmute = true;
  return {
    draw(people) {
      const me = people.find(({ isLocal }) => isLocal);
      if (!me || me.mayUnmute === mayUnmute) return;
      mayUnmute = me.mayUnmute;
      inform(t(mayUnmute ? 'mayUnmuteAgain' : 'keptMuted'));
    },
  };
}
