import { computed } from "@preact/signals";

/** Like `computed`, but keeps the same object while its JSON is equal, so that components do not render again. */
export function computedByValue<T>(compute: () => T): { readonly value: T } {
  const text = computed(() => JSON.stringify(compute()));
  return computed(() => JSON.parse(text.value) as T);
}
