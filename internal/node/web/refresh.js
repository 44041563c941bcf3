
// Refreshes the page periodically, preserving open sections, selection, focus and scroll position.
(() => {
  const every = 10_000, timeout = 10_000; // ms
  const maxAge = 90_000; // ms; browsers run the timers of a hidden tab once a minute
  const suspended = 'this tab was suspended';
  const banner = document.getElementById('stale');
  const peers = () => document.getElementById('peers');
  let fetched = new Date(), fetching = false;

  const whole = (n) => n.outerHTML ?? n.data;
  const role = (n) => `${n.nodeName} ${n.id || n.href || n.cells?.[0]?.textContent || ''}`;

  // counterparts maps each child of next to an equal child of old, or else to one with the same role.
  const counterparts = (old, next) => {
    const found = new Map(), unused = new Set(old.childNodes);
    for (const key of [whole, role]) {
      const byKey = Map.groupBy(unused, key);
      for (const n of next.childNodes) {
        const match = !found.has(n) && byKey.get(key(n))?.shift();
        if (!match) continue;
        found.set(n, match);
        unused.delete(match);
      }
    }
    return {found, unused};
  };

  // patch makes old equal to next. It keeps the nodes that it can, and with them the selection and the focus.
  const patch = (old, next) => {
    if (old.isEqualNode(next)) return;
    if (old instanceof Text) return void (old.data = next.data);
    for (const name of new Set([...old.getAttributeNames(), ...next.getAttributeNames()])) {
      if (next.hasAttribute(name)) old.setAttribute(name, next.getAttribute(name));
      else if (name !== 'open') old.removeAttribute(name);
    }
    const {found, unused} = counterparts(old, next);
    for (const n of unused) n.remove();
    let at = old.firstChild;
    for (const n of [...next.childNodes]) {
      const match = found.get(n);
      if (match) patch(match, n);
      const stays = match === at || match?.contains(getSelection().anchorNode); // a move would end the selection
      if (stays) at = match.nextSibling;
      else old.insertBefore(match ?? n, at);
    }
  };

  const markStale = (why) => {
    const text = `The state of the cluster is unknown: ${why}. The page below is from ${fetched.toLocaleString()}.`;
    if (banner.firstChild?.data !== text) { // a screen reader announces each change
      banner.replaceChildren(text, ...peers()?.cloneNode(true).childNodes ?? []);
    }
    banner.hidden = false;
    document.title = document.title.replace(/^[^·]*·/, 'unknown ·');
  };

  const refresh = async () => {
    if (banner.hidden && new Date() - fetched > maxAge) markStale(suspended);
    if (fetching) return;
    fetching = true;
    let why = `${peers()?.dataset.self ?? 'this node'} does not answer`;
    try {
      const answer = await fetch(location.href, {cache: 'no-store', signal: AbortSignal.timeout(timeout)});
      const next = new DOMParser().parseFromString(await answer.text(), 'text/html');
      if (!next.getElementById('m')) throw new Error('the node is starting, or this is from a proxy before it');
      if (answer.status === 503) {
        why = next.querySelector('h1').textContent;
        throw new Error(why);
      }
      const focused = document.activeElement;
      patch(document.getElementById('m'), next.getElementById('m'));
      const successor = focused?.isConnected ? focused : [...document.links].find((a) => a.href === focused?.href);
      if (successor !== document.activeElement) successor?.focus({preventScroll: true}); // it was moved or replaced
      document.title = next.title;
      banner.hidden = true;
      fetched = new Date();
    } catch {
      markStale(why);
    }
    fetching = false;
  };
  setInterval(refresh, every);
  document.addEventListener('visibilitychange', () => document.hidden || refresh());
  document.addEventListener('freeze', () => markStale(suspended)); // the browser goes on showing the title
})();
