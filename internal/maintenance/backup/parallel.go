package backup

import (
	"bufio"
	"context"
	"io"

	"github.com/klauspost/compress/zstd"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

const (
	// atOnce is how many groups are copied at a time. Each takes a processor, some 10 MiB of memory, and temporary
	// space for its compressed pairs.
	atOnce = 4
	// window is how far back the compressor looks, in bytes. Records resemble their neighbours.
	window = 1 << 20
)

// Parallel writes a backup from several groups at a time, each of which may have to start over.
type Parallel struct {
	// Pairs passes each key and value of a group to put, in order.
	Pairs func(ctx context.Context, g eggs.GroupID, put func(k, v []byte) error) error
	// Retry calls read, and may call it again after an error.
	Retry    func(ctx context.Context, g eggs.GroupID, read func() error) error
	Temp     spill.Config
	Progress func(done float64) // may be nil
}

// frame compresses one group after another.
type frame struct {
	bytes *spill.Buffer
	z     *zstd.Encoder
	w     writer
	done  chan error // nil while no group is being compressed
}

// Write writes the backup. After an error the file is unusable.
func (p Parallel) Write(ctx context.Context, to io.Writer, h Header) (total Totals, err error) {
	chunks, err := begin(to, h)
	if err != nil {
		return total, err
	}
	ctx, cancel := context.WithCancel(ctx)
	temp := spill.New(ctx, p.Temp)
	var frames []*frame
	defer func() {
		cancel()
		for _, f := range frames {
			if f.done != nil {
				<-f.done
			}
			f.bytes.Close()
		}
	}()
	for g := range eggs.GroupID(atOnce) {
		z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
		if err != nil {
			return total, failed(err)
		}
		frames = append(frames, &frame{bytes: temp.Buffer(), z: z, w: writer{to: bufio.NewWriterSize(z, buffer)}})
		frames[g].start(ctx, p, temp, g)
	}
	out := bufio.NewWriterSize(chunks, buffer)
	for g := range eggs.GroupID(eggs.Groups) {
		f := frames[g%atOnce]
		if err, f.done = <-f.done, nil; err != nil {
			return total, err
		}
		if _, err := f.bytes.WriteTo(out); err != nil {
			return total, failed(err)
		}
		total = Totals{total.Groups + 1, total.Pairs + f.w.total.Pairs, total.Bytes + f.w.total.Bytes}
		if f.bytes.Close(); g+atOnce < eggs.Groups {
			f.start(ctx, p, temp, g+atOnce)
		}
		if p.Progress != nil {
			p.Progress(float64(g+1) / eggs.Groups)
		}
	}
	if err = out.Flush(); err == nil {
		err = chunks.Close()
	}
	if err != nil {
		return total, failed(err)
	}
	return total, nil
}

// start begins to compress a group.
func (f *frame) start(ctx context.Context, p Parallel, temp *spill.Dir, g eggs.GroupID) {
	pairs := func(g eggs.GroupID, put func(k, v []byte) error) error { return p.Pairs(ctx, g, put) }
	done := make(chan error, 1)
	f.done = done
	go func() {
		done <- p.Retry(ctx, g, func() error {
			if err := temp.Err(); err != nil {
				return err
			}
			f.bytes.Close() // it has what an earlier attempt received
			f.z.Reset(f.bytes)
			f.w.to.Reset(f.z)
			f.w.total = Totals{}
			if err := f.w.group(g, pairs); err != nil {
				return err
			}
			err := f.w.to.Flush()
			if err == nil {
				err = f.z.Close()
			}
			if err != nil {
				return failed(err)
			}
			return nil
		})
	}()
}
