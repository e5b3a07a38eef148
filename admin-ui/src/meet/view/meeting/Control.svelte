<!-- A button of the control bar. -->
<script lang="ts">
  import type { HTMLButtonAttributes } from 'svelte/elements';
  import Icon from '../../../shared/controls/Icon.svelte';
  import type { IconName } from '../../../shared/icons';
  import type { ControlName } from '../../core/parts';
  import { Task } from '../../state/task.svelte';
  import { digits, t } from '../../text';
  import { ariaKeys, shownKeys } from '../common/shortcut-keys';
  import { spokenName } from '../common/spoken-name';

  const BADGE_MAX = 99;

  interface Props extends HTMLButtonAttributes {
    name: ControlName;
    icon: IconName;
    /** The visible text. */
    text: string;
    label?: string;
    tone?: 'plain' | 'off' | 'active' | 'danger';
    badge?: number;
    act: () => unknown;
  }

  let { name, icon, text, label = text, tone = 'plain', badge = 0, act, ...attributes }: Props = $props();
  const task = new Task();
  const key = $derived(shownKeys(name));
  const withBadge = $derived(name === 'chat' ? t('chatUnread', { count: badge }) : `${label} (${digits(badge)})`);
</script>

<button
  type="button"
  class="control"
  data-control={name}
  data-tone={tone}
  title={key ? `${label} (${key})` : label}
  aria-label={spokenName(text, badge > 0 ? withBadge : label)}
  aria-keyshortcuts={ariaKeys(name)}
  aria-busy={task.busy}
  onclick={() => task.run(async () => act())}
  {...attributes}
>
  <span class="control-icon"><Icon name={icon} /></span>
  <span class="control-text" aria-hidden="true">{text}</span>
  <!-- Not as text, which would have to be part of the button's name. -->
  {#if badge > 0}
    <span class="badge" aria-hidden="true" data-count={badge > BADGE_MAX ? `${digits(BADGE_MAX)}+` : digits(badge)}></span>
  {/if}
</button>
