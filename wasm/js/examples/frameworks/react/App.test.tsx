// @vitest-environment jsdom
import { act, fireEvent, render, screen } from "@testing-library/react";
import { expect, test } from "vitest";
import { started } from "../seats";
import { App } from "./App";

test("a seat cannot be booked twice", async () => {
  const seats = await started;
  await seats.write({ seat: "A1", name: "Ann" });
  await act(async () => render(<App />));

  fireEvent.change(screen.getByLabelText("Name"), { target: { value: "Bob" } });
  fireEvent.click(screen.getByText("Book"));

  await screen.findByText("A1 is taken by Ann", {}, { timeout: 30_000 });
  expect(seats.state).toEqual([{ seat: "A1", name: "Ann" }]);
});
