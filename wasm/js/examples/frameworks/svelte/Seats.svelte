<script lang="ts">
import { derived } from "svelte/store";
import type { started } from "../seats";

const { seats }: { seats: Awaited<typeof started> } = $props();
const pending = $derived(derived(seats, () => seats.pending));
const status = $derived(derived(seats, () => seats.status));

const form = $state({ seat: "A1", name: "" });
let error = $state("");

function book(event: SubmitEvent) {
  event.preventDefault();
  error = "";
  seats.write(form).catch((reason: Error) => (error = reason.message));
}
</script>

<form onsubmit={book}>
  <h1>Book a seat</h1>
  <label>Seat <input bind:value={form.seat} required /></label>
  <label>Name <input bind:value={form.name} required /></label>
  <button type="submit">Book</button>
  <p role="alert">{error}</p>
  <ul>
    {#each $seats as { seat, name } (seat)}
      <li>{seat}: {name}</li>
    {/each}
    {#each $pending as { id, command, problem } (id)}
      <li>
        {command.seat}: {command.name} ({problem ?? "pending"})
        {#if problem}<button type="button" onclick={() => seats.discard(id)}>Dismiss</button>{/if}
      </li>
    {/each}
  </ul>
  <p role="status">{[$status.condition, ...$status.problems].join("; ")}</p>
</form>
