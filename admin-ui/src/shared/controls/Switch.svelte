<!-- A setting that applies at once. It shows the user's choice while `set` runs, and `on` again afterwards. -->
<script lang="ts">
  interface Props {
    label: string;
    name?: string;
    on: boolean;
    set: (on: boolean) => Promise<unknown>;
  }

  let { label, name, on, set }: Props = $props();
  let pending = $state<{ on: boolean }>();

  async function change(next: boolean): Promise<void> {
    pending = { on: next };
    const mine = pending;
    try {
      await set(next);
    } finally {
      if (pending === mine) pending = undefined;
    }
  }
</script>

<label class="switch">
  <span>{label}</span>
  <!-- biome-ignore lint/a11y/useAriaPropsForRole: a native checkbox exposes its state without aria-checked. -->
  <input type="checkbox" role="switch" {name} bind:checked={() => pending?.on ?? on, change}>
</label>
