package display

import "log/slog"

// EscapeAttr escapes the message and the values of a log record. It is a ReplaceAttr function for handlers that pass
// escape sequences through.
func EscapeAttr(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	if text := a.Value.String(); Line(text) != text {
		return slog.String(a.Key, Line(text))
	}
	return a
}
