package clock

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
)

// A clock that was a year ahead for seconds once kept groups a year ahead. Real corrections must still be followed.
func TestSteadyClock(t *testing.T) {
	const s, h, year = time.Second, time.Hour, 365 * 24 * time.Hour
	type phase struct {
		lasts      time.Duration
		wall, want time.Duration // errors of the wall clock, and of the steady clock at the end
		slept      time.Duration // total time in suspend
		peers      []time.Duration
		disputed   bool
	}
	for name, phases := range map[string][]phase{
		"a short jump is ignored": {{lasts: 59 * s, wall: year}, {lasts: 2 * clockHold}},
		"short jumps do not add up": {
			{lasts: 40 * s, wall: year}, {lasts: s}, {lasts: 40 * s, wall: year},
		},
		"a correction is followed after the hold": {{lasts: clockHold, wall: h}, {lasts: s, wall: h, want: h}},
		"a glitch at the end of the hold is not followed with the correction": {
			{lasts: 58 * s, wall: h}, {lasts: 5 * s, wall: year, want: h}, {lasts: s, wall: h, want: h},
		},
		"a small step is followed at once":    {{lasts: s, wall: s / 2, want: s / 2}},
		"a backward step is followed at once": {{lasts: s, wall: -h, want: -h}},
		"so is the return from it":            {{lasts: 5 * s, wall: -h, want: -h}, {lasts: s}},
		"but not a jump past the return":      {{lasts: 5 * s, wall: -h, want: -h}, {lasts: s, wall: year, want: -h}},
		"a suspend is followed at once":       {{lasts: s, wall: h, slept: h, want: h}},
		"but not a jump during it":            {{lasts: 5 * s, wall: year, slept: h, want: h}},
		"a suspend excuses one jump only":     {{lasts: s, wall: h, slept: h, want: h}, {lasts: s, wall: 2 * h, slept: h, want: h}},
		"a correction to the time of the others is followed at once": {
			{lasts: s, wall: h, peers: []time.Duration{h, h}, want: h},
		},
		"one of two others does not confirm it": {{lasts: 5 * s, wall: h, peers: []time.Duration{h, 0}}},
		"others that are a little ahead do not confirm it": {
			{lasts: 5 * s, wall: year, peers: []time.Duration{5 * s, h}},
		},
		"a jump that others dispute is not followed, until they jump too": {
			{lasts: 10 * clockHold, wall: h, peers: []time.Duration{0, 0}, disputed: true},
			{lasts: s, wall: h, peers: []time.Duration{0, 0}, want: h},
		},
	} {
		const origin = eggs.Time(1e18)
		var slept, running time.Duration
		c := newSteadyClock(reading{wall: origin}, func() time.Duration { return slept })
		for i, p := range phases {
			var peers []eggs.Time
			for _, d := range p.peers {
				peers = append(peers, origin+eggs.Time(d))
			}
			slept = p.slept
			var r reading
			for end := running + p.lasts; running < end; running += s {
				r = reading{wall: origin + eggs.Time(running+p.wall), running: running}
				c.confirm(r, peers, p.disputed)
			}
			if got := time.Duration(c.now(r)-origin) - r.running; got != p.want {
				t.Errorf("%s: after phase %d the clock is off by %v, want %v", name, i, got, p.want)
			}
		}
	}
}

// Status said healthy while shards were a year ahead.
func TestShardsAhead(t *testing.T) {
	now := eggs.TimeOf(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	times := make([]eggs.Time, eggs.Shards)
	times[1] = now + eggs.Time(clockLimit)
	if p := shardsAhead(1, times, now); p != nil {
		t.Errorf("within the tolerance of clocks: %v", p)
	}
	for s := 10; s < 20; s++ {
		times[s] = now + eggs.Time(s)*eggs.Time(time.Hour)
	}
	const want = "at up to 2026-01-01 19:00:00 UTC: shard 10, 11, 12, 13, 14, 15, 16, 17 and 2 more"
	if p := shardsAhead(1, times, now); !strings.HasSuffix(p.GetWhat(), want) {
		t.Errorf("%v, want %q", p, want)
	}
}
