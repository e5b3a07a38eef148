<!-- The operator's logo and name. -->
<script lang="ts">
  import starling from '../../../shared/starling.svg?url';
  import { brand } from '../../brand.svelte';
</script>

<span class="brand-name"><img src={brand.logo ?? starling} alt=""><span dir="auto">{brand.name}</span></span>
