<!-- The choice of the page's language. -->
<script lang="ts">
  import { ALL_LANGUAGES, chooseLanguage, language, nameOf, t } from '../../text';

  let { isCompact = false }: { isCompact?: boolean } = $props();
</script>

<label class={isCompact ? 'language' : 'field'}>
  <span class={{ 'visually-hidden': isCompact }}>{t('language')}</span>
  <select data-control="language" value={language()} onchange={event => chooseLanguage(event.currentTarget.value)}>
    {#each ALL_LANGUAGES as value (value)}
      <option {value} lang={value}>{nameOf(value)}</option>
    {/each}
  </select>
</label>
