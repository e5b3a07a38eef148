<!-- The choice of the page's language. -->
<script lang="ts">
  import { chooseLanguage, LANGUAGES, type Language, language, t } from '../../text';

  let { isCompact = false }: { isCompact?: boolean } = $props();
</script>

<label class={isCompact ? 'language' : 'field'}>
  <span class={{ 'visually-hidden': isCompact }}>{t('language')}</span>
  <select data-control="language" value={language()} onchange={event => chooseLanguage(event.currentTarget.value as Language)}>
    {#each Object.entries(LANGUAGES) as [value, name] (value)}
      <option {value} lang={value}>{name}</option>
    {/each}
  </select>
</label>
