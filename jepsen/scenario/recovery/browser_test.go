package recovery

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"eggsfs/internal/procs"
	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// object is a JSON object.
type object = map[string]any

// browser is a headless Chromium, driven through chromedriver by the W3C protocol WebDriver.
type browser struct {
	t   *testing.T
	url string // of the session
}

// startBrowser starts a browser that ends with the test.
func startBrowser(t *testing.T) *browser {
	chromium, err := exec.LookPath("chromium")
	require.NoError(t, err)
	addr, release, err := ports.Reserve()
	require.NoError(t, err)
	t.Cleanup(release)
	_, port, _ := net.SplitHostPort(addr)
	home, err := os.MkdirTemp("", "chromium") // short, since it will hold a socket
	require.NoError(t, err)
	driver, err := procs.Start(procs.Command{
		Name: "chromedriver", Path: "chromedriver", Args: []string{"--port=" + port},
		Env: append(os.Environ(), "HOME="+home, "TMPDIR="+home), Log: filepath.Join(home, "log"),
		Attr: &syscall.SysProcAttr{Setpgid: true},
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = syscall.Kill(-driver.PID(), syscall.SIGKILL) // with the browser
		<-driver.Done()
		os.RemoveAll(home)
	})
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium refuses to start otherwise
	}
	b := &browser{t, "http://" + addr}
	wait.NoError(t, "chromedriver", func() error { return b.request("GET", "/status", object{}, nil) })
	var session struct{ SessionID string }
	require.NoError(t, b.request("POST", "/session", object{"capabilities": object{
		"alwaysMatch": object{"goog:chromeOptions": object{"binary": chromium, "args": args}},
	}}, &session))
	b.url += "/session/" + session.SessionID
	return b
}

// request sends a command, and decodes its value into result unless that is nil.
func (b *browser) request(method, path string, parameters object, result any) error {
	body, err := json.Marshal(parameters)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(b.t.Context(), method, b.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if body, err = io.ReadAll(answer.Body); err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, body)
	}
	return json.Unmarshal(body, &struct{ Value any }{result})
}

func (b *browser) do(path string, parameters object) {
	b.t.Helper()
	require.NoError(b.t, b.request("POST", path, parameters, nil))
}

// devTools sends a command of Chromium's own protocol.
func (b *browser) devTools(command string, parameters object) {
	b.t.Helper()
	b.do("/goog/cdp/execute", object{"cmd": command, "params": parameters})
}

// eval returns the value of a JavaScript expression as text. It waits for a promise.
func (b *browser) eval(expression string) (value string) {
	b.t.Helper()
	script := object{"script": "return Promise.resolve(" + expression + ").then(String)", "args": []any{}}
	require.NoError(b.t, b.request("POST", "/execute/sync", script, &value))
	return value
}

// waitFor returns when a JavaScript expression has a value.
func (b *browser) waitFor(expression, want string) {
	b.t.Helper()
	wait.NoError(b.t, expression, func() error {
		if got := b.eval(expression); got != want {
			return fmt.Errorf("it is %q, want %q; the page says:\n%s", got, want, b.eval("document.body.innerText"))
		}
		return nil
	})
}

// check fails the test unless a JavaScript expression has a value now.
func (b *browser) check(expression, want string) {
	b.t.Helper()
	if got := b.eval(expression); got != want {
		b.t.Errorf("%s is %q, want %q", expression, got, want)
	}
}

// The codes of keys in WebDriver.
const (
	keyTab   = "\ue004"
	keyEnter = "\ue007"
)

func (b *browser) press(key string) {
	b.t.Helper()
	b.do("/actions", object{"actions": []object{{
		"type": "key", "id": "keyboard",
		"actions": []object{{"type": "keyDown", "value": key}, {"type": "keyUp", "value": key}},
	}}})
}

// tabTo presses Tab until the focused element matches a CSS selector.
func (b *browser) tabTo(selector string) {
	b.t.Helper()
	wait.Until(b.t, "the focus on "+selector, func() bool {
		b.press(keyTab)
		return b.eval(fmt.Sprintf("document.activeElement.matches(%q)", selector)) == "true"
	})
}
