import { computed } from "@preact/signals";

/** Plain data that stays the same object while its content does. Components that read it are then not drawn again. */
export function computedByValue<T>(compute: () => T): { readonly value: T } {
  const text = computed(() => JSON.stringify(compute()));
  return computed(() => JSON.parse(text.value) as T);
}
