package links

import (
	"testing"
	"time"
)

// measured returns a probe whose bursts took a second. Its rates are in Mbit/s: of the bursts, and of both interfaces.
func measured(rate, own, peer float64, changes ...func(*probe)) probe {
	const mbit = 1e6 / 8
	t := transfer{burst{int64(rate * mbit), time.Second, time.Second}, traffic{own: own * mbit, peer: peer * mbit}}
	p := probe{
		rtt: time.Millisecond, packets: 2 * maxEchoes, transfers: [2]transfer{t, t},
		echoes: traffic{own: (own - rate) * mbit, peer: (peer - rate) * mbit},
	}
	for _, change := range changes {
		change(&p)
	}
	return p
}

// TestJudge: a peer is blamed only for what its own link does.
func TestJudge(t *testing.T) {
	usual := measured(100, 100, 100)
	loses := func(p *probe) { p.echoes.retransmitted = 13 }
	far := func(p *probe) { p.rtt = 80 * time.Millisecond }
	oneWay := func(p *probe) { p.transfers[0] = usual.transfers[0] }
	starved := func(p *probe) {
		p.transfers[0].InFlight /= 4
		p.transfers[1].InFlight /= 4
	}
	for _, c := range []struct {
		name      string
		peer, ref probe
		want      verdict
	}{
		{"the links are equal", usual, usual, good},
		{"it has a tenth of the rate", measured(10, 10, 10), usual, slow},
		{"it only sends slowly", measured(10, 10, 10, oneWay), usual, slow},
		{"it is slow, and all are busy", measured(2, 40, 10), measured(30, 90, 90), slow},
		{"it has a third of the rate", measured(33, 33, 33), usual, unclear},
		{"it is the only busy one", measured(5, 5, 100, loses), usual, good},
		{"it is the only idle one", measured(5, 100, 5), measured(25, 100, 100), unclear},
		{"all links are full", measured(2, 100, 100), measured(20, 100, 100), good},
		{"a shared uplink is full", measured(5, 5, 5), measured(5, 50, 50), unclear},
		{"the observer is slow", measured(10, 10, 10), measured(10, 10, 100), good},
		{"its processors are overloaded", measured(1, 1, 1, starved), usual, good},
		{"it is far away", measured(200, 200, 200, far), measured(5000, 5000, 5000), good},
		{"it is fast, and others are faster", measured(2000, 2000, 2000), measured(9000, 9000, 9000), good},
		{"it loses packets", measured(80, 80, 80, loses), usual, lossy},
		{"the observer loses packets", measured(1, 1, 1, loses), measured(9, 9, 9, loses), unclear},
		{"the observer's full link lost packets", measured(5, 100, 5, loses), usual, unclear},
	} {
		if got := judge(c.peer, c.ref); got != c.want {
			t.Errorf("%s: the verdict is %d, want %d", c.name, got, c.want)
		}
	}
}

// TestEvidence: single rounds neither begin nor end a report, and none lasts without evidence.
func TestEvidence(t *testing.T) {
	verdicts := map[rune]verdict{'s': slow, 'g': good, '?': unclear, 'm': dropsLarge}
	for rounds, want := range map[string]bool{
		"sss": false, "ss?ss": true, "sssgsss": false, "ssssg": true, "ssssgsg": true, "ssssgg": false,
		"ssss?????": true, "ssss??????": false, "m": false, "mm": true,
	} {
		var e evidence
		for _, r := range rounds {
			e.add(verdicts[r])
		}
		if e.confirmed() != want {
			t.Errorf("after %s: %+v", rounds, e)
		}
	}
}
