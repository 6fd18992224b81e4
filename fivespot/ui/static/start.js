// Starts the page, or says why it cannot start. This file has to run in browsers that cannot read the others.

/** The newest features that the page needs and cannot supply. Safari has them from 16.4 on. */
function isSupported() {
  try {
    return Boolean(new RegExp("(?<=a)") && [].toSorted && AbortSignal.timeout && CSS.supports("selector(:has(a))"));
  } catch (error) {
    return false;
  }
}

function groupBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}

function explain(text) {
  document.getElementById("loading").textContent = text;
}

if (isSupported()) {
  // Safari lacks it before 17.4.
  if (!Map.groupBy) Map.groupBy = groupBy;
  import("./main.js").catch((error) => {
    explain("The page could not start. Reload it, and if that does not help, try a newer browser.");
    throw error;
  });
} else explain("This browser is too old for this page. Update it, or use another one.");
