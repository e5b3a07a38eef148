<!-- The mark beside the name of a host. It has a shape of its own, which no name can imitate. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { t } from '../../text';
</script>

<span class="host-mark"><Icon name="crown" />{t('host')}</span>
