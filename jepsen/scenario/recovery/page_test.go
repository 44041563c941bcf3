package recovery

import (
	"fmt"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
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

	b.eval("scrollTo(0, document.body.scrollHeight)")
	serving.Kill()
	b.waitFor(banner+".hidden", "false")
	b.check(state, "unknown")
	b.check("scrollY > 0 && document.elementFromPoint(9, 9) === "+banner, "true")
	require.NoError(t, serving.Start())
	b.waitFor(banner+".hidden", "true")
}
