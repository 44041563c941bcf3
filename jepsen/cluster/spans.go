package cluster

import (
	"os"
	"regexp"
	"strconv"
)

// correctedEvent matches the events of a node that has widened or spread spans.
var correctedEvent = regexp.MustCompile(`(\d+) spans (?:that were written with too few disks|again over the failure)`)

// CorrectedSpans returns how many spans the nodes have widened or spread so far, according to their logs.
func (c *Cluster) CorrectedSpans() (total int, err error) {
	for _, n := range c.Nodes() {
		log, err := os.ReadFile(n.Log())
		if err != nil {
			return 0, err
		}
		for _, match := range correctedEvent.FindAllSubmatch(log, -1) {
			count, _ := strconv.Atoi(string(match[1])) // it consists of digits
			total += count
		}
	}
	return total, nil
}
