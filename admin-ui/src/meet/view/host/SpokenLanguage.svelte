<!-- A host's choice of the language for captions and transcripts. Without one, the service may detect another for each sentence. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { language, t } from '../../text';

  const CODES =
    'af ar bg bn ca cs cy da de el en es et fa fi fr he hi hr hu id is it ja ko lt lv mr ms nl no pl pt ro ru sk sl sr sv sw ta th tl tr uk ur vi zh';

  let { meeting }: { meeting: Meeting } = $props();
  let chosen = $derived(meeting.captionService.language);
  const options = $derived.by(() => {
    const names = new Intl.DisplayNames(language(), { type: 'language' });
    const codes = new Set([...CODES.split(' '), chosen || 'en']);
    return [...codes].map(code => ({ code, name: names.of(code) ?? code })).sort((a, b) => a.name.localeCompare(b.name, language()));
  });

  async function choose(code: string): Promise<void> {
    chosen = code;
    try {
      await meeting.session.shared.request('captions/language', { language: code });
    } catch (error) {
      chosen = meeting.captionService.language;
      throw error;
    }
  }
</script>

<Field label={t('spokenLanguage')}>
  <select bind:value={() => chosen, code => void meeting.notices.run(choose(code))}>
    <option value="">{t('spokenDefault')}</option>
    {#each options as { code, name } (code)}
      <option value={code}>{name}</option>
    {/each}
  </select>
</Field>
