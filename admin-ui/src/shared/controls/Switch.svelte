<!-- A setting that applies at once. It shows the user's choice until `on` follows, or the change fails. -->
<script lang="ts">
  interface Props {
    label: string;
    name?: string;
    on: boolean;
    /** Resolves to `true` if the server has accepted the change. The update of `on` may then still be on its way. */
    set: (on: boolean) => Promise<unknown>;
  }

  /** The server sends updates of participants within 3 s. None may come if another host has undone the change meanwhile. */
  const UPDATE_TIMEOUT_MS = 5_000;

  let { label, name, on, set }: Props = $props();
  let pending = $state<{ on: boolean; isAccepted: boolean }>();

  $effect(() => {
    if (!pending?.isAccepted) return;
    const timer = setTimeout(() => (pending = undefined), pending.on === on ? 0 : UPDATE_TIMEOUT_MS);
    return () => clearTimeout(timer);
  });

  async function change(next: boolean): Promise<void> {
    pending = { on: next, isAccepted: false };
    const mine = pending;
    try {
      mine.isAccepted = (await set(next)) === true;
    } finally {
      if (pending === mine && !mine.isAccepted) pending = undefined;
    }
  }
</script>

<label class="switch">
  <span>{label}</span>
  <!-- biome-ignore lint/a11y/useAriaPropsForRole: a native checkbox exposes its state without aria-checked. -->
  <input type="checkbox" role="switch" {name} bind:checked={() => pending?.on ?? on, change}>
</label>
