<!-- A read-only field with a button that copies its value. A secret is masked, because hosts share their screens. -->
<script lang="ts">
  import { t } from '../../text';

  /** Time for which the button shows that it has copied, milliseconds. */
  const COPIED_MS = 2000;

  let { name, label, value, isSecret = false }: { name: string; label: string; value: string; isSecret?: boolean } = $props();
  const id = $props.id();
  let input: HTMLInputElement;
  let isCopied = $state(false);
  let revealed = $state<string>();

  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(value);
      isCopied = true;
      setTimeout(() => (isCopied = false), COPIED_MS);
    } catch {
      // Pages without HTTPS have no clipboard, and browsers do not let users copy from a password field.
      revealed = value;
      input.focus();
    }
  }
</script>

<div class="field">
  <label id="{id}-label" for={id}>{label}</label>
  <div class="copy-row">
    <input
      {id}
      {name}
      {value}
      type={isSecret && revealed !== value ? 'password' : 'text'}
      readonly
      dir="ltr"
      autocomplete="off"
      onfocus={() => input.select()}
      bind:this={input}
    >
    <button type="button" class="secondary" data-copy={name} aria-describedby="{id}-label" onclick={copy}>
      <span aria-live="polite">{t(isCopied ? 'copied' : 'copy')}</span>
    </button>
  </div>
</div>
