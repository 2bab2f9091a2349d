"use strict";
const field = (id) => document.getElementById(id);
const [host, component, text] = ["host", "component", "text"].map(field);
const sift = () => {
  const wanted = text.value.trim().toLowerCase();
  let shown = 0, all = 0;
  for (const part of document.querySelectorAll(".part")) {
    const chosen = !component.value || part.dataset.component === component.value;
    let some = false;
    for (const entry of part.querySelectorAll("article")) {
      const there = !host.value || entry.dataset.hosts.split(" ").includes(host.value);
      const fits = chosen && there && entry.textContent.toLowerCase().includes(wanted);
      entry.hidden = !fits;
      some ||= fits;
      shown += fits;
      all += 1;
    }
    part.hidden = !some;
  }
  const total = all === 1 ? "1 entry" : `${all} entries`;
  field("count").textContent = shown === all ? total : `${shown} of ${total}`;
};
for (const input of [host, component, text]) input.addEventListener("input", sift);
document.forms[0].addEventListener("submit", (event) => event.preventDefault());
document.forms[0].hidden = false;
sift();
