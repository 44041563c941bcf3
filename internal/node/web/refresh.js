
// Refreshes the page periodically, preserving open sections, selection, focus and scroll position.
(() => {
  const every = 10_000, timeout = 10_000; // ms
  const stale = document.getElementById('stale');
  const keep = (next) => {
    const name = (d) => d.id || d.querySelector('summary').textContent;
    const open = new Set([...document.querySelectorAll('details[open]')].map(name));
    for (const d of next.querySelectorAll('details')) d.open = open.has(name(d));
    const at = document.activeElement?.getAttribute('href');
    document.getElementById('m').replaceWith(next.getElementById('m'));
    document.title = next.title;
    if (at) document.querySelector(`[href="${CSS.escape(at)}"]`)?.focus({preventScroll: true});
  };
  const refresh = async () => {
    if (!document.hidden && getSelection().isCollapsed) {
      try {
        const answer = await fetch(location.href, {cache: 'no-store', signal: AbortSignal.timeout(timeout)});
        const next = new DOMParser().parseFromString(await answer.text(), 'text/html');
        if (!next.getElementById('m')) throw new Error('this is not from a node, but from a proxy before it');
        keep(next);
        stale.hidden = true;
      } catch {
        if (stale.hidden) stale.textContent = `This node has not answered since ${new Date().toLocaleTimeString()}. The data below is stale.`;
        stale.hidden = false;
      }
    }
    setTimeout(refresh, every);
  };
  setTimeout(refresh, every);
})();
