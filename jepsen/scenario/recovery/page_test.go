package recovery

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// TestStatusPage: in a real browser, the page must never show an old state as the present one, nor disturb its reader.
// It once stayed healthy while text was selected, kept that title when its own node died, and dropped the focus.
func TestStatusPage(t *testing.T) {
	needs.Programs(t, "chromium", "chromedriver")
	const (
		state    = "document.title.split(' ')[0]"
		lastNode = "#nodes tr:last-child a"
		banner   = "document.querySelector('[role=alert]')"
	)
	c := scenario.StartInMemory(t, 3)
	b := startBrowser(t)
	b.devTools("Page.addScriptToEvaluateOnNewDocument", object{ // the page refreshes ten times as often
		"source": "{ const real = setInterval; window.setInterval = (f, ms) => real(f, ms / 10) }",
	})
	b.devTools("Emulation.setDeviceMetricsOverride",
		object{"width": 390, "height": 700, "deviceScaleFactor": 1, "mobile": false})

	// The node of the last row will die, so that the row moves to the top. Another node serves the page.
	b.do("/url", object{"url": "http://" + c.Node(0).HTTP})
	b.waitFor(state, "healthy")
	address := b.eval(fmt.Sprintf("document.querySelector(%q).closest('tr').cells[1].textContent", lastNode))
	dying, serving := c.Node(0), c.Node(0)
	for _, n := range c.Nodes() {
		if n.Addr == address {
			dying = n
		} else {
			serving = n
		}
	}
	b.do("/url", object{"url": "http://" + serving.HTTP})
	b.waitFor(state, "healthy")
	b.tabTo(lastNode)
	b.eval("window.focused = document.activeElement")
	b.eval("getSelection().selectAllChildren(document.querySelector('#safety h2'))")
	dying.Kill()
	b.waitFor("focused.closest('tr').cells[3].textContent", "! down")
	b.waitFor(state, "degraded")
	b.waitFor("document.querySelector('h1 strong').textContent", "degraded")
	b.check("getSelection()", "Safety of files")
	b.check("document.activeElement === focused && focused.closest('tr').cells[1].textContent", address)
	b.check("[...document.querySelectorAll('html, section')].filter(e => e.scrollWidth > e.clientWidth).length", "0")

	b.tabTo("#state a[href$='runbook/node-down.md']")
	b.press(keyEnter)
	b.waitFor("document.querySelector('h1')?.textContent", "A node is down")
	b.do("/back", object{})
	b.waitFor(state, "degraded")

	b.checkLinks()
	b.checkSpace(c, "the last reported space counts")
	b.do("/url", object{"url": b.eval("document.querySelector('#nodes td a').href")})
	b.do("/url", object{"url": b.eval("document.querySelector('.own td a').href")})
	b.check("document.querySelector('.state').innerText.includes('restart it')", "true")
	b.do("/url", object{"url": "http://" + serving.HTTP})

	b.eval("scrollTo(0, document.body.scrollHeight)")
	serving.Kill()
	b.waitFor(banner+".hidden", "false")
	b.check(state, "unknown")
	b.check("scrollY > 0 && document.elementFromPoint(9, 9) === "+banner, "true")
	b.check("/node [0-9a-f]{8}.* does not answer/.test("+banner+".innerText)", "true")
	b.check(banner+".querySelectorAll('a').length", "1")
	require.NoError(t, serving.Start())
	b.waitFor(banner+".hidden", "true")

	self := b.eval("document.getElementById('peers').dataset.self.split(' ')[1]")
	b.do("/url", object{"url": "http://" + serving.HTTP + "/node/" + self})
	b.waitFor("document.querySelector('h1').innerText.endsWith('ready')", "true")
	b.check("document.body.innerText.includes('restarted, so the charts may be incomplete')", "true")
	for _, n := range c.Nodes() {
		n.Kill()
	}
	b.waitFor("document.querySelector('h1').innerText.endsWith('unknown')", "true")

	// A node that starts alone knows the others only as voters.
	require.NoError(t, serving.Start())
	b.waitFor(banner+".hidden", "true")
	b.do("/url", object{"url": "http://" + serving.HTTP})
	b.waitFor("document.querySelectorAll('#nodes td a').length", "3")
	b.check("document.body.innerText.includes('not backed up')", "false")
	b.checkLinks()
	b.checkSpace(c, "2 nodes do not answer: the space there is unknown")
}

// checkLinks follows each link of the open page, and those of the pages of nodes and disks that it reaches.
func (b *browser) checkLinks() {
	b.t.Helper()
	b.check(`(async () => {
		const seen = new Set([location.href]), broken = [];
		for (const url of seen) {
			const answer = await fetch(url);
			if (!answer.ok) broken.push(url);
			if (/\/(docs|runbook)\//.test(url)) continue;
			for (const a of new DOMParser().parseFromString(await answer.text(), 'text/html').links) {
				const next = new URL(a.getAttribute('href'), url);
				if (next.origin === location.origin) seen.add(next.href);
			}
		}
		return seen.size > 8 ? broken.join(' ') : 'too few links';
	})()`, "")
}

// checkSpace compares the space on the open page with that of eggs status. Both must have a note. Other programs change
// the free space of the test's file system, so it may take several attempts.
func (b *browser) checkSpace(c *cluster.Cluster, note string) {
	b.t.Helper()
	space := regexp.MustCompile(`[\d.]+ \w+ free of [\d.]+ \w+`)
	wait.NoError(b.t, "the same space", func() error {
		status := scenario.Run(b.t, c, "status")
		page := b.eval("document.getElementById('space').innerText")
		haveNote := strings.Contains(status, note) && strings.Contains(strings.ToLower(page), note)
		if got := space.FindString(page); got == "" || got != space.FindString(status) || !haveNote {
			return fmt.Errorf("the page says\n%s\nand eggs status\n%s", page, status)
		}
		return nil
	})
}
