<script lang="ts">
import { started } from "../seats";
import Seats from "./Seats.svelte";
</script>

{#await started then seats}<Seats {seats} />{/await}
