<script setup lang="ts">
import { onScopeDispose, reactive, ref, shallowRef, triggerRef } from "vue";
import { started } from "../seats";

const seats = await started;
const service = shallowRef(seats);
onScopeDispose(seats.subscribe(() => triggerRef(service)));

const form = reactive({ seat: "A1", name: "" });
const error = ref("");

function book() {
  error.value = "";
  seats.write(form).catch((reason: Error) => (error.value = reason.message));
}
</script>

<template>
  <form @submit.prevent="book">
    <h1>Book a seat</h1>
    <label>Seat <input v-model="form.seat" required /></label>
    <label>Name <input v-model="form.name" required /></label>
    <button type="submit">Book</button>
    <p role="alert">{{ error }}</p>
    <ul>
      <li v-for="{ seat, name } in service.state" :key="seat">{{ seat }}: {{ name }}</li>
      <li v-for="{ id, command, problem } in service.pending" :key="id">
        {{ command.seat }}: {{ command.name }} ({{ problem ?? "pending" }})
        <button v-if="problem" type="button" @click="seats.discard(id)">Dismiss</button>
      </li>
    </ul>
    <p role="status">{{ [service.status.condition, ...service.status.problems].join("; ") }}</p>
  </form>
</template>
