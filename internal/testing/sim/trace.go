package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc64"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// event is a message that arrived, with its outcome.
type event struct {
	at, took time.Duration
	from     uint64
	to       string
	what     wire.Message
	answer   wire.Message
	err      error
	sum      uint64 // checksum of the fields above
}

// trace is all messages of a run. Equal sums prove that two runs were the same. The sum does not depend on the order
// in which messages of one instant were noted.
type trace struct {
	mu  sync.Mutex
	sum uint64
	all []event
}

// add notes an event. name is made from its sender and its bytes.
func (t *trace) add(name uint64, e event) {
	outcome := uint64(eggs.KindOf(e.err))
	if e.err == nil {
		outcome = 1000 + sumOf(e.answer)
	}
	e.sum = Seed(e.at).of(uint64(e.took), name, outcome)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sum += e.sum
	t.all = append(t.all, e)
}

// differs describes the first event in which two runs differ.
func (t *trace) differs(o *trace) string {
	byTime := func(a, b event) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.sum, b.sum)) }
	slices.SortFunc(t.all, byTime)
	slices.SortFunc(o.all, byTime)
	for i := range min(len(t.all), len(o.all)) {
		if t.all[i].sum != o.all[i].sum {
			return fmt.Sprintf("first\n%v%vand then\n%v%v", t.all[max(0, i-1)], t.all[i], o.all[max(0, i-1)], o.all[i])
		}
	}
	return "one of them goes on"
}

var table = crc64.MakeTable(crc64.ECMA)

// sumOf returns the checksum of a message's bytes.
func sumOf(m wire.Message) uint64 {
	if m == nil {
		return 0
	}
	b := make([]byte, m.SizeVT())
	n, err := m.MarshalToSizedBufferVT(b)
	b = b[len(b)-n:]
	if err == nil && bytes.Contains(b, []byte(testXattr)) { // a map may have several keys, in any order
		b, err = proto.MarshalOptions{Deterministic: true}.Marshal(m.(proto.Message))
	}
	if err != nil {
		panic(err)
	}
	return crc64.Checksum(b, table)
}

// end prints the last n events.
func (t *trace) end(n int) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var b strings.Builder
	for _, e := range t.all[max(0, len(t.all)-n):] {
		b.WriteString(e.String())
	}
	return b.String()
}

func (e event) String() string {
	answer := fmt.Sprint(e.answer)
	if e.err != nil {
		answer = e.err.Error()
	}
	return fmt.Sprintf("%12v +%-10v %s → %s: %v\n%28s%s\n", e.at, e.took, sender(e.from), e.to, e.what, "", answer)
}

// sender names the sender of a message.
func sender(from uint64) string {
	if from >= 1000 {
		return fmt.Sprintf("node %d in life %d", (from-1000)>>32, (from-1000)>>17&0x7fff)
	}
	return fmt.Sprintf("client %d", from)
}
