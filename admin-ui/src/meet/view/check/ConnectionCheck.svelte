<!-- The page that a help desk sends: it tests browser, devices and network, and gives a result to copy. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { checkBrowser, checkCamera, checkMicrophone, checkSpeaker } from '../../check/devices';
  import { checkMedia, checkServer } from '../../check/network';
  import { type Finding, resultText } from '../../core/check';
  import { deviceProblem } from '../../core/problems';
  import { playTestTone } from '../../devices';
  import { t } from '../../text';
  import Brand from '../common/Brand.svelte';
  import LanguageSelect from '../common/LanguageSelect.svelte';
  import OperatorLinks from '../common/OperatorLinks.svelte';

  /** The devices come last, because the user may never answer the browser's question. */
  const STEPS = [checkBrowser, checkServer, checkMedia, checkMicrophone, checkCamera, checkSpeaker];
  const ICONS = { checkPassed: 'check', checkWarning: 'warning', checkFailed: 'close', checkSkipped: 'subtract' } as const;

  let findings = $state.raw<readonly Finding[]>([]);
  let step = $state<(typeof STEPS)[number]>();
  let beganAt = $state.raw(new Date());
  let isCopied = $state(false);
  let speakerProblem = $state('');
  let field = $state<HTMLTextAreaElement>();
  const result = $derived(resultText(findings, location.host, beganAt) + (step ? `\n${t('checking')}` : ''));

  async function run(): Promise<void> {
    if (step) return;
    findings = [];
    isCopied = false;
    beganAt = new Date();
    for (const next of STEPS) {
      step = next;
      findings = [...findings, await next()];
    }
    step = undefined;
    isCopied = false;
  }

  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(result);
      isCopied = true;
    } catch {
      // Pages without HTTPS have no clipboard.
      field?.select();
    }
  }

  const playTone = (): unknown => playTestTone(undefined).catch(() => (speakerProblem = deviceProblem('speaker', 'NotReadableError')));
</script>

<main class="farewell connection-check">
  <div class="card login">
    <Brand />
    <h1>{t('connectionCheck')}</h1>
    <p>{t('checkIntro')}</p>
    <ul class="findings" aria-live="polite">
      {#each findings as { subject, verdict, advice } (subject)}
        <li data-subject={subject} data-verdict={verdict}>
          <Icon name={ICONS[verdict]} />
          <div><b>{t(subject)}: {t(verdict)}</b> {advice}</div>
        </li>
      {/each}
    </ul>
    <p role="status">{step === checkMicrophone || step === checkCamera ? t('allowDevices') : speakerProblem}</p>
    <div class="join-row">
      <button type="button" class="primary big" data-control="start-check" aria-busy={step !== undefined} onclick={run}>
        {t(step ? 'checking' : findings.length > 0 ? 'tryAgain' : 'startCheck')}
      </button>
      <button type="button" class="secondary big" onclick={playTone}><Icon name="sound" />{t('testSpeaker')}</button>
    </div>
    {#if findings.length > 0}
      <Field label={t('checkResult')}><textarea name="result" rows="5" dir="auto" readonly value={result} bind:this={field}></textarea></Field>
      <button type="button" class="secondary big" data-control="copy-result" onclick={copy}>{t(isCopied ? 'copied' : 'copyResult')}</button>
    {/if}
    <LanguageSelect isCompact />
    <OperatorLinks />
  </div>
</main>
