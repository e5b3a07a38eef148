<!-- The choice of the camera's background: none, blurred, or a picture. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { cameraBackground, PICTURE_URLS } from '../../background.svelte';
  import { type Background, PICTURES, pictureProblem } from '../../core/backgrounds';
  import { t } from '../../text';
  import { chooseFiles } from './choose-files';

  const LABELS = {
    none: 'backgroundNone',
    blur: 'backgroundBlur',
    own: 'backgroundOwn',
    study: 'pictureStudy',
    studio: 'pictureStudio',
    lake: 'pictureLake',
    dusk: 'pictureDusk',
  } as const satisfies Record<Background, string>;

  const group = $props.id();
  let problem = $state('');
  let isBusy = $state<true>();
  const options = $derived<Background[]>(['none', 'blur', ...PICTURES, ...(cameraBackground.ownPicture ? (['own'] as const) : [])]);

  async function change(act: () => Promise<unknown>): Promise<void> {
    problem = '';
    isBusy = true;
    await act();
    isBusy = undefined;
  }

  async function addOwn(picture: File): Promise<void> {
    problem = pictureProblem(picture) ?? '';
    if (!problem) await cameraBackground.chooseOwn(picture).catch(() => (problem = t('pictureUnreadable', { file: picture.name })));
  }
</script>

{#if cameraBackground.isAvailable}
  <fieldset class="backgrounds">
    <legend>{t('background')}</legend>
    <div class="background-list" aria-busy={isBusy}>
      {#each options as value (value)}
        <label class="background" title={t(LABELS[value])}>
          <input
            type="radio"
            name={group}
            {value}
            checked={value === cameraBackground.choice}
            onchange={() => change(() => cameraBackground.choose(value))}
          >
          {#if value === 'none' || value === 'blur'}
            <Icon name={value} />
          {:else}
            <img src={value === 'own' ? cameraBackground.ownPicture : PICTURE_URLS[value]} alt="" draggable="false">
          {/if}
          <span class="visually-hidden">{t(LABELS[value])}</span>
        </label>
      {/each}
      <IconButton
        class="background"
        icon="add"
        label={t('addPicture')}
        onclick={() => chooseFiles({ accept: 'image/*' }, picture => change(() => addOwn(picture)))}
      />
    </div>
    {#if problem}
      <p class="error" role="alert">{problem}</p>
    {/if}
  </fieldset>
{/if}
