package transfer

import (
	"context"
	"fmt"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/maintenance/loss"
)

// surveyTimeout bounds how long a copy waits for shards that it may not need otherwise.
const surveyTimeout = 30 * time.Second

// lazySurvey returns a function that asks the cluster for its lost files when it is first called.
func lazySurvey(ctx context.Context, c *client.Client) func() (*loss.Survey, error) {
	return sync.OnceValues(func() (*loss.Survey, error) {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		return loss.NewSurvey(ctx, c)
	})
}

// isLost reports whether the cluster knows that a file's content is lost. If it cannot tell, the file counts as intact.
func isLost(ctx context.Context, n fsnode.Node) bool {
	file, ok := n.(*clusterNode)
	if !ok || file.side.survey == nil || file.a.Size == 0 {
		return false
	}
	survey, err := file.side.survey()
	if err != nil {
		return false
	}
	lost, err := survey.IsLost(ctx, file.stored)
	return err == nil && lost
}

// withRemedy has the reads of a file in the cluster say what to do about missing blocks.
func withRemedy(c fsnode.Content, remedy string) fsnode.Content {
	if file, ok := c.(clusterContent); ok {
		return advisedContent{file, remedy}
	}
	return c
}

type advisedContent struct {
	clusterContent
	remedy string
}

func (c advisedContent) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.clusterContent.ReadAt(p, off)
	switch kind := eggs.KindOf(err); kind {
	case eggs.IO, eggs.Corrupt, eggs.Unavailable:
		err = fmt.Errorf("%s: %w: its content is lost or out of reach. If `eggs status` shows nodes or disks that are "+
			"down, bring them back. Otherwise %s", quote(c.n.a.Path), kind, c.remedy)
	}
	return n, err
}
