<!-- Switches between the light and the dark theme. -->
<script lang="ts">
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { applyTheme, isDark } from '../../../shared/theme.svelte';
  import { t } from '../../text';
</script>

<IconButton
  icon={isDark() ? 'sun' : 'moon'}
  label={t(isDark() ? 'useLightTheme' : 'useDarkTheme')}
  data-control="theme"
  onclick={() => applyTheme(isDark() ? 'light' : 'dark')}
/>
