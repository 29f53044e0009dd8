import { signal } from "@preact/signals";

/** The drawers that have a tab, in the order in which they are shown. */
export const DRAWER_TABS = [
  "Node",
  "Events",
  "Logs",
  "Messages",
  "Diagram",
  "Network",
  "Setup",
  "Break it",
  "Files",
] as const;

export type DrawerName = "Lessons" | "Code" | (typeof DRAWER_TABS)[number];

/** The open drawers, the newest last. */
export const drawers = signal<readonly DrawerName[]>([]);

export function openDrawer(name: DrawerName): void {
  drawers.value = [...drawers.value.filter((drawer) => drawer !== name), name];
}

export function closeDrawer(name: DrawerName): void {
  drawers.value = drawers.value.filter((drawer) => drawer !== name);
}

export function toggleDrawer(name: DrawerName): void {
  if (drawers.value.includes(name)) closeDrawer(name);
  else openDrawer(name);
}
