package backup

import (
	"context"
	"io"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// keysProtocol is the first protocol whose nodes list keys.
const keysProtocol = 4

// Online is the Source of the cluster that a client is connected to.
type Online struct {
	Client *client.Client
	Clock  func() time.Time
}

// Now implements Source.
func (o Online) Now() time.Time { return o.Clock() }

// Header implements Source.
func (o Online) Header(ctx context.Context) (Header, error) {
	a, err := o.Client.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	if err != nil {
		return Header{}, err
	}
	facts := a.GetFacts()
	if facts.GetProtocol() >= keysProtocol {
		a, err = o.Client.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_ListKeys{ListKeys: &wire.ListKeys{}}})
		if err != nil {
			return Header{}, err
		}
	}
	h := NewHeader(facts, a.GetKeys(), o.Now())
	h.Key = o.Client.Routes().GetKey()
	return h, nil
}

// Write implements Source.
func (o Online) Write(ctx context.Context, to io.Writer) error {
	_, err := o.write(ctx, to, nil)
	return err
}

// Write writes a backup of the cluster as it is at one moment during the call. progress, which may be nil, gets the
// share that is done, 0 to 1. After an error the file is unusable.
func Write(ctx context.Context, c *client.Client, to io.Writer, progress func(float64)) (Totals, error) {
	return Online{c, time.Now}.write(ctx, to, progress)
}

func (o Online) write(ctx context.Context, to io.Writer, progress func(float64)) (Totals, error) {
	snapshot, err := o.Client.Snapshot(ctx)
	if err != nil {
		return Totals{}, err
	}
	defer snapshot.Close()
	h, err := o.Header(ctx)
	if err != nil {
		return Totals{}, err
	}
	return WriteGroups(to, h, func(g eggs.GroupID, put func(k, v []byte) error) error {
		err := snapshot.Copy(ctx, g, func(p *wire.Pairs) error {
			if len(p.Keys) != len(p.Values) {
				return eggs.E("backup.Write", eggs.Corrupt, "keys without values")
			}
			for i, k := range p.Keys {
				if err := put(k, p.Values[i]); err != nil {
					return err
				}
			}
			return nil
		})
		if err == nil && progress != nil {
			progress(float64(g+1) / eggs.Groups)
		}
		return err
	})
}
