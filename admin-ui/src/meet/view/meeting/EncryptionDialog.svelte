<!-- The security code of an encrypted meeting, and what the encryption covers and turns off. -->
<script lang="ts">
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { code, close }: { code: string; close: () => void } = $props();
</script>

<Dialog title={t('endToEnd')} {close}>
  <div>
    <h3>{t('securityCode')}</h3>
    <p class="security-code" dir="ltr">{code}</p>
    <p class="note">{t('securityCodeHint')}</p>
  </div>
  <p>{t('endToEndText')}</p>
  <p>{t('endToEndOff')}</p>
</Dialog>
