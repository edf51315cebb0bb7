// Faults of accessibility and layout. The page must have run the source of axe-core.

// Run in the page.
export async function findFaults() {
  const { violations } = await window.axe.run({ preload: false, resultTypes: ["violations"] });
  const faults = violations.map(({ id, nodes }) => `${id} in ${nodes[0].html.slice(0, 100)}`);
  for (const box of document.querySelectorAll("html, .cards, .messages, .diff")) {
    if (box.scrollWidth > box.clientWidth) faults.push(`${box.className || "the page"} is too wide`);
  }
  if (document.querySelector(".cards td:not([data-label])")) faults.push("a cell has no label for phones");
  const [field, button] = ["input", "button"].map((name) => document.querySelector(`[role=search] ${name}`)?.getBoundingClientRect());
  if (field && button.top < field.bottom && button.bottom !== field.bottom) faults.push("a button is not level with its field");
  return faults;
}
