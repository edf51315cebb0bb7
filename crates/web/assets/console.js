// Conveniences of the console: live refresh, stopping a search, local times and shortcuts. The pages work without this script.
// It runs before the body is loaded, because the results of a search arrive while the page is loading.
"use strict";
(() => {
  const REFRESH_MS = 2000;
  const ANSWER_TIMEOUT_MS = 8000;
  const SHORTCUTS = { o: "Overview", t: "Topics", s: "Schemas", g: "Groups", x: "Transactions", c: "Configuration", f: "Frames", d: "Decode", a: "APIs" };

  // The view is not replaced while the user types, selects text or reads an opened message.
  const isInUse = (view) =>
    view.querySelector(":focus-visible, details[open]:not(:only-of-type), .pick:checked, .chart svg:hover") ||
    [...view.querySelectorAll("input:not([type=checkbox])")].some((input) => input.value !== input.defaultValue) ||
    !getSelection().isCollapsed;

  let lastAnswer = new Date();

  // The timeout covers only the start of the response, because a search may send its results for a long time.
  async function fetchPage() {
    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(), ANSWER_TIMEOUT_MS);
    return fetch(location.href, { signal: controller.signal }).finally(() => clearTimeout(timer));
  }

  async function refresh(box) {
    const view = document.getElementById("view");
    const stale = document.getElementById("stale");
    try {
      if (box.checked && !document.hidden && !isInUse(view)) {
        const response = await fetchPage();
        // The session has ended.
        if (response.redirected) return location.reload();
        const text = await response.text();
        const fresh = new DOMParser().parseFromString(text, "text/html").getElementById("view");
        if (!fresh) throw new Error("a proxy has answered in place of the broker");
        if (!isInUse(view)) view.replaceWith(fresh);
        showScriptedButtons();
        lastAnswer = new Date();
        stale.hidden = true;
      }
    } catch {
      // The broker may be restarting: the next refresh tries again.
      const notice = `The broker has not responded since ${lastAnswer.toLocaleTimeString()}. This page shows its state at that time.`;
      if (stale.textContent !== notice) stale.textContent = notice;
      stale.hidden = false;
    }
    setTimeout(refresh, REFRESH_MS, box);
  }

  function showScriptedButtons() {
    document.querySelector("[data-select-all]")?.removeAttribute("hidden");
  }

  addEventListener("DOMContentLoaded", showScriptedButtons);
  addEventListener("click", ({ target }) => {
    if (!target.matches("[data-select-all]")) return;
    const boxes = [...document.querySelectorAll(".pick")];
    const isAll = boxes.every((box) => box.checked);
    for (const box of boxes) box.checked = !isAll;
  });

  addEventListener("DOMContentLoaded", () => {
    const box = document.getElementById("refresh");
    if (!box) return;
    box.parentElement.hidden = false;
    box.checked = sessionStorage.getItem("ottla.refresh") === "on";
    box.addEventListener("change", () => sessionStorage.setItem("ottla.refresh", box.checked ? "on" : "off"));
    setTimeout(refresh, REFRESH_MS, box);
  });

  // Each report of progress replaces the Stop button, possibly between pressing and releasing it.
  for (const type of ["pointerdown", "click"]) {
    addEventListener(type, (event) => {
      if (!event.target.matches("[data-stop]")) return;
      event.preventDefault();
      window.stop();
      event.target.replaceWith("Stopped.");
    });
  }

  addEventListener("mouseover", ({ target }) => {
    if (target.localName !== "time") return;
    const time = new Date(`${target.textContent.replace(" ", "T")}Z`);
    if (!Number.isNaN(time.getTime())) target.title = time.toLocaleString(undefined, { timeZoneName: "short" });
  });

  // Shows a chart's values at once, and on touch screens too, in place of the browser's tooltip.
  addEventListener("pointerover", ({ target }) => {
    if (!target.matches(".chart rect")) return;
    target.dataset.values ??= target.textContent;
    target.replaceChildren();
    const output = target.closest(".chart").querySelector("output");
    output.textContent = target.dataset.values;
    output.classList.toggle("left", target.x.baseVal.value > 500);
  });

  let previousKey = "";
  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || event.target.matches("input, textarea, select")) return;
    const search = document.querySelector("[role=search] input, #filter");
    if (event.key === "/" && search) {
      event.preventDefault();
      search.focus();
    } else if (previousKey === "g") {
      [...document.querySelectorAll("header a")].find((link) => link.textContent === SHORTCUTS[event.key])?.click();
    }
    previousKey = event.key;
  });
})();
